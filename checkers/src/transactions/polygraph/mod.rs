//! Checks serializability, snapshot isolation and prefix consistency with a polygraph.
//!
//! The cycle search only uses the write orders that a history shows. A polygraph (Papadimitriou
//! 1979) adds a choice for every other pair of writes to a key: either may come first, and each
//! alternative implies edges. The model holds if some choice leaves the graph acyclic. Deciding
//! this is NP-complete. As in Cobra (Tan et al. 2020) and PolySI (Huang et al. 2023), [`prune`]
//! first discards alternatives that close a cycle, and [`solve`] then backtracks over the rest.
//!
//! Snapshot isolation and prefix consistency split a transaction into a begin event, which reads,
//! and a commit event, which writes. For serializability both are one node. If version A precedes
//! version B:
//!
//! ```text
//!   commit(A) ─────────────────────► begin(B)     the writers do not overlap (except in prefix)
//!   begin(reader of A) ─► release(A) ─► commit(B)    A's readers do not see B
//! ```

mod prune;
mod solve;
#[cfg(test)]
mod tests;

use std::cell::Cell;

use rustc_hash::FxHashSet;

use crate::value_table::ValueId;

use super::accesses::Accesses;
use super::budget::{Budget, EDGE};
use super::dag::{Dag, Label, Link, Node, WriteOrder};
use super::graph::{Graph, kind};
use super::log::TransactionLog;
use super::proof::{Case, Failure, Proof};
use super::versions::{NO_TRANSACTION, VersionId, Versions};

/// The window sizes for pruning, in nodes.
const WINDOWS: [usize; 2] = [256, 16_384];

/// The number of edges that may be visited to explain the write orders that pruning inferred.
const EXPLANATION_BUDGET: usize = 20_000_000;

/// A model that a polygraph can express.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Isolation {
    Prefix,
    Snapshot,
    Serializable,
}

/// The nodes that delimit the lifetime of one version. Each has a path to the next, or equals it.
#[derive(Clone, Copy, Debug, Default)]
struct Lifetime {
    key: ValueId,
    /// The graph node that must follow the commit of every earlier version.
    begin: Node,
    commit: Node,
    /// The graph node that follows every reader and must precede the commit of every later version.
    release: Node,
}

struct Polygraph {
    dag: Dag,
    /// The lifetime of each version in `unordered`, indexed by version.
    lifetimes: Vec<Lifetime>,
    /// The versions whose order is to be chosen.
    unordered: Vec<VersionId>,
}

/// Cycles that together cover every order of the writes that pruning left open.
type Refutation = Vec<Vec<Link>>;

/// Checks a history that satisfies read committed and has no internal anomalies.
///
/// `order` is [`kind::PROCESS`], [`kind::REALTIME`] or 0.
pub(super) fn check(
    log: &TransactionLog,
    versions: &Versions,
    graph: &Graph,
    accesses: &Accesses,
    (isolation, order): (Isolation, u16),
    budget: &mut Budget,
) -> Result<(), Failure> {
    // Building and sorting the graph takes a few passes over every access.
    budget.spend(4 * EDGE * log.steps.len())?;
    let mut polygraph = Polygraph::new(log, versions, graph, accesses, isolation, order);
    polygraph.decide(budget).map_err(|failure| match failure {
        Failure::Refuted(cycles) => Failure::Refuted(polygraph.prove(versions, cycles)),
        Failure::Exhausted => Failure::Exhausted,
    })
}

