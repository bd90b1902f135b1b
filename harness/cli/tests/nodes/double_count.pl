#!/usr/bin/env perl
# A g-counter that sends each add to its peers and resends it after one second. Receivers do not
# deduplicate, so they count each add twice.
use strict;
use warnings;
use IO::Select;
use JSON::PP;
use Time::HiRes qw(time);

$| = 1;
my ($id, @peers, @retries);
my $sum    = 0;
my $buffer = '';
my $stdin  = IO::Select->new(\*STDIN);

sub send_to {
    my ($dest, $body) = @_;
    print encode_json({ src => $id, dest => $dest, body => $body }), "\n";
}

sub handle {
    my $msg  = shift;
    my $body = $msg->{body};
    my %ok   = (type => $body->{type} . '_ok', in_reply_to => $body->{msg_id});
    if ($body->{type} eq 'init') {
        $id     = $body->{node_id};
        @peers = grep { $_ ne $id } @{ $body->{node_ids} };
    } elsif ($body->{type} eq 'read') {
        $ok{value} = $sum;
    } elsif ($body->{type} eq 'replicate') {
        $sum += $body->{delta};
        return;
    } elsif ($body->{type} eq 'add') {
        $sum += $body->{delta};
        for my $peer (@peers) {
            my $replicate = { type => 'replicate', delta => $body->{delta} };
            send_to($peer, $replicate);
            push @retries, [ time + 1, $peer, $replicate ];
        }
    }
    send_to($msg->{src}, \%ok);
}

while (1) {
    if ($stdin->can_read(0.02)) {
        sysread(STDIN, $buffer, 65536, length $buffer) or last;
        handle(decode_json($1)) while $buffer =~ s/^(.*)\n//;
    }
    while (@retries && $retries[0][0] <= time) {
        my (undef, $peer, $replicate) = @{ shift @retries };
        send_to($peer, $replicate);
    }
}
