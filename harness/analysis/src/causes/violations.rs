//! Groups identical protocol violations of different nodes, such as crashes with one traceback.

use std::collections::BTreeMap;

use swelkie_checkers::{Anomaly, AnomalyKind, CauseKind, Crash, History};
use swelkie_engine::ViolationKind;
use swelkie_protocol::text::list;
use swelkie_store::report::Cause;

/// The maximum number of nodes to list by name.
const MAX_NAMES: usize = 8;

/// The part of an anomaly that is the same on every node.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Signature<'a> {
    Crash(&'a Crash),
    /// The first and last lines of an anomaly that involves no crash, with numbers and the node's
    /// name masked.
    Outline(String),
}

/// Returns one cause for each group of similar protocol violations.
pub(super) fn find(anomalies: &[Anomaly], history: &History) -> Vec<Cause> {
    let mut groups: BTreeMap<(&AnomalyKind, Signature), Vec<usize>> = BTreeMap::new();
    for (index, anomaly) in anomalies.iter().enumerate() {
        if concerns_only_a_node(anomaly) {
            let key = (&anomaly.kind, signature(anomaly));
            groups.entry(key).or_default().push(index);
        }
    }
    let mut causes: Vec<Cause> = groups
        .into_values()
        .map(|indices| group(anomalies, indices))
        .collect();

    add_consequences_to_first_crash(&mut causes, anomalies, history);
    causes
}

/// Attributes the anomalies that merely follow from crashes to the first crash.
fn add_consequences_to_first_crash(causes: &mut [Cause], anomalies: &[Anomaly], history: &History) {
    let crashed = AnomalyKind::from(ViolationKind::Crashed);
    let Some(crash) = causes
        .iter_mut()
        .find(|cause| cause.cases.contains_key(&crashed))
    else {
        return;
    };

    let mut kinds = anomalies.iter().map(|anomaly| &anomaly.kind);
    let have_all_crashed = kinds.any(|kind| *kind == AnomalyKind::AllCrashed);
    let crashed_nodes: Vec<usize> = anomalies
        .iter()
        .filter(|anomaly| anomaly.kind == crashed)
        .filter_map(|anomaly| anomaly.node)
        .collect();
    for (index, anomaly) in anomalies.iter().enumerate() {
        if follows_from_crashes(anomaly, history, &crashed_nodes, have_all_crashed) {
            crash.anomalies.push(index);
            *crash.cases.entry(anomaly.kind.clone()).or_default() += 1;
        }
    }
}

/// Returns `true` for an anomaly that names a node and nothing else, as a protocol violation does.
/// The findings of checkers also cite operations, a value or an assertion.
fn concerns_only_a_node(anomaly: &Anomaly) -> bool {
    anomaly.node_name.is_some()
        && anomaly.operations.is_empty()
        && anomaly.value.is_none()
        && anomaly.assertion.is_none()
}

/// Returns the cause of the anomalies at `indices`, which have one kind and one signature.
///
/// `indices` must not be empty. The first anomaly represents the group.
fn group(anomalies: &[Anomaly], indices: Vec<usize>) -> Cause {
    let first = &anomalies[indices[0]];
    let others: Vec<&Anomaly> = indices[1..]
        .iter()
        .map(|&index| &anomalies[index])
        .collect();

    let mut cause = Cause::unexplained(first.kind.clone(), indices.len() as u64, indices);
    if let Some(crash) = &first.crash {
        cause.key = format!("{}/{crash}", first.kind);
    }
    if others.is_empty() {
        return cause;
    }

    // The signature ignores numbers and other data, in which the anomalies may differ.
    let what = if others.iter().all(|other| outline(other) == outline(first)) {
        "the same"
    } else {
        "something similar"
    };
    let nodes: Vec<&str> = others
        .iter()
        .filter_map(|other| other.node_name.as_deref())
        .collect();
    let nodes = list(&nodes, MAX_NAMES);
    cause.text = Some(format!("{}\n{what} happened on {nodes}", first.text));
    cause
}

/// Returns `true` if `anomaly` is only a consequence of crashes.
fn follows_from_crashes(
    anomaly: &Anomaly,
    history: &History,
    crashed_nodes: &[usize],
    have_all_crashed: bool,
) -> bool {
    match anomaly.kind {
        AnomalyKind::AllCrashed | AnomalyKind::NoOperations => have_all_crashed,
        AnomalyKind::NoFinalRead => have_all_crashed && anomaly.node_name.is_none(),
        AnomalyKind::NeverSucceeded => anomaly.operations.iter().all(|&index| {
            let operation = history.operation(index);
            operation.cause_kind() == Some(&CauseKind::NodeDown)
                && crashed_nodes.contains(&operation.node)
        }),
        _ => false,
    }
}

/// Returns the first and last lines of an anomaly's text, with the node's name masked.
fn outline(anomaly: &Anomaly) -> String {
    let text = anomaly.comparable_text.as_ref().unwrap_or(&anomaly.text);
    let first = text.lines().next().unwrap_or_default();
    let last = text.lines().next_back().unwrap_or_default();
    let lines = format!("{first}\n{last}");
    match &anomaly.node_name {
        Some(node) => lines.replace(node, "#"),
        None => lines,
    }
}

fn signature(anomaly: &Anomaly) -> Signature<'_> {
    if let Some(crash) = &anomaly.crash {
        return Signature::Crash(crash);
    }

    let mut masked = String::new();
    for c in outline(anomaly).chars() {
        if !c.is_ascii_digit() {
            masked.push(c);
        } else if !masked.ends_with('#') {
            masked.push('#');
        }
    }
    Signature::Outline(masked)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn different_exit_statuses_are_not_the_same() {
        let crash = |node: &str, status| Anomaly {
            node_name: Some(node.to_owned()),
            ..Anomaly::new("crashed", format!("{node} exited with status {status}"))
        };
        for (status, expected) in [(1, "the same happened"), (2, "something similar happened")] {
            let causes = find(&[crash("n0", 1), crash("n1", status)], &History::default());
            assert!(causes[0].description(&[]).contains(expected), "{causes:?}");
        }
    }
}
