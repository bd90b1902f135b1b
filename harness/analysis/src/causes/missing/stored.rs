//! Explains why a value is missing from the final reads of a stored run.

use swelkie_checkers::{
    AnomalyKind, MissingValue, Operation, Outcome, Phase, ReadTracker, Value, ValueId,
};
use swelkie_store::archive::{Archive, Completion, Operations};
use swelkie_store::report::Report;

use super::explain_values;
use crate::propagation::{AddedValues, Propagation, added_history};

/// Explains why `value` is missing from the final reads of those `nodes` that lack it, in one
/// paragraph for each cause. `propagation` must have traced the value.
#[must_use]
pub fn explain_stored_value(
    archive: &Archive,
    operations: &Operations,
    propagation: &Propagation,
    value: ValueId,
    nodes: &[usize],
) -> Vec<String> {
    let report = &archive.report;
    if !reads_all_live_nodes(report) {
        return Vec::new();
    }

    let mut history = added_history(archive, operations);
    let added = AddedValues::from_history(&history);
    let mut tracker = ReadTracker::default();
    let mut lacking = Vec::new();
    let mut returned = Vec::new();

    for (node, name) in report.nodes().iter().enumerate() {
        let mut reads = Vec::from_iter(&operations.all);
        reads.retain(|read| read.node == *name && read.f == "read");
        // Ignore the reads after the last final read. They belong to the progress phase, which only
        // checks that the cluster still works.
        let count = reads
            .iter()
            .rposition(|read| read.recovery)
            .map(|last| last + 1);
        history.nodes[node].checked = count.is_some();
        reads.truncate(count.unwrap_or(0));
        reads.retain(|read| read.completion == Completion::Ok);
        reads.sort_by_key(|read| read.completed);

        // Reads are large, so only those of the nodes that lack the value are parsed.
        let mut returns_value = |read| {
            returned.clear();
            let output = operations.output(read);
            let is_list = output.starts_with('[') && added.find_all(output, &mut returned);
            is_list.then(|| returned.contains(&value))
        };
        let last = reads.last().filter(|read| read.recovery);
        if !nodes.contains(&node) || last.and_then(|read| returns_value(read)) != Some(false) {
            continue;
        }
        lacking.push(node);

        for read in reads {
            let values = match returns_value(read) {
                Some(true) => &[value][..],
                Some(false) => &[],
                None => continue,
            };
            let starts = propagation.incarnations(node);
            history.completions.push(history.operations.len());
            history.operations.push(Operation {
                process: read.process,
                client: 0,
                node,
                incarnation: starts.partition_point(|&start| start <= read.invoked) as u32,
                phase: if read.recovery {
                    Phase::Final
                } else {
                    Phase::Main
                },
                f: "read",
                input: Value::Nothing,
                invoked: read.invoked,
                prior_completions: 0,
                completed: read.completed,
                outcome: Outcome::Ok,
                output: Value::ReadDiff(tracker.observe(node, values)),
                cause: None,
            });
        }
    }

    let missing = MissingValue {
        kind: AnomalyKind::Lost,
        value,
        nodes: lacking,
    };
    explain_values(&[&missing], propagation, &history, &report.faults).concat()
}

/// Returns `true` if every node that was up at the end got a final read, so that a node without one
/// must have stayed down. That is not so if there are spares, backends or changes of membership.
fn reads_all_live_nodes(report: &Report) -> bool {
    let mut requests = report
        .faults
        .iter()
        .filter_map(|fault| fault.scope.request.as_ref());
    report.spec.spares.is_none()
        && report.spec.frontends().len() == report.nodes().len()
        && requests.all(|request| request.change().is_none())
}
