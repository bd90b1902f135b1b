//! Explains why a value is missing from the final reads of a stored run.

use std::io;

use swelkie_checkers::set::Presence;
use swelkie_checkers::{AnomalyKind, MissingValue, ValueId};
use swelkie_store::report::Report;

use super::explain_values;
use crate::propagation::{Propagation, StoredValues};

/// Explains why `value` is missing on those of `nodes` on which the checker found it missing, in
/// one paragraph for each cause. `propagation` must have traced the value.
///
/// # Errors
/// Returns an error if the history cannot be read.
pub fn explain_stored_value(
    mut stored: StoredValues,
    propagation: &Propagation,
    value: ValueId,
    mut nodes: Vec<usize>,
) -> io::Result<Vec<String>> {
    let report = &stored.archive.report;
    nodes.retain(|&node| stored.whereabouts.get(value, node) == Presence::Missing);
    if nodes.is_empty() || !reads_all_live_nodes(report) {
        return Ok(Vec::new());
    }

    stored.load_reads()?;
    for operation in &mut stored.history.operations {
        let starts = propagation.incarnations(operation.node);
        operation.incarnation = starts.partition_point(|&start| start <= operation.invoked) as u32;
    }

    let missing = MissingValue {
        kind: AnomalyKind::Lost,
        value,
        nodes,
    };
    Ok(explain_values(&[&missing], propagation, &stored.history, &report.faults).concat())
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
