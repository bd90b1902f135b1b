//! Throughput of the lab: one broadcast by random sampling. An item is a delivered message.
//!
//!     cargo bench -p swelkie-lab --bench lab
//!
//! Add `-- --include-ignored` for clusters of a million nodes.
//!
//! # Results
//! The times are medians from a virtual machine with two AMD EPYC cores, on which single runs vary
//! by up to 50%. Each broadcast uses one core.
//!
//! | cluster | constant latency | exponential latency |
//! |---|---|---|
//! | 25 nodes, fanout 11 | 5.8 µs (21 ns per message) | 32 µs (120 ns per message) |
//! | 1,000 nodes, fanout 14 | 0.27 ms (19 ns per message) | 1.8 ms (130 ns per message) |
//! | 100,000 nodes, fanout 19 | 35 ms (18 ns per message) | 0.67 s (350 ns per message) |

use std::time::Duration;

use divan::Bencher;
use divan::counter::ItemsCount;
use swelkie_lab::{Cluster, Conditions};
use swelkie_network::Latency;
use swelkie_nodes::Registry;
use swelkie_protocol::Seed;

const MEAN_LATENCY: Duration = Duration::from_millis(100);

fn main() {
    divan::main();
}

#[divan::bench(args = [25, 1000, 100_000], max_time = 3)]
fn constant_latency(bencher: Bencher, nodes: u32) {
    broadcast(bencher, nodes, Latency::constant(MEAN_LATENCY));
}

#[divan::bench(args = [25, 1000, 100_000], max_time = 3)]
fn exponential_latency(bencher: Bencher, nodes: u32) {
    broadcast(bencher, nodes, Latency::exponential(MEAN_LATENCY));
}

#[divan::bench(
    args = [Latency::constant(MEAN_LATENCY), Latency::exponential(MEAN_LATENCY)],
    sample_count = 3,
    ignore
)]
fn million_nodes(bencher: Bencher, latency: Latency) {
    broadcast(bencher, 1_000_000, latency);
}

fn broadcast(bencher: Bencher, nodes: u32, latency: Latency) {
    // A fanout of ln n + 7 reaches every node in 99.9% of trials, so the number of messages
    // barely depends on the seed.
    let fanout = (libm::log(f64::from(nodes)) + 7.0).ceil();
    let conditions = Conditions::new(nodes, latency);
    let mut cluster = Cluster::new(
        &Registry::new(),
        &format!("sample:fanout={fanout}"),
        &conditions,
    )
    .expect("the strategy exists");
    // The first trial also allocates the memory that later trials reuse.
    let messages = cluster.run(Seed(0)).traffic.received;
    let mut seed = 0;
    bencher.counter(ItemsCount::new(messages)).bench_local(|| {
        seed += 1;
        cluster.run(Seed(seed)).traffic.received
    });
}
