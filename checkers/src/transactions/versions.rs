//! The versions of each key, and their known order.
//!
//! Each key starts with an initial version, and each write creates a new one. A version has at most
//! one known direct predecessor, so the order is a forest (see [`Versions::predecessor`]):
//!
//! ```text
//!   lists      [1 2 3] was read, 4 was never observed    initial ◄─ 1 ◄─ 2 ◄─ 3 ◄─ 4
//!   registers  a reader of 1 wrote 2, 3 is a blind write    initial ◄─ 1 ◄─ 2
//!                                                              ▲── 3
//! ```
//!
//! An aborted write is never a predecessor.

use super::graph::row_offsets;
use super::log::{TransactionId, TransactionLog};
use crate::history::Outcome;
use crate::index::Index;
use crate::value_table::ValueId;

/// The index of a version in [`Versions`].
pub(super) type VersionId = Index;

/// One version of a key.
#[derive(Clone, Copy, Debug)]
pub(super) struct Version {
    pub key: ValueId,
    /// The written value, or `None` for the initial version.
    pub value: Option<ValueId>,
    /// The transaction that wrote the version, or `None` for the initial version.
    pub writer: Option<TransactionId>,
    /// `true` if the writer definitely failed.
    pub aborted: bool,
    /// `true` if the writer later wrote the same key again.
    pub intermediate: bool,
    /// `true` if the version is an append that the longest read of its list lacks, and its writer
    /// is indeterminate, so it may have aborted. Never set for registers.
    pub indeterminate: bool,
}

impl Version {
    /// Returns the value, escaped and truncated for display.
    pub(super) fn format_value(&self, log: &TransactionLog) -> String {
        match self.value {
            Some(value) => log.text(value),
            None => "null".to_owned(),
        }
    }

    fn initial(key: ValueId) -> Version {
        Version {
            key,
            value: None,
            writer: None,
            aborted: false,
            intermediate: false,
            indeterminate: false,
        }
    }

    /// Returns the version that `writer` created with the write at `step`.
    fn written(log: &TransactionLog, writer: TransactionId, step: usize) -> Version {
        Version {
            key: log.steps[step].key,
            value: Some(log.values(step)[0]),
            writer: Some(writer),
            aborted: log.transaction(writer).outcome == Outcome::Fail,
            intermediate: false,
            indeterminate: false,
        }
    }
}

/// A read of a version by a transaction. Sorts by version.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct VersionRead {
    pub version: VersionId,
    pub reader: TransactionId,
}

/// The earlier steps of a step's transaction that have the same key.
#[derive(Clone, Copy, Debug, Default)]
struct EarlierSteps {
    last: Option<Index>,
    last_write: Option<Index>,
}

/// All versions of a history, and the version that each step read or wrote.
#[derive(Debug)]
pub(super) struct Versions {
    /// The versions, sorted by key and then by value. A key's initial version comes first.
    list: Vec<Version>,
    /// For each key, the index in `list` of its first version.
    first: Vec<u32>,
    predecessors: Vec<Option<VersionId>>,
    /// For each version of a list, its index in the key's longest read.
    list_indices: Vec<Option<Index>>,
    /// For each step, the version that it wrote or read, if that is known. For a list, that is the
    /// last element.
    pub by_step: Vec<Option<VersionId>>,
    earlier_steps: Vec<EarlierSteps>,
    /// The keys to which some value was written twice, sorted. Their reads do not identify a
    /// writer.
    pub ambiguous: Vec<ValueId>,
}

impl std::ops::Index<VersionId> for Versions {
    type Output = Version;

    fn index(&self, id: VersionId) -> &Version {
        &self.list[id.get()]
    }
}

impl std::ops::IndexMut<VersionId> for Versions {
    fn index_mut(&mut self, id: VersionId) -> &mut Version {
        &mut self.list[id.get()]
    }
}

