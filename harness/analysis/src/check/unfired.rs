//! Reports the faults that never fired. A run without them did not test what the schedule asks for.

use std::fmt::Write as _;

use swelkie_checkers::{Anomaly, Validity, Verdict};
use swelkie_engine::FinishedRun;
use swelkie_protocol::text::printable;

/// The kind of anomaly that reports a fault that never fired.
const NEVER_FIRED: &str = "fault-never-fired";

/// Makes the verdict unknown if a required fault never fired, unless it is already invalid. The
/// records of the faults mention the reason in either case.
pub(super) fn check(run: &FinishedRun, verdict: &mut Verdict) {
    if verdict.validity == Validity::Invalid {
        return;
    }
    let required = run.unfired.iter().filter(|fault| !fault.optional);
    for (number, fault) in required.enumerate() {
        let mut text = printable(&format!("{}: {}", fault.name, fault.reason));
        if number == 0 {
            for (place, types) in [
                ("between nodes", &run.message_types.between_nodes),
                ("with clients and services", &run.message_types.other),
            ] {
                if !types.is_empty() {
                    let types: Vec<&str> = types.iter().map(String::as_str).collect();
                    let _ = write!(text, "\nmessage types seen {place}: {}", types.join(", "));
                }
            }
            text.push_str(
                "\nhelp: correct the fault, or set `optional = true` if it need not fire",
            );
        }
        verdict.add_anomaly(Validity::Unknown, Anomaly::new(NEVER_FIRED, text));
    }
}
