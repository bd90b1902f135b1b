//! Chooses the node that `corruption-victim` stands for.
//!
//! Only the driver knows the files of the nodes. Until there is a victim, a corruption that targets
//! it therefore has them inspected, and starts in the same instant if one qualifies. Otherwise it
//! does not start, and leaves the choice to the next one.

use swelkie_faults::{Action, BindError, ProcessFault, Reference, victim_rank};
use swelkie_protocol::{Intact, Suitability, Time};

use super::{Nemesis, Step};
use crate::io::Output;
use crate::lifecycle::Fleet;

impl Nemesis {
    /// Returns the command whose answer the activation with this `index` needs before it can start.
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
        // The final heal may have come in the same instant.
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

        // A database comes before a proxy that only has an access log, and a member before a spare.
        let best = candidates.into_iter().min_by_key(|&(node, suitability)| {
            let is_spare = !fleet.membership().contains(node);
            let rank = victim_rank(self.seed, self.cluster.nodes[node].as_str());
            (suitability, is_spare, rank)
        });

        // A simultaneous corruption may have chosen already.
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
