//! The `lin-kv` workload: Python stores as real processes, and the built-in Raft node in
//! simulation, both correct and with seeded bugs.

use std::time::Duration;

use swelkie::FaultKind;
use swelkie::RunSpec;
use swelkie_checkers::Validity;
use swelkie_engine::Rate;
use swelkie_protocol::Seed;
use swelkie_store::report::Report;
use swelkie_testing::test_size;

use crate::common::{Run, binary, report_json, seed_count, swelkie, text, with_enough_time};

fn kinds(report: &Report) -> Vec<&str> {
    report
        .anomalies
        .iter()
        .map(|anomaly| anomaly.kind.as_str())
        .collect()
}

/// Runs a Python store in real time, and asserts that the run has the `expected` validity.
#[track_caller]
fn assert_store_is(expected: Validity, program: &str, arguments: &[&str], nodes: usize) -> Report {
    let attempt = |time_limit| {
        let run = Run::script("lin-kv", program, arguments)
            .nodes(nodes)
            .patient();
        let run = run.with(|options| {
            options.time_limit = Some(time_limit);
            options.rate = Some(Rate::PerSecond(200.0));
            options.seed = Some(Seed(5));
        });
        run.report()
    };

    // With few operations, a run may test nothing or miss an anomaly, but it cannot invent one.
    let report = with_enough_time(Duration::from_secs(1), attempt, |report| {
        [expected, Validity::Invalid].contains(&report.validity)
    });
    assert_eq!(report.validity, expected, "{}", report_json(&report));
    report
}

