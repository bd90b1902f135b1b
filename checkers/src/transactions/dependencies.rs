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

use super::edge::{Edge, EdgeKind};
use super::graph::Graph;
use super::log::{DataType, TransactionId, TransactionLog};
use super::versions::{VersionId, VersionRead, Versions};
use crate::history::Outcome;

/// If a version has at most this many readers, or at most this many writers of a next version, each
/// reader gets a direct edge to each writer. That takes no more room than going through auxiliary
/// nodes.
const MAX_DIRECT_GROUP: usize = 2;

/// A dependency graph under construction.
pub(super) struct Builder<'a> {
    pub log: &'a TransactionLog,
    pub versions: &'a Versions,
    edges: Vec<Edge>,
    /// The number of nodes so far, including auxiliary nodes.
    nodes: u32,
}

/// A version and its writer. Sorts by writer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Write {
    writer: TransactionId,
    version: VersionId,
}

/// The first node of each of two rows of consecutive auxiliary nodes.
struct AuxiliaryRows {
    upper: u32,
    lower: u32,
}

/// The invocation or commit of a transaction. Sorts by position.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Event {
    position: u32,
    is_invocation: bool,
    transaction: TransactionId,
}

/// Builds the dependency graph of all transactions that did not fail.
pub(super) fn build_graph(log: &TransactionLog, versions: &Versions) -> Graph {
    let transactions = log.ids().end;
    let mut builder = Builder {
        log,
        versions,
        edges: Vec::with_capacity(2 * log.steps.len() + 3 * log.transactions.len()),
        nodes: transactions,
    };

    let reads = builder.add_read_edges();
    builder.add_write_edges(&reads);
    // A read of a list reveals the order of its versions, but a read of a register does not.
    if log.data == DataType::Registers {
        builder.infer_from_time(&reads);
        builder.infer_from_processes(&reads);
    }
    builder.add_process_edges();
    builder.add_realtime_edges();

    Graph::new(transactions, builder.nodes, &builder.edges)
}

/// Returns the reads of `version` among the sorted `reads`.
pub(super) fn reads_of(reads: &[VersionRead], version: VersionId) -> &[VersionRead] {
    let rest = &reads[reads.partition_point(|read| read.version < version)..];
    let count = rest
        .iter()
        .take_while(|read| read.version == version)
        .count();
    &rest[..count]
}

