//! Relates the faults of a run to points in time, and cites them in explanations.

use swelkie_checkers::Nanos;
use swelkie_engine::FaultRecord;
use swelkie_protocol::Time;
use swelkie_protocol::text::{excerpt, list};

/// The maximum number of faults in a list.
const MAX_FAULTS: usize = 3;
/// The maximum length of the name or summary of a fault, in characters.
const MAX_CHARS: usize = 80;

/// Returns `true` if `fault` was active at any time from `since` to `until`, inclusive.
pub(crate) fn overlaps(fault: &FaultRecord, since: Nanos, until: Nanos) -> bool {
    fault.start.is_some_and(|start| start.nanos() <= until)
        && fault.end.is_none_or(|end| end.nanos() >= since)
}

/// Formats faults as `partition-1 (<summary>, 1.250 s to 3.000 s, affected 40 messages)`.
pub(crate) fn format_faults(faults: &[&FaultRecord]) -> String {
    let descriptions: Vec<String> = faults.iter().copied().map(format_fault).collect();
    list(&descriptions, MAX_FAULTS)
}

fn format_fault(fault: &FaultRecord) -> String {
    let end = match fault.end {
        Some(end) => end.to_string(),
        None => "the end".to_owned(),
    };
    format!(
        "{} ({}, {} to {end}, affected {})",
        escape(&fault.name),
        escape(&fault.summary),
        fault.start.unwrap_or(Time::ZERO),
        fault.describe_affected(),
    )
}

/// Escapes and truncates the name or summary of a fault for a terminal.
pub(crate) fn escape(text: &str) -> String {
    excerpt(text, MAX_CHARS)
}
