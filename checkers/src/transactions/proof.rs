//! Proofs that no order of a history's writes satisfies a model.

use rustc_hash::FxHashSet;

use super::budget::Exhausted;
use super::dag::{Dag, Label, Link, WriteOrder};
use super::graph::kind;
use super::search::{Cycle, CycleStep};
use super::versions::{NO_TRANSACTION, UNKNOWN, Versions};

/// A forbidden cycle that exists under every order of the writes that has these `assumptions`.
#[derive(Clone, Debug)]
pub(super) struct Case {
    pub assumptions: Vec<WriteOrder>,
    pub cycle: Cycle,
}

/// Cases that together cover every order of the writes.
pub(super) type Proof = Vec<Case>;

/// The reason why a check did not establish its model.
#[derive(Debug)]
pub(super) enum Failure<P = Proof> {
    Refuted(P),
    Exhausted,
}

impl<P> From<Exhausted> for Failure<P> {
    fn from(_: Exhausted) -> Self {
        Failure::Exhausted
    }
}

impl Case {
    /// Contracts a cycle of `dag`, or a path between transactions, to dependencies between
    /// transactions.
    pub(super) fn new(dag: &Dag, versions: &Versions, links: &[Link]) -> Case {
        let is_event = |node| dag.transaction(node) != NO_TRANSACTION;
        let mut links = links.to_vec();
        let first = links.iter().position(|link| is_event(link.from));
        links.rotate_left(first.expect("auxiliary nodes alone form no cycle"));
        let mut case = Case {
            assumptions: Vec::new(),
            cycle: Vec::new(),
        };
        for segment in links.split_inclusive(|link| is_event(link.to)) {
            let mut step = CycleStep {
                from: dag.transaction(segment[0].from),
                to: dag.transaction(segment[segment.len() - 1].to),
                kind: kind::CONTINUATION,
                version: UNKNOWN,
            };
            if step.from == step.to {
                continue;
            }
            for link in segment {
                match link.label {
                    Label::Known(kind, version) => {
                        if kind != kind::CONTINUATION {
                            step.kind = kind;
                        }
                        if version != UNKNOWN {
                            step.version = version;
                        }
                    }
                    Label::Assumed(order @ (earlier, later)) => {
                        let overwritten = versions.writer(earlier) == step.from;
                        step.kind = if overwritten { kind::WW } else { kind::RW };
                        step.version = later;
                        case.assumptions.push(order);
                    }
                }
            }
            case.push(step);
        }
        case
    }

    /// Returns `false` if the case assumes both orders of two writes.
    pub(crate) fn is_possible(&self) -> bool {
        let orders: FxHashSet<&WriteOrder> = self.assumptions.iter().collect();
        !(self.assumptions.iter()).any(|&(earlier, later)| orders.contains(&(later, earlier)))
    }

    fn push(&mut self, step: CycleStep) {
        // Process order and real time are transitive, so the transactions in between are noise.
        let transitive = step.kind & (kind::PROCESS | kind::REALTIME) != 0;
        match self.cycle.last_mut() {
            Some(last) if transitive && last.kind == step.kind => last.to = step.to,
            _ => self.cycle.push(step),
        }
    }
}
