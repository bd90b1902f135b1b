//! Invokes the operations that a schedule file lists, in place of randomly generated ones.

use std::collections::VecDeque;

use swelkie_faults::ScheduledOperation;
use swelkie_protocol::Time;

use super::slots::Slots;
use crate::lifecycle::Fleet;

/// The listed operations that have not been invoked yet.
///
/// They are invoked in order, each by the first idle client of its node. An operation that finds no
/// idle client waits for one, and delays the operations after it.
/// An operation for a node that is not a member is skipped.
pub(crate) struct Script(VecDeque<ScheduledOperation>);

impl Script {
    /// Returns `None` if there are no `operations`, so that the workload generates them.
    pub(crate) fn new(operations: &[ScheduledOperation]) -> Option<Script> {
        (!operations.is_empty()).then(|| Script(operations.iter().cloned().collect()))
    }

    /// Returns the time at which the next operation is due, or `None` while it waits for a client.
    pub(crate) fn next_invocation(&self, zero: Time, slots: &Slots, fleet: &Fleet) -> Option<Time> {
        let operation = self.0.front()?;
        let is_waiting =
            fleet.has_clients(operation.node) && idle_slot(operation.node, slots, fleet).is_none();
        (!is_waiting).then(|| zero + operation.at)
    }

    /// Takes the operation that is due. Returns it with the slot that invokes it, unless it is skipped.
    pub(crate) fn pop(
        &mut self,
        slots: &Slots,
        fleet: &Fleet,
    ) -> Option<(usize, ScheduledOperation)> {
        let operation = self.0.pop_front()?;
        Some((idle_slot(operation.node, slots, fleet)?, operation))
    }
}

fn idle_slot(node: usize, slots: &Slots, fleet: &Fleet) -> Option<usize> {
    let free = slots.free().iter().copied();
    free.filter(|&slot| fleet.node_of_client(slot) == node)
        .min()
}
