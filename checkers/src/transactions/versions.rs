//! The versions of each key and what is known of their order.
//!
//! Every write makes a version, and every key begins with one that nobody wrote. A version
//! has at most one that is known to come right before it, so the order is a forest, which
//! [`Versions::before`] holds:
//!
//! ```text
//!   lists      [1 2 3] was read, 4 was never seen     initial ◄─ 1 ◄─ 2 ◄─ 3 ◄─ 4
//!   registers  who read 1 wrote 2, 3 was written blind    initial ◄─ 1 ◄─ 2
//!                                                            ▲── 3
//! ```
//!
//! What definitely failed is before nothing.

use crate::elements::Element;
use crate::history::Outcome;

use super::log::TransactionLog;

/// An index into [`Versions::list`].
pub(super) type Id = u32;

/// Where it is not known what a step saw.
pub(super) const UNKNOWN: Id = Id::MAX;

/// Who wrote an initial version.
pub(super) const NOBODY: u32 = u32::MAX;

/// The index of an appended value that is not in the key's longest read.
pub(super) const UNSEEN: u32 = u32::MAX;

/// One value that a key had.
#[derive(Clone, Copy, Debug)]
pub(super) struct Version {
    pub key: Element,
    /// None for the initial one.
    pub value: Option<Element>,
    /// The transaction that wrote it.
    pub writer: u32,
    /// The writer wrote the same key once more.
    pub intermediate: bool,
    /// Nobody saw it and its writer never answered: it may have been taken back.
    pub open: bool,
}

/// All versions, and what every step saw or made of them.
#[derive(Debug)]
pub(super) struct Versions {
    /// By key, then by value; the initial one first.
    pub list: Vec<Version>,
    /// Per version: the one right before it that did not fail; [`UNKNOWN`] for initial ones
    /// and those that have no place in the order.
    pub before: Vec<Id>,
    /// Per step: the version it wrote, or the last one it read.
    pub seen: Vec<Id>,
    /// Per step: the one before it in its transaction that concerns the same key.
    pub earlier: Vec<Option<u32>>,
    /// For each step, its transaction's last earlier write of the same key.
    own_writes: Vec<Option<u32>>,
    /// For each version of a list, its index in the key's longest read, or [`UNSEEN`].
    /// Empty for registers.
    pub indices: Vec<u32>,
    /// Keys to which one value was written twice: what was read of them tells nothing.
    pub ambiguous: Vec<Element>,
    /// Per key (an element): where its versions begin.
    first: Vec<Id>,
}

impl Versions {
    /// The versions that were written, without any order yet; of reads nothing is known yet.
    pub fn written(log: &TransactionLog) -> Versions {
        let mut list: Vec<Version> = Vec::new();
        let mut touched = vec![false; log.elements.len()];
        let mut last = vec![(NOBODY, 0); log.elements.len()];
        let mut earlier = vec![None; log.steps.len()];
        let mut own_writes = vec![None; log.steps.len()];
        for (writer, _) in (0..).zip(&log.transactions) {
            for step in log.steps_of(writer as usize) {
                let key = log.steps[step].key;
                if !std::mem::replace(&mut touched[key as usize], true) {
                    list.push(Version {
                        key,
                        value: None,
                        writer: NOBODY,
                        intermediate: false,
                        open: false,
                    });
                }
                let before = std::mem::replace(&mut last[key as usize], (writer, step as u32));
                earlier[step] = (before.0 == writer).then_some(before.1);
                own_writes[step] =
                    earlier[step].and_then(|earlier| match log.steps[earlier as usize].writes {
                        true => Some(earlier),
                        false => own_writes[earlier as usize],
                    });
                if log.steps[step].writes {
                    list.push(Version {
                        key,
                        value: Some(log.values(step)[0]),
                        writer,
                        intermediate: false,
                        open: false,
                    });
                }
            }
        }
        list.sort_by_key(|version| (version.key, version.value));
        let ambiguous = settle_retries(log, &mut list);
        let mut first = vec![0; log.elements.len() + 1];
        for version in &list {
            first[version.key as usize + 1] += 1;
        }
        for key in 1..first.len() {
            first[key] += first[key - 1];
        }
        let mut versions = Versions {
            before: vec![UNKNOWN; list.len()],
            seen: vec![UNKNOWN; log.steps.len()],
            list,
            earlier,
            own_writes,
            indices: Vec::new(),
            ambiguous,
            first,
        };
        versions.match_writes(log);
        versions
    }

