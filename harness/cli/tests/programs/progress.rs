//! The progress phase: a cluster must work again after its faults, and a slow one is not blamed.

use std::ops::Range;
use std::time::Duration;

use swelkie::{Availability, FaultKind};
use swelkie_checkers::excuses::CircumstanceKind;
use swelkie_checkers::{Anomaly, Metric, Validity};
use swelkie_engine::Rate;
use swelkie_network::{Latency, LatencyShape};
use swelkie_protocol::Seed;
use swelkie_store::report::{Report, WarningKind};
use swelkie_testing::test_size;

use crate::common::{Run, quote, report_json, split_words, swelkie, text};

const WORKLOADS: [&str; 7] = [
    "echo",
    "unique-ids",
    "g-set",
    "g-counter",
    "lin-kv",
    "txn-list-append",
    "kafka",
];

const RESTART: &str = r#"fault = [{ kind = "restart", targets = "all", at = "2s" }]"#;
const ISOLATE_FOREVER: &str = r#"fault = [{ kind = "partition", targets = ["n1"], at = "1s" }]"#;

/// Simulates three seconds of operations. The progress phase then waits for 100 s.
fn simulated(workload: &str, script: &str, arguments: &str) -> Run {
    let arguments: Vec<&str> = arguments.split_whitespace().collect();
    Run::script(workload, script, &arguments).with(|options| {
        options.sim = Some(true);
        options.seed = Some(Seed(1));
        options.time_limit = Some(Duration::from_secs(3));
        options.rate = Some(Rate::PerSecond(30.0));
        options.recovery = Some(Duration::from_secs(10));
    })
}

fn stalling(workload: &str, arguments: &str) -> Run {
    let counter = if workload == "g-counter" {
        "--counter"
    } else {
        ""
    };
    simulated(workload, "stalling.py", &format!("{arguments} {counter}")).nodes(1)
}

#[track_caller]
fn assert_valid(run: &Run) -> Report {
    let report = run.report();
    assert_eq!(report.validity, Validity::Valid, "{}", report_json(&report));
    report
}

/// Asserts the validity of a run and the kind of its first anomaly, and returns that anomaly.
#[track_caller]
fn assert_anomaly(run: &Run, validity: Validity, kind: &str) -> Anomaly {
    let report = run.report_unchecked();
    let first = report.anomalies.first();
    assert_eq!(
        (report.validity, first.map(|anomaly| anomaly.kind.as_str())),
        (validity, Some(kind)),
        "{}",
        report_json(&report)
    );
    report.anomalies[0].clone()
}

#[track_caller]
fn assert_excused(run: &Run, reason: &str) {
    let anomaly = assert_anomaly(run, Validity::Unknown, "no-progress");
    assert!(anomaly.text.contains(reason), "{}", anomaly.text);
    assert!(anomaly.text.contains("\nhelp: "), "{}", anomaly.text);
}

#[test]
#[ignore = "slow"]
fn cluster_that_rejects_every_request_is_invalid() {
    for workload in WORKLOADS {
        let run = stalling(workload, "--restart").schedule(RESTART);
        assert_anomaly(&run, Validity::Invalid, "no-progress");
    }
}

#[test]
#[ignore = "slow"]
fn evidence_has_the_last_success_the_faults_and_the_errors() {
    let run = stalling("lin-kv", "--restart").nodes(3).schedule(RESTART);
    let anomaly = assert_anomaly(&run, Validity::Invalid, "no-progress");

    let times = regex_lite::Regex::new(r"\d+\.\d{3} s").unwrap();
    insta::assert_snapshot!(times.replace_all(&anomaly.text, "[time]"));
}

#[test]
#[ignore = "slow"]
fn reads_and_writes_must_each_work() {
    for (workload, only) in [
        ("g-set", "writes"),
        ("g-counter", "writes"),
        ("lin-kv", "writes"),
        ("lin-kv", "read"),
        ("lin-kv", "cas"),
        ("txn-list-append", "writes"),
        ("kafka", "send"),
    ] {
        let run = stalling(workload, &format!("--out 2 inf --only {only}"));
        assert_anomaly(&run, Validity::Invalid, "no-progress");
    }
}

