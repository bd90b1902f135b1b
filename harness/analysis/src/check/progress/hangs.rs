//! Adds evidence to the anomaly of a node that stopped replying: the faults around that time, and
//! the input that the node left unread.
//!
//! The list does not blame a fault. A node can stall long after the fault that confused it, or
//! during one that has nothing to do with it.

use swelkie_checkers::{Anomaly, AnomalyKind, Operation, Outcome, Phase, liveness};
use swelkie_engine::{FaultRecord, FinishedRun, UnreadInput};
use swelkie_protocol::Time;
use swelkie_protocol::text::{counted, short};

use super::unanswered::error;
use crate::faults::format_faults;

/// Returns `true` for the kinds of anomaly that report a node that does not answer.
pub(crate) fn is_unanswering_node(anomaly: &Anomaly) -> bool {
    matches!(
        anomaly.kind,
        AnomalyKind::Unresponsive
            | AnomalyKind::StoppedAnswering
            | AnomalyKind::Unavailable
            | AnomalyKind::NoFinalRead
    )
}

/// Returns `true` for the kinds of anomaly that report a node that has hung, entirely or in part.
#[must_use]
pub fn is_hang(anomaly: &Anomaly) -> bool {
    matches!(
        anomaly.kind,
        AnomalyKind::Unresponsive | AnomalyKind::StoppedAnswering
    )
}

/// Returns a new text for an `unresponsive` anomaly, if its `node` has answered a request of the progress
/// phase. The checker does not see that reply, and would say that the node has stopped answering.
pub(crate) fn describe_ended_silence(
    anomaly: &Anomaly,
    node: usize,
    run: &FinishedRun,
) -> Option<String> {
    let history = &run.history;
    if anomaly.kind != AnomalyKind::Unresponsive
        || liveness::ignored_request(history, node).is_some()
    {
        return None;
    }

    let first = history.operation(*anomaly.operations.first()?);
    let (_, answered) = super::requests(run).find(|(index, probe)| {
        let is_refused = !run.timed_out.contains_key(index) && error(probe).is_some();
        probe.node == node
            && probe.phase == Phase::Progress
            && probe.invoked > first.invoked
            && (probe.outcome == Outcome::Ok || is_refused)
    })?;
    let [first_kind, answered_kind] =
        [first, answered].map(|operation| short(run.workload.requests(operation).main));
    Some(format!(
        "{} left the `{first_kind}` at {} and the requests after it unanswered, until it answered \
         `{answered_kind}` at {}",
        run.nodes[node],
        Time(first.invoked),
        Time(answered.end_time()),
    ))
}

/// Returns a sentence about the faults between the last reply of `node` and the unanswered requests
/// of `anomaly`, or else about the nearest fault. Returns `None` if no fault has started, or
/// if the node only left requests unanswered that never succeeded, with or without faults.
pub(crate) fn describe_faults(anomaly: &Anomaly, node: usize, run: &FinishedRun) -> Option<String> {
    let history = &run.history;
    if anomaly.kind == AnomalyKind::Unresponsive
        && liveness::ignored_request(history, node).is_some()
    {
        return None;
    }

    let faults = &run.faults;
    let since = match run.stuck_member() {
        Some(stuck) if anomaly.kind == AnomalyKind::StoppedAnswering => stuck.last_answer.time,
        _ => Time(liveness::last_reply(history, node).map_or(0, Operation::end_time)),
    };
    let until = Time(anomaly.time?);

    let started = faults
        .iter()
        .filter_map(|fault| Some((fault.start?, fault)));
    let (first_start, first) = started.min_by_key(|&(start, _)| start)?;
    if until < first_start && is_hang(anomaly) {
        // Rule faults out only if the request ended before the first one. A request that was still
        // pending may have been waiting for a message that the fault dropped.
        let request = history.operation(*anomaly.operations.first()?);
        return Some(if request.end_time() < first_start.nanos() {
            format!("No fault was involved: the first one began at {first_start}")
        } else {
            format!(
                "That was before any fault; the first was {}",
                format_faults(&[first])
            )
        });
    }

    let (active, ended): (Vec<&FaultRecord>, Vec<&FaultRecord>) = faults
        .iter()
        .filter(|fault| fault.overlaps(Time::ZERO, until))
        .partition(|fault| fault.overlaps(since, until));
    if !active.is_empty() {
        let active = format_faults(&active);
        return Some(format!("Faults around that time: {active}"));
    }
    let last = ended.into_iter().max_by_key(|fault| fault.end)?;
    Some(format!(
        "The last earlier fault: {}",
        format_faults(&[last])
    ))
}

/// Returns a sentence saying that the node of `anomaly` stopped reading its `input`. Returns `None`
/// if the input was unread for less than half of the time from the anomaly to the `end` of the run,
/// because the node may then only be slow, or the input may be recent.
pub(crate) fn describe_unread_input(
    anomaly: &Anomaly,
    input: &UnreadInput,
    end: Time,
) -> Option<String> {
    let silence = end.since(Time(anomaly.time?));
    let since = input.since?;
    if end.since(since) < silence / 2 {
        return None;
    }
    Some(format!(
        "It had stopped reading its stdin by {since}, and left {} unread. The last line that it read:\n  {}",
        counted(input.count, "message", "messages"),
        input.last_line,
    ))
}
