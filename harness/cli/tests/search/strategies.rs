//! Checks that the guarantees each gossip strategy declares are exact.
//!
//! A declared guarantee must hold on every seed, and an undeclared one must fail on some seed.
//! Each test simulates every strategy, with default parameters, under one fault scenario.

use std::fmt::Write as _;
use std::time::Duration;

use swelkie::TopologyChoice;
use swelkie_checkers::Validity;
use swelkie_engine::Rate;
use swelkie_network::{Latency, LatencyShape};
use swelkie_nodes::registry::{self, Guarantees, NodeEntry};
use swelkie_protocol::Seed;
use swelkie_store::report::Report;
use swelkie_testing::test_size;

use crate::common::project::Project;
use crate::common::{Run, report_json, seed_count};

/// A fault scenario.
#[derive(Clone, Copy, Debug)]
struct Scenario {
    name: &'static str,
    schedule: &'static str,
    /// Returns `true` if a strategy with these guarantees must tolerate the scenario.
    guaranteed: fn(Guarantees) -> bool,
}

const FAULT_FREE: Scenario = Scenario {
    name: "a fault-free network",
    schedule: "",
    guaranteed: |guarantees| guarantees.reaches_all,
};

const LOSS: Scenario = Scenario {
    name: "33% message loss followed by a partition",
    schedule: r#"
        [[fault]]
        kind = "loss"
        probability = "33%"
        at = "0s"
        for = "3s"

        [[fault]]
        kind = "partition"
        targets = "one"
        at = "3s"
        for = "2s"
    "#,
    guaranteed: |guarantees| guarantees.tolerates_loss,
};

/// Kills all nodes at once, so that only their disks have the values.
const KILL_ALL: Scenario = Scenario {
    name: "a kill of all nodes between operations",
    schedule: r#"
        [[fault]]
        kind = "kill"
        at = "4900ms"
        for = "10ms"
        targets = "all"
    "#,
    guaranteed: |guarantees| guarantees.survives_kill,
};

const KILL: Scenario = Scenario {
    name: "kills with messages in flight",
    schedule: r#"
        [[fault]]
        kind = "kill"
        at = "1s"
        for = "1s"
        targets = ["n0", "n1"]

        [[fault]]
        kind = "kill"
        at = "3s"
        for = "1s"
        targets = "minority"
    "#,
    guaranteed: |guarantees| guarantees.survives_kill,
};

/// Returns the seeds to run on each cluster.
fn seeds() -> std::ops::Range<u64> {
    1..1 + seed_count()
}

