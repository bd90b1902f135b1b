#!/usr/bin/env perl
# A broadcast node that floods values without acknowledgments. Uses only core Perl modules.
use strict;
use warnings;
use JSON::PP;

$| = 1;
my ($id, %seen, @messages);
my @neighbors;

sub send_to {
    my ($dest, $body) = @_;
    print JSON::PP->new->canonical->encode({ src => $id, dest => $dest, body => $body }), "\n";
}

while (my $line = <STDIN>) {
    my $msg  = decode_json($line);
    my $body = $msg->{body};
    my $type = $body->{type};
    my %ok   = ( type => $type . "_ok", in_reply_to => $body->{msg_id} );
    if ($type eq 'init') {
        $id = $body->{node_id};
        send_to($msg->{src}, \%ok);
    } elsif ($type eq 'topology') {
        @neighbors = @{ $body->{topology}{$id} };
        send_to($msg->{src}, \%ok);
    } elsif ($type eq 'read') {
        send_to($msg->{src}, { %ok, messages => [@messages] });
    } elsif ($type eq 'broadcast') {
        my $value = $body->{message};
        send_to($msg->{src}, \%ok) if defined $body->{msg_id};
        next if $seen{$value}++;
        push @messages, $value;
        for my $peer (@neighbors) {
            send_to($peer, { type => 'broadcast', message => $value }) if $peer ne $msg->{src};
        }
    }
}