#[test]
#[ignore = "slow"]
fn every_key_must_be_readable() {
    for (workload, key) in [("lin-kv", 0), ("txn-list-append", 12)] {
        let run = stalling(workload, &format!("--out 2 inf --key {key}"));
        let anomaly = assert_anomaly(&run, Validity::Invalid, "no-progress");
        let expected = format!("the read of key {key} never succeeded");
        assert!(anomaly.text.starts_with(&expected), "{}", anomaly.text);
    }
}

#[test]
#[ignore = "slow"]
fn many_stuck_keys_are_no_excuse() {
    let keys: Vec<String> = (0..30).map(|key| format!("--key {key}")).collect();
    let run = stalling(
        "txn-list-append",
        &format!("--out 19 inf {}", keys.join(" ")),
    )
    .with(|options| options.time_limit = Some(Duration::from_secs(20)));
    assert_anomaly(&run, Validity::Invalid, "no-progress");
}

#[test]
#[ignore = "slow"]
fn rejecting_followers_are_no_excuse() {
    let run = stalling("lin-kv", "--out 50 inf").nodes(5).with(|options| {
        options.time_limit = Some(Duration::from_secs(60));
        options.rate = Some(Rate::PerSecond(5.0));
    });
    assert_anomaly(&run, Validity::Invalid, "no-progress");
}

