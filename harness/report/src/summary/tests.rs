//! Snapshot tests of the terminal summary.

use std::path::PathBuf;

use swelkie_analysis::causes::group_by_kind;
use swelkie_checkers::{Anomaly, Metric, Metrics, TimeRange, Validity};
use swelkie_engine::ViolationKind;
use swelkie_engine::{FaultNote, FaultRecord, Milestones};
use swelkie_faults::{FaultKind, Scope};
use swelkie_protocol::Time;
use swelkie_spec::RunSpec;
use swelkie_store::ExitStatus;
use swelkie_store::report::{Report, RunInfo, ViolationReport};
use swelkie_store::report::{Warning, WarningKind};

use super::{Detail, summary, wrapped_summary};

const MS: u64 = 1_000_000;

/// Returns the report of a valid live broadcast run without faults.
pub(crate) fn valid() -> Report {
    let mut metrics = Metrics::default();
    for (kind, ok) in [("broadcast", 52), ("read", 52)] {
        metrics.count(format!("ops.{kind}.count"), ok);
        metrics.count(format!("ops.{kind}.ok"), ok);
        for outcome in ["fail", "info", "pending"] {
            metrics.count(format!("ops.{kind}.{outcome}"), 0);
        }
        metrics.quantiles(&format!("ops.{kind}.latency"), vec![MS / 2, MS]);
    }
    metrics.count("ops.count", 104);
    metrics.count("ops.ok", 104);
    metrics.count("net.servers.msgs", 1412);
    metrics.count("net.clients.msgs", 228);
    metrics.set("net.servers.msgs-per-op", Metric::Number(13.577));
    metrics.count("net.dropped", 0);
    metrics.quantiles("broadcast.stable-latency", vec![0, 81 * MS, 402 * MS]);
    metrics.set("broadcast.read-gap", Metric::Duration(20 * MS));
    metrics.quantiles("broadcast.propagation.time-to-all", vec![90 * MS, 250 * MS]);
    metrics.count("broadcast.propagation.reached-all", 52);
    metrics.count("broadcast.propagation.hops.max", 3);
    metrics.set(
        "broadcast.propagation.redundant-deliveries",
        Metric::Number(1.25),
    );
    metrics.set("time.recovery", Metric::Duration(412 * MS));
    metrics.count("recovery.rounds", 1);
    metrics.set("harness.lateness.p99", Metric::Duration(80_000));
    Report {
        version: swelkie_store::report::VERSION,
        in_progress: false,
        validity: Validity::Valid,
        headline: "all 52 acknowledged values reached all 5 nodes".into(),
        exit_status: ExitStatus::Success,
        workload_verdict: None,
        metrics_version: swelkie_checkers::catalog::METRICS_VERSION,
        still_sending: false,
        route_doubt: None,
        range_causes: [].into(),
        values: swelkie_checkers::set::Whereabouts::default(),
        last_gossip: swelkie_store::report::LastGossip::default(),
        served_requests: std::collections::BTreeMap::new(),
        unfired_faults: Vec::new(),
        spec: RunSpec {
            nodes: Some((0..5).map(|node| format!("n{node}")).collect()),
            ..RunSpec::builder("broadcast")
                .bin("./node")
                .seed(7)
                .time_limit(std::time::Duration::from_secs(20))
                .build()
        },
        planned_faults: 0,
        anomalies: Vec::new(),
        excused: Vec::new(),
        causes: Vec::new(),
        assertions: Vec::new(),
        violations: Vec::new(),
        propagation: None,
        warnings: Vec::new(),
        metrics,
        faults: Vec::new(),
        ineffective_kinds: std::collections::BTreeMap::new(),
        milestones: Milestones {
            end: Time(20_500 * MS),
            ..Milestones::default()
        },
        links: Vec::new(),
        message_types: Default::default(),
        baseline: None,
        run: RunInfo {
            command: "swelkie test -w broadcast --bin ./node --seed 7".into(),
            wall_s: 20.7,
            directory: Some(PathBuf::from("store/broadcast/2026-11-22T11-27-32-7")),
            ..RunInfo::default()
        },
    }
}

fn fault(name: &str, summary: &str, kind: FaultKind, affected: u64) -> FaultRecord {
    FaultRecord {
        start: Some(Time(2_000 * MS)),
        end: Some(Time(7_000 * MS)),
        affected,
        ..FaultRecord::new(name, summary, Scope::new(kind))
    }
}

