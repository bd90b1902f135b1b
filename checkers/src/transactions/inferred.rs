//! Infers the version order of registers from process order and real time.
//!
//! The inferred edges count only against models that respect process order or real time:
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

use super::dependencies::{Builder, reads_of};
use super::edge::EdgeKind;
use super::log::{NEVER, TransactionId};
use super::versions::{VersionId, VersionRead};
use crate::value_table::ValueId;

/// A read or write. Sorts by key and process, and then in program order, with reads first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct SessionAccess {
    key: ValueId,
    process: u64,
    transaction: TransactionId,
    is_write: bool,
    version: VersionId,
}

impl Builder<'_> {
    /// Adds the edges that real time implies. `reads` must be sorted.
    pub(super) fn infer_from_time(&mut self, reads: &[VersionRead]) {
        let versions = self.versions;
        for key_reads in reads.chunk_by(|a, b| versions[a.version].key == versions[b.version].key) {
            let key = versions[key_reads[0].version].key;

            // Skip the reads of the initial version, which sort first. Their readers already have
            // direct edges to the writers.
            let initial_reads =
                key_reads.partition_point(|read| versions[read.version].writer.is_none());
            self.infer_for_key(key, &key_reads[initial_reads..]);
        }
    }

    /// Adds the edges that real time implies for the sorted `reads` of written versions of `key`.
    fn infer_for_key(&mut self, key: ValueId, reads: &[VersionRead]) {
        let versions = self.versions;
        // A write without a predecessor is not part of the version order.
        let mut writes: Vec<VersionId> = versions
            .written_to(key)
            .filter(|&version| versions.predecessor(version).is_some())
            .collect();
        writes.sort_unstable_by_key(|&version| self.invoked(version));
        let (indeterminate, mut committed): (Vec<VersionId>, Vec<VersionId>) = writes
            .into_iter()
            .partition(|&version| self.completed(version) == NEVER);

        // A reader precedes the writes that began after the version that it read was committed.
        // Indeterminate writes can be numerous, so the readers share one chain of edges to them.
        let chain = self.add_chain(&indeterminate);
        for &read in reads {
            self.add_later_writers(&committed, read);
            self.enter_chain(chain, &indeterminate, read);
        }

        // A version follows the writes that had completed before one of its readers began.
        committed.sort_unstable_by_key(|&version| self.completed(version));
        for version_reads in reads.chunk_by(|a, b| a.version == b.version) {
            self.add_earlier_writers(&committed, version_reads);
        }
    }

    fn invoked(&self, version: VersionId) -> u32 {
        self.log
            .transaction(self.versions.expect_writer(version))
            .invoked
    }

    fn completed(&self, version: VersionId) -> u32 {
        self.log
            .transaction(self.versions.expect_writer(version))
            .completed
    }

    /// Returns the index of the first of `writes` that was invoked after the writer of `version`
    /// completed. `writes` must be sorted by invocation.
    fn first_invoked_after(&self, writes: &[VersionId], version: VersionId) -> usize {
        let completed = self.completed(version);
        writes.partition_point(|&write| self.invoked(write) < completed)
    }

    /// Adds a chain of auxiliary nodes, each with an edge to the writer of one of `writes` and to
    /// the next node. Returns the first node.
    fn add_chain(&mut self, writes: &[VersionId]) -> u32 {
        let count = writes.len() as u32;
        let first = self.add_nodes(count);
        for (node, &version) in (first..).zip(writes) {
            self.add_edge(
                node,
                self.versions.expect_writer(version),
                EdgeKind::Continuation,
                version,
            );
            if node + 1 < first + count {
                self.add_edge(node, node + 1, EdgeKind::Continuation, version);
            }
        }
        first
    }

    /// Adds an rw edge from a reader into the `chain` of `writes`, at the first newer write.
    fn enter_chain(&mut self, chain: u32, writes: &[VersionId], read: VersionRead) {
        let first = self.first_invoked_after(writes, read.version);
        if let Some(&later) = writes.get(first) {
            self.add_edge(
                read.reader,
                chain + first as u32,
                EdgeKind::RwRealtime,
                later,
            );
        }
    }

    /// Adds rw edges from a reader to the writers of the key that were invoked after the writer of
    /// its version completed. `committed` must be sorted by invocation.
    fn add_later_writers(&mut self, committed: &[VersionId], read: VersionRead) {
        let first = self.first_invoked_after(committed, read.version);
        let mut first_end = NEVER;
        for &later in &committed[first..] {
            // Stop here. This write and all later ones began after the commit of a write that
            // already has an edge, so their edges follow by transitivity.
            if self.invoked(later) > first_end {
                break;
            }

            let writer = self.versions.expect_writer(later);
            if writer != read.reader {
                first_end = first_end.min(self.completed(later));
                self.add_edge(read.reader, writer, EdgeKind::RwRealtime, later);
            }
        }
    }

    /// Adds ww edges to the writer of the version that `reads` returned. A write that completed
    /// before one of these reads was invoked must be older than that version.
    ///
    /// `reads` must be nonempty and share one version. `committed` must be sorted by completion.
    fn add_earlier_writers(&mut self, committed: &[VersionId], reads: &[VersionRead]) {
        let version = reads[0].version;
        let writer = self.versions.expect_writer(version);
        // The last reader to be invoked gives the strongest constraint.
        let invocations = reads
            .iter()
            .map(|read| self.log.transaction(read.reader).invoked);
        let read_invoked = invocations.max().unwrap_or(0);

        let count = committed.partition_point(|&write| self.completed(write) < read_invoked);
        // The latest invocation among the writes that have an edge so far.
        let mut latest_linked_invocation = 0;
        for &earlier in committed[..count].iter().rev() {
            // Stop here. This write and all earlier ones committed before the invocation of a write
            // that already has an edge, so their edges follow by transitivity.
            if self.completed(earlier) < latest_linked_invocation {
                break;
            }

            if earlier != version {
                latest_linked_invocation = latest_linked_invocation.max(self.invoked(earlier));
                self.add_edge(
                    self.versions.expect_writer(earlier),
                    writer,
                    EdgeKind::WwRealtime,
                    version,
                );
            }
        }
    }

    /// Adds the edges that process order implies. `reads` must be sorted.
    pub(super) fn infer_from_processes(&mut self, reads: &[VersionRead]) {
        let accesses = self.session_accesses(reads);
        for session in accesses.chunk_by(|a, b| a.key == b.key && a.process == b.process) {
            let mut last_write = None;
            for access in session {
                if let Some(own_write) = last_write
                    && own_write != access.version
                {
                    self.order_after_own_write(own_write, access, reads);
                }

                // An indeterminate write may take effect after later operations of its process.
                if access.is_write && self.completed(access.version) != NEVER {
                    last_write = Some(access.version);
                }
            }
        }
    }

    /// Returns `reads` and the writes of all ordered versions, sorted.
    fn session_accesses(&self, reads: &[VersionRead]) -> Vec<SessionAccess> {
        let versions = self.versions;
        let reads = reads.iter().map(|read| (read.version, read.reader, false));
        let writes = versions
            .ids()
            .filter(|&version| versions.predecessor(version).is_some())
            .map(|version| (version, versions.expect_writer(version), true));

        let mut accesses: Vec<SessionAccess> = reads
            .chain(writes)
            .map(|(version, transaction, is_write)| SessionAccess {
                key: versions[version].key,
                process: self.log.transaction(transaction).process,
                transaction,
                is_write,
                version,
            })
            .collect();
        accesses.sort_unstable();
        accesses
    }

    /// Adds the edges that make the version of `access` newer than an earlier write of its process.
    ///
    /// If `access` writes, the readers of `own_write` precede it (rw). If `access` reads, the
    /// writer of its version follows the writer of `own_write` (ww).
    fn order_after_own_write(
        &mut self,
        own_write: VersionId,
        access: &SessionAccess,
        reads: &[VersionRead],
    ) {
        if access.is_write {
            for read in reads_of(reads, own_write) {
                self.add_edge(
                    read.reader,
                    access.transaction,
                    EdgeKind::RwProcess,
                    access.version,
                );
            }
        } else if let Some(writer) = self.versions[access.version].writer {
            self.add_edge(
                self.versions.expect_writer(own_write),
                writer,
                EdgeKind::WwProcess,
                access.version,
            );
        }
    }
}
