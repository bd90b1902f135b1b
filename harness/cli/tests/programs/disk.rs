//! Tests of disk latency, power failures and crash points in simulation.

use std::ops::Range;
use std::time::Duration;

use swelkie_checkers::Validity;
use swelkie_engine::Rate;
use swelkie_protocol::Seed;
use swelkie_store::report::Report;
use swelkie_testing::test_size;

use crate::common::fault_notes;
use crate::common::{Run, report_json, text};

fn simulated(workload: &str, script: &str, args: &[&str]) -> Run {
    Run::script(workload, script, args)
        .nodes(1)
        .with(|options| {
            options.sim = Some(true);
            options.seed = Some(Seed(1));
            options.rate = Some(Rate::PerSecond(100.0));
            options.time_limit = Some(Duration::from_secs(2));
        })
}

fn durable(mode: &str) -> Run {
    simulated("g-set", "durable.py", &[mode])
}

fn with_nemesis(mut run: Run, kinds: &[&str], seed: u64) -> Run {
    run.options.nemesis = Some(crate::common::fault_kinds(kinds));
    run.options.nemesis_interval = Some(Duration::from_millis(250));
    run.options.seed = Some(Seed(seed));
    run
}

/// Returns a schedule that crashes the node at the first crash point of the kind `point` after 1 s.
fn crash_at(kind: &str, point: &str) -> String {
    format!(
        "[[fault]]\nkind = '{kind}'\nat = '1s'\non = {{ disk = '{point}' }}\n\
         targets = 'sender'\nfor = '100ms'\n"
    )
}

/// Returns the report of the first seed with which a run is invalid.
fn first_invalid(run: impl Fn(u64) -> Run) -> Report {
    let mut reports = (1..=20).map(|seed| run(seed).report());
    let found = reports.find(|report| report.validity == Validity::Invalid);
    found.expect("a seed should expose the bug")
}

