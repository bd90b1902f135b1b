//! Infers the version order of append-only lists, in which a read reveals all earlier appends.
//!
//! Every read of a key must be a prefix of the longest read. An append that no read observed
//! follows all observed appends.
//!
//! ```text
//!   longest read   1 2 3 4
//!   another read   1 2          a prefix: it observed version 2, but not 3
//!   another read   1 3          incompatible-order: neither is a prefix of the other
//! ```

use std::iter::successors;

use itertools::Itertools as _;

use super::evidence::{Anomalies, Evidence};
use super::log::{TransactionId, TransactionLog};
use super::versions::{VersionId, Versions};
use super::visibility::aborted_read;
use crate::history::Outcome;
use crate::index::Index;
use crate::kinds::AnomalyKind;
use crate::value_table::ValueId;

/// The version order that the longest read of a key reveals.
struct ListOrder {
    /// The step of the first longest read, unless the key was never read.
    longest_read: Option<usize>,
    /// The version at each index. A duplicate or unexpected element repeats the previous version.
    versions: Vec<VersionId>,
    /// The last version whose writer did not fail.
    last: VersionId,
    /// The index and id of the first version whose writer failed.
    first_aborted: Option<(usize, VersionId)>,
}

impl ListOrder {
    /// Appends `version`, whose writer completed with `outcome`.
    fn push(&mut self, version: VersionId, outcome: Outcome) {
        let index = self.versions.len();
        self.versions.push(version);
        if outcome == Outcome::Fail {
            self.first_aborted.get_or_insert((index, version));
        } else {
            self.last = version;
        }
    }

    /// Appends a duplicate or unexpected element, which stands for the version before it.
    fn repeat_previous(&mut self) {
        // While the list is empty, `last` is the initial version.
        let previous = self.versions.last().copied().unwrap_or(self.last);
        self.versions.push(previous);
    }

    /// Returns the first version with a failed writer among the first `len` elements.
    fn first_aborted_within(&self, len: usize) -> Option<VersionId> {
        let (index, version) = self.first_aborted?;
        (index < len).then_some(version)
    }
}

/// Resolves each read to a version, orders the versions, and reports anomalies within the lists.
pub(super) fn infer_order(
    log: &TransactionLog,
    versions: &mut Versions,
    anomalies: &mut Anomalies,
) {
    let mut checker = ListChecker {
        log,
        versions,
        anomalies,
    };

    // Keys and values share one range of ids, so the entry is `None` for most ids.
    let orders: Vec<Option<ListOrder>> = (0..)
        .zip(longest_reads(log))
        .map(|(key, read)| checker.order_key(key, read.map(Index::get)))
        .collect();

    for (index, step) in log.steps.iter().enumerate() {
        let Some(order) = &orders[step.key as usize] else {
            continue;
        };
        if step.is_write {
            checker.order_unobserved_append(index, order);
            checker.check_append_order(index, order);
        } else {
            checker.check_read(index, order);
        }
    }

    checker.check_internal();
}

/// Returns the step of the first longest read of each key.
fn longest_reads(log: &TransactionLog) -> Vec<Option<Index>> {
    let mut longest: Vec<Option<Index>> = vec![None; log.interned.len()];
    for (index, step) in log.steps.iter().enumerate() {
        let best = &mut longest[step.key as usize];
        if !step.is_write && is_longer(log, index, best.map(Index::get)) {
            *best = Some(Index::new(index));
        }
    }
    longest
}

/// Returns `true` if `read` returned a longer list than `other`, or if there is no other read.
fn is_longer(log: &TransactionLog, read: usize, other: Option<usize>) -> bool {
    other.is_none_or(|other| log.values(other).len() < log.values(read).len())
}

struct ListChecker<'a> {
    log: &'a TransactionLog,
    versions: &'a mut Versions,
    anomalies: &'a mut Anomalies,
}