/// Returns a report with anomalies, a protocol violation, a warning, faults and failed operations.
fn invalid() -> Report {
    let mut report = valid();
    report.validity = Validity::Invalid;
    report.headline = "lost ×7, crashed".into();
    report.exit_status = ExitStatus::Failure;
    let lost = |value: u32| Anomaly::new("lost", format!("value {value} is missing on n0"));
    report.anomalies = (0..7).map(lost).collect();
    report.anomalies.push(Anomaly::new(
        "crashed",
        "n3 exited with status 101; end of its stderr:\n  panicked\n  at \u{1b}[31mmain.rs",
    ));
    report.violations = vec![ViolationReport {
        kind: ViolationKind::NotJson,
        node: "n1".into(),
        count: 1204,
        first_ns: 1_500 * MS,
        description: "n1 wrote a line that is not JSON: `hello`; write logs to stderr".into(),
        stderr_tail: String::new(),
        context: None,
        quoted: false,
        fails_in_maelstrom: true,
    }];
    report.warnings = vec![Warning::new(
        WarningKind::IneffectiveFaults,
        "the partitions of this run affected no message",
    )];
    report.faults = vec![
        fault(
            "partition-1",
            "partition n0 | n1 n2",
            FaultKind::Partition,
            0,
        ),
        fault("kill-1", "kill n2", FaultKind::Kill, 1),
        FaultRecord {
            start: None,
            notes: vec![FaultNote::Unfired {
                reason: "n2 was already down".into(),
            }],
            ..fault("pause-1", "pause n2", FaultKind::Pause, 0)
        },
    ];
    let metrics = &mut report.metrics;
    metrics.count("ops.read.fail", 3);
    metrics.count("ops.read.pending", 1);
    metrics.count("ops.fail.timeout", 2);
    metrics.count("ops.fail.node-down", 1);
    metrics.count("net.dropped.partition", 9);
    metrics.count("net.dropped.node-down", 1234);
    metrics.count("net.duplicates", 1);
    metrics.0.remove("time.recovery");
    metrics.count("recovery.rounds", 27);
    report.causes = group_by_kind(&report.anomalies);
    report
}

#[test]
fn valid_run_has_a_short_summary() {
    let expected = "\
Valid: all 52 acknowledged values reached all 5 nodes

operations  ok  fail  indeterminate  median time to reply  p99 time to reply
broadcast   52     0              0                500 µs            1.00 ms
read        52     0              0                500 µs            1.00 ms

network       1,412 messages between nodes, 228 with clients; 13.6 messages between nodes per operation
propagation   90.0 ms (median), 250 ms (99th percentile), 250 ms (max), at most 3 hops, 1.25 redundant deliveries per value
caught up     412 ms after the operations ended
lateness      80.0 µs p99 scheduling delay in Swelkie itself

seed          7  (5 nodes, took 20.7 s)
reproduce     swelkie test -w broadcast --bin ./node --seed 7
files         store/broadcast/2026-11-22T11-27-32-7
";
    assert_eq!(summary(&valid(), false), expected);
}

