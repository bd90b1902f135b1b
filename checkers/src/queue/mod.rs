//! Checks a queue of unique items: what goes in must come out, in any order.
//!
//! | kind | condition | result |
//! |---|---|---|
//! | `unexpected` | an item was dequeued before any client tried to enqueue it | invalid |
//! | `failed-but-visible` | an item was dequeued although its enqueue definitely failed | invalid |
//! | `duplicate` | an item was dequeued twice, and [`Duplicates`] forbids that | invalid |
//! | `lost` | more acknowledged items are missing than dequeues are indeterminate | invalid |
//! | `incomplete-drain` | the queue may still hold items, or the drain may have dropped some | unknown |
//! | `no-operations` | items were acknowledged, but none of them was dequeued | unknown |
//!
//! An indeterminate dequeue may take effect at any later time, so it can have removed any one item.
//! A missing item that this may explain is not an anomaly. The verdict still names it in a warning,
//! because Jepsen would report it as lost.
//!
//! The *drain* is the final phase, in which clients dequeue until the queue is empty. It is
//! complete if the last dequeue of each [checked](crate::NodeRecord::checked) node followed all
//! enqueues, and found the queue empty. Earlier empty results prove nothing, because a broker that
//! has sent an item to one consumer may hide the item while it waits for that consumer's
//! acknowledgment.

#[cfg(test)]
mod tests;

use std::fmt::Write as _;

use serde_json::value::RawValue;
use swelkie_protocol::text::{counted, list, short};

use crate::catalog::MetricCatalog;
use crate::history::{History, MAX_EXAMPLES, Operation, Outcome, Phase, TieRule, Value};
use crate::kinds::{AnomalyKind, CaveatKind};
use crate::liveness;
use crate::set::Duplicates;
use crate::value_table::ValueId;
use crate::verdict::{Anomaly, Findings, Validity, Verdict};

/// The operation that adds its input, a [`Value::Interned`].
pub const ENQUEUE: &str = "enqueue";
/// The operation that removes a [`Value::Interned`], or returns [`Value::Nothing`] if there is none.
pub const DEQUEUE: &str = "dequeue";
/// Jepsen's operation that removes all items. It returns a [`Value::Json`] list of interned values.
pub const DRAIN: &str = "drain";

/// The operations on one item, as indices into [`History::operations`].
#[derive(Default)]
struct Item {
    id: ValueId,
    enqueue: Option<usize>,
    /// The operations that returned the item, in completion order.
    dequeues: Vec<usize>,
    /// `true` if the item was returned before its enqueue, if any, was invoked.
    is_unexpected: bool,
}

impl Item {
    fn enqueue_outcome(&self, history: &History) -> Option<Outcome> {
        Some(history.operations[self.enqueue?].outcome)
    }

    /// Returns an anomaly that names the item and continues with `predicate`. It has the node and
    /// the time of the operation `index`.
    fn anomaly(
        &self,
        history: &History,
        kind: AnomalyKind,
        index: usize,
        predicate: &str,
    ) -> Anomaly {
        let item = history.values.text(self.id);
        let operation = &history.operations[index];
        Anomaly::new(kind, format!("item {} {predicate}", short(item)))
            .with_value(item)
            .with_node(history, operation.node)
            .with_time(operation.end_time())
            .with_operations(self.enqueue)
            .with_operations(self.dequeues.iter().copied().take(MAX_EXAMPLES))
    }
}