impl Versions {
    /// Collects the versions that `log` writes, without ordering them or resolving reads.
    pub(super) fn from_writes(log: &TransactionLog) -> Versions {
        let mut list = collect_versions(log);
        list.sort_by_key(|version| (version.key, version.value));
        let ambiguous = dedup_retries(&mut list);

        let mut versions = Versions {
            first: row_offsets(log.interned.len(), list.iter().map(|version| version.key)),
            predecessors: vec![None; list.len()],
            list_indices: vec![None; list.len()],
            list,
            by_step: vec![None; log.steps.len()],
            earlier_steps: link_steps(log),
            ambiguous,
        };
        versions.match_writes(log);
        versions
    }

    /// Resolves each write to its version, and marks the intermediate versions.
    fn match_writes(&mut self, log: &TransactionLog) {
        for writer in log.ids() {
            for step in log.writes_of(writer) {
                // If this write failed and another transaction retried it, the version belongs to
                // that transaction, and this step gets none.
                let version = self.find(log.steps[step].key, log.values(step)[0]);
                self.by_step[step] =
                    version.filter(|&version| self[version].writer == Some(writer));

                if let Some(own_write) = self.own_write_before(step)
                    && let Some(replaced) = self.by_step[own_write]
                {
                    self[replaced].intermediate = true;
                }
            }
        }
    }

    pub(super) fn len(&self) -> usize {
        self.list.len()
    }

    /// Returns the ids of all versions.
    pub(super) fn ids(&self) -> impl Iterator<Item = VersionId> + use<> {
        (0..self.list.len()).map(VersionId::new)
    }

    /// Returns the initial version of `key`.
    pub(super) fn initial(&self, key: ValueId) -> VersionId {
        VersionId::new(self.first[key as usize] as usize)
    }

    /// Returns the versions of `key` that some transaction wrote.
    pub(super) fn written_to(&self, key: ValueId) -> impl Iterator<Item = VersionId> + use<> {
        self.range(key).skip(1).map(VersionId::new)
    }

    /// Returns `true` if some step has `id` as its key.
    pub(super) fn is_key(&self, id: ValueId) -> bool {
        !self.range(id).is_empty()
    }

    fn range(&self, key: ValueId) -> std::ops::Range<usize> {
        self.first[key as usize] as usize..self.first[key as usize + 1] as usize
    }

    /// Returns the version that a write of `value` to `key` created.
    pub(super) fn find(&self, key: ValueId, value: ValueId) -> Option<VersionId> {
        let range = self.range(key);
        let found =
            self.list[range.clone()].binary_search_by_key(&Some(value), |version| version.value);
        found.ok().map(|index| VersionId::new(range.start + index))
    }

    /// Returns the writer of a version that is not an initial version.
    pub(super) fn expect_writer(&self, version: VersionId) -> TransactionId {
        self[version]
            .writer
            .expect("the version was written by a transaction")
    }

    /// Returns the direct predecessor of a version, which is never an aborted write. Returns `None`
    /// for an initial version, and for one that is not part of the order.
    pub(super) fn predecessor(&self, version: VersionId) -> Option<VersionId> {
        self.predecessors[version.get()]
    }

    pub(super) fn set_predecessor(&mut self, version: VersionId, predecessor: VersionId) {
        self.predecessors[version.get()] = Some(predecessor);
    }

    /// Returns the index of an appended value in the longest read of its list, if it is there.
    pub(super) fn list_index(&self, version: VersionId) -> Option<usize> {
        self.list_indices[version.get()].map(Index::get)
    }

    pub(super) fn set_list_index(&mut self, version: VersionId, index: usize) {
        self.list_indices[version.get()] = Some(Index::new(index));
    }

    /// Returns the appended values that are in the longest read of their list.
    pub(super) fn listed(&self) -> impl Iterator<Item = VersionId> {
        self.ids()
            .filter(|&version| self.list_index(version).is_some())
    }

    /// Returns the version that a read of `version` counts as in the version order: `version`
    /// itself, or its predecessor if the writer aborted. Returns `None` if it is not ordered.
    pub(super) fn effective(&self, version: VersionId) -> Option<VersionId> {
        if self[version].writer.is_none() {
            return Some(version);
        }
        let predecessor = self.predecessor(version)?;
        Some(if self[version].aborted {
            predecessor
        } else {
            version
        })
    }

