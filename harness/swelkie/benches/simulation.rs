//! Measures the throughput of simulated clusters, in messages per second on one core.
//!
//!     cargo bench -p swelkie --bench simulation
//!
//! The nodes are built-in and run in this process. Messages are counted when they are sent. The
//! time includes the nodes' JSON parsing and serialization.

use std::time::Duration;

use divan::Bencher;
use swelkie::options::{Options, Target, TopologyChoice};
use swelkie_engine::Rate;
use swelkie_network::Latency;
use swelkie_network::node_names;
use swelkie_protocol::Seed;
use tempfile::TempDir;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Journal {
    Off,
    On,
}

/// Measures a whole run, and counts its messages as items.
fn measure(bencher: Bencher, mut options: Options, journal: Journal) {
    options.seed = Seed(1);
    options.report = false;
    options.no_store = journal == Journal::Off;
    options.journal_messages = journal == Journal::On;
    // Each run has its own store, which is deleted outside the measurement.
    let temporary_store = || tempfile::tempdir().expect("a temporary directory");
    let mut run = |store: &mut TempDir| {
        options.store = store.path().to_owned();
        let report = options.run().expect("the run completes");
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
    let mut circulate = Options::new("echo", Target::Builtin("circulate:window=64".to_owned()));
    circulate.sim = true;
    circulate.nodes = node_names(25);
    circulate.latency = Latency::constant(Duration::from_millis(1));
    circulate.time_limit = Duration::from_secs(1);
    measure(bencher, circulate, journal);
}

/// Measures a flood among 25 fully connected nodes, including reads and checking.
#[divan::bench(args = [Journal::Off, Journal::On], sample_count = 5, sample_size = 1)]
fn flood(bencher: Bencher, journal: Journal) {
    let mut flood = Options::new("broadcast", Target::Builtin("flood".to_owned()));
    flood.sim = true;
    flood.nodes = node_names(25);
    flood.topology = TopologyChoice::Shape("total".parse().expect("a shape"));
    flood.latency = Latency::constant(Duration::from_millis(100));
    flood.rate = Rate::PerSecond(100.0);
    flood.time_limit = Duration::from_secs(30);
    // Stop the final reads as soon as the nodes converge, instead of ten seconds later.
    flood.agreement = Some(Duration::ZERO);
    measure(bencher, flood, journal);
}
