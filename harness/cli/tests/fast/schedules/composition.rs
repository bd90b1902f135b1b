//! Tests of overlapping faults. Ending a fault undoes only the effect of that fault.

use std::time::Duration;

use swelkie_checkers::Validity;
use swelkie_report::summary::summary;

use super::{LATENCY, execute, fault, init_times, simulated};
use crate::common::fault_notes;
use crate::common::warning_text;
use crate::common::{redact, report_json};

#[test]
fn overlapping_kills_keep_node_down() {
    let schedule = r#"
        [[fault]]
        name = "first"
        kind = "kill"
        at = "1s"
        for = "2s"
        targets = "n0"

        [[fault]]
        name = "second"
        kind = "stop"
        at = "2s"
        for = "3s"
        targets = ["n0", "n1"]
    "#;
    let (report, files) = execute(&simulated("flood-retry").schedule(schedule));
    assert_eq!(report.validity, Validity::Valid, "{}", report_json(&report));
    assert_eq!(
        (init_times(&files, "n0"), init_times(&files, "n1")),
        (vec![0, 5000], vec![0, 5000])
    );
    let first = fault(&report, "first");
    let second = fault(&report, "second");
    assert_eq!((first.affected, second.affected), (1, 2));
    assert!(first.notes.is_empty(), "{first:?}");
    assert_eq!(fault_notes(second), ["kept n0 from running for longer"]);
    assert_eq!(files.metric("nodes.restarts"), 2.0);
}

#[test]
fn node_killed_during_pause_restarts_paused() {
    let schedule = r#"
        [[fault]]
        kind = "pause"
        at = "1s"
        for = "4s"
        targets = "n3"

        [[fault]]
        kind = "kill"
        at = "2s"
        for = "1s"
        targets = "n3"
    "#;
    let (report, files) = execute(&simulated("flood-retry").schedule(schedule));
    assert_eq!(report.validity, Validity::Valid, "{}", report_json(&report));
    assert_eq!(init_times(&files, "n3"), [0, 5000]);
}

#[test]
fn overlapping_pauses_keep_node_paused() {
    let schedule = r#"
        [[fault]]
        name = "first"
        kind = "pause"
        at = "1s"
        for = "2s"
        targets = "n3"

        [[fault]]
        name = "second"
        kind = "pause"
        at = "2s"
        for = "2s"
        targets = "n3"
    "#;
    let (report, files) = execute(&simulated("flood-retry").schedule(schedule));
    assert_eq!(report.validity, Validity::Valid, "{}", report_json(&report));
    let pause_start = files.timestamp(Duration::from_secs(1));
    let pause_end = files.timestamp(Duration::from_secs(4));
    let deliveries: Vec<u64> = files
        .delivered_to("n3")
        .iter()
        .map(|(time, _)| *time)
        .filter(|time| *time > pause_start)
        .collect();
    assert_eq!(
        deliveries[0], pause_end,
        "n3 should receive nothing until both pauses end"
    );
    assert_eq!(
        fault_notes(fault(&report, "second")),
        ["kept n3 from running for longer"]
    );
}