/// Checks a history of [`ENQUEUE`], [`DEQUEUE`] and [`DRAIN`] operations.
///
/// Reports the anomalies in the [module documentation](self), and those of [`liveness`].
#[must_use]
pub fn check(history: &History, duplicates: Duplicates) -> Verdict {
    let mut verdict = Verdict::valid();
    let items = match collect_items(history) {
        Ok(items) => items,
        Err(anomaly) => {
            verdict.add_anomaly(Validity::Unknown, *anomaly);
            return verdict;
        }
    };

    let dequeued: Vec<&Item> = items
        .iter()
        .filter(|item| !item.dequeues.is_empty())
        .collect();
    check_origins(history, &dequeued, &mut verdict);
    check_duplicates(history, &dequeued, duplicates, &mut verdict);

    let acknowledged = items
        .iter()
        .filter(|item| item.enqueue_outcome(history) == Some(Outcome::Ok));
    let acknowledged_count = acknowledged.clone().count();
    let missing: Vec<&Item> = acknowledged
        .filter(|item| item.dequeues.is_empty())
        .collect();
    verdict
        .metrics
        .count("queue.acknowledged-count", acknowledged_count);
    verdict.metrics.count("queue.missing-count", missing.len());

    let last_requests = last_requests(history);
    let incomplete = incomplete_drain(history, &last_requests);
    if incomplete.is_none() {
        // Leave out an item whose enqueue is simultaneous with the last dequeue of every node,
        // because it may still be in the queue.
        let mut overdue = missing.clone();
        overdue.retain(|item| {
            history
                .checked_nodes()
                .filter_map(|node| last_requests[node].zip(item.enqueue))
                .any(|(drain, enqueue)| !history.may_miss(drain, enqueue))
        });
        check_missing(history, &overdue, &mut verdict);
    }
    liveness::check(history, &mut verdict);
    if let Some(anomaly) = incomplete {
        verdict.add_anomaly(Validity::Unknown, anomaly);
    }

    if verdict.validity == Validity::Valid
        && acknowledged_count > 0
        && missing.len() == acknowledged_count
    {
        let text = "no acknowledged item was dequeued, but indeterminate dequeues may have removed them all";
        let anomaly = Anomaly::new(AnomalyKind::NoOperations, text);
        verdict.add_anomaly(Validity::Unknown, anomaly);
    }
    if verdict.validity == Validity::Valid && !missing.is_empty() {
        let text = format!(
            "{} never dequeued ({}), and may be lost, unless indeterminate dequeues removed {}; to \
             tell, dequeue only in the final drain (--drain-only)",
            counted(
                missing.len() as u64,
                "acknowledged item was",
                "acknowledged items were"
            ),
            list_items(history, &missing),
            if missing.len() == 1 { "it" } else { "them" },
        );
        verdict.warn(CaveatKind::MissingItems, text);
    }
    verdict
}

fn list_items(history: &History, items: &[&Item]) -> String {
    let names: Vec<String> = items
        .iter()
        .map(|item| short(history.values.text(item.id)))
        .collect();
    list(&names, MAX_EXAMPLES)
}

/// Returns an item for each value of the history, or the reason why it cannot be checked.
fn collect_items(history: &History) -> Result<Vec<Item>, Box<Anomaly>> {
    let mut items: Vec<Item> = (0..)
        .take(history.values.len())
        .map(|id| Item {
            id,
            ..Item::default()
        })
        .collect();

    for (index, operation) in history.operations.iter().enumerate() {
        if operation.f != ENQUEUE {
            continue;
        }
        let Value::Interned(id) = operation.input else {
            return Err(unreadable(history, index).into());
        };
        let item = &mut items[id as usize];
        if item.enqueue.is_some() {
            let predicate = "was enqueued twice, but the check needs unique items";
            let anomaly = item.anomaly(history, AnomalyKind::AmbiguousWrite, index, predicate);
            return Err(anomaly.with_operations([index]).into());
        }
        item.enqueue = Some(index);
    }

    for (rank, (index, operation)) in history.completed().enumerate() {
        for id in returned_items(history, operation).ok_or_else(|| unreadable(history, index))? {
            let item = &mut items[id as usize];
            item.dequeues.push(index);
            item.is_unexpected |= item
                .enqueue
                .is_none_or(|enqueue| history.operations[enqueue].prior_completions > rank);
        }
    }
    Ok(items)
}

