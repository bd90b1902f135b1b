//! Impairs one minority of the members after another, for the majority phase.
//!
//! The faults cannot be planned, because each minority must include the nodes that are down for good
//! or damaged.

use rand::seq::SliceRandom as _;
use swelkie_faults::Fault;
use swelkie_protocol::Time;

use super::Nemesis;
use crate::context::Context;
use crate::lifecycle::Fleet;

impl Nemesis {
    /// Draws the fewest minorities that together contain each member with clients, as far as a
    /// majority can spare them. Returns none if there is no minority at all.
    pub(crate) fn draw_minorities(&self, fleet: &Fleet) -> Vec<Vec<usize>> {
        let members: Vec<usize> = fleet.membership().members().collect();
        let (lost, mut candidates): (Vec<usize>, Vec<usize>) =
            members.iter().partition(|&&node| fleet.is_unreliable(node));
        candidates.retain(|&node| fleet.has_clients(node));
        candidates.shuffle(&mut self.seed.fork("majority"));

        // The members with clients may form a quorum of their own. Two of them cannot, and one must
        // remain to be asked.
        let lost_candidates = lost.iter().filter(|&&node| fleet.has_clients(node)).count();
        let spare_candidates = largest_minority(candidates.len() + lost_candidates)
            .max(1)
            .saturating_sub(lost_candidates);
        let size = largest_minority(members.len())
            .saturating_sub(lost.len())
            .min(spare_candidates)
            .min(candidates.len().saturating_sub(1));
        if size == 0 {
            return Vec::from_iter((!lost.is_empty()).then_some(lost));
        }

        // The last minority is filled up with nodes of the first.
        let mut turns = candidates.iter().cycle();
        let mut minorities = Vec::new();
        for _ in 0..candidates.len().div_ceil(size) {
            let mut minority = lost.clone();
            minority.extend(turns.by_ref().take(size));
            minority.sort_unstable();
            minorities.push(minority);
        }
        minorities
    }

    /// Queues the fault on the `minority` of a `round`, which counts from 1.
    pub(crate) fn impair_minority(
        &mut self,
        now: Time,
        round: usize,
        minority: &[usize],
        fleet: &Fleet,
        cx: &Context,
    ) {
        // Each member gets its turn, so kills would erase all state that is kept only in memory.
        // Unless the user's faults have killed a node, that may be true even if it writes files.
        let mut alive = minority.iter().filter(|&&node| !fleet.is_lost(node));
        let may_kill =
            alive.all(|&node| fleet.has_restarted_after_kill(node) && fleet.keeps_state(node, cx));

        let mut rng = self.seed.child("majority").fork(&round.to_string());
        let fault = Fault::on_minority(round, minority, may_kill, &self.cluster, &mut rng);
        self.start_unplanned(now, fault);
    }
}

fn largest_minority(nodes: usize) -> usize {
    nodes.saturating_sub(1) / 2
}