#[test]
fn invalid_run_shows_examples_of_each_anomaly() {
    let expected = "\
INVALID: lost ×7, crashed

  lost: value 0 is missing on n0
  lost: value 1 is missing on n0
  … and 5 more: lost
  crashed: n3 exited with status 101; end of its stderr:
      panicked
      at \\u{1b}[31mmain.rs

Protocol violations (by themselves, these fail the run only with --strict)
  not-json: n1 wrote a line that is not JSON: `hello`; write logs to stderr (1,204 times, first at 1.500 s)

Maelstrom may reject this: not-json

warning: the partitions of this run affected no message

operations  ok  fail  indeterminate  pending  median time to reply  p99 time to reply
broadcast   52     0              0        0                500 µs            1.00 ms
read        52     3              0        1                500 µs            1.00 ms

errors        timeout 2, node-down 1
network       1,412 messages between nodes, 228 with clients; 13.6 messages between nodes per operation
dropped       node-down 1,234, partition 9
duplicated    1 message
propagation   90.0 ms (median), 250 ms (99th percentile), 250 ms (max), at most 3 hops, 1.25 redundant deliveries per value
caught up     not within 27 rounds of reads
lateness      80.0 µs p99 scheduling delay in Swelkie itself

fault        description             start      end    affected
partition-1  partition n0 | n1 n2  2.000 s  7.000 s  0 messages
kill-1       kill n2               2.000 s  7.000 s      1 node
pause-1      pause n2                never
  pause-1: n2 was already down

seed          7  (5 nodes, took 20.7 s)
reproduce     swelkie test -w broadcast --bin ./node --seed 7
timeline      swelkie show store/broadcast/2026-11-22T11-27-32-7 --timeline
files         store/broadcast/2026-11-22T11-27-32-7
";
    assert_eq!(summary(&invalid(), false), expected);
}

#[test]
fn time_to_all_nodes_is_shown_as_a_range_if_it_is_one() {
    let brief = |report: &Report| wrapped_summary(report, false, usize::MAX, Detail::Brief);
    for (at_most, expected) in [
        (Some(402 * MS), "(99th percentile), 402 ms (max)"),
        (Some(500 * MS), "(median), 402 ms to 500 ms (max)"),
        (None, "(median), at least 402 ms (max)"),
    ] {
        let mut report = valid();
        let at_least = 402 * MS;
        let max = Metric::within(TimeRange { at_least, at_most });
        report
            .metrics
            .set("broadcast.propagation.time-to-all.max", max);
        for text in [brief(&report), summary(&report, false)] {
            assert!(text.contains(expected), "{text}");
            assert!(!text.contains("stable after"), "{text}");
        }
    }
}

#[test]
fn brief_summary_has_the_verdict_the_reason_and_the_next_command() {
    let brief = |report: &Report| wrapped_summary(report, false, usize::MAX, Detail::Brief);
    let mut report = valid();
    report.faults = invalid().faults;
    report.still_sending = true;
    let expected = "\
Valid: all 52 acknowledged values reached all 5 nodes

operations    104 ok
network       at least 13.6 messages between nodes per operation (pass --recovery-fixed to count all)
propagation   90.0 ms (median), 250 ms (99th percentile), 250 ms (max) to reach all nodes
faults        1 kill, 1 partition (1 without effect)
seed          7  (5 nodes, took 20.7 s)
";
    assert_eq!(brief(&report), expected);

    let mut report = invalid();
    report.metrics.count("ops.fail", 3);
    let text = brief(&report);
    let expected = "
operations    104 ok, 3 fail (timeout 2, node-down 1)
network       13.6 messages between nodes per operation
faults        1 kill, 1 partition (1 without effect)
seed          7  (5 nodes, took 20.7 s)
reproduce     swelkie test -w broadcast --bin ./node --seed 7
timeline      swelkie show store/broadcast/2026-11-22T11-27-32-7 --timeline
";
    assert!(text.ends_with(expected), "{text}");
    assert_eq!(text.matches("lost: value").count(), 1, "{text}");
}

#[test]
fn consequences_of_a_crash_are_not_counted_as_further_crashes() {
    let mut report = invalid();
    report.anomalies = vec![
        Anomaly::new("crashed", "n0 exited with status 1".to_owned()),
        Anomaly::new("all-crashed", "every node crashed".to_owned()),
        Anomaly::new("never-succeeded", "echo never succeeded".to_owned()),
    ];
    report.causes = group_by_kind(&report.anomalies);
    for consequence in report.causes.split_off(1) {
        report.causes[0].cases.extend(consequence.cases);
        report.causes[0].anomalies.extend(consequence.anomalies);
    }

    let text = summary(&report, false);
    assert!(text.contains("crashed: n0 exited"), "{text}");
    assert!(!text.contains("more: crashed"), "{text}");
}

#[test]
fn unstarted_run_has_no_empty_tables() {
    let mut report = valid();
    report.metrics = Metrics::default();
    report.validity = Validity::Invalid;
    report.exit_status = ExitStatus::Usage;
    report.headline = "spawn-failed".into();
    report.spec.nodes = Some(vec!["n0".to_owned()]);
    report.run.command.clear();
    report.run.directory = None;
    let expected = "NOT RUN: spawn-failed\n\nseed          7  (1 node, took 20.7 s)\n";
    assert_eq!(summary(&report, false), expected);
}

#[test]
fn simulation_reports_virtual_and_wall_time() {
    let mut report = valid();
    report.spec.sim = Some(true);
    report.run.wall_s = 0.0211;
    let text = summary(&report, false);
    assert!(
        text.contains("(5 nodes, 20.5 s simulated in 21.1 ms)"),
        "{text}"
    );
    assert!(!text.contains("lateness"), "{text}");

    // The requests that follow the final reads are not part of the recovery.
    report.milestones.healed = Some(Time(10_000 * MS));
    report.milestones.probed = Some(Time(20_000 * MS));
    let text = summary(&report, false);
    let expected = "(5 nodes, 20.5 s including 10.0 s of recovery, simulated in 21.1 ms)";
    assert!(text.contains(expected), "{text}");
}

#[test]
fn color_does_not_change_the_text() {
    let colored = summary(&invalid(), true);
    assert!(colored.starts_with("\u{1b}["), "{colored}");
    let plain = anstream::adapter::strip_str(&colored).to_string();
    assert_eq!(plain, summary(&invalid(), false));
}

#[test]
fn violations_are_grouped_by_kind() {
    let violation = |kind: ViolationKind, node: &str, count| ViolationReport {
        kind,
        node: node.to_owned(),
        count,
        first_ns: 227 * MS,
        description: format!("{node} did {}", kind.as_str()),
        stderr_tail: String::new(),
        context: None,
        quoted: false,
        fails_in_maelstrom: true,
    };
    let mut report = valid();
    report.violations = vec![
        violation(ViolationKind::NotJson, "n0", 36),
        violation(ViolationKind::NotJson, "n1", 35),
        violation(ViolationKind::NotJson, "n2", 1),
        violation(ViolationKind::ForgedSource, "n2", 1),
        violation(ViolationKind::LateReply, "n0", 2),
        violation(ViolationKind::LateReply, "n1", 1),
    ];
    let mut strict = Anomaly::new("forged-src", "n2 did forged-src");
    strict.node_name = Some("n2".to_owned());
    report.anomalies = vec![strict];
    report.causes = group_by_kind(&report.anomalies);
    let text = summary(&report, false);
    let expected = "  not-json: n0 did not-json (36 times, first at 0.227 s; n1 and n2 did this too)\n\n\
                3 replies from 2 nodes arrived after the client's timeout or as duplicates\n";
    assert!(text.contains(expected), "{text}");
    assert_eq!(text.matches("n2 did forged-src").count(), 1, "{text}");
}

#[test]
fn narrow_terminal_wraps_text_but_not_commands() {
    let mut report = valid();
    let text = "value 404 was acknowledged by n2 at 1.609 s, but is missing on n4";
    report.anomalies = vec![Anomaly::new("lost", text.to_owned())];
    report.causes = group_by_kind(&report.anomalies);
    report.run.command = "swelkie test -w broadcast --bin ./node --nemesis partition".into();
    let colored = wrapped_summary(&report, true, 40, Detail::Abridged);
    let plain = anstream::adapter::strip_str(&colored).to_string();
    let lost = "  lost: value 404 was acknowledged by n2\n    at 1.609 s, but is missing on n4\n";
    assert!(plain.contains(lost), "{plain}");
    let headline = "Valid: all 52 acknowledged values\n  reached all 5 nodes\n";
    assert!(plain.starts_with(headline), "{plain}");
    assert!(plain.contains(&report.run.command), "{plain}");
}

#[test]
fn valid_run_is_not_said_to_lack_convergence() {
    for (mut report, expected) in [(valid(), false), (invalid(), true)] {
        report.metrics.0.remove("time.recovery");
        let text = summary(&report, false);
        assert_eq!(text.contains("not within"), expected, "{text}");
    }
}

#[test]
fn recovery_says_from_when_it_counts() {
    let mut report = valid();
    report.milestones.healed = Some(Time(10_000 * MS));
    report.milestones.recovered = Some(Time(10_412 * MS));

    let catch_up = TimeRange::new(3000 * MS, 3050 * MS);
    report.faults = vec![FaultRecord {
        end: Some(Time(3000 * MS)),
        catch_up: Some(catch_up),
        ..fault("cut", "partition n4", FaultKind::Partition, 5)
    }];

    for (recovery, expected) in [
        (
            TimeRange::new(3100 * MS, 3200 * MS),
            "3.10 s to 3.20 s after the time limit",
        ),
        (catch_up, "3.00 s to 3.05 s after cut ended"),
    ] {
        report
            .metrics
            .set("time.recovery", Metric::within(recovery));
        let text = summary(&report, false);
        assert!(
            text.contains(&format!("caught up     {expected}\n")),
            "{text}"
        );
    }
}

#[test]
fn throughput_covers_only_the_time_with_operations() {
    let mut report = valid();
    report.spec.rate = Some(swelkie_engine::Rate::Max);
    report.milestones.zero = Some(Time(500 * MS));
    report.milestones.operations_until = Some(Time(2500 * MS));
    let text = wrapped_summary(&report, false, usize::MAX, Detail::Brief);
    assert!(text.contains("104 ok, about 52 per second"), "{text}");
}

#[test]
fn long_label_does_not_run_into_its_text() {
    let mut out = super::SummaryWriter::new(false);
    out.fact("a very long label", "text");
    assert_eq!(out.into_text(), "a very long label text\n");
}
