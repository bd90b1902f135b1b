#!/usr/bin/env perl
# A correct broadcast node that never becomes idle. One copy of each value circles the ring forever,
# heartbeats are sent 50 times per second, and errors are answered with errors. The argument is the
# processing time per message in milliseconds.
use strict;
use warnings;
use JSON::PP;
use Time::HiRes qw(sleep time);

$| = 1;
my $delay = $ARGV[0] / 1000;
my ($id, $next, %seen, @messages, @peers);

sub send_to {
    my ($dest, $body) = @_;
    print encode_json({ src => $id, dest => $dest, body => $body }), "\n";
}

sub receive {
    my ($src, $body) = @_;
    my $type = $body->{type};
    my %ok = (type => $type . "_ok", in_reply_to => $body->{msg_id});
    if ($type eq 'init') {
        $id = $body->{node_id};
        my @all = @{ $body->{node_ids} };
        my ($index) = grep { $all[$_] eq $id } 0 .. $#all;
        $next = $all[($index + 1) % @all];
        @peers = grep { $_ ne $id } @all;
        return send_to($src, \%ok);
    }
    sleep $delay;
    if ($type eq 'read') {
        $ok{messages} = [@messages];
    } elsif ($type eq 'broadcast') {
        my $value = $body->{message};
        push @messages, $value unless $seen{$value}++;
        send_to($next, { type => 'broadcast', message => $value });
        send_to($next, { type => 'unknown-type', message => $value }) if @messages == 1;
    } elsif ($type eq 'error' or $type eq 'unknown-type') {
        return send_to($src, { type => 'error', code => 11, text => 'not now' });
    }
    send_to($src, \%ok) if defined $body->{msg_id};
}

my ($buffer, $last_heartbeat) = ('', time);
while (1) {
    my $ready = '';
    vec($ready, 0, 1) = 1;
    if (select($ready, undef, undef, 0.005) > 0) {
        sysread(STDIN, $buffer, 65536, length $buffer) or last;
    }
    while ($buffer =~ s/^(.*)\n//) {
        my $message = decode_json($1);
        receive($message->{src}, $message->{body});
    }
    next if time - $last_heartbeat < 0.02 or not @peers;
    $last_heartbeat = time;
    send_to($_, { type => 'heartbeat', term => 1 }) for @peers;
}