    /// Finds each write's version, and those that their own writers replaced.
    fn match_writes(&mut self, log: &TransactionLog) {
        for writer in 0..log.transactions.len() {
            for step in log.steps_of(writer).filter(|&step| log.steps[step].writes) {
                let version = self.find(log.steps[step].key, log.values(step)[0]);
                let own = |&id: &Id| self.list[id as usize].writer as usize == writer;
                self.seen[step] = version.filter(own).unwrap_or(UNKNOWN);
                if let Some(replaced) = self.own_write_before(step)
                    && self.seen[replaced] != UNKNOWN
                {
                    self.list[self.seen[replaced] as usize].intermediate = true;
                }
            }
        }
    }

    /// The step that last wrote the same key in the same transaction before this one.
    pub fn own_write_before(&self, step: usize) -> Option<usize> {
        self.own_writes[step].map(|step| step as usize)
    }

    /// Returns the earlier steps of a step's transaction that have the same key, latest first.
    pub fn steps_before(&self, step: usize) -> impl Iterator<Item = usize> {
        let earlier = |&step: &usize| self.earlier[step].map(|step| step as usize);
        std::iter::successors(earlier(&step), earlier)
    }

    /// Returns the transaction that wrote a version, or [`NOBODY`].
    pub fn writer(&self, version: Id) -> u32 {
        self.list[version as usize].writer
    }

    /// Returns the index of an appended value in its list, if a read showed it.
    pub fn index(&self, version: Id) -> Option<u32> {
        (self.indices.get(version as usize).copied()).filter(|&index| index != UNSEEN)
    }

    /// The initial version of a key.
    pub fn initial(&self, key: Element) -> Id {
        self.first[key as usize]
    }

    /// All versions of a key, the initial one first.
    pub fn of(&self, key: Element) -> std::ops::Range<Id> {
        self.first[key as usize]..self.first[key as usize + 1]
    }

    /// The version that a write of this value made.
    pub fn find(&self, key: Element, value: Element) -> Option<Id> {
        let range = self.of(key);
        let versions = &self.list[range.start as usize..range.end as usize];
        let found = versions.binary_search_by_key(&Some(value), |version| version.value);
        found.ok().map(|index| range.start + index as Id)
    }

    /// The version of the order that who saw this one saw: itself, or if its writer failed
    /// the one before it, as far as that is known.
    pub fn settled(&self, log: &TransactionLog, version: Id) -> Id {
        let known = version != UNKNOWN && self.list[version as usize].writer != NOBODY;
        match known.then(|| self.before[version as usize]) {
            Some(UNKNOWN) => UNKNOWN,
            Some(before) if self.aborted(log, version) => before,
            _ => version,
        }
    }

    /// Whether one value was written to a key twice.
    pub fn is_ambiguous(&self, key: Element) -> bool {
        !self.ambiguous.is_empty() && self.ambiguous.binary_search(&key).is_ok()
    }

    /// Whether the writer of a version definitely failed.
    pub fn aborted(&self, log: &TransactionLog, version: Id) -> bool {
        let writer = self.list[version as usize].writer;
        writer != NOBODY && log.transactions[writer as usize].outcome == Outcome::Fail
    }
}

/// Leaves one version of each value: an attempt that failed and was repeated is dropped. A
/// key to which more than one transaction may have written the same value keeps only its
/// initial version, and is returned.
fn settle_retries(log: &TransactionLog, list: &mut Vec<Version>) -> Vec<Element> {
    let failed = |version: &Version| {
        version.writer != NOBODY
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
