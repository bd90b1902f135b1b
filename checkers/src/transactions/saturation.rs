//! Checks monotonic atomic view, read atomic and causal consistency in polynomial time.
//!
//! The three models share one axiom (Biswas and Enea 2019): if a transaction reads a key from
//! T1, and T2 also writes that key and is visible to the read, then T2 commits before T1. They
//! differ in what is visible. Visibility does not depend on the commit order, so one pass adds
//! every such edge, and the model holds if the saturated graph is acyclic (Møldrup and
//! Pavlogiannis, "AWDIT", 2025).
//!
//! A read of a list observes every transaction that appended to it, not only the last one.

use std::iter::successors;

use rustc_hash::FxHashMap;

use super::accesses::{Access, Accesses};
use super::budget::{Budget, EDGE, RECORD};
use super::dag::{Dag, Label, Node, WriteOrder};
use super::edge::{Edge, EdgeKind, EdgeKinds};
use super::graph::Graph;
use super::log::{DataType, NEVER, TransactionId, TransactionLog};
use super::proof::{Case, Failure, Proof};
use super::reachability::{Bits, Block, Coverage, Site, sweep};
use super::versions::{VersionId, Versions};
use crate::value_table::ValueId;

/// The causal check follows only paths that span a *window* of nodes in the topological order.
/// These are the size of the first window, and the factor by which it grows in each pass.
const WINDOW: usize = 1024;
const GROWTH: usize = 32;

/// The transactions that are visible to a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Visibility {
    /// Those that the same transaction observed in an earlier read.
    EarlierReads,
    /// Those that the same transaction observed in any read.
    AllReads,
    /// Those that precede it through a chain of reads and, optionally, session order.
    Causal { sessions: bool },
}

/// A write that is visible to a read which returned another version.
#[derive(Clone, Copy)]
struct Superseded {
    write: VersionId,
    read: Access,
    /// The version through which the reader observed the writer directly, if it did.
    observed: Option<VersionId>,
}

struct Saturation<'a> {
    log: &'a TransactionLog,
    versions: &'a Versions,
    accesses: &'a Accesses,
    /// The constraints on the commit order. Node `t` is transaction `t`.
    commits: Dag,
    /// The reason for each inferred edge of `commits`.
    reasons: FxHashMap<WriteOrder, Superseded>,
}

/// A contradiction, before it is turned into a proof.
enum Conflict {
    /// The read returned a version that is known to be older than the visible write.
    Stale(Superseded),
    /// The constraints on the commit order form this cycle.
    Cycle(Case),
}

/// The key of a read, and its index among the reads of its transaction. Sorts by key.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct KeyedRead {
    key: ValueId,
    index: usize,
}

/// The reads with which one transaction observed an initial version or another transaction's write.
#[derive(Default)]
struct Reader<'a> {
    /// The reads, in program order.
    reads: &'a [Access],
    /// The reads that have to be checked, sorted.
    by_key: Vec<KeyedRead>,
}

impl<'a> Reader<'a> {
    /// Switches to another transaction, and keeps the allocation.
    fn reset(&mut self, reads: &'a [Access]) {
        self.reads = reads;
        self.by_key.clear();
        self.by_key
            .extend(reads.iter().enumerate().map(|(index, read)| KeyedRead {
                key: read.key,
                index,
            }));
        self.by_key.sort_unstable();

        // Of consecutive reads of the same version, keep only the last. Every transaction that is
        // visible to an earlier read is visible to the last one too.
        self.by_key.dedup_by(|next, kept| {
            let is_repeat = reads[next.index].version == reads[kept.index].version;
            if is_repeat {
                kept.index = next.index;
            }
            is_repeat
        });
    }

    /// Returns the reads of `key` from index `first` on that a visible write constrains.
    ///
    /// Constraining the first read would suffice, but that read may have returned the visible write
    /// itself, so up to two reads are returned. The constraints on later reads follow by
    /// transitivity, because those reads see the writers of the earlier ones.
    fn affected(&self, key: ValueId, first: usize) -> impl Iterator<Item = Access> {
        let start = self
            .by_key
            .partition_point(|&read| read < KeyedRead { key, index: first });
        self.by_key[start..]
            .iter()
            .take(2)
            .filter(move |read| read.key == key)
            .map(|read| self.reads[read.index])
    }