#[test]
fn fixed_recovery_does_not_count_against_the_first_success() {
    let run = Run::sim("broadcast", "flood").with(|options| options.recovery_fixed = Some(true));
    let first_success = assert_valid(&run).metrics.get("time.first-success");
    assert_eq!(first_success.unwrap().to_string(), "at most 10.0 s");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn probes_do_not_count_as_committed_transactions() {
    let report = assert_valid(&stalling("txn-list-append", ""));
    assert_eq!(
        report.metrics.get("txn.committed"),
        report.metrics.get("ops.ok")
    );
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn requests_that_wait_for_a_stuck_key_are_no_excuse() {
    let run = stalling("txn-list-append", "--out 1 inf --key 1 --silent").with(|options| {
        options.time_limit = Some(Duration::from_secs(40));
    });
    assert_anomaly(&run, Validity::Invalid, "no-progress");
}

#[test]
#[ignore = "slow"]
fn followers_may_reject_requests_and_cost_no_time() {
    for workload in ["echo", "unique-ids", "lin-kv"] {
        let report = assert_valid(&stalling(workload, "").nodes(3));
        let milestones = report.milestones;
        let duration = milestones.end - milestones.probed.unwrap();
        assert!(duration < Duration::from_millis(5), "{duration:?}");
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn operation_that_never_worked_is_not_required() {
    let run = stalling("lin-kv", "--out 0 inf --only writes");
    let report = run.report();
    assert_eq!(report.validity, Validity::Unknown);
    let mut kinds = report.anomalies.iter().map(|anomaly| anomaly.kind.as_str());
    assert!(kinds.all(|kind| kind == "never-succeeded"));
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn slow_recovery_is_valid_and_measured() {
    for arguments in ["--out 2 60", "--out 2 60 --silent"] {
        let report = assert_valid(&stalling("lin-kv", arguments));
        let first_success = report.metrics.get("time.first-success");
        let Some(time) = first_success.and_then(Metric::range) else {
            panic!("{}", report_json(&report));
        };
        let seconds = [time.at_least, time.upper()].map(|end| Duration::from_nanos(end).as_secs());
        assert!((40..=57).contains(&seconds[0]), "{time}");
        assert!((56..75).contains(&seconds[1]), "{time}");
    }

    let bounded = stalling("lin-kv", "--out 2 60").with(|options| {
        options.assert = Some(vec!["time.first-success < 10s".into()]);
    });
    assert_eq!(bounded.report().validity, Validity::Invalid);
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn wait_is_at_least_twice_the_time_limit() {
    assert_valid(&stalling("echo", "--out 290 890").with(|options| {
        options.time_limit = Some(Duration::from_secs(300));
        options.rate = Some(Rate::PerSecond(0.2));
    }));
}

#[test]
#[ignore = "slow"]
fn id_generator_may_wait_for_its_clock() {
    let schedule = r#"fault = [{ kind = "clock", targets = TARGETS, ahead = "10m", at = "1s" }]"#;
    for targets in [r#""all""#, r#"["n0"]"#] {
        for arguments in ["", "reject"] {
            let run = simulated("unique-ids", "patient_ids.py", arguments).nodes(2);
            assert_valid(&run.schedule(&schedule.replace("TARGETS", targets)));
        }
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn silent_node_has_not_hung_until_its_clock_has_caught_up() {
    // The recovery is so short that the node ignores only two requests until its end.
    let run = stalling("g-set", "--out 2 60 --silent")
        .with(|options| options.recovery = Some(Duration::from_secs(1)));
    assert_anomaly(&run, Validity::Invalid, "unresponsive");

    let step = r#"fault = [{ kind = "clock", targets = "all", ahead = "1m", at = "1s" }]"#;
    assert_anomaly(&run.schedule(step), Validity::Unknown, "no-final-read");
}

#[test]
#[ignore = "slow"]
fn node_that_stays_down_or_loses_its_data_is_an_excuse() {
    let kill = |keys: &str| format!(r#"fault = [{{ kind = "kill", at = "2s", {keys} }}]"#);

    let leader_down = kill(r#"targets = ["n2"], forever = true"#);
    let run = stalling("lin-kv", "").nodes(3).schedule(&leader_down);
    assert_excused(&run, "n2 stayed down");

    let follower_wiped = kill(r#"targets = ["n0"], wipe = true"#);
    let run = stalling("lin-kv", "--out 2 inf").nodes(2);
    assert_excused(&run.schedule(&follower_wiped), "the data of n0 was wiped");

    let follower_killed = kill(r#"targets = ["n0"]"#);
    let run = stalling("lin-kv", "--out 2 inf").nodes(2);
    assert_excused(&run.schedule(&follower_killed), "n0 was killed");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn baseline_loss_is_an_excuse() {
    let run = stalling("lin-kv", "--out 2 inf").nodes(2);
    assert_excused(&run.schedule(r#"network.loss = "10%""#), "loses messages");
}

#[test]
#[ignore = "slow"]
fn earlier_outage_is_an_excuse_unless_a_fault_explains_it() {
    let run = stalling("lin-kv", "--out 2 12 --out 15 inf")
        .nodes(2)
        .with(|options| options.time_limit = Some(Duration::from_secs(20)));
    assert_excused(&run, "an earlier outage");

    let partition = r#"fault = [{ kind = "partition", targets = "one", at = "1.9s", for = "9s" }]"#;
    assert_anomaly(&run.schedule(partition), Validity::Invalid, "no-progress");
}

#[test]
fn live_run_is_unknown() {
    // The node decides by the restart, so the test does not depend on how fast it runs.
    let trigger =
        r#"fault = [{ kind = "restart", targets = "all", on = { sent = { type = "echo_ok" } } }]"#;
    let run = stalling("echo", "--restart")
        .schedule(trigger)
        .operations(10)
        .patient()
        .with(|options| {
            options.sim = Some(false);
            options.recovery = Some(Duration::from_millis(200));
        });
    assert_excused(&run, "a live run does not wait as long");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn probes_reveal_lost_data() {
    for (workload, kind) in [
        ("lin-kv", "wrongly-rejected"),
        ("unique-ids", "duplicate-id"),
    ] {
        assert_anomaly(
            &stalling(workload, "--forget 2.995"),
            Validity::Invalid,
            kind,
        );
    }

    // The set is intact during the final reads, and is lost with the write that follows them.
    let run =
        stalling("g-set", "--forget-on-add 4").with(|options| options.recovery_fixed = Some(true));
    assert_anomaly(&run, Validity::Invalid, "vanished");

    let arguments = ["check", "-w", "g-set", "store/latest/history.jsonl"];
    let check = text(&swelkie(run.directory(), &arguments).stdout);
    assert!(check.starts_with("INVALID: vanished"), "{check}");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn probes_do_not_repair_lost_gossip() {
    let run = simulated("g-set", "gossip_on_add.py", "")
        .nodes(2)
        .schedule(ISOLATE_FOREVER);
    let report = run.report();
    assert!(report.milestones.probed.is_some());
    assert_eq!(report.validity, Validity::Invalid);
    assert_eq!(report.causes[0].key, "lost/not-retried");

    let check = swelkie(
        run.directory(),
        &["check", "-w", "g-set", "store/latest/history.jsonl"],
    );
    assert!(text(&check.stdout).starts_with("INVALID: lost"));
}

#[test]
#[ignore = "slow"]
fn probes_are_not_counted() {
    for workload in WORKLOADS {
        // The invariants compare the metrics with the files, without the progress phase.
        let run = stalling(workload, "");
        assert_valid(&run);
        assert!(text(&run.bytes("history.jsonl")).contains(r#""progress":true"#));

        let check = swelkie(
            run.directory(),
            &["check", "-w", workload, "store/latest/history.jsonl"],
        );
        assert!(
            check.status.success(),
            "{workload}: {}",
            text(&check.stdout)
        );
    }
}

#[test]
fn correct_raft_is_never_blamed() {
    let seeds = test_size(1, 20);
    for (spec, latency_ms) in [("raft", 200), ("raft", 1000), ("raft:election=5s", 10)] {
        for seed in 0..seeds {
            let run = Run::sim("lin-kv", spec).with(|options| {
                options.seed = Some(Seed(seed));
                options.nemesis = Some(vec![FaultKind::Partition, FaultKind::Kill]);
                options.time_limit = Some(Duration::from_secs(60));
                options.set_latency(Latency {
                    mean: Duration::from_millis(latency_ms),
                    shape: LatencyShape::Exponential,
                });
            });
            let report = run.report_unchecked();
            assert_ne!(
                report.validity,
                Validity::Invalid,
                "{}",
                report_json(&report)
            );
        }
    }
}

#[test]
#[ignore = "slow"]
fn hunt_finds_a_stuck_cluster() {
    let directory = tempfile::tempdir().unwrap();
    let node = crate::common::nodes_directory().join("stalling.py");
    // A small load leaves little to shrink.
    let arguments = format!(
        "hunt -w echo --node-count 1 --nemesis kill --seed 1 --stress-count 1 --budget 5m \
         --time-limit 2 --rate 3 --latency 0 --concurrency 1 --recovery 1 --fail-fast --no-report \
         --bin {} -- --restart",
        quote(node)
    );
    let output = swelkie(directory.path(), &split_words(&arguments));

    let stdout = text(&output.stdout);
    assert_eq!(output.status.code(), Some(1), "{stdout}");
    assert!(stdout.contains("\nno-progress"), "{stdout}");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn warns_if_only_reading_makes_the_nodes_converge() {
    let warns = |report: &Report| {
        let mut warnings = report.warnings.iter();
        warnings.any(|warning| warning.text.contains("lacks a timer"))
    };

    let run = simulated("g-set", "gossip_on_add.py", "pull")
        .nodes(2)
        .schedule(ISOLATE_FOREVER);
    assert!(warns(&assert_valid(&run)));
    let fixed = run.with(|options| options.recovery_fixed = Some(true));
    assert_anomaly(&fixed, Validity::Invalid, "lost");

    // These nodes are also stale at first, but converge without being read.
    let run = Run::sim("broadcast", "flood-retry").schedule(ISOLATE_FOREVER);
    let report = assert_valid(&run);
    assert_ne!(
        report.metrics.get("recovery.rounds"),
        Some(Metric::Count(1))
    );
    assert!(!warns(&report));
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn cas_can_be_left_out() {
    let run = stalling("lin-kv", "--out 0 inf --only cas");
    let anomaly = assert_anomaly(&run, Validity::Unknown, "never-succeeded");
    assert!(anomaly.text.contains("--no-cas"), "{}", anomaly.text);

    let report = assert_valid(&run.with(|options| options.no_cas = Some(true)));
    assert_eq!(report.metrics.get("ops.cas.count"), None);

    let report = stalling("lin-kv", "--out 0 inf").report();
    assert!(!report_json(&report).contains("--no-cas"));
}

#[test]
#[ignore = "slow"]
fn errors_describe_the_state_only_in_lin_kv() {
    for (workload, only, code) in [
        ("txn-list-append", "writes", 22),
        ("g-counter", "writes", 20),
        ("lin-kv", "write", 20),
        ("lin-kv", "read", 22),
    ] {
        let run = stalling(
            workload,
            &format!("--out 2 inf --only {only} --code {code}"),
        );
        assert_anomaly(&run, Validity::Invalid, "no-progress");
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn unwritten_key_is_required_only_if_such_reads_have_worked() {
    let schedule = r#"operation = [
        { at = "0s", node = "n0", f = "read", value = "[0, null]" },
        { at = "0.5s", node = "n0", f = "write", value = "[0, 1]" },
        { at = "1s", node = "n0", f = "read", value = "[0, null]" },
        { at = "2s", node = "n0", f = "read", value = "[1, null]" },
    ]"#;
    let run = |arguments| {
        stalling("lin-kv", arguments)
            .schedule(schedule)
            .with(|options| options.rate = None)
    };
    assert_valid(&run("--missing 13"));
    assert_anomaly(
        &run("--out 0 inf --key 1"),
        Validity::Invalid,
        "no-progress",
    );
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn discarded_line_excuses_a_wrong_sum() {
    let run = stalling(
        "g-counter",
        "--counter --out 1 1.5 --padding 2000 --forget 2",
    );
    assert_eq!(run.report().validity, Validity::Invalid);

    let limited = run.with(|options| options.line_limit = Some(1000));
    let anomaly = assert_anomaly(&limited, Validity::Unknown, "wrong-sum");
    assert_eq!(anomaly.excuse, Some(CircumstanceKind::LineDiscarded));
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn discarded_reply_is_an_excuse() {
    for workload in ["echo", "g-set"] {
        let run = stalling(workload, "--out 2 inf --padding 2000")
            .with(|options| options.line_limit = Some(1000));
        let anomaly = assert_anomaly(&run, Validity::Unknown, "unresponsive");
        assert_eq!(anomaly.excuse, Some(CircumstanceKind::LineDiscarded));
        assert!(
            anomaly.text.ends_with("help: raise --line-limit"),
            "{}",
            anomaly.text
        );
    }
}

#[test]
#[ignore = "slow"]
fn outage_counts_only_while_a_majority_is_up_and_connected() {
    for (fault, seconds) in [
        (r#"kind = "partition", targets = ["n0"]"#, 15),
        (r#"kind = "kill", targets = ["n0"]"#, 15),
        (r#"kind = "pause", targets = ["n0", "n1"]"#, 7),
        (r#"kind = "partition", sides = [["n0"], ["n1"], ["n2"]]"#, 7),
    ] {
        let run = stalling("lin-kv", "--out 2 17.1")
            .nodes(3)
            .schedule(&format!(
                r#"fault = [{{ {fault}, at = "8s", for = "2s" }}]"#
            ))
            .with(|options| {
                options.time_limit = Some(Duration::from_secs(18));
                options.no_cas = Some(true);
            });
        let report = assert_valid(&run);

        let outage = report.metrics.get("time.longest-outage").expect(fault);
        let ends = outage.ends().map(|millis| millis as u64 / 1000);
        assert_eq!(ends, [seconds; 2], "{fault}: {outage}");
        assert_eq!(warns_of_outage(&report), seconds > 10, "{fault}");
    }
}

fn warns_of_outage(report: &Report) -> bool {
    let mut warnings = report.warnings.iter();
    warnings.any(|warning| warning.kind == WarningKind::Outage)
}

#[test]
fn idle_clients_cause_no_warning_of_an_outage() {
    let run = Run::sim("lin-kv", "lin-kv-proxy").nodes(1).with(|options| {
        options.time_limit = Some(Duration::from_secs(2000));
        options.rate = Some(Rate::PerSecond(0.05));
    });
    assert!(!warns_of_outage(&assert_valid(&run)));
}

fn assert_majority_suffices(raft_seeds: Range<u64>, other_seeds: Range<u64>) {
    for (workload, node, seeds) in [
        ("lin-kv", "raft", &raft_seeds),
        ("broadcast", "flood-retry", &other_seeds),
        ("pn-counter", "pn-counter", &other_seeds),
        ("kafka", "kafka", &other_seeds),
        ("txn-list-append", "txn", &other_seeds),
    ] {
        for seed in seeds.clone() {
            let run = Run::sim(workload, node).with(|options| {
                options.seed = Some(Seed(seed));
                options.time_limit = Some(Duration::from_secs(3));
                options.rate = Some(Rate::PerSecond(30.0));
                options.availability = Some(vec![Availability::Majority]);
                options.no_report = Some(true);
            });
            let report = run.report_unchecked();
            assert_eq!(report.validity, Validity::Valid, "{}", report_json(&report));
            assert_eq!((report.faults.len(), report.warnings.len()), (3, 0));
        }
    }
}

#[test]
#[ignore = "slow"]
fn correct_nodes_need_only_a_majority() {
    assert_majority_suffices(0..1, 0..1);
}

#[test]
#[ignore = "nightly"]
fn nightly_correct_nodes_need_only_a_majority_with_more_seeds() {
    assert_majority_suffices(1..30, 1..3);
}