    /// Returns `true` if some value was written to `key` twice.
    pub(super) fn is_ambiguous(&self, key: ValueId) -> bool {
        !self.ambiguous.is_empty() && self.ambiguous.binary_search(&key).is_ok()
    }

    /// Returns the last step with the same key that precedes `step` in its transaction.
    pub(super) fn step_before(&self, step: usize) -> Option<usize> {
        self.earlier_steps[step].last.map(Index::get)
    }

    /// Returns the earlier steps of a step's transaction that have the same key, latest first.
    pub(super) fn steps_before(&self, step: usize) -> impl Iterator<Item = usize> {
        std::iter::successors(self.step_before(step), |&step| self.step_before(step))
    }

    /// Returns the last write of the same key that precedes `step` in its transaction.
    pub(super) fn own_write_before(&self, step: usize) -> Option<usize> {
        self.earlier_steps[step].last_write.map(Index::get)
    }

    /// Returns the version of each value that the step `read` returned, if it has one.
    pub(super) fn read_by(
        &self,
        log: &TransactionLog,
        read: usize,
    ) -> impl Iterator<Item = VersionId> {
        let key = log.steps[read].key;
        log.values(read)
            .iter()
            .filter_map(move |&value| self.find(key, value))
    }

    /// Returns the transactions that wrote the values which the step `read` returned.
    pub(super) fn writers(
        &self,
        log: &TransactionLog,
        read: usize,
    ) -> impl Iterator<Item = TransactionId> {
        self.read_by(log, read)
            .filter_map(|version| self[version].writer)
    }
}

/// Returns the initial version of each key, and a version for each write.
fn collect_versions(log: &TransactionLog) -> Vec<Version> {
    let mut versions = Vec::new();

    let mut has_initial = vec![false; log.interned.len()];
    for step in &log.steps {
        if !has_initial[step.key as usize] {
            has_initial[step.key as usize] = true;
            versions.push(Version::initial(step.key));
        }
    }

    for writer in log.ids() {
        for step in log.writes_of(writer) {
            versions.push(Version::written(log, writer, step));
        }
    }
    versions
}

/// Links each step to the earlier steps of its transaction that have the same key.
fn link_steps(log: &TransactionLog) -> Vec<EarlierSteps> {
    let mut links = vec![EarlierSteps::default(); log.steps.len()];
    // For each key, its last step so far, in any transaction.
    let mut last_steps: Vec<Option<Index>> = vec![None; log.interned.len()];

    for transaction in log.ids() {
        let steps = log.steps_of(transaction);
        for step in steps.clone() {
            let key = log.steps[step].key;
            let Some(previous) = last_steps[key as usize].replace(Index::new(step)) else {
                continue;
            };
            if !steps.contains(&previous.get()) {
                continue;
            }

            let last_write = if log.steps[previous.get()].is_write {
                Some(previous)
            } else {
                links[previous.get()].last_write
            };
            links[step] = EarlierSteps {
                last: Some(previous),
                last_write,
            };
        }
    }
    links
}

/// Keeps one version per key and value, dropping failed attempts that were retried.
///
/// Returns the keys to which a value may have been written more than once. These keys keep only
/// their initial version.
fn dedup_retries(list: &mut Vec<Version>) -> Vec<ValueId> {
    let mut ambiguous = Vec::new();
    list.dedup_by(|next, kept| {
        if next.key != kept.key || next.value != kept.value {
            return false;
        }
        if kept.aborted {
            *kept = *next;
        } else if !next.aborted {
            ambiguous.push(next.key);
        }
        true
    });

    ambiguous.dedup();
    if !ambiguous.is_empty() {
        list.retain(|version| {
            version.value.is_none() || ambiguous.binary_search(&version.key).is_err()
        });
    }
    ambiguous
}
