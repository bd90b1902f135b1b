//! The operations that a schedule lists, which replace those of the generator.

use std::collections::VecDeque;

use swelkie_faults::ScheduledOperation;
use swelkie_protocol::Time;

use super::slots::Slots;

/// The listed operations that have not been invoked yet.
///
/// They are invoked in order, each by the first idle client of its node. An operation that finds no
/// idle client waits for one, and delays the operations after it.
pub(crate) struct Script(VecDeque<ScheduledOperation>);

impl Script {
    /// Returns `None` if there are no `operations`, so that the workload generates them.
    pub(crate) fn new(operations: &[ScheduledOperation]) -> Option<Script> {
        (!operations.is_empty()).then(|| Script(operations.iter().cloned().collect()))
    }

    /// Returns the time at which the next operation is due, or `None` while it has no client.
    pub(crate) fn next_invocation(&self, zero: Time, slots: &Slots) -> Option<Time> {
        self.next_slot(slots)?;
        Some(zero + self.0.front()?.at)
    }

    /// Takes the next operation and the slot that invokes it, unless the operation has no client.
    pub(crate) fn pop(&mut self, slots: &Slots) -> Option<(usize, ScheduledOperation)> {
        let slot = self.next_slot(slots)?;
        Some((slot, self.0.pop_front()?))
    }

    fn next_slot(&self, slots: &Slots) -> Option<usize> {
        let node = self.0.front()?.node;
        let free = slots.free().iter().copied();
        free.filter(|&slot| slots.get(slot).node == node).min()
    }
}
