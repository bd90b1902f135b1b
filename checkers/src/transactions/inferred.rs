//! What the order of processes and real time tell of the versions of registers.
//!
//! Only models that promise to keep these orders are refuted by what follows from them:
//!
//! ```text
//!   V ──writes v──┤                      v is older than w, so R read
//!                    W ──writes w──┤     it before W wrote              R ─rw→ W
//!             R ·········reads v···
//!
//!   W ──writes w──┤                      R must see w or what is newer,
//!                    R ──reads v──┤      so v is newer                  W ─ww→ V
//!        V ··········writes v·
//! ```
//!
//! Of the writes after V only those are linked that no other of them precedes, and of those
//! before R only those that precede no other: the rest follows. These overlap, so there are
//! no more than clients. Writes that were never answered precede nothing, and many may pile up:
//! they are linked in a row, of which a reader gets the first that came after V.

use super::dependencies::Builder;
use super::graph::kind;
use super::log::NEVER;
use super::versions::{Id, NOBODY, UNKNOWN};

impl Builder<'_> {
    /// Adds what real time tells. `readers` are the versions read, each with its reader.
    pub fn infer_from_time(&mut self, readers: &[(Id, u32)]) {
        let versions = self.versions;
        for of_key in readers.chunk_by(|one, other| {
            versions.list[one.0 as usize].key == versions.list[other.0 as usize].key
        }) {
            let all = versions.of(versions.list[of_key[0].0 as usize].key).skip(1);
            let mut written: Vec<Id> = all
                .filter(|&version| versions.before[version as usize] != UNKNOWN)
                .collect();
            written.sort_unstable_by_key(|&version| self.begun(version));
            let open = |&version: &Id| self.ended(version) == NEVER;
            let (open, mut written): (Vec<Id>, Vec<Id>) = written.into_iter().partition(open);
            let row = self.in_a_row(&open);
            for &(version, reader) in of_key {
                if versions.list[version as usize].writer != NOBODY {
                    self.newer(&written, version, reader);
                    let ended = self.ended(version);
                    let first = open.partition_point(|&one| self.begun(one) < ended);
                    if let Some(&later) = open.get(first) {
                        self.add(reader, row + first as u32, kind::RW_REALTIME, later);
                    }
                }
            }
            written.sort_unstable_by_key(|&version| self.ended(version));
            for of_version in of_key.chunk_by(|one, other| one.0 == other.0) {
                // Whoever read it last knows most.
                let begun = of_version.iter().map(|&(_, reader)| reader);
                let begun = begun.map(|one| self.log.transactions[one as usize].invoked);
                self.older(&written, of_version[0].0, begun.max().unwrap_or(0));
            }
        }
    }

    /// Nodes that each lead to the writer of one of these versions and to the next node.
    fn in_a_row(&mut self, versions: &[Id]) -> u32 {
        let first = self.nodes;
        self.nodes += versions.len() as u32;
        for (node, &version) in (first..).zip(versions) {
            let writer = self.versions.list[version as usize].writer;
            self.add(node, writer, kind::ONWARD, version);
            if node + 1 < self.nodes {
                self.add(node, node + 1, kind::ONWARD, version);
            }
        }
        first
    }

    fn begun(&self, version: Id) -> u32 {
        let writer = self.versions.list[version as usize].writer;
        self.log.transactions[writer as usize].invoked
    }

    fn ended(&self, version: Id) -> u32 {
        let writer = self.versions.list[version as usize].writer;
        self.log.transactions[writer as usize].completed
    }

    /// Links who read a version to who began to write the key when its writer had ended.
    fn newer(&mut self, written: &[Id], version: Id, reader: u32) {
        let ended = self.ended(version);
        let mut first_end = NEVER;
        for &later in &written[written.partition_point(|&one| self.begun(one) < ended)..] {
            if self.begun(later) > first_end {
                break;
            }
            let writer = self.versions.list[later as usize].writer;
            if writer != reader {
                first_end = first_end.min(self.ended(later));
                self.add(reader, writer, kind::RW_REALTIME, later);
            }
        }
    }

    /// Links who had written the key when a reader of this version began to its writer.
    fn older(&mut self, written: &[Id], version: Id, begun: u32) {
        let writer = self.versions.list[version as usize].writer;
        if writer == NOBODY {
            return;
        }
        let mut last_begin = 0;
        let count = written.partition_point(|&one| self.ended(one) < begun);
        for &earlier in written[..count].iter().rev() {
            if self.ended(earlier) < last_begin {
                break;
            }
            if earlier != version {
                last_begin = last_begin.max(self.begun(earlier));
                let from = self.versions.list[earlier as usize].writer;
                self.add(from, writer, kind::WW_REALTIME, version);
            }
        }
    }

    /// Adds what the order of each process tells.
    pub fn infer_from_processes(&mut self, readers: &[(Id, u32)]) {
        let versions = self.versions;
        // Per key and process, in order: who read or wrote which version.
        let mut uses: Vec<(u32, u64, u32, bool, Id)> = Vec::with_capacity(readers.len());
        let mut note = |version: Id, transaction: u32, writes: bool| {
            let key = versions.list[version as usize].key;
            let process = self.log.transactions[transaction as usize].process;
            uses.push((key, process, transaction, writes, version));
        };
        for &(version, reader) in readers {
            note(version, reader, false);
        }
        for (version, made) in (0..).zip(&versions.list) {
            if versions.before[version as usize] != UNKNOWN {
                note(version, made.writer, true);
            }
        }
        uses.sort_unstable();
        for of_process in uses.chunk_by(|one, other| (one.0, one.1) == (other.0, other.1)) {
            let mut last: Option<Id> = None;
            for &(_, _, transaction, writes, version) in of_process {
                let before = last.filter(|&last| last != version);
                let writer = before.map(|before| versions.list[before as usize].writer);
                match (writes, before, writer) {
                    (true, Some(before), _) => {
                        let first = readers.partition_point(|&(read, _)| read < before);
                        let of_before = readers[first..].iter().take_while(|read| read.0 == before);
                        for &(_, reader) in of_before {
                            self.add(reader, transaction, kind::RW_PROCESS, version);
                        }
                    }
                    (false, Some(_), Some(earlier)) => {
                        let newer = versions.list[version as usize].writer;
                        if newer != NOBODY {
                            self.add(earlier, newer, kind::WW_PROCESS, version);
                        }
                    }
                    _ => {}
                }
                // An indeterminate write may take effect after later operations of its process.
                if writes && self.ended(version) != NEVER {
                    last = Some(version);
                }
            }
        }
    }
}
