//! Chooses the node whose files the random `corrupt` faults damage. A schedule calls this node
//! `corruption-victim`.
//!
//! The victim must have a suitable file, and only the driver can see the files. Until a victim has
//! been chosen, a corruption therefore first asks the driver to inspect the nodes. If a node
//! qualifies, the corruption starts in the same instant. Otherwise it does not start, and the next
//! corruption tries again.

use swelkie_faults::{Action, BindError, ProcessFault, Reference, victim_rank};
use swelkie_protocol::{Intact, Suitability, Time};

use super::{Nemesis, Step};
use crate::io::Output;
use crate::lifecycle::Fleet;

impl Nemesis {
    /// Returns the command that inspects the nodes, if the fault's activation with this `index`
    /// needs a victim before it can start.
    pub(super) fn inspection(&self, index: usize, fleet: &Fleet) -> Option<Output> {
        let fault = &self.schedule.faults[self.activations[index].record.index];
        let Action::Process {
            fault: ProcessFault::Corrupt(corruption),
            ..
        } = &fault.action
        else {
            return None;
        };
        if self.victim.is_some() || !fault.reactive.targets_victim() {
            return None;
        }

        Some(Output::Inspect {
            nodes: (0..fleet.len())
                .filter(|&node| !fleet.is_lost(node))
                .collect(),
            fault: index,
            corruption: Box::new(corruption.clone()),
        })
    }

    /// Handles the `findings` of the inspection for the activation with this `index`.
    pub(crate) fn choose_victim(
        &mut self,
        now: Time,
        index: usize,
        findings: Vec<(usize, Result<Suitability, Intact>)>,
        fleet: &Fleet,
    ) {
        // Do nothing if the faults have ended, which may have happened in this same instant.
        if now >= self.time_limit {
            return;
        }

        let mut candidates = Vec::new();
        let mut reasons = Vec::new();
        for (node, finding) in findings {
            match finding {
                Ok(suitability) => candidates.push((node, suitability)),
                Err(reason) => reasons.push((reason, node)),
            }
        }

        // Prefer the node with the most suitable files, such as a database over a proxy that has
        // only an access log. Among those, prefer a member to a spare.
        let best = candidates.into_iter().min_by_key(|&(node, suitability)| {
            let is_spare = !fleet.membership().contains(node);
            let rank = victim_rank(self.seed, self.cluster.nodes[node].as_str());
            (suitability, is_spare, rank)
        });

        // Keep the existing victim if another corruption has chosen one in this same instant.
        self.victim = self.victim.or(best.map(|(node, _)| node));
        if self.victim.is_some() {
            self.steps.insert((now, Step::Start(index)));
        } else if let Some((reason, node)) = reasons.into_iter().max() {
            self.note_corruption(index, node, Err(reason));
        } else {
            self.note_unbound(index, BindError::EmptyName(Reference::Victim).to_string());
        }
    }
}
