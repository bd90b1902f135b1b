//! Simulated clusters: same seed, same bytes; what survives which faults.

use std::time::Duration;

use swelkie::options::Options;
use swelkie_checkers::Validity;
use swelkie_engine::Rate;
use swelkie_network::{Latency, LatencyShape};
use swelkie_protocol::{Seed, Sensitivity};
use swelkie_report::summary::summary;
use swelkie_store::report::Report;

use crate::common::{Run, story};

fn broadcast(spec: &str, seed: u64, nemesis: &[&str]) -> Run {
    Run::sim("broadcast", spec).with(|options| {
        options.seed = Seed(seed);
        options.rate = Rate::PerSecond(20.0);
        options.latency = Latency {
            mean: Duration::from_millis(50),
            shape: LatencyShape::Exponential,
        };
        options.nemesis = nemesis.iter().map(|&kind| kind.to_owned()).collect();
        options.nemesis_interval = Duration::from_secs(2);
    })
}

/// Everything but the `run` object of `results.json`.
fn bytes(run: &Run) -> Vec<Vec<u8>> {
    let results = run.bytes("results.json");
    let mut results: serde_json::Value = serde_json::from_slice(&results).expect("JSON");
    results.as_object_mut().expect("an object").remove("run");
    let mut all = vec![serde_json::to_vec(&results).expect("JSON")];
    all.extend(["history.jsonl", "messages.jsonl", "faults.toml"].map(|name| run.bytes(name)));
    all
}

#[test]
fn the_same_seed_gives_the_same_bytes_and_another_seed_does_not() {
    let every = [
        "partition",
        "kill",
        "pause",
        "loss",
        "duplicate",
        "latency",
        "one-way",
    ];
    let of = |seed| {
        let run = broadcast("flood-retry", seed, &every);
        run.report();
        bytes(&run)
    };
    let first = of(7);
    assert!(
        first.iter().all(|file| file.len() > 100),
        "there is something to compare"
    );
    assert_eq!(first, of(7));
    assert_ne!(first, of(8));
}

#[test]
fn flood_retry_is_valid_under_every_kind_of_fault() {
    let kinds = [
        "partition",
        "kill",
        "pause",
        "loss",
        "duplicate",
        "latency",
        "one-way",
    ];
    for (seed, kind) in (0..).zip(kinds.iter().cycle().take(28)) {
        let run = broadcast("flood-retry", seed, &[kind]);
        let report = run.report();
        assert_eq!(
            report.validity,
            Validity::Valid,
            "{kind}, seed {seed}: {}",
            story(&report)
        );
    }
}

#[test]
fn flood_loses_messages_under_partitions_and_the_evidence_names_message_node_and_fault() {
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
        let lost = lost.unwrap_or_else(|| panic!("seed {seed}: {}", story(&report)));
        assert!(lost.value.is_some() && lost.node_name.is_some(), "{lost:?}");
        assert!(
            lost.text.contains("partition"),
            "seed {seed}: {}",
            lost.text
        );
    }
    assert!(
        invalid >= 8,
        "partitions broke flood in {invalid} of 10 runs only"
    );
}

#[test]
fn flood_is_valid_on_every_topology_when_nothing_goes_wrong() {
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
            options.topology = swelkie::options::TopologyChoice::Shape(shape);
        });
        let report = run.report();
        assert_eq!(
            report.validity,
            Validity::Valid,
            "{shape}: {}",
            story(&report)
        );
    }
}

/// Replies have the fields that the protocol lists and no others.
fn assert_portable(report: &Report) {
    let told = summary(report, false);
    assert!(!told.contains("Maelstrom would refuse"), "{told}");
}

#[test]
fn every_built_in_node_is_valid_at_its_own_workloads_unless_it_leaves_that_to_chance() {
    let nodes = swelkie_nodes::registry::entries();
    for entry in nodes.filter(|entry| !entry.hidden && !entry.process_only) {
        for &workload in entry.workloads {
            let run = Run::sim(workload, entry.name).with(|options| {
                options.rate = Rate::PerSecond(50.0);
                options.time_limit = Duration::from_secs(8);
                // Without latency what circulates would never let time pass.
                options.latency = Latency::constant(Duration::from_millis(20));
            });
            let report = run.report();
            assert_portable(&report);
            assert!(
                report.validity == Validity::Valid || !entry.guarantees.reaches_all,
                "{} at {workload}: {}",
                entry.name,
                story(&report)
            );
        }
    }
}

