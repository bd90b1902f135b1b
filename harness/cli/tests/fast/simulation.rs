//! Tests of simulated built-in nodes: determinism, and verdicts under faults.

use std::time::Duration;

use swelkie::FaultKind;
use swelkie_checkers::Validity;
use swelkie_engine::Rate;
use swelkie_network::{Latency, LatencyShape};
use swelkie_protocol::{Seed, Sensitivity};
use swelkie_store::report::{Report, ViolationReport};
use swelkie_testing::test_size;

use crate::common::{Run, report_json};

fn broadcast(spec: &str, seed: u64, nemesis: &[&str]) -> Run {
    Run::sim("broadcast", spec).with(|options| {
        options.seed = Some(Seed(seed));
        options.rate = Some(Rate::PerSecond(20.0));
        options.set_latency(Latency {
            mean: Duration::from_millis(50),
            shape: LatencyShape::Exponential,
        });
        options.nemesis = Some(crate::common::fault_kinds(nemesis));
        options.nemesis_interval = Some(Duration::from_secs(2));
    })
}

/// Returns the contents of the run's files, without the `run` object of `results.json` and the
/// location of the store.
fn deterministic_files(run: &Run) -> Vec<Vec<u8>> {
    let results = run.bytes("results.json");
    let mut results: serde_json::Value = serde_json::from_slice(&results).expect("JSON");
    results.as_object_mut().expect("an object").remove("run");
    results["spec"]["store"].take();
    let mut files = vec![serde_json::to_vec(&results).expect("JSON")];
    files.extend(["history.jsonl", "messages.jsonl", "faults.toml"].map(|name| run.bytes(name)));
    files
}

#[test]
fn seed_determines_output() {
    let kinds = [
        "partition",
        "kill",
        "pause",
        "loss",
        "duplicate",
        "latency",
        "one-way",
    ];
    let run_with_seed = |seed| {
        let run = broadcast("flood-retry", seed, &kinds);
        run.report();
        deterministic_files(&run)
    };
    let first = run_with_seed(7);
    assert!(
        first.iter().all(|file| file.len() > 100),
        "the files should not be empty"
    );
    assert_eq!(first, run_with_seed(7));
    assert_ne!(first, run_with_seed(8));
}

#[test]
#[ignore = "slow"]
fn flood_retry_tolerates_every_fault() {
    let kinds = [
        "partition",
        "kill",
        "pause",
        "loss",
        "duplicate",
        "latency",
        "one-way",
    ];
    for (seed, kind) in (0..).zip(kinds.iter().cycle().take(test_size(7, 28))) {
        let run = broadcast("flood-retry", seed, &[kind]);
        let report = run.report();
        assert_eq!(
            report.validity,
            Validity::Valid,
            "{kind}, seed {seed}: {}",
            report_json(&report)
        );
    }
}

#[test]
#[ignore = "slow"]
fn flood_loses_values_under_partitions() {
    let mut invalid = 0;
    for seed in 0..10 {
        let run = broadcast("flood", seed, &["partition"]);
        let report = run.report();
        if report.validity != Validity::Invalid {
            continue;
        }
        invalid += 1;
        let lost = report
            .anomalies
            .iter()
            .find(|anomaly| anomaly.kind == "lost");
        let lost = lost.unwrap_or_else(|| panic!("seed {seed}: {}", report_json(&report)));
        assert!(lost.value.is_some() && lost.node_name.is_some(), "{lost:?}");
        assert!(
            lost.text.contains("partition"),
            "seed {seed}: {}",
            lost.text
        );
    }
    assert!(
        invalid >= 8,
        "only {invalid} of 10 partitioned runs were invalid"
    );
}

#[test]
#[ignore = "slow"]
fn flood_is_valid_on_every_topology() {
    let shapes = [
        "line",
        "grid",
        "tree2",
        "tree3",
        "tree4",
        "total",
        "ring",
        "star",
        "random-regular(4)",
        "small-world(4,0.1)",
        "scale-free(2)",
    ];
    for (seed, shape) in (0..).zip(shapes) {
        let run = broadcast("flood", seed, &[]).nodes(25).with(|options| {
            let shape = shape.parse().expect("a shape");
            options.topology = Some(swelkie::TopologyChoice::Shape(shape));
            options.time_limit = Some(Duration::from_secs(test_size(1, 20)));
        });
        let report = run.report();
        assert_eq!(
            report.validity,
            Validity::Valid,
            "{shape}: {}",
            report_json(&report)
        );
    }
}

