<?xml version="1.0" encoding="UTF-8"?>
<testsuites name="ci" tests="2" failures="1" errors="0" time="0.019">
    <testsuite name="passes" tests="1" skipped="0" errors="0" failures="0" time="0.007" timestamp="2027-01-09T21:30:47Z">
        <properties>
            <property name="broadcast.acknowledged-count" value="1"/>
            <property name="broadcast.acknowledged-lost-count" value="0"/>
            <property name="broadcast.attempt-count" value="1"/>
            <property name="broadcast.duplicated-count" value="0"/>
            <property name="broadcast.lost-count" value="0"/>
            <property name="broadcast.never-read-count" value="0"/>
            <property name="broadcast.propagation.time-to-90%.p99" value="0.2"/>
            <property name="broadcast.propagation.time-to-all.p99" value="0.2"/>
            <property name="broadcast.propagation.time-to-node.p99" value="0.2"/>
            <property name="broadcast.stable-count" value="1"/>
            <property name="broadcast.stable-latency.p99" value="0"/>
            <property name="broadcast.stable-latency.p99.at-least" value="0"/>
            <property name="broadcast.stable-latency.p99.at-most" value="0.2"/>
            <property name="broadcast.stale-count" value="0"/>
            <property name="command" value="swelkie test -w broadcast --builtin flood --sim --node-count 2 --time-limit 1s --rate 5 --assert &apos;net.servers.msgs-per-op &lt; 5&apos; --recovery-fixed --seed 11"/>
            <property name="directory" value="store/broadcast/2027-01-09T21-30-47-11"/>
            <property name="exit_status" value="0"/>
            <property name="faults" value="no faults"/>
            <property name="harness.lateness.p99" value="0"/>
            <property name="host" value="linux x86_64, 2 cores"/>
            <property name="latency" value="200us"/>
            <property name="mode" value="sim"/>
            <property name="net.servers.msgs-per-op" value="0.16666666666666666"/>
            <property name="nodes" value="2"/>
            <property name="ops.broadcast.latency.p99" value="0"/>
            <property name="ops.count" value="6"/>
            <property name="ops.fail" value="0"/>
            <property name="ops.info" value="0"/>
            <property name="ops.latency.p99" value="0"/>
            <property name="ops.ok" value="6"/>
            <property name="ops.read.latency.p99" value="0"/>
            <property name="seed" value="11"/>
            <property name="swelkie" value="0.3.0"/>
            <property name="target" value="flood"/>
            <property name="time.recovery" value="0"/>
            <property name="topology" value="grid"/>
            <property name="validity" value="valid"/>
            <property name="workload" value="broadcast"/>
        </properties>
        <testcase name="passes · no faults · seed 11" classname="broadcast.flood" time="0.007">
            <system-out>the only acknowledged value reached both nodes

