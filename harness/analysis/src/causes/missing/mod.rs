//! Explains why values are missing from final reads, from the messages that contained them.
//!
//! `classify` finds the reason why one value is missing on one node. This module groups the values
//! by reason, and `describe` writes a paragraph for each group, with one value as an example.
//!
//! The same code explains a single value, by treating it as a group of one. That text appears in
//! the value's anomaly, and in the output of `swelkie show --follow-value`.

mod classify;
mod describe;
mod outages;
mod stored;

use std::collections::{BTreeMap, BTreeSet};

use swelkie_checkers::{AnomalyKind, History, MissingValue};
use swelkie_engine::FaultRecord;

use super::Records;
use super::values::ValueCause;
use crate::propagation::Propagation;
use classify::{Classifier, Evidence, LossCause};
use describe::{Case, Group};
use outages::NodeOutages;

pub use stored::explain_stored_value;

/// The cases, by their reason and the kind of their anomaly.
type Groups<'a> = BTreeMap<(LossCause, AnomalyKind), Vec<Case<'a>>>;

/// Returns the proved causes of the `missing` values.
pub(super) fn find(
    missing: &[&MissingValue],
    propagation: &Propagation,
    records: &Records,
) -> Vec<ValueCause> {
    if missing.is_empty() {
        return Vec::new();
    }
    let outages = NodeOutages::new(propagation, records.history, records.faults);
    let classifier = Classifier::new(
        missing,
        records.history,
        records.faults,
        propagation,
        &outages,
    );

    let mut groups = group_by_cause(missing, propagation, &classifier);
    merge_incidental_restarts(&mut groups, propagation);
    discard_unconfirmed_restarts(&mut groups);
    discard_retries_of_failed_nodes(&mut groups, &records.failed_nodes());

    let mut causes = Vec::new();
    for ((cause, kind), cases) in groups {
        let group = Group {
            cause,
            cases: &cases,
            propagation,
            history: records.history,
            faults: records.faults,
            outages: &outages,
        };
        causes.push(ValueCause {
            reason: cause.reason(),
            text: group.describe(),
            example: group.example_value(),
            example_node: Some(group.example_node()),
            faults: group.fault_names(),
            cases: cases
                .iter()
                .map(|case| (kind.clone(), case.path.value_id))
                .collect(),
        });
    }
    causes
}

/// Explains each of the `missing` values on its own, in one paragraph for each of its causes. The
/// later paragraphs may follow from the first. A value whose path through the cluster was not
/// traced gets no paragraph.
pub(crate) fn explain_values(
    missing: &[&MissingValue],
    propagation: &Propagation,
    history: &History,
    faults: &[FaultRecord],
) -> Vec<Vec<String>> {
    let mut explanations = vec![Vec::new(); missing.len()];
    // Explain nothing if a fault has damaged files, because the explanations assume that a node
    // reads back what it has stored.
    if faults.iter().any(|fault| fault.damage().next().is_some()) {
        return explanations;
    }

    let outages = NodeOutages::new(propagation, history, faults);
    let classifier = Classifier::new(missing, history, faults, propagation, &outages);
    for (value, paragraphs) in missing.iter().zip(&mut explanations) {
        let Some(path) = propagation.path(value.value) else {
            continue;
        };
        let mut nodes = classifier.classify(&path, &value.nodes);
        nodes.sort_by_key(|node| {
            (
                node.cause,
                node.is_unconfirmed,
                node.outages.len(),
                node.arrival,
            )
        });

        // Nodes with the same cause share a paragraph. Nodes that lost the value in a restart do
        // not, because each has its own restarts to describe.
        for same in nodes.chunk_by(|a, b| a.cause == b.cause && a.cause != LossCause::LostOnRestart)
        {
            let case = Case {
                path: path.clone(),
                nodes: same.to_vec(),
            };
            let group = Group {
                cause: same[0].cause,
                cases: &[case],
                propagation,
                history,
                faults,
                outages: &outages,
            };
            paragraphs.push(group.describe() + ".");
        }
    }
    explanations
}

