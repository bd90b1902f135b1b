#!/usr/bin/env perl
# An echo node that signals its ancestor processes. The argument selects the mode:
#
#   suspend  stops the harness, replies to init, and resumes the harness after 1.7 s
#   stop     forks a child that keeps stopping the node's parent and grandparent for a minute
#   kill     kills its parent on the third request, leaving behind a child that has only PATH in
#            its environment; with kill-setsid, the child also has its own session
use strict;
use warnings;
use JSON::PP;
use POSIX qw(setsid);

$| = 1;
my $mode = shift;
my $supervisor = getppid;
my $guard = parent($supervisor);
my $harness = parent($guard);
my $requests = 0;

sub parent {
    open my $stat, '<', "/proc/$_[0]/stat" or return 0 + `ps -o ppid= -p $_[0]` || die "no parent";
    return (<$stat> =~ /.*\) \S (\d+)/)[0];
}

sub spawn_stopper {
    my $child = fork;
    return print STDERR "$child\n" if $child;
    setsid;
    my $end = time + 60;
    kill 'STOP', $guard, $supervisor while time < $end;
    exit;
}

while (my $line = <STDIN>) {
    my $message = decode_json($line);
    my $body = $message->{body};
    my $suspend = $mode eq 'suspend' && $body->{type} eq 'init';
    $requests++;
    kill 'STOP', $harness if $suspend;
    spawn_stopper() if $mode eq 'stop' && $body->{type} eq 'init';
    if ($mode =~ /^kill/ && $requests == 3) {
        my $setsid = $mode eq 'kill-setsid' ? 'setsid' : '';
        system qq(env -i PATH="\$PATH" $setsid sleep 1000 & echo \$! >&2);
        kill 'KILL', $supervisor;
    }
    my $reply = {%$body, type => "$body->{type}_ok", in_reply_to => $body->{msg_id}};
    print encode_json({src => $message->{dest}, dest => $message->{src}, body => $reply}), "\n";
    if ($suspend) {
        select undef, undef, undef, 1.7;
        kill 'CONT', $harness;
    }
}
