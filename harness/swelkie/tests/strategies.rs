//! Every strategy keeps the promises it makes, on every seed, and needs those it does
//! not make: under trouble that it promises nothing about, some seed is invalid.
//!
//! One test per kind of trouble; each runs all strategies with their default parameters
//! in simulated clusters, checked like any other run.

use std::fmt::Write as _;
use std::time::Duration;

use swelkie::options::{Target, TopologyChoice};
use swelkie_checkers::Validity;
use swelkie_engine::Rate;
use swelkie_network::{Latency, LatencyShape};
use swelkie_nodes::registry::{self, Guarantees, NodeEntry};
use swelkie_protocol::Seed;
use swelkie_store::report::Report;

use crate::common::{Run, story};

/// What goes wrong.
#[derive(Clone, Copy, Debug)]
struct Trouble {
    name: &'static str,
    schedule: &'static str,
    /// Whether a strategy with these promises survives it.
    promised: fn(Guarantees) -> bool,
}

const CALM: Trouble = Trouble {
    name: "nothing but latency",
    schedule: "",
    promised: |promises| promises.reaches_all,
};

const LOSS: Trouble = Trouble {
    name: "a third of all messages lost, then a cut",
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
    promised: |promises| promises.tolerates_loss,
};

/// All at once, so that nobody sends anything to a node that is down.
const KILL_AT_REST: Trouble = Trouble {
    name: "everybody killed between operations",
    schedule: r#"
        [[fault]]
        kind = "kill"
        at = "4900ms"
        for = "10ms"
        targets = "all"
    "#,
    promised: |promises| promises.reaches_all && promises.survives_kill,
};

const KILL: Trouble = Trouble {
    name: "nodes killed while others send to them",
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
    promised: |promises| promises.tolerates_loss && promises.survives_kill,
};

/// Seeds of each cluster; `SWELKIE_SEEDS` asks for more of them.
fn seeds() -> std::ops::Range<u64> {
    let asked = std::env::var("SWELKIE_SEEDS").ok();
    let count = asked.map_or(2, |count| count.parse().expect("a number of seeds"));
    1..1 + count
}

/// Topologies by name, and how many nodes.
const CLUSTERS: [(&str, usize); 4] = [("grid", 9), ("line", 5), ("tree3", 13), ("total", 25)];

/// Where the records of every message are checked against the laws, too: they are what
/// takes the time.
const JOURNALED: [&str; 1] = ["line"];

fn strategies() -> impl Iterator<Item = &'static NodeEntry> {
    registry::entries()
        .filter(|entry| entry.family.is_some() && !entry.hidden && !entry.causes_storm)
}

fn run(spec: &str, trouble: Trouble, (topology, nodes): (&str, usize), seed: u64) -> Report {
    let shape = topology.parse().expect("a topology");
    let run = Run::sim("broadcast", spec).nodes(nodes).with(|options| {
        options.seed = Seed(seed);
        options.topology = TopologyChoice::Shape(shape);
        options.rate = Rate::PerSecond(10.0);
        options.time_limit = Duration::from_secs(5);
        options.latency = Latency {
            mean: Duration::from_millis(10),
            shape: LatencyShape::Exponential,
        };
        options.journal_messages = JOURNALED.contains(&topology);
    });
    let run = if trouble.schedule.is_empty() {
        run
    } else {
        run.schedule(trouble.schedule)
    };
    run.report()
}

/// Nobody is lucky on so many seeds.
const LUCKY: u64 = 20;

/// The command that runs one of them again.
fn command(spec: &str, trouble: Trouble, (topology, nodes): (&str, usize), seed: u64) -> String {
    let mut command = format!(
        "swelkie test --sim -w broadcast --builtin {spec} --node-count {nodes} --topology {topology} \
         --seed {seed} --rate 10 --time-limit 5 --latency 10 --latency-dist exponential"
    );
    if !trouble.schedule.is_empty() {
        let _ = write!(
            command,
            " --faults faults.toml, where faults.toml is\n{}",
            trouble.schedule
        );
    }
    command
}

