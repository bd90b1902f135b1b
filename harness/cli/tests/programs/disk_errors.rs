//! Tests of the `disk-error` fault.

use std::time::Duration;

use swelkie_checkers::Validity;
use swelkie_engine::Rate;
use swelkie_protocol::Seed;
use swelkie_store::report::Report;

use crate::common::{Run, fault_kinds, fault_notes, report_json, text, warning_text};

/// A restart of the node at 1.5 s.
const RESTART: &str = "[[fault]]\nkind = 'restart'\ntargets = 'n0'\nat = '1500ms'\n";

fn simulated(script: &str, args: &[&str]) -> Run {
    Run::script("g-set", script, args).nodes(1).with(|options| {
        options.sim = Some(true);
        options.seed = Some(Seed(1));
        options.rate = Some(Rate::PerSecond(20.0));
        options.time_limit = Some(Duration::from_secs(2));
    })
}

fn node(reaction: &str) -> Run {
    simulated("failing_disk.py", &[reaction])
}

/// Returns a schedule with one `disk-error` fault on the node.
fn disk_error(keys: &[&str]) -> String {
    let keys = keys.join("\n");
    format!("[[fault]]\nkind = 'disk-error'\ntargets = 'n0'\n{keys}\n")
}

/// Returns a schedule in which all syncs fail from 0.5 s to 1 s.
fn failing_syncs() -> String {
    disk_error(&[
        "at = '500ms'",
        "for = '500ms'",
        "call = 'sync'",
        "error = 'eio'",
    ])
}

/// Returns a schedule in which the node restarts while its disk is full, for another second.
fn restart_on_full_disk() -> String {
    let full_disk = disk_error(&["at = '1500ms'", "call = 'write'", "error = 'enospc'"]);
    full_disk + RESTART
}

#[track_caller]
fn assert_valid(report: &Report) {
    assert_eq!(report.validity, Validity::Valid, "{}", report_json(report));
}

#[track_caller]
fn assert_invalid(report: &Report, kind: &str) {
    let has_kind = report.anomalies.iter().any(|anomaly| anomaly.kind == kind);
    let is_invalid = report.validity == Validity::Invalid;
    assert!(is_invalid && has_kind, "{}", report_json(report));
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn every_write_call_can_fail() {
    for (error, expected) in [
        ("eio", "EIO"),
        ("enospc", "ENOSPC"),
        ("short-write", "short"),
    ] {
        let schedule = disk_error(&["call = 'write'", &format!("error = '{error}'")]);
        let run = node("calls").schedule(&schedule);
        assert_valid(&run.report());

        let log = run.bytes("nodes/n0.stderr.log");
        let results: serde_json::Value = serde_json::from_slice(&log).unwrap();
        for (call, result) in results.as_object().unwrap() {
            assert_eq!(result, expected, "{call}");
        }
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn node_that_exits_is_restarted_when_the_fault_ends() {
    for (reaction, exit) in [("exit", "status 1"), ("abort", "(SIGABRT)")] {
        let run = node(reaction).schedule(&failing_syncs());
        let report = run.report();
        assert_valid(&report);

        let notes = fault_notes(&report.faults[0]);
        assert_eq!(notes[0], "on n0, a sync of log failed with EIO");
        assert!(notes.last().unwrap().ends_with(exit), "{notes:?}");

        let events = text(&run.bytes("events.jsonl"));
        let end = report.faults[0].end.unwrap().nanos();
        let restart = events.lines().rfind(|line| line.contains(r#""start""#));
        assert!(restart.unwrap().contains(&format!(r#""time":{end},"#)));
        assert!(events.contains(r#""event":"disk-error","call":"sync","file":"log""#));
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn other_crashes_are_not_excused() {
    let segfault = node("segfault").schedule(&failing_syncs());
    assert_invalid(&segfault.report(), "crashed");

    let much_later = node("crash-later")
        .schedule(&failing_syncs())
        .with(|options| options.time_limit = Some(Duration::from_secs(9)));
    assert_invalid(&much_later.report(), "crashed");
}

#[test]
#[ignore = "slow"]
fn errors_during_startup_are_excused() {
    for reaction in ["exit", "refuse", "wait"] {
        let run = node(reaction)
            .schedule(&restart_on_full_disk())
            .with(|options| {
                options.init_timeout = Some(Duration::from_millis(300));
                options.time_limit = Some(Duration::from_millis(2500));
            });
        let report = run.report();
        assert_valid(&report);
        assert_eq!(report.faults[0].affected, 1, "{reaction}");
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn ignored_sync_failure_loses_data_at_the_next_restart() {
    assert_valid(&node("ignore").schedule(&failing_syncs()).report());

    let report = node("ignore")
        .schedule(&(failing_syncs() + RESTART))
        .report();
    assert_invalid(&report, "lost");
    let notes = fault_notes(&report.faults[0]);
    let loss = "written to log were lost after a failed sync";
    assert!(notes.last().unwrap().ends_with(loss), "{notes:?}");
}

#[test]
#[ignore = "needs `kcmp`, which Docker denies"]
fn failed_sync_is_reported_once_to_each_open_file_description() {
    let run = node("descriptors").schedule(&failing_syncs());
    assert_valid(&run.report());

    let log = run.bytes("nodes/n0.stderr.log");
    let results: serde_json::Value = serde_json::from_slice(&log).unwrap();
    let expected = serde_json::json!({
        "same": ["ok", "ok"],
        "duplicate": ["ok", "ok"],
        "separate": ["EIO", "ok"],
        "reopened": ["ok", "ok"],
    });
    assert_eq!(results, expected);
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn triggers_select_a_single_call() {
    let schedule = disk_error(&[
        "error = 'short-write'",
        "on = { disk = 'write', skip = 2 }",
        "until = { disk = 'write' }",
    ]);
    let report = node("exit").schedule(&schedule).report();
    assert_valid(&report);

    let notes = fault_notes(&report.faults[0]);
    let short_writes = notes.iter().filter(|note| note.contains("was cut short"));
    assert_eq!(short_writes.count(), 1, "{notes:?}");
}

#[test]
#[ignore = "slow"]
fn random_errors_replay_exactly() {
    let first = node("exit").with(|options| {
        options.nemesis = Some(fault_kinds(&["disk-error", "power"]));
        options.nemesis_interval = Some(Duration::from_millis(400));
        options.rate = Some(Rate::PerSecond(100.0));
    });
    assert_valid(&first.report());
    assert!(text(&first.bytes("events.jsonl")).contains(r#""event":"disk-error""#));

    let replay = node("exit")
        .schedule(&text(&first.bytes("faults.toml")))
        .with(|options| options.rate = Some(Rate::PerSecond(100.0)));
    replay.report();
    for name in ["history.jsonl", "events.jsonl"] {
        assert!(first.bytes(name) == replay.bytes(name), "{name} differs");
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn fault_without_a_failed_call_is_a_warning() {
    let report = simulated("local_set.py", &[])
        .schedule(&failing_syncs())
        .report();
    assert!(warning_text(&report).contains("made no call fail"));
}

#[test]
fn misuse_is_rejected() {
    let impossible = disk_error(&["call = 'sync'", "error = 'short-write'"]);
    let errors = [failing_syncs(), impossible].map(|schedule| {
        let run = Run::sim("broadcast", "flood").schedule(&schedule);
        swelkie::internal::Plan::new(&run.options)
            .err()
            .unwrap()
            .to_string()
    });
    assert!(errors[0].contains("requires --sim and --bin"), "{errors:?}");
    assert!(errors[1].contains("a sync cannot fail with"), "{errors:?}");
}