#[test]
fn every_planted_bug_is_caught() {
    // Whoever forgets a vote has to be asked twice: `registers` sees to that.
    let planted = swelkie_nodes::registry::entries()
        .filter(|entry| entry.name.starts_with("broken-") && !entry.name.ends_with("forgets-vote"));
    for entry in planted {
        for &workload in entry.workloads {
            let caught = (0..5).any(|seed| {
                let run = Run::sim(workload, entry.name).with(|options| {
                    options.seed = Seed(seed);
                    options.rate = Rate::PerSecond(50.0);
                    // Where messages take no time nobody is overtaken.
                    options.latency = Latency::constant(Duration::from_millis(20));
                    options.nemesis = vec!["kill".to_owned()];
                    options.nemesis_interval = Duration::from_secs(3);
                    if entry.name == "broken-raft-stale-reads" {
                        // What is killed forgets that it was the leader.
                        options.nemesis = vec!["partition".to_owned()];
                    }
                    if entry.name == "broken-leaks" {
                        // Where everything is for everybody nothing can leak.
                        options.labels.sensitivities = vec![Sensitivity::Team];
                    }
                });
                let report = run.report();
                assert_portable(&report);
                report.validity == Validity::Invalid
            });
            assert!(
                caught,
                "{} at {workload} was never judged invalid",
                entry.name
            );
        }
    }
}

#[test]
fn messages_per_operation_are_told_until_recovery_and_for_the_whole_wait_by_their_names() {
    // It compares sets with a peer for ever.
    let figures = |change: fn(&mut Options)| {
        let run = broadcast("set-hash", 1, &[]).with(|options| {
            options.time_limit = Duration::from_secs(2);
            options.agreement = None;
            change(options);
        });
        let report = run.report();
        assert_eq!(report.validity, Validity::Valid, "{}", story(&report));
        let figure = |name: &str| report.metrics.get(name).map(|figure| figure.as_f64());
        ["net.until-recovery.msgs-per-op", "net.servers.msgs-per-op"].map(figure)
    };
    let [until, whole] = figures(|_| {});
    let fixed = figures(|options| options.recovery.fixed = true);
    assert_eq!(fixed, [whole, whole], "the reference waits, and reads once");
    assert!(until > Some(0.0) && whole > until.map(|until| 2.0 * until));
    // A run that ends sooner judges by what it has.
    let sooner = figures(|options| {
        options.agreement = Some(Duration::ZERO);
        options.assertions = vec!["net.servers.msgs-per-op > 0".to_owned()];
    });
    assert_eq!(sooner, [until, None]);
}

#[test]
fn messages_per_operation_can_be_asserted_on_a_slow_network_and_where_nothing_is_read_in_the_end() {
    let slow = broadcast("flood", 1, &[]).with(|options| {
        options.latency = Latency::constant(Duration::from_secs(2));
    });
    // A node is asked once more after its pause.
    let asked_again = Run::sim("unique-ids", "unique-ids").with(|options| {
        options.seed = Seed(2);
        options.rate = Rate::PerSecond(2.0);
        options.time_limit = Duration::from_secs(30);
        options.nemesis = vec!["pause".to_owned()];
        options.nemesis_interval = Duration::from_secs(6);
    });
    for run in [slow, asked_again] {
        let run = run.with(|options| {
            options.agreement = None;
            options.assertions = vec!["net.servers.msgs-per-op < 100".to_owned()];
        });
        let report = run.report();
        assert_eq!(report.validity, Validity::Valid, "{}", story(&report));
    }
}

#[test]
fn a_run_without_operations_is_unknown() {
    let run = Run::sim("broadcast", "flood").with(|options| options.time_limit = Duration::ZERO);
    let report = run.report();
    assert_eq!(
        (report.validity, report.exit_status),
        (Validity::Unknown, 2),
        "{}",
        story(&report)
    );
}

#[test]
fn a_thousand_nodes_are_simulated() {
    let run = broadcast("flood", 1, &[]).nodes(1000).with(|options| {
        options.time_limit = Duration::from_secs(2);
        options.journal_messages = false;
    });
    assert_eq!(run.report().validity, Validity::Valid);
}

/// Nodes that work in rounds of 100 ms, and messages that take as long or a little longer.
#[test]
fn a_millisecond_more_latency_than_a_round_takes_changes_no_median_by_much() {
    let median = |spec, latency| {
        let run = Run::sim("broadcast", spec).nodes(25).with(|options| {
            options.rate = Rate::PerSecond(40.0);
            options.time_limit = Duration::from_secs(5);
            options.latency = Latency::constant(Duration::from_millis(latency));
            options.journal_messages = false;
        });
        run.report().metrics.0["broadcast.stable-latency.p50"].as_f64()
    };
    for spec in ["shared-with", "full-set"] {
        let [round, more] = [100, 101].map(|latency| median(spec, latency));
        let change = more / round - 1.0;
        println!("{spec}: {round} ms, then {more} ms: {change:+.3}");
        assert!(change.abs() < 0.08, "{spec}: {round} ms, then {more} ms");
    }
}
