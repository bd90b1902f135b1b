//! Selects and runs the checks that decide whether each requested consistency model holds.

use std::cell::OnceCell;

use super::accesses::Accesses;
use super::analysis::Analysis;
use super::budget::Budget;
use super::edge::EdgeKind;
use super::models::{Method, Model};
use super::polygraph::Isolation;
use super::proof::{Case, Failure, Proof};
use super::saturation::Visibility;
use super::{explain, polygraph, saturation};
use crate::kinds::{AnomalyKind, CycleOrder, Phenomenon};

/// The steps that the checks of one history may take: a few seconds, and less than 1 GB.
pub(super) const BUDGET: usize = 600_000_000;

/// The result for one model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Status {
    Holds,
    /// No violation was found before the budget ran out.
    Incomplete,
    /// The model has no exact check, and only stronger models are known to be violated.
    Undecided,
    Violated,
}

/// Runs checks on demand, and adds the anomalies that they find to an [`Analysis`].
pub(super) struct Decider<'a, 'log> {
    analysis: &'a mut Analysis<'log>,
    accesses: OnceCell<Accesses>,
    /// The models that are known to hold.
    holding: Vec<Model>,
    /// The checks that ran out of budget, with that budget.
    exhausted: Vec<(Method, usize)>,
}

impl<'a, 'log> Decider<'a, 'log> {
    pub(super) fn new(analysis: &'a mut Analysis<'log>) -> Self {
        Decider {
            analysis,
            accesses: OnceCell::new(),
            holding: Vec::new(),
            exhausted: Vec::new(),
        }
    }

    /// Decides a model, allowing each check `budget` steps.
    pub(super) fn decide(&mut self, model: Model, budget: usize) -> Status {
        if self.analysis.rules_out(model) {
            return Status::Violated;
        }
        if self.holding.iter().any(|stronger| stronger.implies(model)) {
            return Status::Holds;
        }
        if self.exhausted.contains(&(model.method(), budget)) {
            return Status::Incomplete;
        }

        let result = match model.method() {
            Method::Bracket => return self.decide_bracketed(model, budget),
            // Such a model only forbids anomalies, and `rules_out` found none of them.
            Method::Adya => Ok(()),
            Method::Saturation(visibility) => self.saturate(visibility, budget),
            Method::Polygraph(isolation, order) => self.solve_polygraph(isolation, order, budget),
        };
        match result {
            Ok(()) => {
                self.holding.push(model);
                Status::Holds
            }
            Err(Failure::Exhausted) => self.give_up(model, budget),
            Err(Failure::Refuted(proof)) => {
                self.report(model, proof, budget);
                Status::Violated
            }
        }
    }

    /// Decides a model without an exact check. It holds if a stronger model holds, and is violated
    /// if a weaker one is.
    fn decide_bracketed(&mut self, model: Model, budget: usize) -> Status {
        let stronger = self.decide(model.checked_as(), budget);
        if stronger != Status::Violated {
            return stronger;
        }

        self.decide_weaker(model, budget);
        if self.analysis.rules_out(model) {
            Status::Violated
        } else {
            Status::Undecided
        }
    }

    /// Handles a model whose check ran out of budget.
    fn give_up(&mut self, model: Model, budget: usize) -> Status {
        self.exhausted.push((model.method(), budget));

        // If the polygraph search gave up, check a weaker model. That takes only polynomial time,
        // and may still find a violation.
        let searched = matches!(model.method(), Method::Polygraph(..));
        if searched && self.decide_weaker(model, budget / 3) == Status::Violated {
            Status::Violated
        } else {
            Status::Incomplete
        }
    }

    /// Adds an anomaly for a model that `proof` refutes.
    fn report(&mut self, model: Model, mut proof: Proof, budget: usize) {
        // If a weaker model is violated too, report only that violation, which is more informative
        // and easier to follow.
        if self.decide_weaker(model, budget) == Status::Violated {
            return;
        }

        proof.retain(Case::is_possible);
        let Analysis {
            log,
            versions,
            anomalies,
            ..
        } = &mut *self.analysis;
        anomalies.add(proved_anomaly(model.method(), &proof), || {
            explain::proof(log, versions, &proof)
        });
    }

    /// Decides the strongest of read atomic and the causal models that is weaker than `model`.
    /// Returns `Status::Holds` if there is no such model. Monotonic atomic view is left out,
    /// because its violations are better known as fractured reads, which the check of read atomic
    /// reports.
    fn decide_weaker(&mut self, model: Model, budget: usize) -> Status {
        let strongest = Model::all()
            .filter(|&other| other != model && model.implies(other))
            .filter(|other| {
                matches!(
                    other.method(),
                    Method::Saturation(Visibility::AllReads | Visibility::Causal { .. })
                )
            })
            .max();
        match strongest {
            Some(weaker) => self.decide(weaker, budget),
            None => Status::Holds,
        }
    }

    fn saturate(&self, visibility: Visibility, budget: usize) -> Result<(), Failure> {
        let Analysis {
            log,
            versions,
            graph,
            ..
        } = &*self.analysis;
        saturation::check(
            log,
            versions,
            graph,
            self.accesses(),
            visibility,
            &mut Budget(budget),
        )
    }

    fn solve_polygraph(
        &self,
        isolation: Isolation,
        order: CycleOrder,
        budget: usize,
    ) -> Result<(), Failure> {
        let Analysis {
            log,
            versions,
            graph,
            ..
        } = &*self.analysis;
        polygraph::check(
            log,
            versions,
            graph,
            self.accesses(),
            isolation,
            order,
            &mut Budget(budget),
        )
    }

    fn accesses(&self) -> &Accesses {
        self.accesses
            .get_or_init(|| Accesses::new(self.analysis.log, &self.analysis.versions))
    }
}

/// Returns the anomaly that a failed check proves. Its kind mentions process order or real time
/// only if the proof depends on it.
fn proved_anomaly(method: Method, proof: &Proof) -> AnomalyKind {
    let order = proof
        .iter()
        .flat_map(|case| &case.cycle)
        .map(|edge| match edge.kind {
            EdgeKind::Realtime => CycleOrder::Realtime,
            EdgeKind::Process => CycleOrder::Process,
            _ => CycleOrder::Data,
        })
        .max()
        .unwrap_or(CycleOrder::Data);

    match method {
        Method::Saturation(Visibility::EarlierReads) => AnomalyKind::NonMonotonicView,
        Method::Saturation(Visibility::AllReads) => AnomalyKind::FracturedRead,
        Method::Saturation(_) if order == CycleOrder::Data => AnomalyKind::CausalityViolation,
        Method::Saturation(_) => AnomalyKind::CausalityViolationProcess,
        Method::Polygraph(Isolation::Prefix, _) => AnomalyKind::LongFork,
        Method::Polygraph(Isolation::Snapshot, _) => Phenomenon::GNonadjacent.with_order(order),
        Method::Polygraph(Isolation::Serializable, _) => Phenomenon::G2.with_order(order),
        Method::Adya | Method::Bracket => unreachable!("only exact checks produce proofs"),
    }
}
