//! Writes the heading and the explanation for the drawing of a history that is not linearizable.
//! The *offender* is the operation that cannot be linearized.

use std::cmp::Ordering;
use std::time::Duration;

use maud::{Html, html};
use swelkie_checkers::Outcome;
use swelkie_checkers::counterexample::{Action, Origin, Reason, Register, RegisterOperation};
use swelkie_engine::FaultRecord;
use swelkie_protocol::Time;
use swelkie_protocol::text::alternatives;
use swelkie_protocol::units::short_duration;

use super::{Cluster, abbreviate, client_and_node, describe_origin, name};

/// The maximum number of possible values that an explanation lists.
const MAX_POSSIBLE_VALUES: usize = 6;
/// The maximum length of the label of a model's operation, and of a state within a sentence.
const MAX_STEP_CHARS: usize = 60;

/// Returns the operation that has `index` in the history.
pub(super) fn find(register: &Register, index: usize) -> Option<&RegisterOperation> {
    register
        .operations
        .iter()
        .find(|operation| operation.origin.index == index)
}

/// Returns a short label for an operation, such as `cas 1→2`.
pub(super) fn label(operation: &RegisterOperation) -> String {
    match &operation.action {
        Action::Read { .. } if operation.origin.outcome == Outcome::Fail => {
            "read: not found".to_owned()
        }
        Action::Read { value } => format!("read {}", name(value)),
        Action::Write { value } => format!("write {}", name(value)),
        Action::Cas { from, to } => format!("cas {}→{}", name(from), name(to)),
        Action::CasNotFound => "cas: not found".to_owned(),
        Action::RejectedCas { from } => format!("cas from {} rejected", name(from)),
        Action::Step { label, .. } => abbreviate(label, MAX_STEP_CHARS),
    }
}

/// Returns a heading such as `Stale read on n0 while it was in the minority partition`.
pub(super) fn heading(
    register: &Register,
    offender: &RegisterOperation,
    cluster: Cluster,
) -> String {
    let violation = violation_name(register, &offender.action);
    let Some(node) = &offender.origin.node else {
        return violation.to_owned();
    };

    // A value is proved stale by a newer operation. Mention a restart or pause only for such a
    // value, and only if the restart or pause ended after that newer operation began.
    let newer_invoked = match register.reason {
        Reason::Stale { newer, .. } => find(register, newer).and_then(|newer| newer.origin.invoked),
        _ => None,
    };
    match circumstance(node, &offender.origin, newer_invoked, cluster) {
        Some(circumstance) => format!("{violation} on {} {circumstance}", name(node)),
        None => format!("{violation} on {}", name(node)),
    }
}

fn violation_name(register: &Register, action: &Action) -> &'static str {
    let is_stale = match register.reason {
        Reason::Stale { .. } => true,
        Reason::Conflict { overwritten, .. } => overwritten,
        Reason::Unwritten | Reason::WrittenLater { .. } | Reason::Refused { .. } => false,
    };

    match (&register.reason, action) {
        (_, Action::Step { .. }) => "Non-linearizable operation",
        (_, Action::Read { .. }) if is_stale => "Stale read",
        (_, Action::CasNotFound) => "Cas that missed an existing key",
        _ if is_stale => "Cas from a stale value",
        (Reason::Unwritten, Action::Read { .. }) if register.failed_write.is_some() => {
            "Read of a failed write"
        }
        (Reason::Unwritten, Action::Read { .. }) => "Read of an unwritten value",
        (Reason::Unwritten, _) => "Cas from an unwritten value",
        (Reason::WrittenLater { .. }, Action::Read { .. }) => "Read from the future",
        (Reason::WrittenLater { .. }, _) => "Cas from a future value",
        (_, Action::Read { .. }) => "Non-linearizable read",
        (_, Action::RejectedCas { .. }) => "Non-linearizable rejection of a cas",
        _ => "Non-linearizable cas",
    }
}

