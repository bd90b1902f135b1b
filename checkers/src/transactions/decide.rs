//! Selects and runs the checks that decide whether each requested consistency model holds.

use std::cell::OnceCell;

use super::accesses::Accesses;
use super::budget::Budget;
use super::graph::kind;
use super::models::{Method, Model};
use super::polygraph::Isolation;
use super::proof::{Case, Failure, Proof};
use super::saturation::Visibility;
use super::{Analysis, explain, polygraph, saturation};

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
    pub(crate) fn decide(&mut self, model: Model, budget: usize) -> Status {
        if self.analysis.rules_out(model) {
            return Status::Violated;
        }
        if self.holding.iter().any(|stronger| stronger.implies(model)) {
            return Status::Holds;
        }
        if self.exhausted.contains(&(model.method(), budget)) {
            return Status::Incomplete;
        }
        if model.method() == Method::Bracket {
            let status = self.decide(model.checked_as(), budget);
            return match status {
                Status::Violated => {
                    self.decide_weaker(model, budget);
                    match self.analysis.rules_out(model) {
                        true => Status::Violated,
                        false => Status::Undecided,
                    }
                }
                _ => status,
            };
        }
        match self.run(model.method(), &mut Budget(budget)) {
            Ok(()) => {
                self.holding.push(model);
                Status::Holds
            }
            Err(Failure::Exhausted) => {
                self.exhausted.push((model.method(), budget));
                // A polynomial check can still succeed where the search gave up.
                let searched = matches!(model.method(), Method::Polygraph(..));
                if searched && self.decide_weaker(model, budget / 3) == Status::Violated {
                    return Status::Violated;
                }
                Status::Incomplete
            }
            Err(Failure::Refuted(mut proof)) => {
                // The violation of a weaker model is more informative, and easier to follow.
                if self.decide_weaker(model, budget) != Status::Violated {
                    proof.retain(Case::is_possible);
                    let Analysis { log, versions, .. } = &*self.analysis;
                    let evidence = explain::proof(log, versions, &proof);
                    (self.analysis.anomalies).add(anomaly(model.method(), &proof), || evidence);
                }
                Status::Violated
            }
        }
    }

    /// Decides the strongest weaker model among read atomic and the causal ones. A violation of
    /// monotonic atomic view is better known as a fractured read.
    fn decide_weaker(&mut self, model: Model, budget: usize) -> Status {
        let weaker = Model::all().filter(|&other| {
            other != model
                && model.implies(other)
                && matches!(other.method(), Method::Saturation(level) if level != Visibility::EarlierReads)
        });
        weaker
            .last()
            .map_or(Status::Holds, |weaker| self.decide(weaker, budget))
    }

    fn run(&self, method: Method, budget: &mut Budget) -> Result<(), Failure> {
        let Analysis {
            log,
            versions,
            graph,
            ..
        } = &*self.analysis;
        let accesses = || self.accesses.get_or_init(|| Accesses::new(log, versions));
        match method {
            Method::Adya | Method::Bracket => Ok(()),
            Method::Saturation(visibility) => {
                saturation::check(log, versions, graph, accesses(), visibility, budget)
            }
            Method::Polygraph(isolation, order) => {
                polygraph::check(log, versions, graph, accesses(), (isolation, order), budget)
            }
        }
    }
}

/// Names the anomaly that a failed check proves. The name mentions process order or real time
/// only if the proof depends on it.
fn anomaly(method: Method, proof: &Proof) -> &'static str {
    let steps = proof.iter().flat_map(|case| &case.cycle);
    let order = steps.fold(0, |kinds, step| kinds | step.kind) & (kind::PROCESS | kind::REALTIME);
    match (method, order) {
        (Method::Saturation(Visibility::EarlierReads), _) => "non-monotonic-view",
        (Method::Saturation(Visibility::AllReads), _) => "fractured-read",
        (Method::Saturation(_), 0) => "causality-violation",
        (Method::Saturation(_), _) => "causality-violation-process",
        (Method::Polygraph(Isolation::Prefix, _), _) => "long-fork",
        (Method::Polygraph(Isolation::Snapshot, _), 0) => "G-nonadjacent-item",
        (Method::Polygraph(Isolation::Snapshot, _), kind::PROCESS) => "G-nonadjacent-item-process",
        (Method::Polygraph(Isolation::Snapshot, _), _) => "G-nonadjacent-item-realtime",
        (_, 0) => "G2-item",
        (_, kind::PROCESS) => "G2-item-process",
        _ => "G2-item-realtime",
    }
}
