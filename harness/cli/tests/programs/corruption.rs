//! Tests of the `corrupt` fault.

use std::collections::BTreeSet;
use std::time::Duration;

use swelkie_checkers::Validity;
use swelkie_checkers::excuses::CircumstanceKind;
use swelkie_engine::Rate;
use swelkie_protocol::Seed;
use swelkie_store::report::Report;

use crate::common::{
    Run, fault_kinds, fault_notes, program, report_json, split_words, text, warning_text,
};

fn cluster(reaction: &str, nodes: usize) -> Run {
    let run = Run::script("g-set", "damaged_log.py", &[reaction]);
    run.nodes(nodes).with(|options| {
        options.sim = Some(true);
        options.seed = Some(Seed(1));
        options.rate = Some(Rate::PerSecond(20.0));
        options.time_limit = Some(Duration::from_secs(2));
        options.recovery = Some(Duration::from_secs(1));
    })
}

/// Returns a schedule that corrupts n0 at 1 s.
fn corrupt(keys: &str) -> String {
    format!("[[fault]]\nkind = 'corrupt'\ntargets = 'n0'\nat = '1s'\n{keys}\n")
}

#[track_caller]
fn assert_validity(report: &Report, expected: Validity) {
    assert_eq!(report.validity, expected, "{}", report_json(report));
}

