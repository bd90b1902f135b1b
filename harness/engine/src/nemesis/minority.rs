//! Impairs a minority of the nodes for the majority phase.
//!
//! The fault cannot be planned, because the minority must include the nodes that are down for good.

use rand::seq::SliceRandom as _;
use swelkie_faults::Fault;
use swelkie_protocol::Time;

use super::Nemesis;
use crate::lifecycle::Fleet;

impl Nemesis {
    /// Queues a fault on as many members as a majority can spare, and returns the other members.
    pub(crate) fn impair_minority(&mut self, now: Time, fleet: &Fleet) -> Vec<usize> {
        let mut rng = self.seed.fork("majority");
        let mut majority = fleet.frontends().to_vec();
        majority.retain(|&node| fleet.membership().contains(node));
        majority.shuffle(&mut rng);
        majority.sort_by_key(|&node| fleet.is_lost(node));
        let mut minority = majority.split_off(majority.len() / 2 + 1);
        majority.sort_unstable();
        minority.sort_unstable();

        // Unless the user has asked for kills, nodes may keep their state in memory.
        let may_kill = fleet.any_restarted_after_kill();
        let fault = Fault::on_minority(&minority, may_kill, &self.cluster, &mut rng);

        self.start_unplanned(now, fault);
        majority
    }
}