impl ListChecker<'_> {
    /// Derives the order of a key's versions. Returns `None` if the id `key` is not that of a key,
    /// or if the key is ambiguous because a value was appended to it twice.
    fn order_key(&mut self, key: ValueId, longest_read: Option<usize>) -> Option<ListOrder> {
        if !self.versions.is_key(key) || self.versions.is_ambiguous(key) {
            return None;
        }

        let mut order = ListOrder {
            longest_read,
            versions: Vec::new(),
            last: self.versions.initial(key),
            first_aborted: None,
        };
        if let Some(read) = longest_read {
            self.order_elements(read, &mut order);
        }
        Some(order)
    }

    /// Appends the elements of the longest read of a key to its empty `order`, and reports dirty
    /// updates: committed appends on top of failed ones.
    fn order_elements(&mut self, read: usize, order: &mut ListOrder) {
        let log = self.log;
        // The last failed appender since the last committed one.
        let mut aborted_writer = None;

        for (index, &value) in log.values(read).iter().enumerate() {
            let Some(version) = self.resolve_element(read, value) else {
                // A duplicate or unexpected element has no version, but still occupies an index.
                order.repeat_previous();
                continue;
            };
            let writer = self.versions.expect_writer(version);
            let outcome = log.transaction(writer).outcome;

            self.versions.set_list_index(version, index);
            self.versions.set_predecessor(version, order.last);
            order.push(version, outcome);

            if outcome == Outcome::Fail {
                aborted_writer = Some(writer);
            } else if outcome == Outcome::Ok
                && let Some(aborted) = aborted_writer.take()
            {
                let key = log.steps[read].key;
                self.anomalies.add(AnomalyKind::DirtyUpdate, || {
                    dirty_update(log, key, value, aborted, writer)
                });
            }
        }
    }

    /// Returns the version of an element of the longest read. Reports an anomaly instead if nobody
    /// appended the element, or if it occurred before.
    fn resolve_element(&mut self, read: usize, value: ValueId) -> Option<VersionId> {
        let log = self.log;
        let (kind, problem) = match self.versions.find(log.steps[read].key, value) {
            Some(version) if self.versions.list_index(version).is_none() => return Some(version),
            Some(_) => (
                AnomalyKind::DuplicateElements,
                "which contains a duplicate of",
            ),
            None => (AnomalyKind::Unexpected, "but no transaction appended"),
        };

        self.anomalies.add(kind, || {
            describe_read(
                log,
                read,
                &[value],
                &format!(", {problem} {}", log.text(value)),
            )
        });
        None
    }

    /// Returns the index in the longest read of the value that `step` appended.
    fn index_of_append(&self, step: usize) -> Option<usize> {
        self.versions.list_index(self.versions.by_step[step]?)
    }

    /// Orders an append that no read observed: it follows all observed appends, and the earlier
    /// unobserved appends of its own transaction.
    fn order_unobserved_append(&mut self, step: usize, order: &ListOrder) {
        let versions = &mut *self.versions;
        let Some(version) = versions.by_step[step] else {
            return;
        };
        if versions.list_index(version).is_some() || versions[version].aborted {
            return;
        }

        let own_unobserved = versions
            .own_write_before(step)
            .and_then(|own_write| versions.by_step[own_write])
            .filter(|&own_version| versions.list_index(own_version).is_none());
        versions.set_predecessor(version, own_unobserved.unwrap_or(order.last));

        let writer = self.log.transaction(versions.expect_writer(version));
        versions[version].indeterminate = writer.outcome != Outcome::Ok;
    }

    /// Checks that two appends of one transaction appear in the list in program order.
    fn check_append_order(&mut self, step: usize, order: &ListOrder) {
        let log = self.log;
        let (Some(own_write), Some(read)) =
            (self.versions.own_write_before(step), order.longest_read)
        else {
            return;
        };
        // An append that the longest read lacks cannot be out of order in it.
        let Some(index) = self.index_of_append(step) else {
            return;
        };
        let earlier_index = self.index_of_append(own_write);
        if earlier_index.is_some_and(|earlier| earlier <= index) {
            return;
        }

        // A read of a failed append is reported as G1a instead.
        if log.transaction(log.transaction_of(step)).outcome != Outcome::Fail {
            self.anomalies.add(AnomalyKind::Internal, || {
                reordered_appends(log, own_write, step, read)
            });
        }
    }

    /// Resolves a read to a version, and checks it for `incompatible-order` and G1a.
    fn check_read(&mut self, step: usize, order: &ListOrder) {
        let log = self.log;
        let versions = &mut *self.versions;
        let list = log.values(step);
        if list.is_empty() {
            versions.by_step[step] = Some(versions.initial(log.steps[step].key));
            return;
        }

        let longest = order.longest_read.expect("the key was read");
        // A prefix of the longest read shares its versions. Any other read resolves to no version,
        // and its elements have to be looked up one by one.
        let aborted = if log.values(longest).starts_with(list) {
            versions.by_step[step] = Some(order.versions[list.len() - 1]);
            order.first_aborted_within(list.len())
        } else {
            self.anomalies.add(AnomalyKind::IncompatibleOrder, || {
                incompatible(log, step, longest)
            });
            versions
                .read_by(log, step)
                .find(|&version| versions[version].aborted)
        };

        if let Some(version) = aborted {
            self.anomalies.add(AnomalyKind::G1a, || {
                aborted_read(log, versions, step, version)
            });
        }
    }

    /// Checks internal consistency: a transaction must observe its own earlier appends but not its
    /// later ones, and must otherwise read the same list each time.
    fn check_internal(&mut self) {
        let log = self.log;
        // For each key, the longest read so far in the current transaction.
        let mut own_longest: Vec<Option<usize>> = vec![None; log.interned.len()];

        for (index, step) in log.steps.iter().enumerate() {
            let longest = &mut own_longest[step.key as usize];
            // If this is the transaction's first step on the key, discard the entry, which is from
            // an earlier transaction.
            if self.versions.step_before(index).is_none() {
                *longest = None;
            }

            if !step.is_write {
                self.check_read_against_own_steps(index);
                if is_longer(log, index, *longest) {
                    *longest = Some(index);
                }
            } else if let Some(read) = *longest {
                self.check_future_read(read, index);
            }
        }
    }

    /// Checks that `read` does not contain a later `append` of its transaction.
    fn check_future_read(&mut self, read: usize, append: usize) {
        let log = self.log;
        if self
            .index_of_append(append)
            .is_some_and(|index| index < log.values(read).len())
        {
            self.anomalies.add(AnomalyKind::FutureRead, || {
                let problem = format!(" before its own append of {}", log.format_value(append));
                describe_read(log, read, log.values(append), &problem)
            });
        }
    }

    /// Checks that `read` ends with its transaction's earlier appends to the key, and agrees with
    /// the transaction's previous read of the key.
    fn check_read_against_own_steps(&mut self, read: usize) {
        let log = self.log;
        let versions = &*self.versions;
        let list = log.values(read);

        if !ends_with_own_appends(log, versions, read) {
            self.anomalies.add(AnomalyKind::Internal, || {
                describe_read(log, read, &[], ", which does not end with its own appends")
            });
            return;
        }

        // Apart from the appends since then, the read must repeat the previous one.
        let previous = versions
            .steps_before(read)
            .find_position(|&step| !log.steps[step].is_write);
        if let Some((appends_since, previous_read)) = previous
            && log.values(previous_read) != &list[..list.len() - appends_since]
        {
            self.anomalies.add(AnomalyKind::NonRepeatableRead, || {
                let key = log.format_key(read);
                let [first, second] = log.format_difference([previous_read, read]);
                let predicate = format!("read key {key} as {first} and then as {second}");
                Evidence::of_step(log, read, &predicate)
            });
        }
    }
}

