//! End-to-end tests of schedule files, and their shared helpers.

mod diagnostics;
mod random;
mod reactive;
mod resolution;
mod roundtrip;
mod schema;
mod selectors;
mod values;

use std::time::Duration;

use swelkie_network::{Latency, Links};
use swelkie_protocol::diagnostic::Diagnostic;
use swelkie_protocol::{NodeId, Seed};

use super::*;

/// Returns a cluster of `n` nodes and the services `lin-kv` and `seq-kv`, with a 60 s limit.
fn cluster(n: usize) -> Participants {
    Participants {
        nodes: (0..n).map(|node| format!("n{node}").into()).collect(),
        services: ["lin-kv", "seq-kv"].map(NodeId::from).to_vec(),
        time_limit: Duration::from_secs(60),
    }
}

/// Parses and resolves a file for five nodes.
fn plan(text: &str) -> Plan {
    plan_with(text, &cluster(5), 7)
}

fn plan_with(text: &str, cluster: &Participants, seed: u64) -> Plan {
    let file = parse("faults.toml", text).unwrap_or_else(|error| panic!("{error}"));
    resolve(&file, cluster, Seed(seed)).unwrap_or_else(|error| panic!("{error}"))
}

/// Returns the options for `--nemesis` with a comma-separated list of kinds.
fn nemesis_options(kinds: &str, interval: Duration) -> Result<RandomOptions, NemesisError> {
    let names = kinds.split_terminator(',');
    let kinds = names.map(|name| FaultKind::parse(name).unwrap()).collect();
    Ok(RandomOptions {
        nemesis: Nemesis::new(kinds, interval)?,
        ..RandomOptions::default()
    })
}

/// Returns the error from parsing or resolving an invalid file.
fn error(text: &str) -> Diagnostic {
    let resolved = parse("faults.toml", text).and_then(|file| resolve(&file, &cluster(5), Seed(7)));
    resolved.expect_err(text)
}

/// Returns `schedule` as it is restored from a saved file, in which every fault has a name.
fn with_names(schedule: &Schedule) -> Schedule {
    let mut named = schedule.clone();
    for fault in &mut named.faults {
        fault.origin = Origin::Named;
    }
    named
}

/// Returns the warnings of a plan, one line each.
fn warnings(plan: &Plan) -> Vec<String> {
    plan.warnings.iter().map(Diagnostic::to_line).collect()
}
