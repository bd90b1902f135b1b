//! The versions of each key, and their known order.
//!
//! Each key starts with an initial version, and each write creates a new one. A version has at most
//! one known direct predecessor, so the order is a forest, stored in [`Versions::predecessor`]:
//!
//! ```text
//!   lists      [1 2 3] was read, 4 was never observed    initial ◄─ 1 ◄─ 2 ◄─ 3 ◄─ 4
//!   registers  a reader of 1 wrote 2, 3 is a blind write    initial ◄─ 1 ◄─ 2
//!                                                              ▲── 3
//! ```
//!
//! An aborted write is never a predecessor.

use crate::history::Outcome;
use crate::value_table::ValueId;

use super::log::TransactionLog;

/// An index into [`Versions::list`].
pub(super) type VersionId = u32;

/// A placeholder for a version that is unknown or does not exist.
pub(super) const UNKNOWN: VersionId = VersionId::MAX;

/// A placeholder for a transaction, such as the writer of an initial version.
pub(super) const NO_TRANSACTION: u32 = u32::MAX;

/// The index of an appended value that is not in the key's longest read.
pub(super) const UNOBSERVED: u32 = u32::MAX;

/// One version of a key.
#[derive(Clone, Copy, Debug)]
pub(super) struct Version {
    pub key: ValueId,
    /// The written value, or `None` for the initial version.
    pub value: Option<ValueId>,
    /// The transaction that wrote the version, or [`NO_TRANSACTION`].
    pub writer: u32,
    /// `true` if the writer later wrote the same key again.
    pub intermediate: bool,
    /// `true` if the writer is indeterminate and no read observed the version, so it may have
    /// aborted.
    pub indeterminate: bool,
}

/// All versions of a history, and the version that each step read or wrote.
#[derive(Debug)]
pub(super) struct Versions {
    /// The versions, sorted by key and then by value. A key's initial version comes first.
    pub list: Vec<Version>,
    /// For each version, its direct predecessor that did not abort. [`UNKNOWN`] for initial
    /// versions and for those that are not part of the order.
    pub predecessor: Vec<VersionId>,
    /// For each step, the version that it wrote or read. For a list, that is the last element.
    pub by_step: Vec<VersionId>,
    /// For each step, the previous step of its transaction with the same key.
    pub previous_step: Vec<Option<u32>>,
    /// For each step, its transaction's last earlier write of the same key.
    own_writes: Vec<Option<u32>>,
    /// For each version of a list, its index in the key's longest read, or [`UNOBSERVED`].
    /// Empty for registers.
    pub indices: Vec<u32>,
    /// The keys to which some value was written twice, sorted. Their reads do not identify a
    /// writer.
    pub ambiguous: Vec<ValueId>,
    /// For each key, the index in `list` of its first version.
    first: Vec<VersionId>,
}

impl Versions {
    /// Collects the versions that `log` writes, without ordering them or resolving reads.
    pub(crate) fn from_writes(log: &TransactionLog) -> Versions {
        let mut list: Vec<Version> = Vec::new();
        let mut has_initial = vec![false; log.interned.len()];
        let mut last = vec![(NO_TRANSACTION, 0); log.interned.len()];
        let mut previous_step = vec![None; log.steps.len()];
        let mut own_writes = vec![None; log.steps.len()];
        for (writer, _) in (0..).zip(&log.transactions) {
            for step in log.steps_of(writer as usize) {
                let key = log.steps[step].key;
                if !std::mem::replace(&mut has_initial[key as usize], true) {
                    list.push(Version {
                        key,
                        value: None,
                        writer: NO_TRANSACTION,
                        intermediate: false,
                        indeterminate: false,
                    });
                }
                let previous = std::mem::replace(&mut last[key as usize], (writer, step as u32));
                previous_step[step] = (previous.0 == writer).then_some(previous.1);
                own_writes[step] = previous_step[step].and_then(|earlier| {
                    match log.steps[earlier as usize].is_write {
                        true => Some(earlier),
                        false => own_writes[earlier as usize],
                    }
                });
                if log.steps[step].is_write {
                    list.push(Version {
                        key,
                        value: Some(log.values(step)[0]),
                        writer,
                        intermediate: false,
                        indeterminate: false,
                    });
                }
            }
        }
        list.sort_by_key(|version| (version.key, version.value));
        let ambiguous = dedup_retries(log, &mut list);
        let mut first = vec![0; log.interned.len() + 1];
        for version in &list {
            first[version.key as usize + 1] += 1;
        }
        for key in 1..first.len() {
            first[key] += first[key - 1];
        }
        let mut versions = Versions {
            predecessor: vec![UNKNOWN; list.len()],
            by_step: vec![UNKNOWN; log.steps.len()],
            list,
            previous_step,
            own_writes,
            indices: Vec::new(),
            ambiguous,
            first,
        };
        versions.match_writes(log);
        versions
    }