/// Returns the items in the output of an operation, or `None` if it is unreadable.
fn returned_items(history: &History, operation: &Operation) -> Option<Vec<ValueId>> {
    match &operation.output {
        Value::Nothing => Some(Vec::new()),
        Value::Interned(id) => Some(vec![*id]),
        Value::Json(json) => {
            let items: Vec<&RawValue> = serde_json::from_str(json).ok()?;
            items
                .iter()
                .map(|item| history.values.find(item.get()))
                .collect()
        }
        Value::Int(_) | Value::ReadDiff(_) => None,
    }
}

fn unreadable(history: &History, index: usize) -> Anomaly {
    let text = format!("{} has no comparable item", history.cite(index));
    Anomaly::new(AnomalyKind::Unreadable, text).with_operations([index])
}

/// Reports the `dequeued` items that no enqueue can have added.
fn check_origins(history: &History, dequeued: &[&Item], verdict: &mut Verdict) {
    let unexpected: Findings<_> = dequeued.iter().filter(|item| item.is_unexpected).collect();
    let failed: Findings<_> = dequeued
        .iter()
        .filter(|item| !item.is_unexpected && item.enqueue_outcome(history) == Some(Outcome::Fail))
        .collect();

    for (kind, findings, problem) in [
        (
            AnomalyKind::Unexpected,
            unexpected,
            "no client had enqueued it",
        ),
        (
            AnomalyKind::FailedButVisible,
            failed,
            "its enqueue failed with a definite error",
        ),
    ] {
        let metric = format!("queue.anomalies.{kind}");
        verdict.add_violations(history, kind.clone(), findings, &metric, |item| {
            let first = item.dequeues[0];
            let predicate = format!(
                "was dequeued from {}, but {problem}",
                history.describe_origin(first)
            );
            item.anomaly(history, kind.clone(), first, &predicate)
        });
    }
}

fn check_duplicates(
    history: &History,
    dequeued: &[&Item],
    duplicates: Duplicates,
    verdict: &mut Verdict,
) {
    let metric = "queue.duplicated-count";
    let repeated = dequeued.iter().filter(|item| item.dequeues.len() > 1);
    if duplicates == Duplicates::Allow {
        verdict.metrics.count(metric, repeated.count());
        return;
    }

    verdict.add_violations(
        history,
        AnomalyKind::Duplicate,
        repeated.collect(),
        metric,
        |item| {
            let predicate = format!(
                "was dequeued from {} and again from {}",
                history.describe_origin(item.dequeues[0]),
                history.describe_origin(item.dequeues[1]),
            );
            item.anomaly(
                history,
                AnomalyKind::Duplicate,
                item.dequeues[1],
                &predicate,
            )
        },
    );
}

fn is_indeterminate(operation: &Operation) -> bool {
    matches!(operation.outcome, Outcome::Info | Outcome::Pending)
}

/// Reports the `missing` items as lost, except for one item for each indeterminate dequeue, which
/// may have removed it.
fn check_missing(history: &History, missing: &[&Item], verdict: &mut Verdict) {
    let indeterminate = history
        .operations
        .iter()
        .filter(|operation| operation.f == DEQUEUE && is_indeterminate(operation));
    let excuses = indeterminate.clone().count();

    // If only the drain's own indeterminate dequeues explain the missing items, the verdict is
    // unknown. The drain retries after each error, so its dequeues could excuse any number of
    // losses.
    let in_main_phase = indeterminate
        .filter(|operation| operation.phase == Phase::Main)
        .count();
    if in_main_phase < missing.len() && missing.len() <= excuses {
        let text = format!(
            "{} missing, which only indeterminate dequeues after the time limit can explain",
            counted(
                missing.len() as u64,
                "acknowledged item is",
                "acknowledged items are"
            )
        );
        verdict.add_anomaly(
            Validity::Unknown,
            Anomaly::new(AnomalyKind::IncompleteDrain, text),
        );
    }

    let mut context = String::new();
    if excuses > 0 {
        // Say in the anomaly that the history does not show which of the missing items are the lost
        // ones.
        let _ = write!(
            context,
            ". It is one of {} missing items ({}), of which {} can have removed only {excuses}",
            missing.len(),
            list_items(history, missing),
            counted(
                excuses as u64,
                "indeterminate dequeue",
                "indeterminate dequeues"
            ),
        );
    }

    let lost = missing.iter().take(missing.len().saturating_sub(excuses));
    verdict.add_violations(history, AnomalyKind::Lost, lost.collect(), "queue.anomalies.lost", |item| {
        let enqueue = item.enqueue.expect("a missing item was acknowledged");
        let predicate = format!(
            "was acknowledged by {}, but no dequeue returned it by the end of the drain{context}",
            history.describe_origin(enqueue),
        );
        item.anomaly(history, AnomalyKind::Lost, enqueue, &predicate)
    });
}

