#!/usr/bin/env perl
# An echo node that enters a loop on its third message. The argument selects the loop. Only `scans`
# and `rereads` end.
use strict;
use warnings;
use JSON::PP;

$| = 1;
my %loops = (
    computes  => sub { 1 while 1 },
    reads     => sub { open my $zeros, '<:raw', '/dev/zero'; 1 while sysread $zeros, my $chunk, 4096 },
    scans     => sub { open my $file, '+>:raw', 'zeros'; truncate $file, 110_000; 1 while sysread $file, my $byte, 1 },
    rereads   => sub { open my $zeros, '<:raw', '/dev/zero'; $SIG{ALRM} = sub { close $zeros }; alarm 1; 1 while sysread $zeros, my $byte, 1 },
    polls     => sub { select undef, undef, undef, 0 while 1 },
    writes    => sub { print "word\n" while 1 },
    logs      => sub { print STDERR "word\n" while 1 },
    forks     => sub { fork while 1 },
    allocates => sub { my @all; push @all, 'x' x 10_000_000 while 1 },
);
while (my $line = <STDIN>) {
    my $message = decode_json($line);
    my ($src, $dest, $body) = @$message{qw(src dest body)};
    $loops{ $ARGV[0] }->() if $. == 3;
    my %ok = (%$body, type => $body->{type} . '_ok', in_reply_to => $body->{msg_id});
    print encode_json({ src => $dest, dest => $src, body => \%ok }), "\n";
}