fn assert_survives(mode: &str, seeds: Range<u64>) {
    for seed in seeds {
        // The kills leave unsynced changes behind for the power failures.
        let report = with_nemesis(durable(mode), &["power", "restart"], seed).report();
        let context = format!("{mode}, seed {seed}: {}", report_json(&report));
        assert_eq!(report.validity, Validity::Valid, "{context}");
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn only_data_directory_calls_take_time() {
    let run = simulated("echo", "disk_calls.py", &[])
        .with(|options| options.disk_latency = Some(Duration::from_millis(100)));
    assert_eq!(run.report().validity, Validity::Valid);
    let log: serde_json::Value = serde_json::from_slice(&run.bytes("nodes/n0.stderr.log")).unwrap();
    for (call, millis) in log["inside"].as_object().unwrap() {
        let expected = match call.as_str() {
            "open" | "read" => 0.0..0.1,
            "fsync" | "fdatasync" | "msync" => 50.0..150.1,
            "O_SYNC" => 55.0..165.1,
            _ => 5.0..15.1,
        };
        assert!(
            expected.contains(&millis.as_f64().unwrap()),
            "{call}: {log}"
        );
        assert!(
            log["outside"][call].as_f64().unwrap() < 0.1,
            "{call}: {log}"
        );
    }
    assert!(log["ticks"].as_u64().unwrap() > 40, "{log}");
}

#[test]
#[ignore = "slow"]
fn correct_storage_survives() {
    for mode in ["sqlite", "replace", "mmap", "remap"] {
        assert_survives(mode, 0..test_size(1, 2));
    }
}

#[test]
#[ignore = "takes several minutes"]
fn nightly_sqlite_survives_1000_seeds() {
    assert_survives("sqlite", 0..1000);
}

#[test]
#[ignore = "takes several minutes"]
fn nightly_atomic_replace_survives_1000_seeds() {
    assert_survives("replace", 0..1000);
}

#[test]
#[ignore = "slow"]
fn kill_lands_before_the_named_call() {
    for (mode, point, validity, note) in [
        ("in-place", "truncate", Validity::Valid, "truncate state"),
        ("in-place", "write", Validity::Invalid, "write state"),
        ("in-place", "sync", Validity::Valid, "sync state"),
        ("ack-first", "call", Validity::Invalid, "create state.tmp"),
        ("replace", "rename", Validity::Valid, "rename state.tmp"),
    ] {
        let report = durable(mode).schedule(&crash_at("kill", point)).report();
        assert_eq!(report.validity, validity, "{mode}, {point}");
        let note = format!("started when n0 was about to {note}");
        assert_eq!(fault_notes(&report.faults[0]), [note]);
    }
}

#[test]
#[ignore = "slow"]
fn kill_lands_after_a_completed_call() {
    for (point, validity) in [
        ("truncate", Validity::Invalid),
        ("write", Validity::Valid),
        ("sync", Validity::Valid),
    ] {
        let schedule = crash_at("kill", point).replace(" }", ", completed = true }");
        let report = durable("in-place").schedule(&schedule).report();
        assert_eq!(report.validity, validity, "{point}");
        let note = format!("started when n0 completed a call to {point} state");
        assert_eq!(fault_notes(&report.faults[0]), [note]);
    }
}

#[test]
#[ignore = "slow"]
fn power_failure_names_the_undone_rename() {
    let schedule = crash_at("power", "unsynced-send");
    let report = first_invalid(|seed| {
        let run = durable("no-dir-sync").schedule(&schedule);
        run.with(|options| options.seed = Some(Seed(seed)))
    });
    let expected = [
        "started when n0 sent a message while it had unsynced changes",
        "on n0, rename of state.tmp to state was undone",
    ];
    assert_eq!(fault_notes(&report.faults[0]), expected);
    let text = report.causes[0].text.as_ref().unwrap();
    assert!(text.contains("rename of state.tmp to state"), "{text}");

    // A node that syncs before it replies never reaches this crash point.
    let report = durable("replace").schedule(&schedule).report();
    assert_eq!(report.validity, Validity::Unknown);
    assert_eq!(report.faults[0].start, None);
}

#[test]
#[ignore = "slow"]
fn power_failure_can_be_made_to_lose_all_unsynced_changes() {
    let schedule = crash_at("power", "unsynced-send") + "unsynced = 'lost'";
    for seed in 1..=8 {
        let run = durable("no-dir-sync").schedule(&schedule);
        let report = run.with(|options| options.seed = Some(Seed(seed))).report();
        assert_eq!(report.validity, Validity::Invalid, "seed {seed}");
    }
}

#[test]
#[ignore = "slow"]
fn changes_stay_unsynced_after_a_kill() {
    // The power fails while the node is down, or after it has restarted.
    for downtime in ["500ms", "100ms"] {
        let schedule = format!(
            "[[fault]]\nkind = 'kill'\ntargets = 'n0'\nat = '1s'\nfor = '{downtime}'\n\
             [[fault]]\nkind = 'power'\ntargets = 'n0'\nat = '1200ms'\nfor = '100ms'\n"
        );
        // Only a failure that undoes the first incarnation's changes can undo the creation.
        let undoes_creation = |seed| {
            let run = simulated("broadcast", "persistent.py", &[]).schedule(&schedule);
            let report = run.with(|options| options.seed = Some(Seed(seed))).report();
            let power = &report.faults[1];
            fault_notes(power) == ["on n0, creation of values.jsonl was undone"]
                && power.affected == 1
                && report.validity == Validity::Invalid
        };
        assert!((1..=20).any(undoes_creation), "{downtime}");
    }
}

#[test]
#[ignore = "slow"]
fn only_a_wipe_makes_an_empty_directory_durable() {
    // The first incarnation syncs a file, and then removes it.
    let script =
        r#"[ $SWELKIE_INCARNATION != 0 ] || { touch x; sync; rm x; }; exec "$0" node echo"#;
    let schedule = "[[fault]]\nkind = 'kill'\ntargets = 'n0'\nat = '1s'\nfor = '100ms'\n\
                    [[fault]]\nkind = 'power'\ntargets = 'n0'\nat = '1200ms'\nfor = '100ms'\n";
    for wipe in [false, true] {
        let undoes_removal = |seed| {
            let run = simulated("echo", "", &[])
                .schedule(schedule)
                .with(|options| {
                    options.bin = Some(vec![swelkie::NodePath::new("sh")]);
                    options.args = Some(
                        ["-c", script, env!("CARGO_BIN_EXE_swelkie")]
                            .map(Into::into)
                            .into(),
                    );
                    options.seed = Some(Seed(seed));
                    options.wipe = Some(wipe);
                });
            fault_notes(&run.report().faults[1]) == ["on n0, removal of x was undone"]
        };
        assert_eq!((1..=5).any(undoes_removal), !wipe);
    }
}

#[test]
#[ignore = "slow"]
fn random_kills_prefer_crash_points() {
    // At this latency, a kill at a random time would practically never land inside an update.
    let latency = Some(Duration::from_nanos(10));
    for mode in ["in-place", "ack-first"] {
        let run = || durable(mode).with(|options| options.disk_latency = latency);
        first_invalid(|seed| with_nemesis(run(), &["kill"], seed));
    }
}

#[test]
#[ignore = "slow"]
fn crash_points_replay_exactly() {
    let first = with_nemesis(durable("no-dir-sync"), &["power", "kill"], 1);
    let report = first.report();
    let mut notes = report.faults.iter().flat_map(|fault| &fault.notes);
    assert!(notes.any(|note| matches!(note, swelkie_engine::FaultNote::Started { .. })));
    let replay = durable("no-dir-sync").schedule(&text(&first.bytes("faults.toml")));
    replay.report();
    for name in ["history.jsonl", "messages.jsonl", "faults.toml"] {
        assert!(first.bytes(name) == replay.bytes(name), "{name} differs");
    }
}

#[test]
#[ignore = "slow"]
fn diskless_nodes_are_killed_on_time() {
    let node = || simulated("lin-kv", "store.py", &[]);
    let first = with_nemesis(node(), &["kill"], 1);
    first.report();
    let schedule = text(&first.bytes("faults.toml"));
    assert!(schedule.contains("\non = "), "{schedule}");
    let lines = schedule.lines().filter(|line| !line.starts_with("on = "));
    let timed = node().schedule(&lines.collect::<Vec<_>>().join("\n"));
    timed.report();
    for name in ["history.jsonl", "messages.jsonl"] {
        assert!(first.bytes(name) == timed.bytes(name), "{name} differs");
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn wait_for_a_crash_point_is_bounded() {
    let schedule = "[[fault]]\nkind = 'kill'\ntargets = 'n0'\nat = '1s'\nfor = '100ms'\n\
                    on = { disk = 'remove', within = '300ms' }\n";
    let report = durable("replace").schedule(schedule).report();
    assert_eq!(report.validity, Validity::Valid);
    let start = report.faults[0].start.unwrap() - report.milestones.zero.unwrap();
    assert_eq!(start, Duration::from_millis(1300));
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn misuse_is_rejected() {
    let error = |run: Run| {
        swelkie::internal::Plan::new(&run.options)
            .err()
            .expect("an error")
            .to_string()
    };
    let builtin = || Run::sim("broadcast", "flood");
    let mut errors = vec![
        error(builtin().with(|options| options.disk_latency = Some(Duration::ZERO))),
        error(builtin().schedule(&crash_at("kill", "write"))),
    ];
    for keys in [
        "on = { disk = 'fsync' }",
        "on = { disk = 'sync', to = 'n0' }",
        "on = { sent = {}, within = '1s' }",
        "on = { sent = {}, completed = true }",
        "until = { disk = 'sync', within = '1s' }",
    ] {
        let schedule = format!("[[fault]]\nkind = 'kill'\ntargets = 'n0'\n{keys}\n");
        errors.push(error(durable("replace").schedule(&schedule)));
    }
    insta::assert_snapshot!(crate::common::redact(&errors.join("\n")));
}