/// Returns the index of each node's last dequeue or drain, if that followed all enqueues.
fn last_requests(history: &History) -> Vec<Option<usize>> {
    let mut last_requests = vec![None; history.nodes.len()];
    for index in history.after_writes(|operation| operation.f == ENQUEUE) {
        let request = &history.operations[index];
        // If the order of simultaneous requests is unknown, any of them may be the last. Prefer one
        // that left the queue empty.
        let ties_with_drain = last_requests[request.node].is_some_and(|last: usize| {
            let last = &history.operations[last];
            history.tie_rule != TieRule::Ordered
                && last.invoked == request.invoked
                && last.process != request.process
                && last.outcome == Outcome::Ok
                && (last.f == DRAIN || last.output == Value::Nothing)
        });
        if !ties_with_drain {
            last_requests[request.node] = Some(index);
        }
    }
    last_requests
}

/// Returns the reason why the history may not show every item that the queue held, if there is one.
fn incomplete_drain(history: &History, last_requests: &[Option<usize>]) -> Option<Anomaly> {
    let operations = &history.operations;
    for (index, operation) in operations.iter().enumerate() {
        if operation.f == DRAIN && is_indeterminate(operation) {
            let text = format!(
                "a drain of {} is indeterminate, and may have removed any number of items",
                history.describe_origin(index)
            );
            return Some(Anomaly::new(AnomalyKind::IncompleteDrain, text).with_operations([index]));
        }
    }

    if history.checked_nodes().next().is_none() {
        let text = "no node was drained after the last enqueue, so the queue may still hold items";
        return Some(Anomaly::new(AnomalyKind::IncompleteDrain, text));
    }
    for node in history.checked_nodes() {
        let problem = match last_requests[node].map(|index| &operations[index]) {
            None => "no dequeue followed the last enqueue".to_owned(),
            Some(last) if last.outcome != Outcome::Ok => {
                format!(
                    "its last {} ended with {}",
                    last.f,
                    liveness::describe_error(last)
                )
            }
            Some(last) if last.f == DEQUEUE && last.output != Value::Nothing => {
                "its last dequeue still returned an item".to_owned()
            }
            Some(_) => continue,
        };
        let text = format!(
            "{} may still hold items, because {problem}",
            history.nodes[node].name
        );
        let anomaly = Anomaly::new(AnomalyKind::IncompleteDrain, text).with_node(history, node);
        return Some(anomaly.with_operations(last_requests[node]));
    }
    None
}

/// Registers the metrics that [`check`] sets. `queue.missing-count` includes the items that
/// indeterminate dequeues excuse.
pub fn register_metrics(catalog: &mut MetricCatalog) {
    let counts = [
        "anomalies.unexpected",
        "anomalies.failed-but-visible",
        "anomalies.lost",
        "acknowledged-count",
        "missing-count",
        "duplicated-count",
    ];
    catalog.add_all("queue", &counts);
}