    /// Resolves each write to its version, and marks the intermediate versions.
    fn match_writes(&mut self, log: &TransactionLog) {
        for writer in 0..log.transactions.len() {
            for step in log
                .steps_of(writer)
                .filter(|&step| log.steps[step].is_write)
            {
                let version = self.find(log.steps[step].key, log.values(step)[0]);
                let is_own = |&id: &VersionId| self.list[id as usize].writer as usize == writer;
                self.by_step[step] = version.filter(is_own).unwrap_or(UNKNOWN);
                if let Some(replaced) = self.own_write_before(step)
                    && self.by_step[replaced] != UNKNOWN
                {
                    self.list[self.by_step[replaced] as usize].intermediate = true;
                }
            }
        }
    }

    /// Returns the last write of the same key that precedes `step` in its transaction.
    pub(crate) fn own_write_before(&self, step: usize) -> Option<usize> {
        self.own_writes[step].map(|step| step as usize)
    }

    /// Returns the earlier steps of a step's transaction that have the same key, latest first.
    pub(crate) fn steps_before(&self, step: usize) -> impl Iterator<Item = usize> {
        let earlier = |&step: &usize| self.previous_step[step].map(|step| step as usize);
        std::iter::successors(earlier(&step), earlier)
    }

    /// Returns the transaction that wrote a version, or [`NO_TRANSACTION`].
    pub(super) fn writer(&self, version: VersionId) -> u32 {
        self.list[version as usize].writer
    }

    /// Returns the index of an appended value in its list, if a read observed it.
    pub(super) fn index(&self, version: VersionId) -> Option<u32> {
        (self.indices.get(version as usize).copied()).filter(|&index| index != UNOBSERVED)
    }

    /// Returns the initial version of `key`.
    pub(super) fn initial(&self, key: ValueId) -> VersionId {
        self.first[key as usize]
    }

    /// Returns all versions of `key`, starting with the initial version.
    pub(crate) fn for_key(&self, key: ValueId) -> std::ops::Range<VersionId> {
        self.first[key as usize]..self.first[key as usize + 1]
    }

    /// Returns the version that a write of `value` to `key` created.
    pub(super) fn find(&self, key: ValueId, value: ValueId) -> Option<VersionId> {
        let range = self.for_key(key);
        let versions = &self.list[range.start as usize..range.end as usize];
        let found = versions.binary_search_by_key(&Some(value), |version| version.value);
        found.ok().map(|index| range.start + index as VersionId)
    }

    /// Returns the version that a read of `version` counts as in the version order: `version`
    /// itself, or its predecessor if the writer aborted. Returns [`UNKNOWN`] if it is not ordered.
    pub(super) fn effective(&self, log: &TransactionLog, version: VersionId) -> VersionId {
        let known = version != UNKNOWN && self.list[version as usize].writer != NO_TRANSACTION;
        match known.then(|| self.predecessor[version as usize]) {
            Some(UNKNOWN) => UNKNOWN,
            Some(predecessor) if self.is_aborted(log, version) => predecessor,
            _ => version,
        }
    }

    /// Returns `true` if some value was written to `key` twice.
    pub(crate) fn is_ambiguous(&self, key: ValueId) -> bool {
        !self.ambiguous.is_empty() && self.ambiguous.binary_search(&key).is_ok()
    }

    /// Returns `true` if the writer of `version` definitely failed.
    pub(crate) fn is_aborted(&self, log: &TransactionLog, version: VersionId) -> bool {
        let writer = self.list[version as usize].writer;
        writer != NO_TRANSACTION && log.transactions[writer as usize].outcome == Outcome::Fail
    }
}

/// Keeps one version per key and value, dropping failed attempts that were retried.
///
/// Returns the keys to which a value may have been written more than once. These keys keep only
/// their initial version.
fn dedup_retries(log: &TransactionLog, list: &mut Vec<Version>) -> Vec<ValueId> {
    let failed = |version: &Version| {
        version.writer != NO_TRANSACTION
            && log.transactions[version.writer as usize].outcome == Outcome::Fail
    };
    let mut ambiguous = Vec::new();
    list.dedup_by(|next, kept| {
        if (next.key, next.value) != (kept.key, kept.value) {
            return false;
        }
        if failed(kept) {
            *kept = *next;
        } else if !failed(next) {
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
