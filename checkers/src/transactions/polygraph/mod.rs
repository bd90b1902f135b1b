//! Checks serializability, snapshot isolation and prefix consistency with a polygraph.
//!
//! The cycle search only uses the write orders that a history shows. A polygraph (Papadimitriou
//! 1979) adds a choice for every other pair of writes to a key: either may come first, and each
//! alternative implies edges. The model holds if some choice leaves the graph acyclic. Deciding
//! this is NP-complete. As in Cobra (Tan et al. 2020) and PolySI (Huang et al. 2023), [`prune`]
//! first discards alternatives that close a cycle, and [`solve`] then backtracks over the rest.
//!
//! Snapshot isolation and prefix consistency split a transaction into a begin event, which reads,
//! and a commit event, which writes. For serializability both are one node. Each version also has a
//! *release*, a graph node that follows every read of that version. If version A precedes version
//! B:
//!
//! ```text
//!   commit(A) ─────────────────────► begin(B)     the writers do not overlap (except in prefix)
//!   begin(reader of A) ─► release(A) ─► commit(B)    A's readers do not see B
//! ```

mod lifetimes;
mod pairs;
mod prune;
mod solve;
#[cfg(test)]
mod tests;

use std::cell::Cell;

use rustc_hash::FxHashSet;

use super::accesses::Accesses;
use super::budget::{Budget, EDGE};
use super::dag::{Label, Link, WriteOrder};
use super::graph::Graph;
use super::log::TransactionLog;
use super::proof::{Case, Failure, Proof};
use super::versions::Versions;
use crate::kinds::CycleOrder;
use lifetimes::{Polygraph, Refutation};

pub(super) use lifetimes::Isolation;

/// The successive windows for pruning. Pruning follows only paths that span at most this many nodes
/// of the topological order.
const WINDOWS: [usize; 2] = [256, 16_384];

/// The number of edges that may be visited to explain the write orders that pruning inferred.
const EXPLANATION_BUDGET: usize = 20_000_000;

/// Checks a history that satisfies read committed and has no internal anomalies.
pub(super) fn check(
    log: &TransactionLog,
    versions: &Versions,
    graph: &Graph,
    accesses: &Accesses,
    isolation: Isolation,
    order: CycleOrder,
    budget: &mut Budget,
) -> Result<(), Failure> {
    // Building and sorting the graph takes a few passes over every access.
    budget.spend(4 * EDGE * log.steps.len())?;

    let mut polygraph = Polygraph::new(log, versions, graph, accesses, isolation, order);
    let result = decide(&mut polygraph, budget);
    result.map_err(|failure| failure.map(|cycles| prove(&polygraph, versions, cycles)))
}

/// Alternates between pruning and searching until one of them decides the polygraph.
///
/// Pruning covers the whole history evenly and gives short proofs, but a wide window is expensive
/// and the search rarely needs one. The window therefore grows only after a search has used up its
/// share of the budget without a result. The next search resumes from the topological order that
/// was reached so far.
fn decide(polygraph: &mut Polygraph, budget: &mut Budget) -> Result<(), Failure<Refutation>> {
    polygraph.sort()?;

    for window in WINDOWS {
        let pruned = budget.limited(budget.0 / 2, |budget| {
            prune::prune(polygraph, window, budget)
        });

        // Stop only if pruning has refuted the model. Pruning cannot prove that the model holds,
        // and the search can continue even if pruning ran out of budget.
        if let Err(Failure::Refuted(_)) = pruned {
            return pruned;
        }

        match budget.limited(budget.0 / 2, |budget| solve::solve(polygraph, budget)) {
            Err(Failure::Exhausted) => {}
            decided => return decided,
        }
    }
    solve::solve(polygraph, budget)
}

/// Converts the `cycles` of a refutation to a proof.
///
/// A cycle may rely on write orders that pruning inferred. While the budget for explanations lasts,
/// each such order gets a case of its own, which shows that the opposite order leads to a cycle.
fn prove(polygraph: &Polygraph, versions: &Versions, mut cycles: Refutation) -> Proof {
    let dag = &polygraph.dag;
    let mut explained = FxHashSet::default();
    let visited_edges = Cell::new(0);

    // The new cycles may rest on further inferred orders, so they join the queue.
    let mut next = 0;
    while next < cycles.len() && visited_edges.get() < EXPLANATION_BUDGET {
        for link in cycles[next].clone() {
            let Label::Assumed(order) = link.label else {
                continue;
            };

            // Tell an order that pruning inferred from one that the search guessed. Only the edges
            // of the former are still in the graph.
            let is_inferred = link.index < dag.edge_count();
            if is_inferred && explained.insert(order) {
                // Pruning inferred the order from the edges that were added before this link.
                let known_edges = link.index;
                let cycle = refute(polygraph, order.opposite(), known_edges, &visited_edges);
                cycles.push(cycle);
            }
        }
        next += 1;
    }

    // A case may rest on those that were added after it, so the proof lists them in reverse.
    cycles
        .iter()
        .rev()
        .map(|cycle| Case::new(dag, versions, cycle))
        .collect()
}

/// Returns the cycle that made pruning discard `order`, among the first `known` edges.
fn refute(
    polygraph: &Polygraph,
    order: WriteOrder,
    known: usize,
    visited_edges: &Cell<usize>,
) -> Vec<Link> {
    let dag = &polygraph.dag;
    polygraph
        .edges(order)
        .filter_map(|(from, to)| {
            let mut cycle = dag.path(to, from, |edge| {
                visited_edges.set(visited_edges.get() + 1);
                edge.index < known && dag.position(edge.to) <= dag.position(from)
            })?;
            cycle.push(Link {
                from,
                to,
                label: Label::Assumed(order),
                index: dag.edge_count(),
            });
            Some(cycle)
        })
        .min_by_key(Vec::len)
        .expect("pruning found such a cycle")
}
