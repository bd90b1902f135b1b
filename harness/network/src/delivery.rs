//! The faults that apply at the moment when a message is due to arrive: partitions and holds.
//!
//! A partition drops the message. A hold keeps the message in the network until the hold ends.
//! Both therefore also affect messages that were sent before the fault started.

use rustc_hash::FxHashSet;

use crate::fault::{FaultId, Filter};
use crate::links::{Endpoint, Links};
use crate::packet::InFlight;

#[derive(Clone, Debug)]
struct ActiveFault {
    id: FaultId,
    links: Links,
    affected: u64,
    /// Ids of duplicated messages for which one copy has been counted and the other must not be.
    counted: FxHashSet<u64>,
}

impl ActiveFault {
    fn new(id: FaultId, links: Links) -> ActiveFault {
        ActiveFault {
            id,
            links,
            affected: 0,
            counted: FxHashSet::default(),
        }
    }

    fn covers<P>(&self, message: &InFlight<P>, filter: &mut impl Filter<P>) -> bool {
        let packet = &message.packet;
        self.links.contains(packet.src, packet.dest) && filter.applies(self.id, packet)
    }

    /// Counts a message as affected. A message and its duplicate count once.
    fn count<P>(&mut self, message: &InFlight<P>) {
        // The second copy removes the entry of the first, so the set stays small.
        if message.duplicated && self.counted.remove(&message.packet.id) {
            return;
        }
        self.affected += 1;
        if message.duplicated {
            self.counted.insert(message.packet.id);
        }
    }
}

/// The active holds and partitions, in the order they started.
#[derive(Clone, Debug, Default)]
pub(crate) struct DeliveryFaults {
    holds: Vec<ActiveFault>,
    partitions: Vec<ActiveFault>,
}

impl DeliveryFaults {
    /// Clears the message counts of the active holds and partitions.
    pub(crate) fn reset(&mut self) {
        for fault in self.holds.iter_mut().chain(&mut self.partitions) {
            fault.affected = 0;
            fault.counted.clear();
        }
    }

    pub(crate) fn start_partition(&mut self, id: FaultId, links: Links) {
        self.partitions.push(ActiveFault::new(id, links));
    }

    /// Starts a hold. Messages that are already held count as affected if it covers them too.
    pub(crate) fn start_hold<'a, P: 'a>(
        &mut self,
        id: FaultId,
        links: Links,
        held: impl Iterator<Item = &'a InFlight<P>>,
        filter: &mut impl Filter<P>,
    ) {
        let mut hold = ActiveFault::new(id, links);
        for message in held {
            if hold.covers(message, filter) {
                hold.count(message);
            }
        }
        self.holds.push(hold);
    }

    /// Ends a fault. Returns the number of messages it affected, or `None` if it is not active.
    pub(crate) fn end(&mut self, id: FaultId) -> Option<u64> {
        for faults in [&mut self.holds, &mut self.partitions] {
            if let Some(index) = faults.iter().position(|fault| fault.id == id) {
                return Some(faults.remove(index).affected);
            }
        }
        None
    }

    pub(crate) fn affected(&self, id: FaultId) -> Option<u64> {
        self.holds
            .iter()
            .chain(&self.partitions)
            .find(|fault| fault.id == id)
            .map(|fault| fault.affected)
    }

    /// Returns `true` if a hold or a partition is active on the link, whatever its filter selects.
    pub(crate) fn is_active_on(&self, src: Endpoint, dest: Endpoint) -> bool {
        let mut faults = self.holds.iter().chain(&self.partitions);
        faults.any(|fault| fault.links.contains(src, dest))
    }

    /// Returns `true` if a hold covers the message.
    pub(crate) fn is_held<P>(&self, message: &InFlight<P>, filter: &mut impl Filter<P>) -> bool {
        self.holds.iter().any(|hold| hold.covers(message, filter))
    }

    /// Applies the holds to a message that is due. Returns `true` if the message is held.
    pub(crate) fn apply_holds<P>(
        &mut self,
        message: &InFlight<P>,
        filter: &mut impl Filter<P>,
    ) -> bool {
        count_covering(&mut self.holds, message, filter).is_some()
    }

    /// Applies the partitions to a message that arrives. Returns the one that drops it, if any.
    pub(crate) fn apply_partitions<P>(
        &mut self,
        message: &InFlight<P>,
        filter: &mut impl Filter<P>,
    ) -> Option<FaultId> {
        count_covering(&mut self.partitions, message, filter)
    }
}

/// Counts `message` toward each of the `faults` that covers it. Returns the first such fault.
fn count_covering<P>(
    faults: &mut [ActiveFault],
    message: &InFlight<P>,
    filter: &mut impl Filter<P>,
) -> Option<FaultId> {
    let mut first = None;
    for fault in faults {
        if fault.covers(message, filter) {
            fault.count(message);
            first.get_or_insert(fault.id);
        }
    }
    first
}
