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

use crate::value_table::ValueId;

use super::accesses::{Access, Accesses};
use super::budget::{Budget, EDGE, RECORD};
use super::dag::{Dag, Label, Node, WriteOrder};
use super::graph::{Graph, kind};
use super::log::{DataType, TransactionLog};
use super::proof::{Case, Failure};
use super::reachability::{Site, sweep};
use super::search::CycleStep;
use super::versions::{NO_TRANSACTION, UNKNOWN, VersionId, Versions};

/// The first window of the causal check, in nodes, and the factor by which it grows.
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

/// Checks a history that satisfies read committed and has no internal anomalies.
pub(super) fn check(
    log: &TransactionLog,
    versions: &Versions,
    graph: &Graph,
    accesses: &Accesses,
    visibility: Visibility,
    budget: &mut Budget,
) -> Result<(), Failure> {
    budget.spend(2 * EDGE * log.steps.len())?;
    let sessions = match visibility {
        Visibility::Causal { sessions: true } => kind::PROCESS,
        _ => 0,
    };
    let mut saturation = Saturation {
        log,
        versions,
        accesses,
        commits: select(
            graph,
            kind::WW | kind::WW_INDETERMINATE | kind::WR | sessions,
        ),
        reasons: FxHashMap::default(),
    };
    (saturation.commits).prefer(|node| log.transactions[node as usize].completed);
    let mut result = saturation.add_direct(visibility, budget);
    let mut causality = Dag::default();
    if result.is_ok() && matches!(visibility, Visibility::Causal { .. }) {
        budget.spend(2 * RECORD * (log.transactions.len() + accesses.reads.len()))?;
        causality = saturation.causality(select(graph, sessions));
        result = saturation.add_transitive(&causality, budget);
    }
    result.map_err(|failure| match failure {
        Failure::Refuted(conflict) => Failure::Refuted(saturation.prove(conflict, &causality)),
        Failure::Exhausted => Failure::Exhausted,
    })
}

/// Returns the transactions of `graph` with its edges of these `kinds`.
fn select(graph: &Graph, kinds: u16) -> Dag {
    let mut dag = Dag::default();
    for transaction in 0..graph.transactions {
        dag.add_node(transaction);
    }
    for edge in graph.edges.iter().filter(|edge| edge.kind & kinds != 0) {
        dag.add_edge(edge.from, edge.to, Label::Known(edge.kind, edge.version));
    }
    dag
}