/// Gives each of the `missing` values that has a path one cause, and groups the values by cause.
fn group_by_cause<'a>(
    missing: &[&MissingValue],
    propagation: &Propagation,
    classifier: &Classifier<'a>,
) -> Groups<'a> {
    let mut groups = Groups::new();
    for value in missing {
        let Some(path) = propagation.path(value.value) else {
            continue;
        };

        // If the nodes have different causes, use the one that `LossCause` declares first. The
        // others may be its consequences.
        let mut nodes = classifier.classify(&path, &value.nodes);
        if let Some(cause) = nodes.iter().map(|evidence| evidence.cause).min() {
            nodes.retain(|evidence| evidence.cause == cause);
            let cases = groups.entry((cause, value.kind.clone())).or_default();
            cases.push(Case { path, nodes });
        }
    }
    groups
}

/// Reclassifies values whose sender restarted ([`LossCause::NotResumed`]), if other values went
/// missing in the same way without a restart. The restart may then be incidental, so these values
/// join the group of those others.
fn merge_incidental_restarts(groups: &mut Groups, propagation: &Propagation) {
    let (not_resumed, others): (Groups, Groups) = std::mem::take(groups)
        .into_iter()
        .partition(|((cause, _), _)| *cause == LossCause::NotResumed);
    *groups = others;

    for ((_, kind), cases) in not_resumed {
        for mut case in cases {
            let mut alternatives = case.nodes.iter().map(cause_without_restart);
            let cause = alternatives
                .find(|&cause| groups.contains_key(&(cause, kind.clone())))
                .unwrap_or(LossCause::NotResumed);
            if cause != LossCause::NotResumed {
                discount_restart(&mut case, cause, propagation);
            }
            groups.entry((cause, kind.clone())).or_default().push(case);
        }
    }
}

/// Keeps only the evidence that shows `cause` without a restart.
fn discount_restart(case: &mut Case, cause: LossCause, propagation: &Propagation) {
    case.nodes
        .retain(|evidence| cause_without_restart(evidence) == cause);

    // Keep the restart as a lead for the example, unless dropped messages explain the loss, or the
    // nodes never pass a value on.
    if cause == LossCause::NotRetried || propagation.longest_hold().is_none() {
        for evidence in &mut case.nodes {
            evidence.outages.clear();
        }
    }
}

/// Returns what a [`LossCause::NotResumed`] would be if the sender had not restarted.
fn cause_without_restart(evidence: &Evidence) -> LossCause {
    match evidence.dropped_at {
        Some(_) => LossCause::NotRetried,
        None => LossCause::NeverSent,
    }
}

/// Removes the `NotRetried` cause of a value if all nodes that tried to send it have `failed`.
/// Those nodes might have retried if they had kept working.
fn discard_retries_of_failed_nodes(groups: &mut Groups, failed: &BTreeSet<usize>) {
    groups.retain(|(cause, _), cases| {
        if *cause == LossCause::NotRetried {
            cases.retain(|case| has_working_sender(case, failed));
        }
        !cases.is_empty()
    });
}

/// Returns `true` if a dropped message of `case` came from a node that has not `failed`.
fn has_working_sender(case: &Case, failed: &BTreeSet<usize>) -> bool {
    let endpoints = &case.path.endpoints;
    case.nodes
        .iter()
        .filter_map(|evidence| evidence.dropped_at)
        .flat_map(|recipient| &endpoints[recipient].attempts)
        .any(|attempts| {
            failed
                .iter()
                .all(|&node| endpoints[node].name != attempts.from)
        })
}

/// Removes the `LostOnRestart` cause if no recipient is known to have processed such a value before
/// its restart, and other values show a bug that needs no restart of the recipient. The affected
/// values are left unexplained.
fn discard_unconfirmed_restarts(groups: &mut Groups) {
    let mut has_confirmed_loss = false;
    let mut has_other_bug = false;
    for case in groups.values().flatten() {
        for evidence in &case.nodes {
            if evidence.cause == LossCause::LostOnRestart {
                has_confirmed_loss |= !evidence.is_unconfirmed;
            } else {
                // Count this as another bug only if the evidence is about the value's first arrival
                // at the node, or if the value never arrived. A second arrival would mean that the
                // node had restarted.
                has_other_bug |= case.path.first_arrival(evidence.node) == evidence.arrival;
            }
        }
    }
    if has_other_bug && !has_confirmed_loss {
        groups.retain(|(cause, _), _| *cause != LossCause::LostOnRestart);
    }
}
