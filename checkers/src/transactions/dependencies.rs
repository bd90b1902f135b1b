//! Builds the graph of direct dependencies between transactions (Adya, 1999).
//!
//! The writer of a version precedes its readers (wr) and the writer of the next version (ww). A
//! reader of a version precedes the writer of the next version (rw). The graph also has edges for
//! process order and real time, which only some models respect.
//!
//! Real time takes a linear number of edges. Each completion leads to an auxiliary barrier node,
//! and each barrier leads to the next barrier and to the transactions invoked in between:
//!
//! ```text
//!   T1 ok ─┐        ┌─► T4 invoked
//!   T2 ok ─┴─► ● ───┴─► T5 invoked
//!              └─► ● ─► T6 …
//! ```

use crate::history::Outcome;

use super::graph::{Edge, Graph, kind};
use super::log::{DataType, NEVER, TransactionLog};
use super::versions::{NO_TRANSACTION, UNKNOWN, VersionId, Versions};

/// A dependency graph under construction.
pub(super) struct Builder<'a> {
    pub log: &'a TransactionLog,
    pub versions: &'a Versions,
    edges: Vec<Edge>,
    /// The number of nodes so far, including auxiliary nodes.
    pub nodes: u32,
}

/// Builds the dependency graph of all transactions that did not fail.
pub(super) fn build_graph(log: &TransactionLog, versions: &Versions) -> Graph {
    let nodes = u32::try_from(log.transactions.len()).expect("fewer than 2^32 transactions");
    let edges = Vec::with_capacity(2 * log.steps.len() + 3 * log.transactions.len());
    let mut builder = Builder {
        log,
        versions,
        edges,
        nodes,
    };
    let readers = builder.add_read_edges();
    builder.add_write_edges(&readers);
    if log.data == DataType::Registers {
        builder.infer_from_time(&readers);
        builder.infer_from_processes(&readers);
    }
    builder.add_process_edges();
    builder.add_realtime_edges();
    Graph::new(nodes, builder.nodes, builder.edges)
}