#[test]
fn overlapping_partitions_heal_independently() {
    let schedule = r#"
        [[fault]]
        name = "isolate n0"
        kind = "partition"
        at = "1s"
        for = "4s"
        targets = "n0"

        [[fault]]
        name = "isolate n0 and n1"
        kind = "partition"
        at = "3s"
        for = "4s"
        targets = ["n0", "n1"]
    "#;
    let (report, files) = execute(&simulated("flood-retry").schedule(schedule));
    assert_eq!(report.validity, Validity::Valid, "{}", report_json(&report));
    // Returns `true` if the messages from `a` to `b` that are due in this second are delivered.
    let is_delivered = |a: &str, b: &str, second: u64| {
        let start = files.timestamp(Duration::from_secs(second));
        let due = files.gossip().filter(|message| {
            message.src == a
                && message.dest == b
                && (start..start + 1_000_000_000).contains(&(message.sent_at + LATENCY))
        });
        let due: Vec<bool> = due.map(|message| message.drops("partition") == 0).collect();
        assert!(
            !due.is_empty() && due.iter().all(|passed| *passed == due[0]),
            "{a} to {b}, {second} s: {due:?}"
        );
        due[0]
    };
    // n0–n1, n0–n3 and n1–n2 are links in the five-node grid, which has three columns.
    let open = |a: &str, b: &str| {
        (0..9)
            .map(|second| is_delivered(a, b, second))
            .collect::<Vec<bool>>()
    };
    let closed = |from: usize, until: usize| {
        (0..9)
            .map(|second| !(from..until).contains(&second))
            .collect::<Vec<bool>>()
    };
    assert_eq!(open("n0", "n1"), closed(1, 5));
    assert_eq!(open("n0", "n3"), closed(1, 7));
    assert_eq!(open("n1", "n2"), closed(3, 7));
}

#[test]
fn permanently_killed_node_is_not_checked() {
    for kind in ["kill", "stop"] {
        let schedule = format!(
            "[[fault]]\nname = \"gone\"\nkind = \"{kind}\"\nat = \"2s\"\nforever = true\ntargets = \"n4\"\n"
        );
        let (report, files) = execute(&simulated("flood-retry").schedule(&schedule));
        assert_eq!(
            report.validity,
            Validity::Valid,
            "{kind}: {}",
            report_json(&report)
        );
        assert_eq!(init_times(&files, "n4"), [0], "{kind}");
        assert_eq!(
            (fault(&report, "gone").affected, fault(&report, "gone").end),
            (1, None),
            "{kind}"
        );
        let final_reads = files
            .history
            .iter()
            .filter(|line| line.recovery && line.kind == "invoke");
        let nodes_read: std::collections::BTreeSet<_> =
            final_reads.map(|line| line.node.as_deref()).collect();
        assert_eq!(
            nodes_read,
            ["n0", "n1", "n2", "n3"].map(Some).into(),
            "{kind}"
        );
    }
}

#[test]
fn permanent_kill_outlasts_temporary_kill() {
    let schedule = r#"
        [[fault]]
        kind = "kill"
        at = "1s"
        for = "3s"
        targets = "n4"

        [[fault]]
        kind = "kill"
        at = "2s"
        forever = true
        targets = "n4"
    "#;
    let (report, files) = execute(&simulated("flood-retry").schedule(schedule));
    assert_eq!(report.validity, Validity::Valid, "{}", report_json(&report));
    assert_eq!(init_times(&files, "n4"), [0]);
}

#[test]
fn faults_without_effect_are_reported() {
    let schedule = r#"
        [[fault]]
        kind = "kill"
        at = "1s"
        for = "5s"
        targets = "n0"

        [[fault]]
        name = "kill again"
        kind = "kill"
        at = "2s"
        for = "1s"
        targets = "n0"

        [[fault]]
        name = "restart while down"
        kind = "restart"
        at = "3s"
        targets = "n0"

        [[fault]]
        name = "pause while down"
        kind = "pause"
        at = "4s"
        for = "1s"
        targets = "n0"

        [[fault]]
        name = "partition while down"
        kind = "one-way"
        at = "2s"
        for = "1s"
        from = "n0"
    "#;
    let run = simulated("flood-retry").schedule(schedule);
    let (report, files) = execute(&run);
    assert_eq!(report.validity, Validity::Valid, "{}", report_json(&report));
    assert_eq!(init_times(&files, "n0"), [0, 6000]);
    let toml = String::from_utf8(run.bytes("faults.toml")).expect("UTF-8");
    let mut notes = Vec::new();
    for name in ["kill again", "restart while down", "pause while down"] {
        let fault = fault(&report, name);
        assert_eq!((fault.affected, fault.notes.len()), (0, 1), "{name}");
        let note = format!("{name}: {}", fault.notes[0]);
        assert!(summary(&report, false).contains(&note), "{note}");
        assert!(toml.contains(&fault.notes[0].to_string()), "{toml}");
        notes.push(note);
    }
    insta::assert_snapshot!(notes.join("\n"));
    let partition = fault(&report, "partition while down");
    assert_eq!((partition.start.is_some(), partition.affected), (true, 0));
}