impl Saturation<'_> {
    /// Orders a visible write before the version that was read.
    fn require(
        &mut self,
        reason: Superseded,
        budget: &mut Budget,
    ) -> Result<(), Failure<Conflict>> {
        let (write, read) = (reason.write, reason.read.version);
        let (earlier, later) = (self.versions.writer(write), self.versions.writer(read));
        let stale = Err(Failure::Refuted(Conflict::Stale(reason)));
        if later == NO_TRANSACTION {
            return stale;
        }
        if self.log.data == DataType::Lists {
            let contained = (self.versions.index(write))
                .is_some_and(|index| Some(index) <= self.versions.index(read));
            return if contained { Ok(()) } else { stale };
        }
        if earlier != later && !self.reasons.contains_key(&(write, read)) {
            budget.spend(4 * RECORD)?;
            self.reasons.insert((write, read), reason);
            (self.commits).add_edge(earlier, later, Label::Assumed((write, read)));
        }
        Ok(())
    }

    fn ensure_acyclic(&mut self) -> Result<(), Failure<Conflict>> {
        self.commits.sort().map_err(|cycle| {
            let case = Case::new(&self.commits, self.versions, &cycle);
            Failure::Refuted(Conflict::Cycle(case))
        })
    }

    /// Applies the axiom to the transactions that each reader observed directly.
    fn add_direct(
        &mut self,
        visibility: Visibility,
        budget: &mut Budget,
    ) -> Result<(), Failure<Conflict>> {
        let (versions, accesses) = (self.versions, self.accesses);
        let is_list = self.log.data == DataType::Lists;
        let mut last_observer = vec![NO_TRANSACTION; self.log.transactions.len()];
        let mut by_key = Vec::new();
        for reads in (accesses.reads).chunk_by(|a, b| a.transaction == b.transaction) {
            // One read cannot contradict itself.
            if reads.len() < 2 {
                continue;
            }
            by_key.clear();
            by_key.extend(reads.iter().enumerate().map(|(i, read)| (read.key, i)));
            by_key.sort_unstable();
            // Of consecutive reads of one version, the last sees the most.
            by_key.dedup_by(|next, kept| {
                let is_repeat = reads[next.1].version == reads[kept.1].version;
                kept.1 = if is_repeat { next.1 } else { kept.1 };
                is_repeat
            });
            for (index, read) in reads.iter().enumerate() {
                let first_affected = match visibility {
                    Visibility::EarlierReads => index + 1,
                    _ => 0,
                };
                let observed = successors(Some(read.version), |&version| {
                    Some(versions.predecessor[version as usize])
                        .filter(|&id| is_list && id != UNKNOWN)
                });
                for observed in observed {
                    let writer = versions.writer(observed);
                    if writer == NO_TRANSACTION
                        || last_observer[writer as usize] == read.transaction
                    {
                        continue;
                    }
                    last_observer[writer as usize] = read.transaction;
                    for (key, write) in overlap(accesses, writer, &by_key) {
                        // The first affected read may be of this write. Reads after the second
                        // follow by transitivity, because they see the writers of earlier ones.
                        let first = by_key.partition_point(|&entry| entry < (key, first_affected));
                        for &(_, affected) in by_key[first..]
                            .iter()
                            .take(2)
                            .filter(|entry| entry.0 == key)
                        {
                            let reason = Superseded {
                                write,
                                read: reads[affected],
                                observed: Some(observed),
                            };
                            self.require(reason, budget)?;
                        }
                    }
                    budget.spend(EDGE * accesses.writes_of(writer).len().min(reads.len()))?;
                }
            }
        }
        self.ensure_acyclic()
    }

    /// Adds the reads to a graph of the session order, which gives the happens-before relation.
    fn causality(&self, mut dag: Dag) -> Dag {
        let versions = self.versions;
        // The node that a reader of each version depends on. For lists it is an auxiliary node
        // that follows every appender so far.
        let mut sources: Vec<Node> = versions.list.iter().map(|version| version.writer).collect();
        let listed =
            || (0..versions.list.len() as VersionId).filter(|&id| versions.index(id).is_some());
        for version in listed() {
            sources[version as usize] = dag.add_node(NO_TRANSACTION);
        }
        for version in listed() {
            let node = sources[version as usize];
            dag.add_edge(
                versions.writer(version),
                node,
                Label::Known(kind::WR, version),
            );
            let previous = sources[versions.predecessor[version as usize] as usize];
            if previous != NO_TRANSACTION {
                dag.add_edge(previous, node, Label::CONTINUATION);
            }
        }
        for read in &self.accesses.reads {
            let label = match self.log.data {
                DataType::Lists => Label::CONTINUATION,
                DataType::Registers => Label::Known(kind::WR, read.version),
            };
            if sources[read.version as usize] != NO_TRANSACTION {
                dag.add_edge(sources[read.version as usize], read.transaction, label);
            }
        }
        let transactions = &self.log.transactions;
        dag.prefer(|node| {
            (transactions.get(node as usize)).map_or(u32::MAX, |transaction| transaction.completed)
        });
        dag.sort()
            .expect("the commit order contains happens-before");
        dag
    }

    /// Applies the axiom to every transaction that happens before a reader.
    fn add_transitive(&mut self, dag: &Dag, budget: &mut Budget) -> Result<(), Failure<Conflict>> {
        let site = |access: &Access| Site {
            nodes: [access.transaction],
            key: access.key,
            version: access.version,
        };
        let mut writes: Vec<_> = self.accesses.writes().iter().map(site).collect();
        let mut reads: Vec<_> = self.accesses.reads.iter().map(site).collect();
        let mut window = WINDOW;
        loop {
            budget.spend(2 * EDGE * (dag.node_count() + dag.edge_count()))?;
            let swept = sweep(
                dag,
                &mut writes,
                &mut reads,
                window,
                budget,
                |block, site, same_key, budget| {
                    let read = Access {
                        transaction: site.nodes[0],
                        key: site.key,
                        version: site.version,
                    };
                    let mut visible = same_key & block.reaching(read.transaction)[0];
                    // Writes that happen before an ordered write need no edge of their own.
                    if self.versions.writer(read.version) != NO_TRANSACTION {
                        visible &= !block.reaching(self.versions.writer(read.version))[0];
                    }
                    while let Some(write) = block.pop(&mut visible) {
                        if write.nodes[0] != read.transaction {
                            visible &= !block.reaching(write.nodes[0])[0];
                            let reason = Superseded {
                                write: write.version,
                                read,
                                observed: None,
                            };
                            budget.spend(4 * EDGE)?;
                            self.require(reason, budget)?;
                        }
                    }
                    Ok(())
                },
            );
            if !matches!(swept, Err(Failure::Refuted(_))) {
                self.ensure_acyclic()?;
            }
            if swept? {
                return Ok(());
            }
            window = window.saturating_mul(GROWTH);
        }
    }

    fn prove(&self, conflict: Conflict, causality: &Dag) -> Vec<Case> {
        match conflict {
            Conflict::Stale(reason) => vec![self.stale_read(reason, causality)],
            Conflict::Cycle(cycle) => {
                let reversed = cycle.assumptions.iter().map(|&(write, read)| Case {
                    assumptions: vec![(read, write)],
                    ..self.stale_read(self.reasons[&(write, read)], causality)
                });
                reversed.chain([cycle.clone()]).collect()
            }
        }
    }

    /// Returns the cycle that arises if the version that was read precedes the visible write.
    fn stale_read(&self, reason: Superseded, causality: &Dag) -> Case {
        let (writer, reader) = (self.versions.writer(reason.write), reason.read.transaction);
        let step = |from, to, kind, version| CycleStep {
            from,
            to,
            kind,
            version,
        };
        let mut cycle = match reason.observed {
            Some(version) => vec![step(writer, reader, kind::WR, version)],
            None => {
                let bound = causality.position(reader);
                let path =
                    causality.path(writer, reader, |edge| causality.position(edge.to) <= bound);
                let path = path.expect("the writer happens before the reader");
                Case::new(causality, self.versions, &path).cycle
            }
        };
        cycle.push(step(reader, writer, kind::RW, reason.write));
        Case {
            assumptions: Vec::new(),
            cycle,
        }
    }
}

/// Returns the keys and versions that `writer` installed, at least those that occur in `reads`.
/// Iterates over the smaller side, which gives AWDIT's O(n^1.5) bound.
fn overlap(
    accesses: &Accesses,
    writer: u32,
    reads: &[(ValueId, usize)],
) -> Vec<(ValueId, VersionId)> {
    let writes = accesses.writes_of(writer);
    if writes.len() <= reads.len() {
        return writes
            .iter()
            .map(|write| (write.key, write.version))
            .collect();
    }
    let written = |&(key, _): &(ValueId, usize)| Some((key, accesses.written(writer, key)?));
    reads.iter().filter_map(written).collect()
}