/// The topology and node count of each cluster.
type Clusters = [(&'static str, usize); 4];

const SMALL_CLUSTERS: Clusters = [("grid", 9), ("line", 5), ("tree3", 7), ("total", 6)];
const LARGE_CLUSTERS: Clusters = [("grid", 9), ("line", 5), ("tree3", 13), ("total", 25)];

/// The topologies whose message journal is also recorded and checked, which dominates the run time.
const JOURNALED: [&str; 1] = ["line"];

fn strategies() -> impl Iterator<Item = &'static NodeEntry> {
    registry::builtins()
        .filter(|entry| entry.family.is_some() && !entry.hidden && !entry.causes_storm)
}

fn run(spec: &str, scenario: Scenario, (topology, nodes): (&str, usize), seed: u64) -> Report {
    let shape = topology.parse().expect("a topology");
    let run = Run::sim("broadcast", spec).nodes(nodes).with(|options| {
        options.seed = Some(Seed(seed));
        options.topology = Some(TopologyChoice::Shape(shape));
        options.rate = Some(Rate::PerSecond(10.0));
        options.time_limit = Some(Duration::from_secs(5));
        options.set_latency(Latency {
            mean: Duration::from_millis(10),
            shape: LatencyShape::Exponential,
        });
        options.no_messages = Some(!JOURNALED.contains(&topology));
    });
    let run = if scenario.schedule.is_empty() {
        run
    } else {
        run.schedule(scenario.schedule)
    };
    run.report()
}

/// The exclusive upper bound on the seeds that are searched for a counterexample.
const SEED_SEARCH_LIMIT: u64 = 20;

/// Returns the command that reproduces a run.
fn command(spec: &str, scenario: Scenario, (topology, nodes): (&str, usize), seed: u64) -> String {
    let mut command = format!(
        "swelkie test --sim -w broadcast --builtin {spec} --node-count {nodes} --topology {topology} \
         --seed {seed} --rate 10 --time-limit 5 --latency 10 --latency-dist exponential"
    );
    if !scenario.schedule.is_empty() {
        let _ = write!(
            command,
            " --faults faults.toml, where faults.toml is\n{}",
            scenario.schedule
        );
    }
    command
}

/// Checks that a strategy tolerates a scenario if and only if it guarantees to.
///
/// A guarantee is checked on `clusters`. Without one, seeds are tried until a run fails.
fn check_guarantee(
    entry: &NodeEntry,
    scenario: Scenario,
    clusters: Clusters,
) -> Result<(), String> {
    let guaranteed = (scenario.guaranteed)(entry.guarantees.unwrap());
    let seeds = if guaranteed {
        seeds()
    } else {
        1..SEED_SEARCH_LIMIT
    };
    // A counterexample may need the large clusters, which are slow.
    let clusters = if guaranteed {
        &clusters[..test_size(2, clusters.len())]
    } else {
        &LARGE_CLUSTERS[..]
    };

    for seed in seeds {
        for &cluster in clusters {
            let report = run(entry.name, scenario, cluster, seed);
            match (report.validity, guaranteed) {
                (Validity::Valid, _) => {}
                (_, false) => return Ok(()),
                (validity, true) => {
                    return Err(format!(
                        "{} should tolerate {}, but is {validity:?}:\n{}\nreproduce: {}",
                        entry.name,
                        scenario.name,
                        report_json(&report),
                        command(entry.name, scenario, cluster, seed)
                    ));
                }
            }
        }
    }
    if guaranteed {
        return Ok(());
    }
    Err(format!(
        "{} tolerated {} on every seed, but does not declare that guarantee",
        entry.name, scenario.name
    ))
}

fn check_all_strategies(scenario: Scenario, clusters: Clusters) {
    let failures: Vec<String> = strategies()
        .filter_map(|entry| check_guarantee(entry, scenario, clusters).err())
        .collect();
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

#[test]
fn delivery_guarantees_are_exact() {
    check_all_strategies(FAULT_FREE, SMALL_CLUSTERS);
}

#[test]
#[ignore = "slow"]
fn loss_tolerance_guarantees_are_exact() {
    check_all_strategies(LOSS, SMALL_CLUSTERS);
}

#[test]
#[ignore = "slow"]
fn strategies_that_tolerate_kills_are_durable() {
    // The converse does not hold: `own-file` is durable, but misses what is sent while it is down.
    for entry in strategies().filter(|entry| entry.guarantees.unwrap().survives_kill) {
        check_guarantee(entry, KILL_ALL, SMALL_CLUSTERS).unwrap_or_else(|error| panic!("{error}"));
    }
}

#[test]
#[ignore = "slow"]
fn kill_tolerance_guarantees_are_exact() {
    check_all_strategies(KILL, SMALL_CLUSTERS);
}

/// The guarantees are exact, but it is the text of `swelkie list` that a user believes.
#[test]
#[ignore = "slow"]
fn every_strategy_tolerates_the_faults_that_its_label_names() {
    let project = Project::new();
    let listing = project.run("list strategies").stdout;

    let mut name = "";
    let mut checked = 0;
    for line in listing.lines() {
        if let Some((heading, _)) = line.split_once("  [") {
            name = heading;
        }
        let Some(faults) = line.trim().strip_prefix("tolerates ") else {
            continue;
        };
        for fault in faults.split(" and ") {
            let nemesis = match fault {
                "kills" => "kill",
                "message loss" => "loss,partition",
                other => panic!("{name} claims to tolerate {other}, which this test cannot check"),
            };
            let run = project.run(&format!(
                "test -w broadcast --builtin {name} --sim --nemesis {nemesis} --nemesis-interval 1 \
                 --time-limit 5 --latency 10 --seed 1 --stress-count 2 --no-store --no-messages"
            ));
            assert_eq!(run.status, 0, "{name} is said to tolerate {fault}\n{run}");
            checked += 1;
        }
    }
    assert!(checked >= 20, "{listing}");
}

#[test]
#[ignore = "nightly"]
fn nightly_guarantees_are_exact_with_larger_clusters() {
    for scenario in [FAULT_FREE, LOSS, KILL] {
        check_all_strategies(scenario, LARGE_CLUSTERS);
    }
}

/// Checks a short live run of a strategy.
fn check_live(entry: &NodeEntry) -> Result<(), String> {
    let run = Run::builtin("broadcast", entry.name)
        .patient()
        .with(|options| {
            options.rate = Some(Rate::PerSecond(40.0));
            options.time_limit = Some(Duration::from_secs(1));
            options.latency = Some(Duration::from_millis(1));
            options.recovery = Some(Duration::from_secs(5));
        });
    let report = run.report();
    // A probabilistic strategy may lose values, but must have no other anomaly.
    let lost = |kind: &str| matches!(kind, "lost" | "never-read");
    let only_lost = report
        .anomalies
        .iter()
        .all(|anomaly| lost(anomaly.kind.as_str()));
    match report.validity {
        Validity::Valid => Ok(()),
        Validity::Invalid if !entry.guarantees.unwrap().reaches_all && only_lost => Ok(()),
        _ => Err(format!("{}: {}", entry.name, report_json(&report))),
    }
}

#[test]
#[ignore = "slow"]
fn every_strategy_runs_live() {
    let entries: Vec<&NodeEntry> = strategies().collect();
    let failures: Vec<String> = std::thread::scope(|scope| {
        let chunks = entries.chunks(entries.len().div_ceil(4));
        let threads: Vec<_> = chunks
            .map(|chunk| {
                scope.spawn(|| {
                    chunk
                        .iter()
                        .filter_map(|entry| check_live(entry).err())
                        .collect::<Vec<_>>()
                })
            })
            .collect();
        let join = |thread: std::thread::ScopedJoinHandle<Vec<String>>| thread.join().unwrap();
        threads.into_iter().flat_map(join).collect()
    });
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

/// Returns the number of messages between nodes under the given latency distribution.
fn message_count(name: &str, shape: LatencyShape, seed: u64) -> f64 {
    let run = Run::sim("broadcast", name).nodes(25).with(|options| {
        options.seed = Some(Seed(seed));
        options.time_limit = Some(Duration::from_secs(2));
        options.set_latency(Latency {
            mean: Duration::from_millis(100),
            shape,
        });
        options.no_messages = Some(true);
    });
    let metrics = run.report().metrics;
    metrics
        .get("net.servers.msgs")
        .expect("a message count")
        .as_f64()
}

#[test]
#[ignore = "slow"]
fn reordering_does_not_amplify_traffic() {
    for entry in strategies() {
        let in_order = message_count(entry.name, LatencyShape::Constant, 1);
        for seed in seeds() {
            let reordered = message_count(entry.name, LatencyShape::Exponential, seed);
            assert!(
                reordered < 3.0 * in_order + 100.0,
                "{}, seed {seed}: {reordered} instead of {in_order}",
                entry.name
            );
        }
    }
}