#[test]
fn active_faults_end_at_time_limit() {
    let schedule = r#"
        [[fault]]
        name = "kill"
        kind = "kill"
        at = "8s"
        targets = "n0"

        [[fault]]
        name = "pause"
        kind = "pause"
        at = "9s"
        for = "1h"
        targets = "n1"

        [[fault]]
        name = "partition"
        kind = "partition"
        at = "7s"
        targets = "n2"

        [[fault]]
        name = "hold"
        kind = "hold"
        at = "9s"
        targets = "n3"

        [[fault]]
        name = "too late"
        kind = "kill"
        at = "30s"
        targets = "n4"
        optional = true
    "#;
    let (report, files) = execute(&simulated("flood-retry").schedule(schedule));
    assert_eq!(report.validity, Validity::Valid, "{}", report_json(&report));
    let limit = files.timestamp(Duration::from_secs(10));
    assert_eq!(
        report.milestones.healed.map(|time| time.nanos()),
        Some(limit)
    );
    for name in ["kill", "pause", "partition", "hold"] {
        assert_eq!(
            fault(&report, name).end.map(|time| time.nanos()),
            Some(limit),
            "{name}"
        );
    }
    assert_eq!(init_times(&files, "n0"), [0, 10_000]);
    assert!(report.faults.iter().all(|fault| fault.name != "too late"));
    insta::assert_snapshot!(redact(&warning_text(&report)));
}

#[test]
fn messages_queued_at_abort_are_in_flight() {
    let schedule = "[[fault]]\nkind = \"pause\"\nat = \"1s\"\ntargets = \"n0\"\n";
    let run = simulated("flood-retry")
        .schedule(schedule)
        .with(|options| options.queue_limit = Some(5000));
    let (report, files) = execute(&run);
    assert!(
        report
            .anomalies
            .iter()
            .any(|anomaly| anomaly.kind == "overload"),
        "{}",
        report_json(&report)
    );
    assert!(
        files.metric("net.in-flight-at-end") > 20.0,
        "{}",
        files.metric("net.in-flight-at-end")
    );
}

#[test]
fn pause_defers_init_and_its_timeout() {
    let schedule = r#"
        [[fault]]
        kind = "kill"
        at = "1s"
        for = "1s"
        targets = "n2"

        [[fault]]
        kind = "pause"
        at = "1.5s"
        for = "4s"
        targets = "n2"
    "#;
    // The timeout is shorter than the pause. Time spent paused must not count toward it.
    let run = simulated("flood-retry")
        .schedule(schedule)
        .with(|options| options.init_timeout = Some(Duration::from_secs(2)));
    let (report, files) = execute(&run);
    assert_eq!(report.validity, Validity::Valid, "{}", report_json(&report));
    let deliveries = files.delivered_to("n2");
    let next = deliveries
        .iter()
        .find(|(time, _)| *time > files.timestamp(Duration::from_secs(1)))
        .expect("n2 should receive a message after it restarts");
    assert_eq!(
        (next.0, &*next.1.kind),
        (files.timestamp(Duration::from_millis(5500)), "init")
    );
    let pause = report
        .faults
        .iter()
        .find(|fault| fault.name.starts_with("pause"))
        .expect("the pause");
    assert_eq!(
        pause.affected, 1,
        "the new incarnation should be paused: {pause:?}"
    );
    assert!(report.warnings.is_empty(), "{:?}", report.warnings);
}
