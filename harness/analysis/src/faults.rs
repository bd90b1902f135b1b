//! Relates the faults of a run to points in time, and cites them in explanations.

use swelkie_checkers::{Anomaly, History, Nanos};
use swelkie_engine::FaultRecord;
use swelkie_protocol::Time;
use swelkie_protocol::text::{excerpt, list};

/// The maximum number of faults in a list.
const MAX_FAULTS: usize = 3;
/// The maximum length of the name or summary of a fault, in characters.
const MAX_CHARS: usize = 80;

/// Lists the descriptions of `events` in the order of their times. If there are too many, names
/// those that are closest to the invocation or completion of an operation of `anomaly`.
pub(crate) fn list_nearest(
    events: Vec<(Time, String)>,
    anomaly: &Anomaly,
    history: &History,
) -> String {
    let operations = anomaly.operations.iter();
    let evidence: Vec<Nanos> = operations
        .map(|&index| history.operation(index))
        .flat_map(|operation| [operation.invoked, operation.end_time()])
        .collect();
    list(&nearest_first(events, &evidence), MAX_FAULTS)
}

fn nearest_first(mut events: Vec<(Time, String)>, evidence: &[Nanos]) -> Vec<String> {
    events.sort_by_cached_key(|(time, _)| {
        let distances = evidence.iter().map(|other| other.abs_diff(time.nanos()));
        distances.min()
    });
    let named = events.len().min(MAX_FAULTS);
    events[..named].sort_by_key(|&(time, _)| time);
    events.into_iter().map(|(_, text)| text).collect()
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_near_the_evidence_are_named_in_their_order() {
        let events = [10, 40, 50, 60, 70, 96, 99].map(|time| (Time(time), time.to_string()));
        let named = nearest_first(events.into(), &[0, 100]);
        assert_eq!(list(&named, MAX_FAULTS), "10, 96, 99 and 4 more");
    }
}
