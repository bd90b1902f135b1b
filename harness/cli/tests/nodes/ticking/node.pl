#!/usr/bin/env perl
# An echo node that sends its current time and a random number to a random peer every 100 ms.
use strict;
use warnings;
use IO::Select;
use JSON::PP;
use Time::HiRes qw(time);

$| = 1;
my $json = JSON::PP->new->canonical;
my ($node_id, @peers);

sub send_to {
    my ($dest, $body) = @_;
    print $json->encode({ src => $node_id, dest => $dest, body => $body }), "\n";
}

my $input  = IO::Select->new(\*STDIN);
my $buffer = "";
my $next   = time + 0.1;
while (1) {
    my $wait = $next - time;
    if ($input->can_read($wait > 0 ? $wait : 0)) {
        sysread(STDIN, $buffer, 65536, length $buffer) or last;
        while ($buffer =~ s/^(.*)\n//) {
            my $message = $json->decode($1);
            my $body    = $message->{body};
            ($node_id, @peers) = ($body->{node_id}, @{ $body->{node_ids} }) if $body->{type} eq "init";
            next unless exists $body->{msg_id};
            send_to($message->{src}, { %$body, type => "$body->{type}_ok", in_reply_to => $body->{msg_id} });
        }
    }
    if (time >= $next) {
        $next += 0.1;
        send_to($peers[rand @peers], { type => "tick", time => time, random => rand }) if @peers;
    }
}