    /// Returns the final writes of `writer` to the keys that this transaction read, and possibly
    /// its other final writes too. Iterates over the writes or the reads, whichever are fewer,
    /// which gives AWDIT's O(n^1.5) bound.
    fn overlap(&self, accesses: &Accesses, writer: TransactionId) -> Vec<Access> {
        let writes = accesses.writes_of(writer);
        if writes.len() <= self.by_key.len() {
            return writes.to_vec();
        }
        self.by_key
            .iter()
            .filter_map(|read| accesses.write_of(writer, read.key).copied())
            .collect()
    }
}

/// Checks that some commit order puts each write that is visible to a read before the version that
/// was read. The history must satisfy read committed, and have no internal anomalies.
pub(super) fn check(
    log: &TransactionLog,
    versions: &Versions,
    graph: &Graph,
    accesses: &Accesses,
    visibility: Visibility,
    budget: &mut Budget,
) -> Result<(), Failure> {
    budget.spend(2 * EDGE * log.steps.len())?;
    let session_order = match visibility {
        Visibility::Causal { sessions: true } => EdgeKind::Process.into(),
        _ => EdgeKinds::NONE,
    };

    let mut commits = subgraph(graph, EdgeKinds::COMMITTED | session_order);
    commits.prefer(|node| log.transaction(node).completed);
    let mut saturation = Saturation {
        log,
        versions,
        accesses,
        commits,
        reasons: FxHashMap::default(),
    };

    // Only the causal models need the happens-before relation.
    let mut causality = Dag::default();
    let mut result = saturation.order_observed_writes(visibility, budget);
    if result.is_ok() && matches!(visibility, Visibility::Causal { .. }) {
        budget.spend(2 * RECORD * (log.transactions.len() + accesses.reads.len()))?;
        causality = saturation.happens_before(subgraph(graph, session_order));
        result = saturation.order_causal_writes(&causality, budget);
    }

    result.map_err(|failure| failure.map(|conflict| saturation.prove(conflict, &causality)))
}

/// Returns the transactions of `graph` with its edges of these `kinds`.
fn subgraph(graph: &Graph, kinds: EdgeKinds) -> Dag {
    let mut dag = Dag::default();
    for transaction in 0..graph.transactions {
        dag.add_node(Some(transaction));
    }
    for edge in graph.edges.iter().filter(|edge| kinds.contains(edge.kind)) {
        dag.add_edge(edge.from, edge.to, Label::Known(edge.kind, edge.version));
    }
    dag
}

impl<'a> Saturation<'a> {
    /// Orders a visible write before the version that was read.
    ///
    /// Fails at once if the opposite order is known. A cycle through the new edge is found only
    /// later, by `ensure_acyclic`.
    fn require(
        &mut self,
        reason: Superseded,
        budget: &mut Budget,
    ) -> Result<(), Failure<Conflict>> {
        let order = WriteOrder {
            earlier: reason.write,
            later: reason.read.version,
        };
        let stale = Failure::Refuted(Conflict::Stale(reason));

        // No write precedes the initial version.
        let Some(later_writer) = self.versions[order.later].writer else {
            return Err(stale);
        };

        // The order of a list is known: the read has to contain the write.
        if self.log.data == DataType::Lists {
            let written = self.versions.list_index(order.earlier);
            let read = self.versions.list_index(order.later);
            let is_contained = written.is_some() && written <= read;
            return if is_contained { Ok(()) } else { Err(stale) };
        }

        let earlier_writer = self.versions.expect_writer(order.earlier);
        if earlier_writer != later_writer && !self.reasons.contains_key(&order) {
            budget.spend(4 * RECORD)?;
            self.reasons.insert(order, reason);
            self.commits
                .add_edge(earlier_writer, later_writer, Label::Assumed(order));
        }
        Ok(())
    }

    fn ensure_acyclic(&mut self) -> Result<(), Failure<Conflict>> {
        self.commits.sort().map_err(|cycle| {
            let case = Case::new(&self.commits, self.versions, &cycle);
            Failure::Refuted(Conflict::Cycle(case))
        })
    }

    /// For each transaction that a reader observed directly, orders its writes before the versions
    /// of the same keys that the reader read. Fails if that leaves no commit order.
    fn order_observed_writes(
        &mut self,
        visibility: Visibility,
        budget: &mut Budget,
    ) -> Result<(), Failure<Conflict>> {
        let mut last_observers = vec![None; self.log.transactions.len()];
        let mut reader = Reader::default();

        let by_transaction = self
            .accesses
            .reads
            .chunk_by(|a, b| a.transaction == b.transaction);
        for reads in by_transaction {
            // Skip a transaction with a single read, which cannot contradict itself.
            if reads.len() > 1 {
                reader.reset(reads);
                self.observe_writers(&reader, visibility, &mut last_observers, budget)?;
            }
        }
        self.ensure_acyclic()
    }

