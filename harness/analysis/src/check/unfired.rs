//! Reports the faults that never fired. A run without them did not test what the schedule asks for.

use std::fmt::Write as _;

use swelkie_checkers::{Anomaly, AnomalyKind, Validity, Verdict};
use swelkie_engine::FinishedRun;
use swelkie_protocol::text::printable;

/// Makes the verdict unknown if a required fault never fired, unless it is already invalid. The
/// records of the faults mention the reason in either case.
pub(super) fn check(run: &FinishedRun, verdict: &mut Verdict) {
    if verdict.validity == Validity::Invalid {
        return;
    }
    let required = run.unfired.iter().filter(|fault| !fault.optional);
    for (index, fault) in required.enumerate() {
        let mut text = printable(&format!("{}: {}", fault.name, fault.reason));
        if index == 0 {
            text += &help(run);
        }
        let anomaly = Anomaly::new(AnomalyKind::FaultNeverFired, text);
        verdict.add_anomaly(Validity::Unknown, anomaly);
    }
    if let Some(anomaly) = super::rounds::omission(run) {
        verdict.add_anomaly(Validity::Unknown, anomaly);
    }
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
    text + "\nhelp: correct the fault, or set `optional = true` if it need not fire"
}