#[test]
fn unreplicated_store_is_valid_only_alone() {
    assert_store_is(Validity::Valid, "store.py", &[], 1);
    let report = assert_store_is(Validity::Invalid, "store.py", &[], 3);
    assert!(
        kinds(&report).contains(&"not-linearizable"),
        "{}",
        report_json(&report)
    );
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn explains_stale_read() {
    let run = Run::script("lin-kv", "store.py", &["stale"]).nodes(1);
    let run = run.with(|options| {
        options.sim = Some(true);
        options.time_limit = Some(Duration::from_secs(2));
        options.rate = Some(Rate::PerSecond(200.0));
        options.seed = Some(Seed(5));
    });
    let report = run.report();
    assert_eq!(
        report.validity,
        Validity::Invalid,
        "{}",
        report_json(&report)
    );
    assert_eq!(report.anomalies[0].kind, "not-linearizable");
    // Virtual timestamps vary with the build of Python.
    let times = regex_lite::Regex::new(r"\d+\.\d+ s").unwrap();
    insta::assert_snapshot!(times.replace_all(&report.anomalies[0].text, "[time]"));
}

#[test]
#[ignore = "slow"]
fn proxy_inherits_consistency_of_its_service() {
    assert_store_is(Validity::Valid, "proxy.py", &[], 5);
    assert_store_is(Validity::Invalid, "proxy.py", &["lww-kv"], 5);
}

#[test]
fn terminal_shows_anomaly_with_timeline() {
    let directory = tempfile::tempdir().unwrap();
    let store = crate::common::nodes_directory().join("store.py");
    // With a single client, no write can overlap a stale read. The run stops at the first anomaly.
    let line = "test -w lin-kv --node-count 1 --concurrency 1 --time-limit 60 --rpc-timeout 60 \
                --rate 200 --seed 5 --unique-values --bin";
    let mut arguments: Vec<&str> = line.split(' ').collect();
    arguments.extend([store.to_str().unwrap(), "--", "stale"]);
    let output = swelkie(directory.path(), &arguments);
    let stdout = text(&output.stdout);
    assert_eq!(
        output.status.code(),
        Some(1),
        "{stdout}{}",
        text(&output.stderr)
    );
    // The run is live, so its values and times vary.
    let explanation = "  not-linearizable: Stale read on n0\n    n0 returned ";
    assert!(stdout.contains(explanation), "{stdout}");
    assert!(stdout.contains("|--|"), "{stdout}");
}

/// Simulates a built-in node for 30 s under continuous faults.
fn simulated(
    spec: &str,
    seed: u64,
    nemesis: &[&str],
    configure: impl FnOnce(&mut RunSpec),
) -> Report {
    let run = Run::sim("lin-kv", spec).with(|options| {
        options.time_limit = Some(Duration::from_secs(30));
        options.rate = Some(Rate::PerSecond(50.0));
        options.latency = Some(Duration::from_millis(10));
        options.seed = Some(Seed(seed));
        options.nemesis = Some(crate::common::fault_kinds(nemesis));
        options.nemesis_interval = Some(Duration::from_secs(3));
        configure(options);
    });
    run.report()
}

#[test]
fn raft_is_linearizable_under_faults() {
    for seed in 0..seed_count() {
        for nemesis in [&["partition", "kill", "pause"][..], &["partition"]] {
            for unique in [false, true] {
                let report = simulated("raft", seed, nemesis, |options| {
                    options.unique_values = Some(unique);
                    options.time_limit = Some(Duration::from_secs(test_size(10, 30)));
                });
                let case = format!("seed {seed}, {nemesis:?}, {unique}");
                assert_eq!(
                    report.validity,
                    Validity::Valid,
                    "{case}: {}",
                    report_json(&report)
                );
            }
        }
    }
}

/// Runs Raft as traced processes, because `power` faults apply only to those.
#[test]
#[ignore = "slow"]
fn raft_survives_cluster_wide_power_loss() {
    let schedule = "[[fault]]\nkind = \"power\"\ntargets = \"nodes\"\nat = \"2s\"\nfor = \"200ms\"\nevery = \"2s\"\n";
    let run = Run::program("lin-kv", binary(), ["node", "raft"])
        .nodes(3)
        .schedule(schedule);
    let run = run.with(|options| {
        options.sim = Some(true);
        options.time_limit = Some(Duration::from_secs(8));
        options.rate = Some(Rate::PerSecond(50.0));
        options.latency = Some(Duration::from_millis(10));
    });
    let report = run.report();
    assert_eq!(report.validity, Validity::Valid, "{}", report_json(&report));
}

#[test]
fn check_accepts_valid_raft_history() {
    for seed in 1..=test_size(1, 4) {
        let run = Run::sim("lin-kv", "raft").nodes(3).with(|options| {
            options.rate = Some(Rate::PerSecond(50.0));
            options.latency = Some(Duration::from_millis(10));
            options.seed = Some(Seed(seed));
            options.nemesis = Some(vec![FaultKind::Partition]);
            options.nemesis_interval = Some(Duration::from_secs(3));
        });
        assert_eq!(run.report().validity, Validity::Valid);
        let history = run.file("history.jsonl");
        let arguments = ["check", "-w", "lin-kv", history.to_str().unwrap()];
        let output = swelkie(run.directory(), &arguments);
        assert_eq!(output.status.code(), Some(0), "{}", text(&output.stdout));
    }
}

/// Returns the first of 20 seeds for which `run` is not linearizable.
fn first_failing_seed(run: impl Fn(u64) -> Report) -> Option<u64> {
    (0..20).find(|&seed| kinds(&run(seed)).contains(&"not-linearizable"))
}

#[test]
#[ignore = "slow"]
fn partitions_expose_stale_leader_reads() {
    let run = |seed| simulated("broken-raft-stale-reads", seed, &["partition"], |_| {});
    assert!(first_failing_seed(run).is_some(), "no seed exposed the bug");
}

/// A schedule in which two nodes that are partitioned from each other both request the vote of a
/// third node, which restarts repeatedly.
const TWO_CANDIDATES: &str = r#"
[[fault]]
kind = "partition"
between = ["n0", "n1"]
at = "0s"

[[fault]]
kind = "restart"
targets = ["n2"]
at = "0s"
every = "100ms"
"#;

#[test]
#[ignore = "slow"]
fn restarts_expose_unpersisted_vote() {
    let run = |spec: &str, seed| {
        let run = Run::sim("lin-kv", spec).nodes(3).schedule(TWO_CANDIDATES);
        let run = run.with(|options| {
            options.time_limit = Some(Duration::from_secs(10));
            options.rate = Some(Rate::PerSecond(50.0));
            options.latency = Some(Duration::from_millis(70));
            options.seed = Some(Seed(seed));
        });
        run.report()
    };
    let seed = first_failing_seed(|seed| run("broken-raft-forgets-vote", seed));
    let seed = seed.expect("no seed exposed the bug");
    let correct = run("raft", seed);
    assert_eq!(
        correct.validity,
        Validity::Valid,
        "{}",
        report_json(&correct)
    );
}