    /// Makes each transaction that `reader` read from visible to its reads.
    ///
    /// `last_observers` has, for each writer, the last transaction that observed it.
    fn observe_writers(
        &mut self,
        reader: &Reader,
        visibility: Visibility,
        last_observers: &mut [Option<TransactionId>],
        budget: &mut Budget,
    ) -> Result<(), Failure<Conflict>> {
        for (index, read) in reader.reads.iter().enumerate() {
            let first_affected = match visibility {
                Visibility::EarlierReads => index + 1,
                Visibility::AllReads | Visibility::Causal { .. } => 0,
            };

            for observed in self.observed_by(read) {
                let Some(writer) = self.versions[observed].writer else {
                    continue;
                };

                // Only the first observation of a writer matters, as it affects the most reads.
                let last_observer = last_observers[writer as usize].replace(read.transaction);
                if last_observer != Some(read.transaction) {
                    self.observe(reader, first_affected, observed, budget)?;
                }
            }
        }
        Ok(())
    }

    /// Returns the version that `read` returned and, for a list, all earlier ones.
    fn observed_by(&self, read: &Access) -> impl Iterator<Item = VersionId> + use<'a> {
        let versions = self.versions;
        let data = self.log.data;
        successors(Some(read.version), move |&version| match data {
            DataType::Lists => versions.predecessor(version),
            DataType::Registers => None,
        })
    }

    /// Makes the writer of `observed` visible to the reads of `reader` from `first_affected` on.
    fn observe(
        &mut self,
        reader: &Reader,
        first_affected: usize,
        observed: VersionId,
        budget: &mut Budget,
    ) -> Result<(), Failure<Conflict>> {
        let writer = self.versions.expect_writer(observed);
        for write in reader.overlap(self.accesses, writer) {
            for read in reader.affected(write.key, first_affected) {
                let reason = Superseded {
                    write: write.version,
                    read,
                    observed: Some(observed),
                };
                self.require(reason, budget)?;
            }
        }

        let compared = self
            .accesses
            .writes_of(writer)
            .len()
            .min(reader.reads.len());
        Ok(budget.spend(EDGE * compared)?)
    }

    /// Adds the reads to a graph of the session order, which gives the happens-before relation.
    fn happens_before(&self, mut dag: Dag) -> Dag {
        let sources = self.add_version_sources(&mut dag);
        for read in &self.accesses.reads {
            // For a list, the wr edges are those from the appenders to the auxiliary nodes.
            let label = match self.log.data {
                DataType::Lists => Label::CONTINUATION,
                DataType::Registers => Label::Known(EdgeKind::Wr, Some(read.version)),
            };
            if let Some(source) = sources[read.version.get()] {
                dag.add_edge(source, read.transaction, label);
            }
        }

        dag.prefer(|node| {
            let transaction = self.log.transactions.get(node as usize);
            transaction.map_or(NEVER, |transaction| transaction.completed)
        });
        dag.sort()
            .expect("the commit order contains happens-before");
        dag
    }

    /// Returns, for each version, the node of `dag` that its readers depend on.
    ///
    /// For a register, that is the writer. A read of a list depends on every appender so far, so
    /// each element gets an auxiliary node that follows its appender and the previous element.
    fn add_version_sources(&self, dag: &mut Dag) -> Vec<Option<Node>> {
        let versions = self.versions;
        let mut sources: Vec<Option<Node>> = versions
            .ids()
            .map(|version| versions[version].writer)
            .collect();
        for version in versions.listed() {
            sources[version.get()] = Some(dag.add_node(None));
        }

        for version in versions.listed() {
            let node = sources[version.get()].expect("each element has a node");
            let appender = versions.expect_writer(version);
            dag.add_edge(appender, node, Label::Known(EdgeKind::Wr, Some(version)));

            if let Some(predecessor) = versions.predecessor(version)
                && let Some(previous) = sources[predecessor.get()]
            {
                dag.add_edge(previous, node, Label::CONTINUATION);
            }
        }
        sources
    }

    /// Adds the write orders that causality requires: if a write happens before a read of its key,
    /// then the write must not be newer than the version that was read.
    ///
    /// Comparing every write with every read is quadratic, and most violations involve transactions
    /// that are close in time. Each pass therefore compares a write only with the reads in a window
    /// of the topological order, and the window grows until it covers them all.
    fn order_causal_writes(
        &mut self,
        causality: &Dag,
        budget: &mut Budget,
    ) -> Result<(), Failure<Conflict>> {
        // A transaction is a single node of `causality`.
        let mut writes: Vec<Site<1>> = self.accesses.writes.iter().map(site).collect();
        let mut reads: Vec<Site<1>> = self.accesses.reads.iter().map(site).collect();

        let mut window = WINDOW;
        loop {
            // Besides the sweep, a pass makes about two traversals of the graph.
            let graph_size = causality.node_count() + causality.edge_count();
            budget.spend(2 * EDGE * graph_size)?;

            let swept = sweep(
                causality,
                &mut writes,
                &mut reads,
                window,
                budget,
                |block, read, same_key, budget| self.require_visible(block, read, same_key, budget),
            );

            let coverage = match swept {
                Ok(coverage) => coverage,
                Err(refuted @ Failure::Refuted(_)) => return Err(refuted),
                Err(Failure::Exhausted) => {
                    // Before giving up, check whether the edges so far already form a cycle.
                    self.ensure_acyclic()?;
                    return Err(Failure::Exhausted);
                }
            };

            self.ensure_acyclic()?;
            if coverage == Coverage::Exhaustive {
                return Ok(());
            }
            window = window.saturating_mul(GROWTH);
        }
    }

    /// Requires the writes that are visible to `read` to precede the version that it returned.
    ///
    /// A write is visible if it happens before the read. `same_key` selects the writes in `block`
    /// that have the read's key.
    fn require_visible(
        &mut self,
        block: &Block<1>,
        read: Site<1>,
        same_key: Bits,
        budget: &mut Budget,
    ) -> Result<(), Failure<Conflict>> {
        let [reader] = read.nodes;
        let mut visible = same_key & block.ancestors(reader);

        // A write that happens before the version that was read is ordered already.
        if let Some(read_from) = self.versions[read.version].writer {
            visible &= !block.ancestors(read_from);
        }

        while let Some(write) = block.pop(&mut visible) {
            let [writer] = write.nodes;
            // A transaction counts as its own ancestor, but does not happen before itself.
            if writer == reader {
                continue;
            }

            // Skip the writes that happen before this one, because transitivity orders them too.
            visible &= !block.ancestors(writer);

            budget.spend(4 * EDGE)?;
            let reason = Superseded {
                write: write.version,
                read: Access {
                    transaction: reader,
                    key: read.key,
                    version: read.version,
                },
                observed: None,
            };
            self.require(reason, budget)?;
        }
        Ok(())
    }

    fn prove(&self, conflict: Conflict, causality: &Dag) -> Proof {
        let cycle = match conflict {
            Conflict::Stale(reason) => return vec![self.stale_read(reason, causality)],
            Conflict::Cycle(cycle) => cycle,
        };

        // The proof has one case for each assumption of the cycle, in which that assumption is
        // false and a read is stale. In the last case, all assumptions hold and form the cycle.
        let mut proof: Proof = cycle
            .assumptions
            .iter()
            .map(|order| Case {
                assumptions: vec![order.opposite()],
                ..self.stale_read(self.reasons[order], causality)
            })
            .collect();
        proof.push(cycle);
        proof
    }

    /// Returns the cycle that arises if the version that was read precedes the visible write: a
    /// path from the writer to the reader, and an rw edge back.
    fn stale_read(&self, reason: Superseded, causality: &Dag) -> Case {
        let writer = self.versions.expect_writer(reason.write);
        let reader = reason.read.transaction;

        let mut cycle = if reason.observed.is_some() {
            vec![Edge {
                from: writer,
                to: reader,
                kind: EdgeKind::Wr,
                version: reason.observed,
            }]
        } else {
            let bound = causality.position(reader);
            let path = causality
                .path(writer, reader, |edge| causality.position(edge.to) <= bound)
                .expect("the writer happens before the reader");
            Case::new(causality, self.versions, &path).cycle
        };

        cycle.push(Edge {
            from: reader,
            to: writer,
            kind: EdgeKind::Rw,
            version: Some(reason.write),
        });
        Case {
            assumptions: Vec::new(),
            cycle,
        }
    }
}

fn site(access: &Access) -> Site<1> {
    Site {
        nodes: [access.transaction],
        key: access.key,
        version: access.version,
    }
}