/// What this strategy does wrong under this trouble, if anything. A promise is looked at on
/// a few seeds; the need of one that is not made on as many as it takes to show.
fn holds(entry: &NodeEntry, trouble: Trouble) -> Result<(), String> {
    let promised = (trouble.promised)(entry.guarantees);
    let seeds = if promised { seeds() } else { 1..LUCKY };
    for seed in seeds {
        for cluster in CLUSTERS {
            let report = run(entry.name, trouble, cluster, seed);
            match (report.validity, promised) {
                (Validity::Valid, _) => {}
                (_, false) => return Ok(()),
                (validity, true) => {
                    return Err(format!(
                        "{} promises to survive {}, but is {validity:?}:\n{}\nrun again: {}",
                        entry.name,
                        trouble.name,
                        story(&report),
                        command(entry.name, trouble, cluster, seed)
                    ));
                }
            }
        }
    }
    match promised {
        true => Ok(()),
        false => Err(format!(
            "{} does not promise to survive {}, and yet did on every seed",
            entry.name, trouble.name
        )),
    }
}

fn all_hold(trouble: Trouble) {
    let broken: Vec<String> = strategies()
        .filter_map(|entry| holds(entry, trouble).err())
        .collect();
    assert!(broken.is_empty(), "{}", broken.join("\n\n"));
}

#[test]
fn what_a_strategy_promises_in_calm_it_keeps_and_what_it_leaves_to_chance_fails() {
    all_hold(CALM);
}

#[test]
fn a_strategy_reaches_everybody_through_loss_and_cuts_if_and_only_if_it_promises_to() {
    all_hold(LOSS);
}

#[test]
fn what_was_acknowledged_survives_the_kill_of_everybody_if_and_only_if_it_is_promised() {
    all_hold(KILL_AT_REST);
}

#[test]
fn a_strategy_survives_kills_amid_traffic_if_and_only_if_it_promises_to() {
    all_hold(KILL);
}

/// A short run of real processes.
fn live(entry: &NodeEntry) -> Result<(), String> {
    let target = Target::Builtin(entry.name.to_owned());
    let run = Run::new("broadcast", target).with(|options| {
        options.rate = Rate::PerSecond(40.0);
        options.time_limit = Duration::from_secs(1);
        options.latency = Latency::constant(Duration::from_millis(1));
        options.recovery.timeout = Duration::from_secs(5);
    });
    let report = run.report();
    // What is left to chance may be lost; nothing else may go wrong.
    let lost = |kind: &str| matches!(kind, "lost" | "never-read");
    let only_lost = report.anomalies.iter().all(|anomaly| lost(&anomaly.kind));
    match report.validity {
        Validity::Valid => Ok(()),
        Validity::Invalid if !entry.guarantees.reaches_all && only_lost => Ok(()),
        _ => Err(format!("{}: {}", entry.name, story(&report))),
    }
}

#[test]
fn every_strategy_runs_as_real_processes() {
    let entries: Vec<&NodeEntry> = strategies().collect();
    let broken: Vec<String> = std::thread::scope(|scope| {
        let shares = entries.chunks(entries.len().div_ceil(4));
        let threads: Vec<_> = shares
            .map(|share| {
                scope.spawn(|| {
                    share
                        .iter()
                        .filter_map(|entry| live(entry).err())
                        .collect::<Vec<_>>()
                })
            })
            .collect();
        let join =
            |thread: std::thread::ScopedJoinHandle<Vec<String>>| thread.join().expect("no panic");
        threads.into_iter().flat_map(join).collect()
    });
    assert!(broken.is_empty(), "{}", broken.join("\n\n"));
}

/// How many messages the nodes send each other under such latencies.
fn messages(name: &str, shape: LatencyShape, seed: u64) -> f64 {
    let run = Run::sim("broadcast", name).nodes(25).with(|options| {
        options.seed = Seed(seed);
        options.time_limit = Duration::from_secs(2);
        options.latency = Latency {
            mean: Duration::from_millis(100),
            shape,
        };
        options.journal_messages = false;
    });
    let figures = run.report().metrics;
    figures.get("net.servers.msgs").expect("a figure").as_f64()
}

#[test]
fn messages_that_overtake_each_other_cause_no_storm_of_others() {
    for entry in strategies() {
        let in_order = messages(entry.name, LatencyShape::Constant, 1);
        for seed in seeds() {
            let mixed = messages(entry.name, LatencyShape::Exponential, seed);
            assert!(
                mixed < 3.0 * in_order + 100.0,
                "{}, seed {seed}: {mixed} instead of {in_order}",
                entry.name
            );
        }
    }
}
