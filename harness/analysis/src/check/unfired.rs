//! Reports the faults that never fired. A run without them did not test what the schedule asks for.

use std::fmt::Write as _;

use swelkie_checkers::{Anomaly, AnomalyKind};
use swelkie_engine::FinishedRun;
use swelkie_protocol::text::printable;

/// Returns an anomaly for each required fault that never fired.
pub(super) fn check(run: &FinishedRun) -> Vec<Anomaly> {
    let mut anomalies = Vec::new();
    for fault in &run.unfired {
        let mut text = printable(&format!("{}: {}", fault.name, fault.reason));
        if anomalies.is_empty() {
            text += &help(run);
        }
        anomalies.push(Anomaly::new(AnomalyKind::FaultNeverFired, text));
    }
    anomalies.extend(super::progress::rounds::omission(run));
    anomalies
}

/// Returns further lines that list the message types that a trigger could have matched.
fn help(run: &FinishedRun) -> String {
    let mut text = String::new();
    for (place, types) in [
        ("between nodes", &run.message_types.between_nodes),
        ("with clients and services", &run.message_types.other),
    ] {
        if !types.is_empty() {
            let types: Vec<&str> = types.iter().map(String::as_str).collect();
            let _ = write!(text, "\nmessage types seen {place}: {}", types.join(", "));
        }
    }
    text + "\nhelp: correct the fault, or set `optional = true` in a [[fault]] that need not fire"
}