/// Describes the fault on `node` that is most likely to explain the result of `operation`.
///
/// In order of priority, the candidates are a minority partition, a recovery from a restart or
/// pause, any other partition, and clock skew. A partition or skew must span the whole operation.
/// A recovery counts only if `recovered_after` is given, and must lie between that time and the
/// completion of the operation.
fn circumstance(
    node: &str,
    operation: &Origin,
    recovered_after: Option<u64>,
    cluster: Cluster,
) -> Option<&'static str> {
    let invoked = Time(operation.invoked?);
    let completed = Time(operation.completed?);
    let faults = cluster.faults;

    let active_throughout: Vec<&FaultRecord> = faults
        .iter()
        .filter(|fault| fault.overlaps(invoked, invoked) && fault.overlaps(completed, completed))
        .collect();
    let sides: Vec<Option<Side>> = active_throughout
        .iter()
        .filter(|fault| fault.scope.action.is_partition())
        .map(|fault| side(fault, node, cluster))
        .collect();

    if sides.contains(&Some(Side::Minority)) {
        return Some("while it was in the minority partition");
    }
    if let Some(since) = recovered_after
        && let Some(recovery) = describe_recovery(node, faults, Time(since), completed)
    {
        return Some(recovery);
    }

    // Name the majority side only if there was no other partition during the operation. Another
    // partition may have cut the node off from that majority.
    if sides == [Some(Side::Majority)] && count_partitions(faults, invoked, completed) == 1 {
        return Some("while it was in the majority partition");
    }
    if !sides.is_empty() {
        return Some("during a partition");
    }

    let is_skewed = active_throughout
        .iter()
        .any(|fault| fault.scope.skews_clock(node));
    is_skewed.then_some("while its clock was skewed")
}

/// Describes a restart or else a pause of `node` that ended strictly between `from` and `to`.
fn describe_recovery(
    node: &str,
    faults: &[FaultRecord],
    from: Time,
    to: Time,
) -> Option<&'static str> {
    let ended: Vec<&FaultRecord> = faults
        .iter()
        .filter(|fault| fault.end.is_some_and(|end| from < end && end < to))
        .filter(|fault| !fault.spared(node))
        .collect();

    if ended.iter().any(|fault| fault.scope.terminates(node)) {
        Some("after it restarted")
    } else if ended.iter().any(|fault| fault.scope.pauses(node)) {
        Some("after it was paused")
    } else {
        None
    }
}

/// Counts the partitions that were active at any time between `from` and `to`.
fn count_partitions(faults: &[FaultRecord], from: Time, to: Time) -> usize {
    faults
        .iter()
        .filter(|fault| fault.scope.action.is_partition())
        .filter(|fault| fault.overlaps(from, to))
        .count()
}

/// The size of one side of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Side {
    Minority,
    Majority,
}

/// Returns the side of a partition that `node` is on. Returns `None` if the side has exactly half
/// of the nodes, or if the fault does not divide all nodes into several sides.
pub(super) fn side(fault: &FaultRecord, node: &str, cluster: Cluster) -> Option<Side> {
    if !fault.scope.action.is_partition() {
        return None;
    }

    let sides = &fault.scope.sides;
    let own_side = sides
        .iter()
        .find(|side| side.iter().any(|name| name == node))?;
    let own_size = count_nodes(own_side, cluster);
    let total = cluster.nodes.len();
    let on_any_side: usize = sides.iter().map(|side| count_nodes(side, cluster)).sum();
    if on_any_side != total || own_size == total {
        return None;
    }

    match (2 * own_size).cmp(&total) {
        Ordering::Less => Some(Side::Minority),
        Ordering::Equal => None,
        Ordering::Greater => Some(Side::Majority),
    }
}

/// Counts the nodes on one side of a partition, which can also contain services.
fn count_nodes(side: &[String], cluster: Cluster) -> usize {
    side.iter()
        .filter(|name| cluster.nodes.contains(name))
        .count()
}

