//! Impairs one minority of the members after another, for the majority phase.
//!
//! These faults are created during the run, and not in the schedule, because each minority must
//! include the nodes that are by then down for good or damaged.

use std::collections::BTreeSet;

use rand::seq::SliceRandom as _;
use swelkie_faults::Fault;
use swelkie_protocol::Time;

use super::Nemesis;
use crate::context::Context;
use crate::lifecycle::Fleet;
use crate::quorum::Quorum;

impl Nemesis {
    /// Chooses random minorities so that each node that `reliable` can spare is in at least one of
    /// them. `reliable` is the quorum of the members that are neither damaged nor *lost* (down for
    /// good).
    ///
    /// Each minority contains every lost or damaged member, and as many nodes of one group of the
    /// quorum as can be spared. Returns an empty list if there is no minority at all.
    pub(crate) fn draw_minorities(&self, reliable: &Quorum, fleet: &Fleet) -> Vec<Vec<usize>> {
        // Leave out the servers that have never been ready. They have no clients yet, so they
        // cannot be probed, and impairing them would test nothing.
        let frontends = fleet.frontends().iter().copied();
        let (askable, idle): (BTreeSet<usize>, BTreeSet<usize>) = frontends
            .filter(|node| reliable.nodes().contains(node))
            .partition(|&node| fleet.has_clients(node));
        let can_spare =
            |nodes: &BTreeSet<usize>| reliable.can_spare(nodes) && !askable.is_subset(nodes);

        let lost = fleet.unreliable_members();
        let mut rng = self.seed.fork("majority");
        let mut minorities = Vec::new();
        let mut impaired = BTreeSet::new();
        for group in reliable.groups() {
            let mut candidates: Vec<usize> = group.difference(&idle).copied().collect();
            candidates.retain(|&node| can_spare(&BTreeSet::from([node])));
            candidates.shuffle(&mut rng);

            // Roles may overlap, so a node may have had its turn with an earlier group.
            while let Some(first) = candidates.iter().position(|node| !impaired.contains(node)) {
                // Start at the first node that has not had its turn. The list wraps around, so the
                // last minority is filled up with nodes of the first.
                candidates.rotate_left(first);
                let mut minority = lost.clone();
                for &node in &candidates {
                    minority.insert(node);
                    if !can_spare(&minority) {
                        minority.remove(&node);
                        break;
                    }
                }
                impaired.extend(minority.iter().copied());
                minorities.push(Vec::from_iter(minority));
            }
        }

        if minorities.is_empty() && !lost.is_empty() {
            minorities.push(Vec::from_iter(lost));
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
        // Kill the minority only if each of its nodes has been killed and restarted before, and
        // keeps its state somewhere. Over all rounds, every member may be killed, so state that is
        // kept only in memory would be erased from the whole cluster. The earlier kill is required
        // because writing files does not by itself show that a node is meant to survive a kill.
        let mut alive = minority.iter().filter(|&&node| !fleet.is_lost(node));
        let may_kill =
            alive.all(|&node| fleet.has_restarted_after_kill(node) && fleet.keeps_state(node, cx));

        let mut rng = self.seed.child("majority").fork(&round.to_string());
        let fault = Fault::on_minority(round, minority, may_kill, &self.cluster, &mut rng);
        self.start_unplanned(now, fault);
    }
}