/// Returns `true` if the list of `read` ends with its transaction's earlier appends to the key.
fn ends_with_own_appends(log: &TransactionLog, versions: &Versions, read: usize) -> bool {
    let mut appends_backward = successors(versions.own_write_before(read), |&append| {
        versions.own_write_before(append)
    });
    let mut elements_backward = log.values(read).iter().rev();
    appends_backward.all(|append| elements_backward.next() == log.values(append).first())
}

/// Describes an anomaly as `T3 read key 5 as [1,2]`, followed by a `problem` with the `cited` values.
fn describe_read(log: &TransactionLog, read: usize, cited: &[ValueId], problem: &str) -> Evidence {
    let predicate = format!(
        "read key {} as {}{problem}",
        log.format_key(read),
        log.format_values(read, cited)
    );
    Evidence::of_step(log, read, &predicate)
}

fn dirty_update(
    log: &TransactionLog,
    key: ValueId,
    value: ValueId,
    aborted: TransactionId,
    writer: TransactionId,
) -> Evidence {
    let text = format!(
        "{} appended {} to key {} on top of an append by {}, which aborted",
        log.name(writer),
        log.text(value),
        log.text(key),
        log.name(aborted)
    );
    Evidence::new(text, key, vec![aborted, writer])
}

/// Describes a `read` that has the `second` append of a transaction without the `first` before it.
fn reordered_appends(log: &TransactionLog, first: usize, second: usize, read: usize) -> Evidence {
    let writer = log.transaction_of(first);
    let reader = log.transaction_of(read);
    let text = format!(
        "{} appended {} to key {} and then {}, but {} read it as {}",
        log.name(writer),
        log.format_value(first),
        log.format_key(first),
        log.format_value(second),
        log.name(reader),
        log.format_values(read, &[log.values(first), log.values(second)].concat())
    );
    Evidence::new(text, log.steps[read].key, vec![writer, reader])
}

fn incompatible(log: &TransactionLog, read: usize, longest: usize) -> Evidence {
    let reader = log.transaction_of(read);
    let other_reader = log.transaction_of(longest);
    let [own, other] = log.format_difference([read, longest]);
    let text = format!(
        "{} read key {} as {own}, but {} read it as {other}: neither is a prefix of the other",
        log.name(reader),
        log.format_key(read),
        log.name(other_reader),
    );
    Evidence::new(text, log.steps[read].key, vec![reader, other_reader])
}
