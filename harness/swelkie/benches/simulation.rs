//! Measures the throughput of simulated clusters, in messages per second on one core.
//!
//!     cargo bench -p swelkie --bench simulation
//!
//! The nodes are built-in and run in this process. Messages are counted when they are sent. The
//! time includes the nodes' JSON parsing and serialization.
//!
//! # Results
//! The times are medians from a virtual machine with two AMD EPYC cores, on which single runs vary
//! by up to 50%.
//!
//! | benchmark | without journal | with journal |
//! |---|---|---|
//! | 25 nodes that pass messages around a ring | 6.0 M messages/s | 3.9 M messages/s |
//! | `flood` on 25 fully connected nodes, with checking | 2.5 M messages/s | 0.79 M messages/s |

use std::time::Duration;

use divan::Bencher;
use swelkie::{RunSpec, TopologyChoice};
use swelkie_engine::Rate;
use swelkie_protocol::Seed;
use tempfile::TempDir;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Journal {
    Off,
    On,
}

/// Measures a whole run, and counts its messages as items.
fn measure(bencher: Bencher, mut options: RunSpec, journal: Journal) {
    options.seed = Some(Seed(1));
    options.no_report = Some(true);
    options.no_store = Some(journal == Journal::Off);
    options.no_messages = Some(!(journal == Journal::On));
    // Each run has its own store, which is deleted outside the measurement.
    let temporary_store = || tempfile::tempdir().expect("a temporary directory");
    let mut run = |store: &mut TempDir| {
        options.store = Some(store.path().to_owned());
        let report = swelkie::run(&options).expect("the run completes");
        assert_eq!(report.exit_status.code(), 0, "{:?}", report.anomalies);
        let messages = report.metrics.get("net.all.msgs").expect("a message count");
        messages.as_f64() as u64
    };
    // The seed is fixed, so every run sends the same messages.
    let messages = run(&mut temporary_store());
    bencher
        .counter(messages)
        .with_inputs(temporary_store)
        .bench_local_refs(run);
}

fn main() {
    divan::main();
}

/// Measures messages that circulate among 25 nodes.
#[divan::bench(args = [Journal::Off, Journal::On], sample_count = 5, sample_size = 1)]
fn circulate(bencher: Bencher, journal: Journal) {
    let mut circulate = RunSpec::builder("echo")
        .builtin("circulate:window=64")
        .build();
    circulate.sim = Some(true);
    circulate.node_count = Some(25);
    circulate.latency = Some(Duration::from_millis(1));
    circulate.time_limit = Some(Duration::from_secs(1));
    measure(bencher, circulate, journal);
}

/// Measures a flood among 25 fully connected nodes, including reads and checking.
#[divan::bench(args = [Journal::Off, Journal::On], sample_count = 5, sample_size = 1)]
fn flood(bencher: Bencher, journal: Journal) {
    let mut flood = RunSpec::builder("broadcast").builtin("flood").build();
    flood.sim = Some(true);
    flood.node_count = Some(25);
    flood.topology = Some(TopologyChoice::Shape("total".parse().expect("a shape")));
    flood.latency = Some(Duration::from_millis(100));
    flood.rate = Some(Rate::PerSecond(100.0));
    flood.time_limit = Some(Duration::from_secs(30));
    // Stop the final reads as soon as the nodes converge, instead of ten seconds later.
    flood.agreement = Some(Duration::ZERO);
    measure(bencher, flood, journal);
}
