//! Impairs a minority of the nodes for the majority phase.
//!
//! The fault cannot be planned, because the minority must include the nodes that are down for good.

use rand::seq::SliceRandom as _;
use swelkie_faults::Fault;
use swelkie_protocol::Time;

use super::{Activation, FaultState, Nemesis, Step};
use crate::lifecycle::Fleet;

impl Nemesis {
    /// Queues a fault on as many nodes as a majority can spare, and returns the other nodes.
    pub(crate) fn impair_minority(&mut self, now: Time, fleet: &Fleet) -> Vec<usize> {
        let mut rng = self.seed.fork("majority");
        let mut majority: Vec<usize> = (0..fleet.len()).collect();
        majority.shuffle(&mut rng);
        majority.sort_by_key(|&node| fleet.is_lost(node));
        let mut minority = majority.split_off(fleet.len() / 2 + 1);
        majority.sort_unstable();
        minority.sort_unstable();

        // Unless the user has asked for kills, nodes may keep their state in memory.
        let may_kill = fleet.any_restarted_after_kill();
        let fault = Fault::on_minority(&minority, may_kill, &self.cluster, &mut rng);

        self.steps
            .insert((now, Step::Start(self.activations.len())));
        self.activations
            .push(Activation::new(self.states.len(), &fault));
        self.states.push(FaultState::default());
        self.schedule.faults.push(fault);
        majority
    }
}
