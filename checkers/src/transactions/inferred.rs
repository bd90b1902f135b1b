//! Infers the version order of registers from process order and real time.
//!
//! The inferred edges only refute models that respect these orders:
//!
//! ```text
//!   V ──writes v──┤                      v is older than w, so R's read
//!                    W ──writes w──┤     precedes W's write             R ─rw→ W
//!             R ·········reads v···
//!
//!   W ──writes w──┤                      R must see w or a newer version,
//!                    R ──reads v──┤      so v is newer than w           W ─ww→ V
//!        V ··········writes v·
//! ```
//!
//! Edges are added only for the earliest writes after V and the latest writes before R; the others
//! follow by transitivity. These writes overlap each other, so there is at most one per client.
//! Indeterminate writes precede nothing and can accumulate without bound. They are linked through a
//! chain of auxiliary nodes, which a reader enters at the first write invoked after V completed.

use super::dependencies::Builder;
use super::graph::kind;
use super::log::NEVER;
use super::versions::{NO_TRANSACTION, UNKNOWN, VersionId};

impl Builder<'_> {
    /// Adds the edges that real time implies. `readers` are sorted pairs of a version and its
    /// reader.
    pub(crate) fn infer_from_time(&mut self, readers: &[(VersionId, u32)]) {
        let versions = self.versions;
        for key_readers in readers
            .chunk_by(|a, b| versions.list[a.0 as usize].key == versions.list[b.0 as usize].key)
        {
            let all = versions
                .for_key(versions.list[key_readers[0].0 as usize].key)
                .skip(1);
            let mut written: Vec<VersionId> = all
                .filter(|&version| versions.predecessor[version as usize] != UNKNOWN)
                .collect();
            written.sort_unstable_by_key(|&version| self.invoked(version));
            let is_indeterminate = |&version: &VersionId| self.completed(version) == NEVER;
            let (indeterminate, mut written): (Vec<VersionId>, Vec<VersionId>) =
                written.into_iter().partition(is_indeterminate);
            let chain = self.add_chain(&indeterminate);
            for &(version, reader) in key_readers {
                if versions.list[version as usize].writer != NO_TRANSACTION {
                    self.add_later_writers(&written, version, reader);
                    let completed = self.completed(version);
                    let first = indeterminate.partition_point(|&id| self.invoked(id) < completed);
                    if let Some(&later) = indeterminate.get(first) {
                        self.add_edge(reader, chain + first as u32, kind::RW_REALTIME, later);
                    }
                }
            }
            written.sort_unstable_by_key(|&version| self.completed(version));
            for version_readers in key_readers.chunk_by(|a, b| a.0 == b.0) {
                // The last reader to be invoked gives the strongest constraint.
                let readers = version_readers.iter().map(|&(_, reader)| reader);
                let invocations =
                    readers.map(|reader| self.log.transactions[reader as usize].invoked);
                self.add_earlier_writers(
                    &written,
                    version_readers[0].0,
                    invocations.max().unwrap_or(0),
                );
            }
        }
    }

    /// Adds a chain of auxiliary nodes, each with an edge to the writer of one of `versions` and to
    /// the next node. Returns the first node.
    fn add_chain(&mut self, versions: &[VersionId]) -> u32 {
        let first = self.nodes;
        self.nodes += versions.len() as u32;
        for (node, &version) in (first..).zip(versions) {
            let writer = self.versions.list[version as usize].writer;
            self.add_edge(node, writer, kind::CONTINUATION, version);
            if node + 1 < self.nodes {
                self.add_edge(node, node + 1, kind::CONTINUATION, version);
            }
        }
        first
    }

    fn invoked(&self, version: VersionId) -> u32 {
        let writer = self.versions.list[version as usize].writer;
        self.log.transactions[writer as usize].invoked
    }

    fn completed(&self, version: VersionId) -> u32 {
        let writer = self.versions.list[version as usize].writer;
        self.log.transactions[writer as usize].completed
    }

    /// Adds rw edges from `reader` to the writers of the key that were invoked after the writer of
    /// `version` completed. `written` must be sorted by invocation.
    fn add_later_writers(&mut self, written: &[VersionId], version: VersionId, reader: u32) {
        let completed = self.completed(version);
        let mut first_end = NEVER;
        for &later in &written[written.partition_point(|&id| self.invoked(id) < completed)..] {
            if self.invoked(later) > first_end {
                break;
            }
            let writer = self.versions.list[later as usize].writer;
            if writer != reader {
                first_end = first_end.min(self.completed(later));
                self.add_edge(reader, writer, kind::RW_REALTIME, later);
            }
        }
    }

    /// Adds ww edges to the writer of `version` from the writers of the key that completed before a
    /// reader of `version` was invoked. `written` must be sorted by completion.
    fn add_earlier_writers(
        &mut self,
        written: &[VersionId],
        version: VersionId,
        read_invoked: u32,
    ) {
        let writer = self.versions.list[version as usize].writer;
        if writer == NO_TRANSACTION {
            return;
        }
        let mut last_begin = 0;
        let count = written.partition_point(|&id| self.completed(id) < read_invoked);
        for &earlier in written[..count].iter().rev() {
            if self.completed(earlier) < last_begin {
                break;
            }
            if earlier != version {
                last_begin = last_begin.max(self.invoked(earlier));
                let from = self.versions.list[earlier as usize].writer;
                self.add_edge(from, writer, kind::WW_REALTIME, version);
            }
        }
    }

    /// Adds the edges that process order implies.
    pub(crate) fn infer_from_processes(&mut self, readers: &[(VersionId, u32)]) {
        let versions = self.versions;
        // Every access as (key, process, transaction, is a write, version).
        let mut accesses: Vec<(u32, u64, u32, bool, VersionId)> = Vec::with_capacity(readers.len());
        let mut record = |version: VersionId, transaction: u32, writes: bool| {
            let key = versions.list[version as usize].key;
            let process = self.log.transactions[transaction as usize].process;
            accesses.push((key, process, transaction, writes, version));
        };
        for &(version, reader) in readers {
            record(version, reader, false);
        }
        for (version, entry) in (0..).zip(&versions.list) {
            if versions.predecessor[version as usize] != UNKNOWN {
                record(version, entry.writer, true);
            }
        }
        accesses.sort_unstable();
        for session in accesses.chunk_by(|a, b| (a.0, a.1) == (b.0, b.1)) {
            let mut last: Option<VersionId> = None;
            for &(_, _, transaction, writes, version) in session {
                let before = last.filter(|&last| last != version);
                let writer = before.map(|before| versions.list[before as usize].writer);
                match (writes, before, writer) {
                    (true, Some(before), _) => {
                        let first = readers.partition_point(|&(read, _)| read < before);
                        let previous_readers =
                            readers[first..].iter().take_while(|read| read.0 == before);
                        for &(_, reader) in previous_readers {
                            self.add_edge(reader, transaction, kind::RW_PROCESS, version);
                        }
                    }
                    (false, Some(_), Some(earlier)) => {
                        let newer = versions.list[version as usize].writer;
                        if newer != NO_TRANSACTION {
                            self.add_edge(earlier, newer, kind::WW_PROCESS, version);
                        }
                    }
                    _ => {}
                }
                // An indeterminate write may take effect after later operations of its process.
                if writes && self.completed(version) != NEVER {
                    last = Some(version);
                }
            }
        }
    }
}