impl Builder<'_> {
    /// Adds a dependency that `version` causes, unless it is a loop.
    pub(super) fn add_edge(&mut self, from: u32, to: u32, kind: EdgeKind, version: VersionId) {
        if from != to {
            self.edges.push(Edge {
                from,
                to,
                kind,
                version: Some(version),
            });
        }
    }

    /// Adds an edge of process order or real time.
    fn add_order_edge(&mut self, from: u32, to: u32, kind: EdgeKind) {
        self.edges.push(Edge {
            from,
            to,
            kind,
            version: None,
        });
    }

    /// Adds `count` consecutive auxiliary nodes, and returns the first.
    pub(super) fn add_nodes(&mut self, count: u32) -> u32 {
        let first = self.nodes;
        self.nodes += count;
        first
    }

    /// Adds the wr edges. Returns the reads of ordered versions, sorted and without repetitions.
    fn add_read_edges(&mut self) -> Vec<VersionRead> {
        let versions = self.versions;
        let mut reads = Vec::new();
        for reader in self.log.ids() {
            for step in self.log.reads_of(reader) {
                let Some(version) =
                    versions.by_step[step].and_then(|read| versions.effective(read))
                else {
                    continue;
                };

                reads.push(VersionRead { version, reader });
                if let Some(writer) = versions[version].writer {
                    self.add_edge(writer, reader, EdgeKind::Wr, version);
                }
            }
        }

        reads.sort_unstable();
        reads.dedup();
        reads
    }

    /// Adds the ww and rw edges: from the writer and readers of each version to the next writers.
    fn add_write_edges(&mut self, reads: &[VersionRead]) {
        let versions = self.versions;
        // Pairs of a version and a direct successor.
        let mut successions: Vec<(VersionId, VersionId)> = versions
            .ids()
            .filter(|&version| !versions[version].aborted)
            .filter_map(|version| Some((versions.predecessor(version)?, version)))
            .collect();
        successions.sort_unstable();

        for group in successions.chunk_by(|(a, _), (b, _)| a == b) {
            let (overwritten, _) = group[0];
            let successors: Vec<Write> = group
                .iter()
                .map(|&(_, version)| Write {
                    writer: versions.expect_writer(version),
                    version,
                })
                .collect();

            if let Some(writer) = versions[overwritten].writer {
                self.add_write_dependencies(writer, &successors);
            }
            self.add_anti_dependencies(reads_of(reads, overwritten), successors);
        }
    }

    /// Adds ww edges from `writer` to the writers of the versions that replace its own.
    fn add_write_dependencies(&mut self, writer: TransactionId, successors: &[Write]) {
        for next in successors {
            let kind = if self.versions[next.version].indeterminate {
                EdgeKind::WwIndeterminate
            } else {
                EdgeKind::Ww
            };
            self.add_edge(writer, next.writer, kind, next.version);
        }
    }

    /// Adds rw edges from each reader to each writer other than the reader itself.
    fn add_anti_dependencies(&mut self, reads: &[VersionRead], writes: Vec<Write>) {
        if reads.len().min(writes.len()) > MAX_DIRECT_GROUP {
            self.add_anti_dependencies_through_rows(reads, writes);
            return;
        }

        for read in reads {
            for write in &writes {
                self.add_edge(read.reader, write.writer, EdgeKind::Rw, write.version);
            }
        }
    }

    /// Adds the anti-dependencies of a large group with a linear number of edges, through two rows
    /// of auxiliary nodes:
    ///
    /// ```text
    ///   pure reader ──► ● ──► ● ──► ●      Each node leads to its writer and to the next node.
    ///                   ▼     ▼     ▼
    ///                   W1    W2    W3     If W2 is also a reader, it enters the upper row at W3
    ///                   ▲     ▲     ▲      and the lower row at W1.
    ///                   ● ◄── ● ◄── ●
    /// ```
    fn add_anti_dependencies_through_rows(
        &mut self,
        reads: &[VersionRead],
        mut writes: Vec<Write>,
    ) {
        writes.sort_unstable();
        writes.dedup_by_key(|write| write.writer);
        let rows = self.add_rows(&writes);

        for &VersionRead { version, reader } in reads {
            let Ok(own_index) = writes.binary_search_by_key(&reader, |write| write.writer) else {
                self.add_edge(reader, rows.upper, EdgeKind::Rw, version);
                continue;
            };

            // A reader that is also a writer enters on both sides of its own column.
            let column = own_index as u32;
            if own_index + 1 < writes.len() {
                self.add_edge(reader, rows.upper + column + 1, EdgeKind::Rw, version);
            }
            if own_index > 0 {
                self.add_edge(reader, rows.lower + column - 1, EdgeKind::Rw, version);
            }
        }
    }

    /// Adds two rows of auxiliary nodes with a column for each of `writes`. Each node leads to the
    /// writer of its column. The upper row also leads to the right, and the lower row to the left.
    fn add_rows(&mut self, writes: &[Write]) -> AuxiliaryRows {
        let rows = AuxiliaryRows {
            upper: self.add_nodes(writes.len() as u32),
            lower: self.add_nodes(writes.len() as u32),
        };
        for (column, &Write { writer, version }) in (0..).zip(writes) {
            let upper = rows.upper + column;
            let lower = rows.lower + column;
            self.add_edge(upper, writer, EdgeKind::Continuation, version);
            self.add_edge(lower, writer, EdgeKind::Continuation, version);
            if column > 0 {
                self.add_edge(upper - 1, upper, EdgeKind::Continuation, version);
                self.add_edge(lower, lower - 1, EdgeKind::Continuation, version);
            }
        }
        rows
    }

    /// Adds an edge to each transaction that did not fail, from the last `ok` transaction that its
    /// process ran before it.
    fn add_process_edges(&mut self) {
        let log = self.log;
        let mut by_process: Vec<(u64, TransactionId)> = log
            .ids()
            .filter(|&id| log.transaction(id).outcome != Outcome::Fail)
            .map(|id| (log.transaction(id).process, id))
            .collect();
        by_process.sort_unstable();

        for session in by_process.chunk_by(|(a, _), (b, _)| a == b) {
            // An indeterminate transaction may take effect later, so it precedes nothing.
            let mut last_ok = None;
            for &(_, transaction) in session {
                if let Some(previous) = last_ok {
                    self.add_order_edge(previous, transaction, EdgeKind::Process);
                }
                if log.transaction(transaction).outcome == Outcome::Ok {
                    last_ok = Some(transaction);
                }
            }
        }
    }

    /// Adds the real-time order, through barrier nodes.
    fn add_realtime_edges(&mut self) {
        let mut last_barrier = None;
        // The last barrier, until an invocation follows it. Further commits can share it until
        // then.
        let mut open_barrier = None;

        for event in events(self.log) {
            if event.is_invocation {
                if let Some(barrier) = last_barrier {
                    self.add_order_edge(barrier, event.transaction, EdgeKind::Realtime);
                }
                open_barrier = None;
                continue;
            }

            let barrier = open_barrier.unwrap_or_else(|| self.add_barrier(last_barrier));
            self.add_order_edge(event.transaction, barrier, EdgeKind::Realtime);
            last_barrier = Some(barrier);
            open_barrier = Some(barrier);
        }
    }

    fn add_barrier(&mut self, previous: Option<u32>) -> u32 {
        let barrier = self.add_nodes(1);
        if let Some(previous) = previous {
            self.add_order_edge(previous, barrier, EdgeKind::Realtime);
        }
        barrier
    }
}

/// Returns the events of the transactions that did not fail, in real-time order.
fn events(log: &TransactionLog) -> Vec<Event> {
    let mut events = Vec::with_capacity(2 * log.transactions.len());
    for (id, transaction) in log.ids().zip(&log.transactions) {
        if transaction.outcome != Outcome::Fail {
            events.push(Event {
                position: transaction.invoked,
                is_invocation: true,
                transaction: id,
            });
        }
        if transaction.outcome == Outcome::Ok {
            events.push(Event {
                position: transaction.completed,
                is_invocation: false,
                transaction: id,
            });
        }
    }
    events.sort_unstable();
    events
}