impl Polygraph {
    fn new(
        log: &TransactionLog,
        versions: &Versions,
        graph: &Graph,
        accesses: &Accesses,
        isolation: Isolation,
        order: u16,
    ) -> Polygraph {
        // The nodes of `graph` keep their numbers, with a transaction's node as its commit.
        // The search starts from the order in real time, which is usually close to a solution.
        let (mut dag, mut times) = (Dag::default(), Vec::new());
        for node in 0..graph.nodes {
            let transaction = log.transactions.get(node as usize);
            dag.add_node(transaction.map_or(NO_TRANSACTION, |_| node));
            times.push(transaction.map_or(u32::MAX, |transaction| transaction.completed));
        }
        // A transaction without reads can begin at its commit.
        let mut begins: Vec<Node> = (0..graph.nodes).collect();
        for read in &accesses.reads {
            let commit = read.transaction;
            if isolation != Isolation::Serializable && begins[commit as usize] == commit {
                begins[commit as usize] = dag.add_node(commit);
                times.push(log.transactions[commit as usize].invoked);
                dag.add_edge(begins[commit as usize], commit, Label::CONTINUATION);
            }
        }
        let begin = |node: Node| begins[node as usize];
        let write_begin = |node| match isolation {
            Isolation::Prefix => node,
            _ => begin(node),
        };
        for edge in &graph.edges {
            let (from, to) = match edge.kind {
                kind::WW | kind::WW_INDETERMINATE => (edge.from, write_begin(edge.to)),
                kind::RW | kind::CONTINUATION => (begin(edge.from), edge.to),
                kind if kind == order => (edge.from, begin(edge.to)),
                _ => continue,
            };
            dag.add_edge(from, to, Label::Known(edge.kind, edge.version));
        }

        let mut lifetimes = vec![Lifetime::default(); versions.list.len()];
        let mut unordered = Vec::new();
        for write in accesses.writes() {
            lifetimes[write.version as usize] = Lifetime {
                key: write.key,
                begin: write_begin(write.transaction),
                commit: write.transaction,
                release: write.transaction,
            };
            if versions.index(write.version).is_none() {
                unordered.push(write.version);
            }
        }
        let reads =
            (accesses.reads.iter()).filter(|read| versions.writer(read.version) != NO_TRANSACTION);
        // In a serial order, a reader that overwrites a version is its last reader. The known
        // anti-dependencies already lead there from the other readers.
        for read in reads
            .clone()
            .filter(|_| isolation == Isolation::Serializable)
        {
            if accesses.written(read.transaction, read.key).is_some() {
                lifetimes[read.version as usize].release = read.transaction;
            }
        }
        for read in reads {
            let (writer, reader) = (versions.writer(read.version), begin(read.transaction));
            dag.add_edge(writer, reader, Label::Known(kind::WR, read.version));
            if versions.index(read.version).is_some() {
                continue;
            }
            let release = &mut lifetimes[read.version as usize].release;
            if *release == writer {
                *release = dag.add_node(NO_TRANSACTION);
                times.push(0);
                dag.add_edge(writer, *release, Label::CONTINUATION);
            }
            if dag.transaction(*release) == NO_TRANSACTION {
                dag.add_edge(reader, *release, Label::CONTINUATION);
                times[*release as usize] = times[*release as usize].max(times[reader as usize]);
            }
        }
        dag.prefer(|node| times[node as usize]);
        Polygraph {
            dag,
            lifetimes,
            unordered,
        }
    }

    /// Returns the edges that a write order implies, without redundant ones.
    fn edges(&self, (earlier, later): WriteOrder) -> impl Iterator<Item = (Node, Node)> + use<> {
        let (a, b) = (
            self.lifetimes[earlier as usize],
            self.lifetimes[later as usize],
        );
        let writers = (a.release == a.commit || b.begin != b.commit).then_some((a.commit, b.begin));
        let readers =
            (a.release != a.commit && a.release != b.commit).then_some((a.release, b.commit));
        writers.into_iter().chain(readers)
    }

    /// Alternates between pruning and searching until one of them decides the polygraph.
    ///
    /// Pruning covers the whole history evenly and gives short proofs, but a wide window is
    /// expensive and the search rarely needs one. So the window only grows when the search has
    /// used up its turn. The next turn resumes from the order that the last one left.
    fn decide(&mut self, budget: &mut Budget) -> Result<(), Failure<Refutation>> {
        self.sort()?;
        for window in WINDOWS {
            let pruned = budget.limited(budget.0 / 2, |budget| prune::prune(self, window, budget));
            if let Err(Failure::Refuted(_)) = pruned {
                return pruned;
            }
            match budget.limited(budget.0 / 2, |budget| solve::solve(self, budget)) {
                Err(Failure::Exhausted) => {}
                decided => return decided,
            }
        }
        solve::solve(self, budget)
    }

    fn sort(&mut self) -> Result<(), Failure<Refutation>> {
        (self.dag.sort()).map_err(|cycle| Failure::Refuted(vec![cycle]))
    }

    /// Completes a refutation with a case for each write order that pruning inferred for it.
    fn prove(&self, versions: &Versions, mut cycles: Refutation) -> Proof {
        let mut explained = FxHashSet::default();
        let work = Cell::new(0);
        let mut next = 0;
        while next < cycles.len() && work.get() < EXPLANATION_BUDGET {
            for link in cycles[next].clone() {
                if let Label::Assumed(order) = link.label
                    && link.index < self.dag.edge_count()
                    && explained.insert(order)
                {
                    cycles.push(self.refute_opposite(order, link.index, &work));
                }
            }
            next += 1;
        }
        let cases = cycles.iter().rev();
        cases
            .map(|cycle| Case::new(&self.dag, versions, cycle))
            .collect()
    }

    /// Returns the cycle that made pruning infer `order`, among the first `known` edges.
    fn refute_opposite(&self, order: WriteOrder, known: usize, work: &Cell<usize>) -> Vec<Link> {
        let opposite = (order.1, order.0);
        let cycles = self.edges(opposite).filter_map(|(from, to)| {
            let mut cycle = self.dag.path(to, from, |edge| {
                work.set(work.get() + 1);
                edge.index < known && self.dag.position(edge.to) <= self.dag.position(from)
            })?;
            cycle.push(Link {
                from,
                to,
                label: Label::Assumed(opposite),
                index: usize::MAX,
            });
            Some(cycle)
        });
        (cycles.min_by_key(Vec::len)).expect("pruning found such a cycle")
    }
}
