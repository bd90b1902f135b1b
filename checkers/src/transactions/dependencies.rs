//! What must come before what: the graph of direct dependencies between transactions.
//!
//! After Adya: who wrote a version comes before who read it (wr) and before who wrote the
//! next (ww), and who read it before who wrote the next (rw). To these come the order of each
//! process and real time, which only some models promise to keep.
//!
//! ```text
//!   T1 ok ─┐        ┌─► T4 invoked      real time in linear number: each completion
//!   T2 ok ─┴─► ● ───┴─► T5 invoked      leads to a moment, each moment to the next one
//!              └─► ● ─► T6 …            and to what began then
//! ```

use crate::history::Outcome;

use super::graph::{Edge, Graph, kind};
use super::log::{Data, NEVER, TransactionLog};
use super::versions::{Id, NOBODY, UNKNOWN, Versions};

/// The edges found so far.
pub(super) struct Builder<'a> {
    pub log: &'a TransactionLog,
    pub versions: &'a Versions,
    edges: Vec<Edge>,
    /// How many there are so far.
    pub nodes: u32,
}

/// The dependencies of all transactions that did not fail.
pub(super) fn graph(log: &TransactionLog, versions: &Versions) -> Graph {
    let nodes = u32::try_from(log.transactions.len()).expect("fewer than 2^32 transactions");
    let edges = Vec::with_capacity(2 * log.steps.len() + 3 * log.transactions.len());
    let mut builder = Builder {
        log,
        versions,
        edges,
        nodes,
    };
    let readers = builder.reads();
    builder.writes(&readers);
    if log.data == Data::Registers {
        builder.infer_from_time(&readers);
        builder.infer_from_processes(&readers);
    }
    builder.processes();
    builder.real_time();
    Graph::new(nodes, builder.nodes, builder.edges)
}

impl Builder<'_> {
    pub fn add(&mut self, from: u32, to: u32, kind: u16, why: Id) {
        if from != to {
            self.edges.push(Edge {
                from,
                to,
                kind,
                why,
            });
        }
    }

    fn node(&mut self) -> u32 {
        self.nodes += 1;
        self.nodes - 1
    }

    /// Links writers to readers; returns each version that was read with its reader, sorted.
    fn reads(&mut self) -> Vec<(Id, u32)> {
        let mut readers = Vec::new();
        for reader in 0..self.log.transactions.len() {
            for step in self.log.steps_of(reader) {
                let version = self.versions.settled(self.log, self.versions.seen[step]);
                if self.log.steps[step].writes || version == UNKNOWN {
                    continue;
                }
                readers.push((version, reader as u32));
                let writer = self.versions.list[version as usize].writer;
                if writer != NOBODY {
                    self.add(writer, reader as u32, kind::WR, version);
                }
            }
        }
        readers.sort_unstable();
        readers.dedup();
        readers
    }

    /// Links writers, and readers of what was overwritten, to who wrote the next version.
    fn writes(&mut self, readers: &[(Id, u32)]) {
        let versions = self.versions;
        // Each version that has a next one, with that.
        let mut next: Vec<(Id, Id)> = (versions.before.iter().zip(0..))
            .filter(|&(&before, version)| before != UNKNOWN && !versions.aborted(self.log, version))
            .map(|(&before, version)| (before, version))
            .collect();
        next.sort_unstable();
        let mut readers = readers;
        for group in next.chunk_by(|one, other| one.0 == other.0) {
            let before = group[0].0;
            let writer = versions.list[before as usize].writer;
            if writer != NOBODY {
                for &(_, version) in group {
                    let next = versions.list[version as usize];
                    let kind = if next.open { kind::WW_OPEN } else { kind::WW };
                    self.add(writer, next.writer, kind, version);
                }
            }
            readers = &readers[readers.partition_point(|&(version, _)| version < before)..];
            let count = readers.partition_point(|&(version, _)| version == before);
            self.overwritten(&readers[..count], group);
        }
    }

    /// Every reader comes before every writer but itself.
    ///
    /// ```text
    ///   who only reads ──► ● ──► ● ──► ●      each node leads to its writer and to the next
    ///                      ▼     ▼     ▼
    ///                      W1    W2    W3     W2, if it read too, enters at both its sides
    ///                      ▲     ▲     ▲
    ///                      ● ◄── ● ◄── ●
    /// ```
    fn overwritten(&mut self, readers: &[(Id, u32)], next: &[(Id, Id)]) {
        let writer =
            |&(_, version): &(Id, Id)| (self.versions.list[version as usize].writer, version);
        if readers.len().min(next.len()) <= 2 {
            let writers: Vec<(u32, Id)> = next.iter().map(writer).collect();
            for &(_, reader) in readers {
                for &(writer, version) in &writers {
                    self.add(reader, writer, kind::RW, version);
                }
            }
            return;
        }
        let mut writers: Vec<(u32, Id)> = next.iter().map(writer).collect();
        writers.sort_unstable();
        writers.dedup_by_key(|(writer, _)| *writer);
        let first = self.nodes;
        let count = writers.len() as u32;
        self.nodes += 2 * count;
        let (up, down) = (|index| first + index, |index| first + count + index);
        for (index, &(writer, version)) in (0..).zip(&writers) {
            self.add(up(index), writer, kind::ONWARD, version);
            self.add(down(index), writer, kind::ONWARD, version);
            if index > 0 {
                self.add(up(index - 1), up(index), kind::ONWARD, version);
                self.add(down(index), down(index - 1), kind::ONWARD, version);
            }
        }
        for &(version, reader) in readers {
            match writers.binary_search_by_key(&reader, |&(writer, _)| writer) {
                Err(_) => self.add(reader, up(0), kind::RW, version),
                Ok(own) => {
                    let own = own as u32;
                    if own + 1 < count {
                        self.add(reader, up(own + 1), kind::RW, version);
                    }
                    if own > 0 {
                        self.add(reader, down(own - 1), kind::RW, version);
                    }
                }
            }
        }
    }

    /// Links each transaction to the next of its process.
    fn processes(&mut self) {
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
                    self.add(previous, transaction, kind::PROCESS, UNKNOWN);
                }
                if self.log.transactions[transaction as usize].completed != NEVER {
                    last_ok = Some(transaction);
                }
            }
        }
    }

    /// Links what ended to what began later, by way of moments.
    fn real_time(&mut self) {
        let transactions = self.log.transactions.iter().zip(0..);
        let took_part = transactions.filter(|(one, _)| one.outcome != Outcome::Fail);
        // Each event with whether it is an invocation.
        let mut events: Vec<(u32, bool, u32)> = Vec::with_capacity(2 * self.log.transactions.len());
        for (transaction, index) in took_part {
            events.push((transaction.invoked, true, index));
            if transaction.completed != NEVER {
                events.push((transaction.completed, false, index));
            }
        }
        events.sort_unstable();
        let mut moment = None;
        let mut begun_since = true;
        for (_, begins, transaction) in events {
            match (begins, moment) {
                (true, None) => {}
                (true, Some(moment)) => {
                    self.add(moment, transaction, kind::REALTIME, UNKNOWN);
                    begun_since = true;
                }
                (false, before) => {
                    if std::mem::take(&mut begun_since) {
                        let next = self.node();
                        if let Some(before) = before {
                            self.add(before, next, kind::REALTIME, UNKNOWN);
                        }
                        moment = Some(next);
                    }
                    let moment = moment.expect("made for the first completion");
                    self.add(transaction, moment, kind::REALTIME, UNKNOWN);
                }
            }
        }
    }
}
