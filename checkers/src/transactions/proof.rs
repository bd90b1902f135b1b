//! Proofs that no order of a history's writes satisfies a model.

use rustc_hash::FxHashSet;

use super::budget::Exhausted;
use super::dag::{Dag, Label, Link, WriteOrder};
use super::edge::{Cycle, Edge, EdgeKind};
use super::log::TransactionId;
use super::versions::Versions;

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

impl<P> Failure<P> {
    /// Converts the reason of a refutation.
    pub(super) fn map<Q>(self, convert: impl FnOnce(P) -> Q) -> Failure<Q> {
        match self {
            Failure::Refuted(reason) => Failure::Refuted(convert(reason)),
            Failure::Exhausted => Failure::Exhausted,
        }
    }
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
        let mut links = links.to_vec();
        // Start at a transaction, so that no path through auxiliary nodes is split in two.
        let first = links
            .iter()
            .position(|link| dag.transaction(link.from).is_some());
        links.rotate_left(first.expect("auxiliary nodes alone form no cycle"));

        let mut case = Case {
            assumptions: Vec::new(),
            cycle: Vec::new(),
        };
        for segment in links.split_inclusive(|link| dag.transaction(link.to).is_some()) {
            let from = dag.transaction(segment[0].from);
            let to = dag.transaction(segment[segment.len() - 1].to);
            let (from, to) = from.zip(to).expect("a segment connects two transactions");

            // A segment from the begin of a transaction to its commit is no dependency.
            if from != to {
                case.push_segment(versions, from, to, segment);
            }
        }
        case
    }

    /// Returns `false` if the case assumes both orders of two writes.
    pub(super) fn is_possible(&self) -> bool {
        let orders: FxHashSet<&WriteOrder> = self.assumptions.iter().collect();
        !self
            .assumptions
            .iter()
            .any(|order| orders.contains(&order.opposite()))
    }

    /// Appends the dependency for a path whose inner nodes are all auxiliary, and records the write
    /// orders that the path assumes.
    ///
    /// The dependency takes the last kind and the last version that the links specify. A
    /// `Continuation` link specifies no kind.
    fn push_segment(
        &mut self,
        versions: &Versions,
        from: TransactionId,
        to: TransactionId,
        segment: &[Link],
    ) {
        let mut edge = Edge {
            from,
            to,
            kind: EdgeKind::Continuation,
            version: None,
        };
        for link in segment {
            match link.label {
                Label::Known(kind, version) => {
                    if kind != EdgeKind::Continuation {
                        edge.kind = kind;
                    }
                    edge.version = version.or(edge.version);
                }
                Label::Assumed(order) => {
                    // An assumed edge leads from the earlier version's writer or from its readers.
                    let is_overwritten = versions[order.earlier].writer == Some(from);
                    edge.kind = if is_overwritten {
                        EdgeKind::Ww
                    } else {
                        EdgeKind::Rw
                    };
                    edge.version = Some(order.later);
                    self.assumptions.push(order);
                }
            }
        }
        self.push_edge(edge);
    }

    /// Appends `edge` to the cycle, or merges it into the last edge.
    fn push_edge(&mut self, edge: Edge) {
        // Merge consecutive edges of process order or of real time. Both orders are transitive, so
        // the transactions in between add nothing.
        let is_transitive = matches!(edge.kind, EdgeKind::Process | EdgeKind::Realtime);
        match self.cycle.last_mut() {
            Some(last) if is_transitive && last.kind == edge.kind => last.to = edge.to,
            _ => self.cycle.push(edge),
        }
    }
}