</system-out>
        </testcase>
    </testsuite>
    <testsuite name="fails" tests="1" skipped="0" errors="0" failures="1" time="0.012" timestamp="2027-01-09T21:30:47Z">
        <properties>
            <property name="broadcast.acknowledged-count" value="4"/>
            <property name="broadcast.acknowledged-lost-count" value="4"/>
            <property name="broadcast.attempt-count" value="4"/>
            <property name="broadcast.duplicated-count" value="0"/>
            <property name="broadcast.lost-count" value="4"/>
            <property name="broadcast.lost-latency.p99" value="1171.448698"/>
            <property name="broadcast.never-read-count" value="0"/>
            <property name="broadcast.propagation.time-to-node.p99" value="0"/>
            <property name="broadcast.stable-count" value="3"/>
            <property name="broadcast.stable-latency.p99" value="2155"/>
            <property name="broadcast.stable-latency.p99.at-least" value="2155"/>
            <property name="broadcast.stale-count" value="3"/>
            <property name="command" value="swelkie test -w broadcast --builtin flood --sim --node-count 2 --time-limit 1s --rate 5 --faults store/inputs/cbe693292275630f/faults.toml --recovery 1s --seed 12"/>
            <property name="directory" value="store/broadcast/2027-01-09T21-30-47-12"/>
            <property name="exit_status" value="1"/>
            <property name="faults" value="partition"/>
            <property name="harness.lateness.p99" value="0"/>
            <property name="host" value="linux x86_64, 2 cores"/>
            <property name="latency" value="200us"/>
            <property name="mode" value="sim"/>
            <property name="net.servers.msgs-per-op" value="0.4444444444444444"/>
            <property name="nodes" value="2"/>
            <property name="ops.broadcast.latency.p99" value="0"/>
            <property name="ops.count" value="9"/>
            <property name="ops.fail" value="0"/>
            <property name="ops.info" value="0"/>
            <property name="ops.latency.p99" value="0"/>
            <property name="ops.ok" value="9"/>
            <property name="ops.read.latency.p99" value="0"/>
            <property name="seed" value="12"/>
            <property name="swelkie" value="0.3.0"/>
            <property name="target" value="flood"/>
            <property name="topology" value="grid"/>
            <property name="validity" value="invalid"/>
            <property name="workload" value="broadcast"/>
        </properties>
        <testcase name="fails · partition · seed 12" classname="broadcast.flood" time="0.012">
            <failure message="lost ×4" type="lost">lost ×4

lost ×4: 3 values never reached n0; 1 never reached n1. The messages containing them were dropped by partition-1 (partition n0 | n1, 0.010 s to 1.010 s, affected 4 messages). For example, n1 sent value 0 to n0 once, at 0.010 s, and no node sent it there after that.
likely cause: dropped messages are resent too late, or never. Resend each value until it is acknowledged, or let the nodes regularly ask each other for missing values.

faults:
  partition-1: partition n0 | n1, 0.010 s to 1.010 s

seed: 12
reproduce: swelkie test -w broadcast --builtin flood --sim --node-count 2 --time-limit 1s --rate 5 --faults store/inputs/cbe693292275630f/faults.toml --recovery 1s --seed 12
timeline: swelkie show store/broadcast/2027-01-09T21-30-47-12 --timeline
files: store/broadcast/2027-01-09T21-30-47-12
</failure>
            <system-out>INVALID: lost ×4

  lost ×4: 3 values never reached n0; 1 never reached n1. The messages containing them were dropped by partition-1 (partition n0 | n1, 0.010 s to 1.010 s, affected 4 messages). For example, n1 sent value 0 to n0 once, at 0.010 s, and no node sent it there after that.
      likely cause: dropped messages are resent too late, or never. Resend each value until it is acknowledged, or let the nodes regularly ask each other for missing values.
      example: swelkie show store/broadcast/2027-01-09T21-30-47-12 --follow-value 0

operations  ok  fail  indeterminate  median time to reply  p99 time to reply
broadcast    4     0              0                   0 s                0 s
read         5     0              0                   0 s                0 s

network       4 messages between nodes, 50 with clients; 0.44 messages between nodes per operation
busiest node  n1 sent 3 messages (96 bytes)
dropped       partition 4
caught up     not within 7 rounds of reads

fault        description          start      end    affected     caught up in
partition-1  partition n0 | n1  0.010 s  1.010 s  4 messages  at least 1.16 s

between nodes  messages  share  bytes  share
broadcast             4   100%    128   100%

seed          12  (2 nodes, 2.17 s including 1.16 s of recovery, simulated in 11.7 ms)
reproduce     swelkie test -w broadcast --builtin flood --sim --node-count 2 --time-limit 1s --rate 5 --faults store/inputs/cbe693292275630f/faults.toml --recovery 1s --seed 12
timeline      swelkie show store/broadcast/2027-01-09T21-30-47-12 --timeline
report        store/broadcast/2027-01-09T21-30-47-12/report.html
files         store/broadcast/2027-01-09T21-30-47-12

[[ATTACHMENT|store/broadcast/2027-01-09T21-30-47-12/report.html]]
</system-out>
        </testcase>
    </testsuite>
</testsuites>
