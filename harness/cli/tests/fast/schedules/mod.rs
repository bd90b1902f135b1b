//! Tests of fault schedules: each fault kind, overlapping faults, and replay of a recorded schedule.

mod composition;
mod kinds;
mod operations;
mod replay;

use std::time::Duration;

use swelkie_engine::{FaultRecord, Rate};
use swelkie_protocol::Seed;
use swelkie_store::report::Report;

use crate::common::Run;
use crate::common::files::{CONTROL, RunFiles};

const SEED: u64 = 7;

/// The latency between nodes, in nanoseconds.
const LATENCY: u64 = 20_000_000;

/// Returns a 10 s simulation of five nodes on a grid, at 50 operations per second.
///
/// Latency is constant, so any change in message timing is the effect of a fault.
fn simulated(node: &str) -> Run {
    Run::sim("broadcast", node).with(|options| {
        options.seed = Some(Seed(SEED));
        options.time_limit = Some(Duration::from_secs(10));
        options.rate = Some(Rate::PerSecond(50.0));
        options.latency = Some(Duration::from_nanos(LATENCY));
    })
}

fn execute(run: &Run) -> (Report, RunFiles) {
    (run.report(), run.files())
}

/// Returns the fault with the given name.
fn fault<'a>(report: &'a Report, name: &str) -> &'a FaultRecord {
    let found = report.faults.iter().find(|fault| fault.name == name);
    found.unwrap_or_else(|| panic!("no fault {name}: {:?}", report.faults))
}

/// Returns the times at which `node` received `init`, in milliseconds since operations started.
/// The first `init`, which precedes the operations, counts as 0.
fn init_times(files: &RunFiles, node: &str) -> Vec<u64> {
    let delivered = files.delivered_to(node).into_iter();
    let init_messages =
        delivered.filter(|(_, message)| message.src == CONTROL && message.kind == "init");
    init_messages
        .map(|(time, _)| time.saturating_sub(files.zero) / 1_000_000)
        .collect()
}