impl Builder<'_> {
    pub(crate) fn add_edge(&mut self, from: u32, to: u32, kind: u16, version: VersionId) {
        if from != to {
            self.edges.push(Edge {
                from,
                to,
                kind,
                version,
            });
        }
    }

    fn add_node(&mut self) -> u32 {
        self.nodes += 1;
        self.nodes - 1
    }

    /// Adds the wr edges. Returns the sorted pairs of a version and a transaction that read it.
    fn add_read_edges(&mut self) -> Vec<(VersionId, u32)> {
        let mut readers = Vec::new();
        for reader in 0..self.log.transactions.len() {
            for step in self.log.steps_of(reader) {
                let version = self
                    .versions
                    .effective(self.log, self.versions.by_step[step]);
                if self.log.steps[step].is_write || version == UNKNOWN {
                    continue;
                }
                readers.push((version, reader as u32));
                let writer = self.versions.list[version as usize].writer;
                if writer != NO_TRANSACTION {
                    self.add_edge(writer, reader as u32, kind::WR, version);
                }
            }
        }
        readers.sort_unstable();
        readers.dedup();
        readers
    }

    /// Adds the ww and rw edges: from the writer and readers of each version to the next writers.
    fn add_write_edges(&mut self, readers: &[(VersionId, u32)]) {
        let versions = self.versions;
        // Pairs of a version and a direct successor.
        let mut next: Vec<(VersionId, VersionId)> = (versions.predecessor.iter().zip(0..))
            .filter(|&(&before, version)| {
                before != UNKNOWN && !versions.is_aborted(self.log, version)
            })
            .map(|(&before, version)| (before, version))
            .collect();
        next.sort_unstable();
        let mut readers = readers;
        for group in next.chunk_by(|a, b| a.0 == b.0) {
            let before = group[0].0;
            let writer = versions.list[before as usize].writer;
            if writer != NO_TRANSACTION {
                for &(_, version) in group {
                    let next = versions.list[version as usize];
                    let kind = if next.indeterminate {
                        kind::WW_INDETERMINATE
                    } else {
                        kind::WW
                    };
                    self.add_edge(writer, next.writer, kind, version);
                }
            }
            readers = &readers[readers.partition_point(|&(version, _)| version < before)..];
            let count = readers.partition_point(|&(version, _)| version == before);
            self.add_anti_dependencies(&readers[..count], group);
        }
    }

    /// Adds rw edges from each of `readers` to each writer in `next` other than the reader itself.
    ///
    /// To keep the number of edges linear, large groups go through two rows of auxiliary nodes:
    ///
    /// ```text
    ///   pure reader ──► ● ──► ● ──► ●      Each node leads to its writer and to the next node.
    ///                   ▼     ▼     ▼
    ///                   W1    W2    W3     If W2 is also a reader, it enters the upper row at W3
    ///                   ▲     ▲     ▲      and the lower row at W1.
    ///                   ● ◄── ● ◄── ●
    /// ```
    fn add_anti_dependencies(
        &mut self,
        readers: &[(VersionId, u32)],
        next: &[(VersionId, VersionId)],
    ) {
        let writer = |&(_, version): &(VersionId, VersionId)| {
            (self.versions.list[version as usize].writer, version)
        };
        if readers.len().min(next.len()) <= 2 {
            let writers: Vec<(u32, VersionId)> = next.iter().map(writer).collect();
            for &(_, reader) in readers {
                for &(writer, version) in &writers {
                    self.add_edge(reader, writer, kind::RW, version);
                }
            }
            return;
        }
        let mut writers: Vec<(u32, VersionId)> = next.iter().map(writer).collect();
        writers.sort_unstable();
        writers.dedup_by_key(|(writer, _)| *writer);
        let first = self.nodes;
        let count = writers.len() as u32;
        self.nodes += 2 * count;
        let (up, down) = (|index| first + index, |index| first + count + index);
        for (index, &(writer, version)) in (0..).zip(&writers) {
            self.add_edge(up(index), writer, kind::CONTINUATION, version);
            self.add_edge(down(index), writer, kind::CONTINUATION, version);
            if index > 0 {
                self.add_edge(up(index - 1), up(index), kind::CONTINUATION, version);
                self.add_edge(down(index), down(index - 1), kind::CONTINUATION, version);
            }
        }
        for &(version, reader) in readers {
            match writers.binary_search_by_key(&reader, |&(writer, _)| writer) {
                Err(_) => self.add_edge(reader, up(0), kind::RW, version),
                Ok(own_index) => {
                    let own_index = own_index as u32;
                    if own_index + 1 < count {
                        self.add_edge(reader, up(own_index + 1), kind::RW, version);
                    }
                    if own_index > 0 {
                        self.add_edge(reader, down(own_index - 1), kind::RW, version);
                    }
                }
            }
        }
    }

    /// Adds an edge from each transaction to the next transaction of its process.
    fn add_process_edges(&mut self) {
        let mut order: Vec<(u64, u32)> = (self.log.transactions.iter().zip(0..))
            .filter(|(transaction, _)| transaction.outcome != Outcome::Fail)
            .map(|(transaction, index)| (transaction.process, index))
            .collect();
        order.sort_unstable();
        for session in order.chunk_by(|a, b| a.0 == b.0) {
            // An indeterminate transaction may take effect later, so it precedes nothing.
            let mut last_ok = None;
            for &(_, transaction) in session {
                if let Some(previous) = last_ok {
                    self.add_edge(previous, transaction, kind::PROCESS, UNKNOWN);
                }
                if self.log.transactions[transaction as usize].completed != NEVER {
                    last_ok = Some(transaction);
                }
            }
        }
    }

    /// Adds the real-time order, through barrier nodes.
    fn add_realtime_edges(&mut self) {
        let transactions = self.log.transactions.iter().zip(0..);
        let not_failed =
            transactions.filter(|(transaction, _)| transaction.outcome != Outcome::Fail);
        // Each event is a position, `true` for an invocation, and a transaction.
        let mut events: Vec<(u32, bool, u32)> = Vec::with_capacity(2 * self.log.transactions.len());
        for (transaction, index) in not_failed {
            events.push((transaction.invoked, true, index));
            if transaction.completed != NEVER {
                events.push((transaction.completed, false, index));
            }
        }
        events.sort_unstable();
        let mut barrier = None;
        let mut needs_barrier = true;
        for (_, is_invocation, transaction) in events {
            match (is_invocation, barrier) {
                (true, None) => {}
                (true, Some(barrier)) => {
                    self.add_edge(barrier, transaction, kind::REALTIME, UNKNOWN);
                    needs_barrier = true;
                }
                (false, before) => {
                    if std::mem::take(&mut needs_barrier) {
                        let next = self.add_node();
                        if let Some(before) = before {
                            self.add_edge(before, next, kind::REALTIME, UNKNOWN);
                        }
                        barrier = Some(next);
                    }
                    let barrier = barrier.expect("the first completion creates a barrier");
                    self.add_edge(transaction, barrier, kind::REALTIME, UNKNOWN);
                }
            }
        }
    }
}