/// Asserts that the nodes committed no protocol violation that Maelstrom may reject.
fn assert_portable(report: &Report) {
    let violations = ViolationReport::rejected_by_maelstrom(&report.violations);
    assert!(violations.is_empty(), "{violations:?}");
}

#[test]
fn builtin_nodes_pass_their_workloads() {
    let nodes = swelkie_nodes::registry::builtins();
    for entry in nodes.filter(|entry| !entry.hidden && !entry.process_only) {
        let must_be_valid = entry
            .guarantees
            .is_none_or(|guarantees| guarantees.reaches_all);
        for &workload in entry.workloads {
            let run = Run::sim(workload, entry.name).with(|options| {
                options.seed = Some(Seed(1));
                options.rate = Some(Rate::PerSecond(test_size(10.0, 50.0)));
                options.time_limit = Some(Duration::from_secs(test_size(2, 8)));
                if !must_be_valid {
                    options.recovery = Some(Duration::from_secs(1));
                }
                if entry.causes_storm {
                    // The default takes hundreds of thousands of messages to reach.
                    options.storm_limit = Some(50);
                }
                // With zero latency, messages that circulate forever would stop virtual time.
                options.latency = Some(Duration::from_millis(20));
            });
            let report = run.report();
            assert_portable(&report);
            assert!(
                report.validity == Validity::Valid || !must_be_valid,
                "{} on {workload}: {}",
                entry.name,
                report_json(&report)
            );
        }
    }
}

#[test]
#[ignore = "slow"]
fn every_seeded_bug_is_caught() {
    // A forgotten vote shows only if the node is asked to vote twice. `registers` covers that.
    let buggy_nodes = swelkie_nodes::registry::builtins()
        .filter(|entry| entry.name.starts_with("broken-") && !entry.name.ends_with("forgets-vote"));
    for entry in buggy_nodes {
        for &workload in entry.workloads {
            let caught = (0..5).any(|seed| {
                let run = Run::sim(workload, entry.name).with(|options| {
                    options.seed = Some(Seed(seed));
                    options.rate = Some(Rate::PerSecond(50.0));
                    // With zero latency, operations never overlap.
                    options.latency = Some(Duration::from_millis(20));
                    options.time_limit = Some(Duration::from_secs(7));

                    // A fault can make a node fail for another reason than its bug, so only the bugs
                    // that need a fault get one.
                    match entry.name {
                        "broken-forgets-on-kill" => {
                            options.nemesis = Some(vec![FaultKind::Kill]);
                            options.nemesis_interval = Some(Duration::from_secs(3));
                        }
                        "broken-raft-stale-reads" => {
                            options.nemesis = Some(vec![FaultKind::Partition]);
                            options.nemesis_interval = Some(Duration::from_secs(3));
                            options.time_limit = Some(Duration::from_secs(20));
                        }
                        // Only restricted values can leak.
                        "broken-leaks" => options.sensitivities = Some(vec![Sensitivity::Team]),
                        _ => {}
                    }
                });
                let report = run.report();
                assert_portable(&report);
                report.validity == Validity::Invalid
            });
            assert!(caught, "{} was never invalid on {workload}", entry.name);
        }
    }
}

/// Runs `node` until the nodes have agreed for `agreement`. Returns the messages per operation,
/// and the report.
fn message_cost(node: &str, agreement: Option<u64>, assertion: Option<String>) -> (f64, Report) {
    let run = broadcast(node, 1, &[]).with(|options| {
        options.time_limit = Some(Duration::from_secs(2));
        options.latency = Some(Duration::from_millis(100));
        options.agreement = agreement.map(Duration::from_secs);
        options.assert = assertion.map(|text| vec![text.into()]);
    });
    let report = run.report();
    let cost = report.metrics.get("net.servers.msgs-per-op").unwrap();
    (cost.as_f64(), report)
}

