//! Checks that the client operations which a fault schedule lists can be invoked with the run's
//! workload and clients.

use itertools::Itertools as _;
use swelkie_checkers::{ValueTable, canonical};
use swelkie_faults::ScheduledOperation;
use swelkie_protocol::diagnostic::Diagnostic;
use swelkie_protocol::text::short;
use swelkie_protocol::units::exact_duration;
use swelkie_spec::{RunSpec, UsageError};
use swelkie_workloads::{GeneratorContext, Workload};

/// Returns an error for the first of `operations` that could not be invoked. Pass a fresh
/// `workload`, and not the one for the run, because the check changes its state.
pub(super) fn validate(
    operations: &[ScheduledOperation],
    spec: &RunSpec,
    mut workload: Box<dyn Workload>,
) -> Result<(), UsageError> {
    let nodes = spec.nodes();
    let frontends: Vec<usize> = nodes
        .iter()
        .positions(|node| spec.is_frontend(node))
        .collect();
    let slots = spec.clients();
    let mut values = ValueTable::default();
    let mut rng = spec.seed().rng();

    for operation in operations {
        let node = &nodes[operation.node];
        if spec.client.is_some() {
            let reason = "with --client, the program chooses the operations";
            return Err(invalid(operation, node, reason));
        }
        // Find the node's first client. Clients are assigned in turn to the frontends, which are
        // the nodes that receive operations.
        let Ok(slot) = frontends.binary_search(&operation.node) else {
            return Err(invalid(
                operation,
                node,
                "the node is not among the --frontends",
            ));
        };
        if slot >= slots {
            let reason = "the node has no client, so raise --concurrency";
            return Err(invalid(operation, node, reason));
        }

        let value = canonical(operation.json())
            .map_err(|error| invalid(operation, node, &format!("`value` is not JSON: {error}")))?;
        let mut context = GeneratorContext {
            process: 0,
            slot,
            node: operation.node,
            frontends: &frontends,
            slots,
            values: &mut values,
            rng: &mut rng,
        };
        workload
            .adopt(&operation.f, &value, &mut context)
            .map_err(|error| invalid(operation, node, &error.to_string()))?;
    }
    Ok(())
}

fn invalid(operation: &ScheduledOperation, node: &str, reason: &str) -> UsageError {
    let f = short(&operation.f);
    let at = exact_duration(operation.at);
    let message = format!("cannot invoke the schedule's `{f}` on {node} at {at}: {reason}");
    UsageError::Schedule(Diagnostic::error(message))
}
