//! Compares built-in strategies with copies of their code in this crate, as a user would write it.
//!
//!     cargo bench -p swelkie-lab --bench custom
//!
//! Both run the same trials. They take turns, so that changes in the machine's load affect both.
//!
//! # Results
//! A copy takes 0.95 to 1.02 times as long as the built-in strategy, on a virtual machine with two
//! AMD EPYC cores.

use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use swelkie_lab::{Cluster, Conditions};
use swelkie_network::Latency;
use swelkie_nodes::Registry;
use swelkie_nodes::strategy::{
    ConfigError, Context, Kind, NoRecord, Parameter, Peer, Rumor, Settings, Strategy, StrategyInfo,
    Wire, wire,
};
use swelkie_protocol::Seed;

/// The number of turns that each strategy takes.
const TURNS: usize = 21;
/// The minimum number of messages that are delivered in a turn.
const MESSAGES_PER_TURN: u64 = 5_000_000;

fn main() {
    let registry = Registry::new()
        .strategy::<Flood>("my-flood")
        .and_then(|registry| registry.strategy::<Sample>("my-sample"))
        .expect("the names are free");

    println!("median ns per message");
    println!("strategy            nodes  built in  custom  ratio");
    compare(&registry, "flood", 25);
    compare(&registry, "flood", 1000);
    compare(&registry, "sample:fanout=7", 25);
    compare(&registry, "sample:fanout=12", 1000);
    compare(&registry, "sample:fanout=18", 100_000);
}

/// Measures the built-in strategy `spec` and its copy, and prints a row of the table.
fn compare(registry: &Registry, spec: &str, nodes: u32) {
    let conditions = Conditions::new(nodes, Latency::constant(Duration::from_millis(100)));
    let mut builtin = Cluster::new(registry, spec, &conditions).expect("the spec is valid");
    let mut custom =
        Cluster::new(registry, &format!("my-{spec}"), &conditions).expect("the spec is valid");
    assert_eq!(
        builtin.run(Seed(0)).traffic.received,
        custom.run(Seed(0)).traffic.received,
        "the copy of `{spec}` behaves differently"
    );

    let mut builtin_times = Vec::new();
    let mut custom_times = Vec::new();
    for _ in 0..TURNS {
        builtin_times.push(nanos_per_message(&mut builtin));
        custom_times.push(nanos_per_message(&mut custom));
    }

    let builtin_time = median(builtin_times);
    let custom_time = median(custom_times);
    let ratio = custom_time / builtin_time;
    println!("{spec:<18} {nodes:>6} {builtin_time:>9.2} {custom_time:>7.2} {ratio:>6.2}");
}

#[expect(clippy::disallowed_methods, reason = "measures wall time")]
fn nanos_per_message(cluster: &mut Cluster) -> f64 {
    let start = Instant::now();
    let mut messages = 0;
    let mut seed = 0;
    while messages < MESSAGES_PER_TURN {
        messages += cluster.run(Seed(seed)).traffic.received;
        seed += 1;
    }
    start.elapsed().as_nanos() as f64 / messages as f64
}

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}

#[derive(Debug, Serialize, Deserialize)]
struct Push {
    #[serde(with = "wire::rumor")]
    rumor: Rumor,
}

impl Wire for Push {
    fn rumor_count(&self) -> usize {
        1
    }
}

/// A copy of the built-in `flood`.
struct Flood;

impl Strategy for Flood {
    type Config = ();
    type Message = Push;
    type Record = NoRecord;

    fn configure(_settings: &Settings) -> Result<(), ConfigError> {
        Ok(())
    }

    fn new(_config: &()) -> Flood {
        Flood
    }

    fn on_broadcast(&mut self, rumor: Rumor, cx: &mut Context<Self>) {
        cx.send_to_all(cx.neighbors(), None, Push { rumor });
    }

    fn on_receive(&mut self, from: Peer, &Push { rumor }: &Push, cx: &mut Context<Self>) {
        if cx.deliver(rumor) {
            cx.send_to_all(cx.neighbors(), Some(from), Push { rumor });
        }
    }
}

/// A copy of the built-in `sample`, with only its `fanout` parameter.
struct Sample;

impl Sample {
    fn forward(rumor: Rumor, cx: &mut Context<Self>) {
        cx.send_to_sample(cx.others(), *cx.config(), None, Push { rumor });
    }
}

impl Strategy for Sample {
    const INFO: StrategyInfo = StrategyInfo {
        parameters: &[Parameter {
            name: "fanout",
            kind: Kind::Count,
            default: "4",
            summary: "number of peers to forward to",
        }],
        ..StrategyInfo::DEFAULT
    };

    type Config = u32;
    type Message = Push;
    type Record = NoRecord;

    fn configure(settings: &Settings) -> Result<u32, ConfigError> {
        Ok(settings.number_u32("fanout"))
    }

    fn new(_fanout: &u32) -> Sample {
        Sample
    }

    fn on_broadcast(&mut self, rumor: Rumor, cx: &mut Context<Self>) {
        Sample::forward(rumor, cx);
    }

    fn on_receive(&mut self, _from: Peer, &Push { rumor }: &Push, cx: &mut Context<Self>) {
        if cx.deliver(rumor) {
            Sample::forward(rumor, cx);
        }
    }
}