#[test]
fn msgs_per_op_is_a_lower_bound_if_nodes_are_still_sending() {
    // `set-hash` keeps comparing sets with its peers, even after convergence.
    let (full, report) = message_cost("set-hash", None, None);
    assert!(!report.still_sending);
    let (partial, report) = message_cost("set-hash", Some(2), None);
    assert!(report.still_sending && partial < full / 1.5, "{partial}");

    // `flood` falls silent, so ending early misses nothing.
    let (full, _) = message_cost("flood", None, None);
    let (partial, report) = message_cost("flood", Some(2), None);
    assert!(!report.still_sending && partial == full, "{partial}");
}

#[test]
fn limit_on_messages_counts_the_entire_recovery() {
    let (full, _) = message_cost("set-hash", None, None);
    let (partial, _) = message_cost("set-hash", Some(0), None);
    let limit = format!("net.servers.msgs-per-op < {}", f64::midpoint(partial, full));

    let (judged, report) = message_cost("set-hash", Some(0), Some(limit));
    assert_eq!((judged, report.validity), (full, Validity::Invalid));
    assert!(!report.still_sending);
}

#[test]
fn msgs_per_op_is_always_assertable() {
    let slow = broadcast("flood", 1, &[]).with(|options| {
        options.latency = Some(Duration::from_secs(2));
    });
    // This workload has no final reads, but a node is probed once more after its pause.
    let without_final_reads = Run::sim("unique-ids", "unique-ids").with(|options| {
        options.seed = Some(Seed(2));
        options.rate = Some(Rate::PerSecond(2.0));
        options.time_limit = Some(Duration::from_secs(30));
        options.nemesis = Some(vec![FaultKind::Pause]);
        options.nemesis_interval = Some(Duration::from_secs(6));
    });
    for run in [slow, without_final_reads] {
        let run = run.with(|options| {
            options.agreement = None;
            options.assert = Some(vec!["net.servers.msgs-per-op < 100".into()]);
        });
        let report = run.report();
        assert_eq!(report.validity, Validity::Valid, "{}", report_json(&report));
    }
}

#[test]
fn run_without_operations_is_unknown() {
    let run =
        Run::sim("broadcast", "flood").with(|options| options.time_limit = Some(Duration::ZERO));
    let report = run.report();
    assert_eq!(
        (report.validity, report.exit_status.code()),
        (Validity::Unknown, 2),
        "{}",
        report_json(&report)
    );
}

#[test]
fn assertion_on_a_metric_without_a_value_is_inconclusive() {
    let run = Run::sim("broadcast", "flood").with(|options| {
        options.time_limit = Some(Duration::ZERO);
        options.assert = Some(vec!["ops.broadcast.latency.p99 < 1s".into()]);
    });
    let report = run.report();

    let mut anomalies = report.anomalies.iter();
    assert!(anomalies.any(|anomaly| anomaly.kind == "assertion"));
    assert_eq!(report.validity, Validity::Unknown);
}

#[test]
#[ignore = "slow"]
fn simulates_a_thousand_nodes() {
    let run = broadcast("flood", 1, &[]).nodes(1000).with(|options| {
        options.time_limit = Some(Duration::from_secs(2));
        options.no_messages = Some(true);
    });
    assert_eq!(run.report().validity, Validity::Valid);
}

/// The nodes gossip in rounds of 100 ms. Latency is either one round or 1 ms longer.
#[test]
#[ignore = "slow"]
fn median_latency_is_continuous_at_round_length() {
    let median = |spec, latency| {
        let run = Run::sim("broadcast", spec).nodes(25).with(|options| {
            options.rate = Some(Rate::PerSecond(40.0));
            options.time_limit = Some(Duration::from_secs(5));
            options.latency = Some(Duration::from_millis(latency));
            options.no_messages = Some(true);
        });
        run.report().metrics.0["broadcast.stable-latency.p50"].as_f64()
    };
    for spec in ["shared-with", "full-set"] {
        let [baseline, delayed] = [100, 101].map(|latency| median(spec, latency));
        let change = delayed / baseline - 1.0;
        println!("{spec}: {baseline} ms, then {delayed} ms: {change:+.3}");
        assert!(
            change.abs() < 0.08,
            "{spec}: {baseline} ms, then {delayed} ms"
        );
    }
}