fn starts_of_n0(run: &Run) -> usize {
    let events = text(&run.bytes("events.jsonl"));
    let starts = events.lines().filter(|line| line.contains(r#""start""#));
    starts.filter(|line| line.contains(r#""n0""#)).count()
}

#[test]
#[ignore = "slow"]
fn node_that_exits_stays_down_and_the_summary_says_so() {
    let later_restart = "[[fault]]\nkind = 'kill'\ntargets = 'n0'\nat = '1500ms'";
    let run = cluster("exit", 3)
        .schedule(&(corrupt("offset = 2\nbits = 0x80") + later_restart))
        .with(|options| options.restart = Some(true));
    let report = run.report();
    assert_validity(&report, Validity::Valid);
    assert_eq!(starts_of_n0(&run), 2);

    let warning = warning_text(&report);
    assert!(
        warning.contains("n0 was corrupted and exited with status 1")
            && warning.contains(r"its last log line: bad checksum \u{7}"),
        "{warning}"
    );
    let notes = fault_notes(&report.faults[0]);
    assert!(notes[0].starts_with("on n0, byte 2 of log was flipped from 0x"));
    let events = text(&run.bytes("events.jsonl"));
    assert!(events.contains(r#""event":"damage","file":"log","offset":2,"mode":"flip""#));
}

#[test]
#[ignore = "slow"]
fn node_may_stop_working_in_any_way() {
    for (reaction, breakdown) in [
        ("abort", "was killed by signal 6"),
        ("hang-init", "did not become ready"),
        ("refuse-init", "did not become ready"),
        ("hang", "stopped serving"),
        ("refuse", "stopped serving"),
    ] {
        // The invariants tell rounds of final reads apart by their times.
        let schedule = corrupt("[network]\nclient-latency = '1ms'");
        let report = cluster(reaction, 3).schedule(&schedule).report();
        assert_validity(&report, Validity::Valid);
        let [warning] = &report.warnings[..] else {
            panic!("{reaction}: {:?}", report.warnings);
        };
        assert!(warning.text.contains(breakdown), "{reaction}");
    }
}

#[test]
#[ignore = "slow"]
fn node_that_repairs_itself_is_checked() {
    for mode in ["flip", "truncate", "zero"] {
        let schedule = corrupt(&format!("mode = '{mode}'"));
        let report = cluster("repair", 3).schedule(&schedule).report();
        assert_validity(&report, Validity::Valid);
        assert_eq!(report.faults[0].affected, 1);
        assert!(report.headline.contains("all 3 nodes"), "{mode}");
    }
}

#[test]
#[ignore = "slow"]
fn harm_is_invalid_and_names_the_damage() {
    for (reaction, nodes, kind) in [
        ("trust", 1, "lost"),
        ("drop", 3, "lost"),
        ("drop", 1, "lost"),
        ("poison", 3, "crashed"),
        ("segfault", 3, "crashed"),
    ] {
        let schedule = corrupt("offset = 0\nbits = 1");
        let report = cluster(reaction, nodes).schedule(&schedule).report();
        assert_validity(&report, Validity::Invalid);

        let mut anomalies = report.anomalies.iter();
        let found = anomalies.any(|each| each.kind == kind || each.kind == "partial");
        assert!(found, "{}", report_json(&report));
        let summary = swelkie_report::summary::summary(&report, false);
        assert!(
            summary.contains("on n0, byte 0 of log was flipped")
                && summary.contains("not every system claims to detect corruption"),
            "{summary}"
        );
    }
}

#[test]
#[ignore = "slow"]
fn node_that_stops_excuses_only_the_loss_of_what_it_acknowledged() {
    for (isolated, validity) in [("n0", Validity::Unknown), ("n1", Validity::Invalid)] {
        // These nodes never send an element again.
        let partition =
            format!("[[fault]]\nkind = 'partition'\ntargets = '{isolated}'\nat = '500ms'");
        let report = cluster("exit", 3)
            .schedule(&(corrupt("") + &partition))
            .report();
        assert_validity(&report, validity);

        let is_excused = report.anomalies[0].excuse == Some(CircumstanceKind::OnlyCopy);
        assert_eq!(is_excused, validity == Validity::Unknown);
    }
}

#[test]
#[ignore = "slow"]
fn replaced_node_is_checked_but_may_have_had_the_only_copy() {
    let replace = "[[fault]]\nkind = 'restart'\ntargets = 'n0'\nat = '1500ms'\nwipe = true\n";
    let report = cluster("exit", 3)
        .schedule(&(corrupt("") + replace))
        .report();
    assert_validity(&report, Validity::Valid);
    assert!(report.headline.contains("all 3 nodes"));
    assert!(warning_text(&report).contains("down until it was wiped"));

    // These nodes never send an element again, and only the old disk may excuse its loss.
    for (at, validity) in [("500ms", Validity::Unknown), ("1550ms", Validity::Invalid)] {
        let isolation =
            format!("[[fault]]\nkind = 'one-way'\nfrom = 'n0'\nat = '{at}'\nfor = '600ms'");
        let schedule = corrupt("") + replace + &isolation;
        let run = cluster("exit", 3).with(|options| options.rate = Some(Rate::PerSecond(80.0)));
        assert_validity(&run.schedule(&schedule).report(), validity);
    }
}

#[test]
#[ignore = "slow"]
fn small_cluster_is_invalid_only_for_wrong_data() {
    let alone = cluster("exit", 1).schedule(&corrupt("")).report();
    assert_validity(&alone, Validity::Unknown);

    let pair = cluster("poison", 2).schedule(&corrupt("")).report();
    let mut anomalies = pair.anomalies.iter().chain(&pair.excused);
    let crash = anomalies.find(|each| each.kind == "crashed").unwrap();
    assert_eq!(crash.excuse, Some(CircumstanceKind::CorruptedQuorum));
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn fault_that_finds_no_file_has_tested_nothing() {
    let report = cluster("exit", 1)
        .schedule(&corrupt("file = '*.wal'"))
        .report();
    assert_validity(&report, Validity::Unknown);
    assert_eq!(report.anomalies[0].kind, "fault-never-fired");
    assert_eq!(
        fault_notes(&report.faults[0]),
        ["no effect on the files of n0: no file matches; it has log"]
    );

    let optional = cluster("exit", 1)
        .schedule(&corrupt("file = '*.wal'\noptional = true"))
        .report();
    assert_validity(&optional, Validity::Valid);
    assert!(warning_text(&optional).contains("tested nothing"));
}

#[test]
#[ignore = "slow"]
fn random_corruptions_strike_one_node_and_replay_exactly() {
    let first = cluster("repair", 3).with(|options| {
        options.nemesis = Some(fault_kinds(&["corrupt"]));
        options.nemesis_interval = Some(Duration::from_millis(150));
    });
    let report = first.report();
    let damage: Vec<_> = report
        .faults
        .iter()
        .flat_map(|each| each.damage())
        .collect();
    let nodes: BTreeSet<&str> = damage.iter().map(|&(node, _)| node).collect();
    assert!(damage.len() > 1 && nodes.len() == 1, "{damage:?}");

    let replay = cluster("repair", 3).schedule(&text(&first.bytes("faults.toml")));
    replay.report();
    for name in ["history.jsonl", "events.jsonl"] {
        assert!(first.bytes(name) == replay.bytes(name), "{name} differs");
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn random_corruption_without_a_victim_warns_once() {
    let run = cluster("exit", 1).with(|options| {
        options.nemesis = Some(fault_kinds(&["corrupt"]));
        options.nemesis_interval = Some(Duration::from_millis(500));
        // The log stays empty.
        options.rate = Some(Rate::PerSecond(0.0));
    });
    let report = run.report();
    assert_eq!(starts_of_n0(&run), 1);
    assert!(warning_text(&report).contains("corrupt faults tested nothing"));
    assert_eq!(report.shown_warnings().len(), 1, "{:?}", report.warnings);
    assert!(
        report.ineffective_kinds[&swelkie::FaultKind::Corrupt]
            .contains("no matching file has data")
    );
}

#[test]
fn misuse_is_rejected() {
    for (keys, expected) in [
        ("", "requires --sim and --bin"),
        ("file = '[a'", "invalid glob"),
        ("mode = 'zero'\nbits = 1", "`bits` requires"),
        ("synced = 'yes'", r#"`true`, `false` or "preferred""#),
        ("wipe = true", "has no key `wipe`"),
    ] {
        let run = Run::sim("broadcast", "flood").schedule(&corrupt(keys));
        let error = swelkie::internal::Plan::new(&run.options)
            .err()
            .unwrap()
            .to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
#[ignore = "slow"]
fn shrinking_keeps_the_damage_and_removes_other_faults() {
    let directory = tempfile::tempdir().unwrap();
    let schedule = directory.path().join("faults.toml");
    let pause = "[[fault]]\nkind = 'pause'\ntargets = 'n0'\nat = '200ms'\nfor = '100ms'";
    std::fs::write(&schedule, corrupt("") + pause).unwrap();

    let arguments = "test -w g-set --bin tests/nodes/damaged_log.py --sim --node-count 1 --seed 1 \
                     --rate 10 --time-limit 2 --recovery 1 --json --faults";
    let mut test = program();
    test.args(split_words(arguments)).arg(&schedule);
    test.arg("--store")
        .arg(directory.path())
        .args(["--", "drop"]);
    let results: serde_json::Value =
        serde_json::from_slice(&test.output().unwrap().stdout).unwrap();
    let offset = &results["faults"][1]["notes"][0]["offset"];

    let run = directory.path().join("latest").canonicalize().unwrap();
    let mut shrink = program();
    shrink.args(["shrink", "--budget", "10m"]).arg(&run);
    let output = shrink.output().unwrap();
    assert_eq!(output.status.code(), Some(1), "{}", text(&output.stderr));
    let schedule = std::fs::read_to_string(directory.path().join("latest/faults.toml")).unwrap();
    assert!(
        schedule.contains(&format!("offset = {offset}")) && !schedule.contains("pause"),
        "{schedule}"
    );
}