/// Explains why `offender` cannot be linearized.
pub(super) fn explanation(register: &Register, offender: &RegisterOperation) -> Html {
    let key = match &register.key {
        Some(key) => format!("key {}", name(key)),
        None => "the register".to_owned(),
    };
    let observed = match &offender.action {
        Action::Read { value } | Action::Write { value } => name(value),
        Action::CasNotFound => name("null"),
        Action::Cas { from, .. } | Action::RejectedCas { from } => name(from),
        Action::Step { .. } => return explain_refusal(register, offender),
    };
    let rejected = matches!(offender.action, Action::RejectedCas { .. });

    html! {
        code.offender { (label(offender)) } " (" (describe_origin(&offender.origin)) ") needs "
        (key) @if rejected { " not" } " to be " (observed) ". "
        @match &register.reason {
            Reason::Stale { source, newer } => (explain_stale(register, offender, *source, *newer)),
            Reason::Unwritten => @match register.failed_write {
                Some(_) => "Only an operation that failed had tried to set that value by then.",
                None => "No operation can have set that value by then.",
            },
            Reason::WrittenLater { write } => @if let Some(write) = find(register, *write) {
                "The first operation that sets that value is " code { (label(write)) } " ("
                (describe_origin(&write.origin)) "), which began only later."
            },
            Reason::Conflict { possible, overwritten, only_node, .. } => {
                @if *overwritten {
                    "That is an older value, which an acknowledged write had replaced. "
                }
                (explain_possible_values(possible))
                @if let (true, Some(node)) = (only_node, &offender.origin.node) {
                    " Without the reads of " (name(node)) ", the history of " (key)
                    " is linearizable."
                } @else {
                    // "Those operations" are the ones that the preceding sentence mentions.
                    " The bug may also be in one of those operations."
                }
            }
            Reason::Refused { .. } => {}
        }
        @if let Some(failed) = &register.failed_write {
            " " code { (label(failed)) } " (" (describe_origin(&failed.origin)) ") would account "
            "for the value, but a failed operation must never take effect."
        }
    }
}

/// Explains that the user's model allows no order of `offender` and the operations before it.
fn explain_refusal(register: &Register, offender: &RegisterOperation) -> Html {
    let last = register.order.last();
    let state = match last.and_then(|&index| find(register, index)) {
        Some(operation) => value_after(operation),
        None => register.initial.as_ref(),
    };

    html! {
        "No order of the operations"
        @if let Some(key) = &register.key { " on key " (name(key)) }
        " explains " code.offender { (label(offender)) } " (" (describe_origin(&offender.origin)) ")."
        @if let Some(state) = state {
            " The longest order that the model allows ends in the state "
            code { (abbreviate(state, MAX_STEP_CHARS)) } "."
        }
        " The bug may also be in an earlier operation, or in the model."
    }
}

/// Returns the value that the register has after `operation`, if the operation determines it.
pub(super) fn value_after(operation: &RegisterOperation) -> Option<&String> {
    match &operation.action {
        Action::Read { value } | Action::Write { value } => Some(value),
        Action::Cas { to, .. } => Some(to),
        Action::Step { state, .. } => state.as_ref(),
        Action::RejectedCas { .. } | Action::CasNotFound => None,
    }
}

/// Names the values that the register could have had instead, unless there are too many.
fn explain_possible_values(possible: &[String]) -> String {
    if possible.is_empty() || possible.len() > MAX_POSSIBLE_VALUES {
        return "No valid order of the other operations allows that.".to_owned();
    }

    let names: Vec<String> = possible.iter().map(|value| name(value)).collect();
    let values = alternatives(names.iter().map(String::as_str), "");
    format!("In every valid order of the other operations, the value at that point is {values}.")
}

/// Explains that the value of operation `source` had been replaced, as operation `newer` proves.
fn explain_stale(
    register: &Register,
    offender: &RegisterOperation,
    source: Option<usize>,
    newer: usize,
) -> Html {
    html! {
        @match source.and_then(|index| find(register, index)) {
            Some(source) => { "That value was last set by " (mention(source)) }
            None => "That is the initial value",
        }
        @if let Some(newer) = find(register, newer) {
            @match &newer.action {
                Action::Read { .. } | Action::CasNotFound => { ", but " (mention(newer)) " saw another one " }
                _ => { ", but " (mention(newer)) " set a newer one " }
            }
            (lead(&newer.origin, &offender.origin)) "before this operation began"
        }
        "."
    }
}

/// Refers to an operation in a sentence, such as `write 4 (c1 on n0)`.
fn mention(operation: &RegisterOperation) -> Html {
    html! { code { (label(operation)) } " (" (client_and_node(&operation.origin)) ")" }
}

/// Formats the time from the completion of `earlier` to the invocation of `later`, followed by a
/// space. Returns an empty string if the time is zero or unknown.
fn lead(earlier: &Origin, later: &Origin) -> String {
    match earlier.completed.zip(later.invoked) {
        Some((end, begin)) if end < begin => {
            short_duration(Duration::from_nanos(begin - end)) + " "
        }
        _ => String::new(),
    }
}
