//! Compares the final reads of different nodes. The comparison helps to decide whether a wrong
//! final state has an *excuse*, which is an explanation other than a bug. One excuse requires that
//! the nodes may disagree. Another requires that a missing value could not have reached its node.

use std::collections::{BTreeMap, BTreeSet};

use swelkie_checkers::{History, Outcome, Phase, Value, ValueId};
use swelkie_workloads::topology::Topology;
use swelkie_workloads::{Invocation, Workload};

/// The last successful final read of a set on one node.
struct FinalSet {
    /// The index of the read in the history.
    read: usize,
    values: BTreeSet<ValueId>,
}

/// Returns the final set of each node that has one.
fn final_sets(history: &History) -> BTreeMap<usize, FinalSet> {
    let mut current = vec![BTreeSet::new(); history.nodes.len()];
    let mut sets = BTreeMap::new();
    for (read, operation) in history.completed() {
        let Value::ReadDiff(diff) = &operation.output else {
            continue;
        };
        let values = &mut current[operation.node];
        values.extend(diff.added.iter().copied());
        for value in &diff.removed {
            values.remove(value);
        }

        if operation.phase == Phase::Final {
            let values = values.clone();
            sets.insert(operation.node, FinalSet { read, values });
        }
    }
    sets
}

/// Returns `true` if the final reads show that all nodes have the same state, right or wrong.
pub(super) fn is_unanimous(history: &History, workload: &dyn Workload) -> bool {
    // A final phase may repeat a request until the node has caught up, so the last answer counts.
    let mut answers = BTreeMap::<_, BTreeMap<usize, &Value>>::new();
    let mut readers = BTreeSet::new();
    let mut writers = BTreeSet::new();
    for (_, operation) in history.completed() {
        if operation.outcome != Outcome::Ok {
            continue;
        }
        let role = workload.role(operation);
        if operation.phase != Phase::Final && role.writes() {
            writers.insert(operation.node);
        } else if operation.phase == Phase::Final && role.reads() {
            readers.insert(operation.node);

            // Skip the reads of sets, which are stored as differences from the previous read. They
            // are compared below, through `final_sets`.
            if !matches!(operation.output, Value::ReadDiff(_)) {
                let invocation = Invocation {
                    f: operation.f,
                    input: operation.input.clone(),
                };
                let request = (operation.f, invocation.json(&history.values).into_owned());
                let by_node = answers.entry(request).or_default();
                by_node.insert(operation.node, &operation.output);
            }
        }
    }

    // Require a final read from every node that acknowledged a write. A node without one may hold
    // data that the others lack.
    !readers.is_empty()
        && writers.is_subset(&readers)
        && answers.values().all(|by_node| are_equal(by_node.values()))
        && are_equal(final_sets(history).values().map(|set| &set.values))
}

fn are_equal<T: PartialEq>(mut items: impl Iterator<Item = T>) -> bool {
    let first = items.next();
    items.all(|item| Some(item) == first)
}

/// Edits the final reads of a set, so that the checker does not report a value as missing on a node
/// that it could not have reached. These are the values that other nodes have, but for which every
/// path in `topology` leads through one of the `stopped` nodes.
pub(super) fn add_cut_off_values(
    history: &mut History,
    topology: &Topology,
    stopped: &BTreeSet<usize>,
) {
    let sets = final_sets(history);
    let holders: Vec<_> = sets
        .iter()
        .map(|(&holder, set)| {
            let before = topology.reachable(holder, &BTreeSet::new());
            (&set.values, before, topology.reachable(holder, stopped))
        })
        .collect();

    for (node, own) in &sets {
        let mut within_reach = BTreeSet::<ValueId>::new();
        let mut cut_off = BTreeSet::<ValueId>::new();
        for (values, before, after) in &holders {
            let missing = values.difference(&own.values);
            if after.contains(node) {
                within_reach.extend(missing);
            } else if before.contains(node) {
                cut_off.extend(missing);
            }
        }

        if let Value::ReadDiff(diff) = &mut history.operations[own.read].output {
            for &value in cut_off.difference(&within_reach) {
                diff.len += 1;
                // If the node had the value until this read, undo its removal. Otherwise, add it.
                match diff.removed.binary_search(&value) {
                    Ok(position) => _ = diff.removed.remove(position),
                    Err(_) => diff.added.push(value),
                }
            }
        }
    }
}
