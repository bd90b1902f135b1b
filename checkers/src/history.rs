//! The history of a run, as observed by the clients.
//!
//! Each [`Operation`] holds an invocation and its completion. Operations are stored in invocation
//! order. Times are nanoseconds since the start of the run.
//!
//! ```text
//!   process 0   |--broadcast 3--|ok        |--read--|ok [3]
//!   process 1        |--broadcast 4 ······ info (timed out; continues as process 6)
//!               invoked         completed
//! ```
//!
//! A read of a whole set is stored as a [`ReadDiff`] against the previous read of the same node. A
//! history of n operations that adds m values therefore takes O(n + m·nodes) memory, regardless of
//! the size of each read.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

use compact_str::CompactString;
use itertools::Itertools as _;
use serde::{Deserialize, Serialize};
use swelkie_protocol::units::timestamp;

use crate::index::Index;
use crate::kinds::CauseKind;
use crate::numbering::Numbering;
use crate::value_table::{ValueId, ValueTable};

/// The maximum number of anomalies of one kind that a verdict lists individually, unless
/// [`History::lists_all_anomalies`] is set.
pub const MAX_EXAMPLES: usize = 8;

/// Nanoseconds since the start of the run.
pub type Nanos = u64;

/// The completion type of an operation, as in Jepsen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Outcome {
    /// The operation never completed.
    Pending,
    /// The operation took effect.
    Ok,
    /// The operation did not take effect and never will.
    Fail,
    /// The operation is indeterminate: it may have taken effect, or may still do so.
    Info,
}

/// The part of the run in which an operation was invoked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Phase {
    /// The period with client load and faults.
    Main,
    /// A round of final reads that a later round superseded. These reads are excluded from the
    /// statistics of operations, but what they returned or lacked still counts as observed.
    Recovery,
    /// The last round of final reads, which determines the final state of each node.
    Final,
    /// The phase after the final reads, in which the cluster must work again, or the majority
    /// phase, in which a majority of its nodes must. These operations can reveal anomalies, and
    /// show that an operation works, but count toward no statistic.
    Progress,
}

/// The argument or result of an operation.
#[derive(Clone, Debug, PartialEq)]
pub enum Value {
    /// No value, such as the argument of a read.
    Nothing,
    /// An integer, such as a counter's delta or total.
    Int(i64),
    /// An entry of [`History::values`], such as the argument of a broadcast or a generated id.
    Interned(ValueId),
    /// The result of reading a set. Boxed to keep [`Operation`] small.
    ReadDiff(Box<ReadDiff>),
    /// Any other value, as [canonical](crate::canonical()) JSON: equal values are equal strings.
    Json(CompactString),
}

/// The result of reading a set, relative to the previous read of the same node.
///
/// "Previous" refers to completion order, and spans restarts of the node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReadDiff {
    /// Number of entries in the read, including duplicates.
    pub len: u32,
    /// Values in this read but not in the previous one, in order of appearance.
    pub added: Vec<ValueId>,
    /// Values in the previous read but not in this one, in ascending order.
    pub removed: Vec<ValueId>,
    /// Values that this read lists more than once and that no earlier read of the node did, in
    /// order of appearance. A node that duplicates every value in every read thus takes no extra
    /// memory after the first read.
    pub repeated: Vec<ValueId>,
}

impl ReadDiff {
    /// Folds in the diff of the `previous` read, which is being discarded, so that this diff
    /// becomes relative to the read before that one.
    fn skip(&mut self, previous: &ReadDiff) {
        let added = [&previous.added[..], &self.added].concat();
        let removed = [&previous.removed[..], &self.removed].concat();

        // A value that one read adds and the other removes has not changed.
        let added_set: BTreeSet<ValueId> = added.iter().copied().collect();
        let removed_set: BTreeSet<ValueId> = removed.into_iter().collect();
        self.removed = removed_set.difference(&added_set).copied().collect();
        self.added = added;
        self.added.retain(|value| !removed_set.contains(value));
    }
}

/// The reason that an operation completed as `fail` or `info`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cause {
    /// The kind of error.
    pub kind: CauseKind,
    /// Details for the user. May be empty.
    pub text: String,
    /// `true` if a fault or the harness may be responsible: the node was down or paused, a fault
    /// was active on one of its links, the request or reply was lost or still in flight, or the
    /// harness was suspended.
    pub affected: bool,
}

/// An invocation and its completion.
#[derive(Clone, Debug, PartialEq)]
pub struct Operation {
    /// The logical process that invoked the operation. A process runs one operation at a time.
    pub process: u64,
    /// The number in the client's id, such as 4 for `c4`.
    pub client: u32,
    /// The target node, as an index into [`History::nodes`].
    pub node: usize,
    /// The node's incarnation at invocation. Starts at 0 and increases with each restart.
    pub incarnation: u32,
    /// The part of the run in which the operation was invoked.
    pub phase: Phase,
    /// The function name, such as `broadcast` or `read` (Jepsen's `:f`).
    pub f: &'static str,
    /// The argument with which the operation was invoked.
    pub input: Value,
    /// The invocation time.
    pub invoked: Nanos,
    /// Number of operations that had completed when this one was invoked. That prefix of
    /// [`History::completions`] precedes this operation in real time, even where timestamps tie.
    pub prior_completions: usize,
    /// The completion time, or `None` while the operation is pending.
    pub completed: Option<Nanos>,
    /// The completion type.
    pub outcome: Outcome,
    /// The result of an `ok` operation, and [`Value::Nothing`] otherwise.
    pub output: Value,
    /// The error, if the operation or its follow-up request did not succeed.
    pub cause: Option<Box<Cause>>,
}

impl Operation {
    /// Returns the completion time, or the invocation time while the operation is pending.
    #[must_use]
    pub fn end_time(&self) -> Nanos {
        self.completed.unwrap_or(self.invoked)
    }

    /// Returns the earliest time at which a read can begin and still count as coming after this
    /// write: its completion if it is `ok`, and its invocation if it is indeterminate. Returns
    /// `None` if the write failed.
    fn settled(&self) -> Option<Nanos> {
        match self.outcome {
            Outcome::Ok => self.completed,
            Outcome::Info | Outcome::Pending => Some(self.invoked),
            Outcome::Fail => None,
        }
    }

    /// Returns the kind of the operation's error, if it has one.
    #[must_use]
    pub fn cause_kind(&self) -> Option<&CauseKind> {
        self.cause.as_ref().map(|cause| &cause.kind)
    }

    /// Returns `true` if the operation has an error for which a fault or the harness may be
    /// [responsible](Cause::affected).
    pub(crate) fn is_affected(&self) -> bool {
        self.cause.as_ref().is_some_and(|cause| cause.affected)
    }
}

/// Returns a copy of `name` that lives as long as the process, as the names of operations must.
/// All runs share one copy of each name.
#[must_use]
pub fn intern_name(name: &str) -> &'static str {
    static NAMES: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());

    let mut names = NAMES.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(interned) = names.get(name) {
        return interned;
    }

    let interned = String::from(name).leak();
    names.insert(interned);
    interned
}

/// The facts about a node that checkers need.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeRecord {
    /// The node's id, such as `n0`.
    pub name: String,
    /// `true` if the node's final state is checked. It is not if the node is down for good, is not
    /// a member of the cluster, or serves no clients.
    pub checked: bool,
    /// The invocation time of the latest request that the node replied to. After a late reply, this
    /// is the instant just before the reply. Before any reply, it is the time the node came up.
    pub last_served: Nanos,
}

/// The meaning of a *tie*: events of different processes that have the same time.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TieRule {
    /// The events are in their true order.
    #[default]
    Ordered,
    /// The order is unknown. A read that begins at the same time as the last writes complete can
    /// count as a final read, and must then reflect those writes. A history that passes under this
    /// rule is valid.
    Strict,
    /// Like `Strict`, but the read may miss those writes. A history that fails under this rule is
    /// invalid.
    Lenient,
}

/// All client operations of a run.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct History {
    /// The nodes under test.
    #[doc(hidden)]
    pub nodes: Vec<NodeRecord>,
    /// The indices of the nodes that did not answer in the progress phase, at a time when the lack
    /// of a leader could not explain their silence.
    #[doc(hidden)]
    pub absentees: BTreeSet<usize>,
    /// The operations, in invocation order.
    #[doc(hidden)]
    pub operations: Vec<Operation>,
    /// The operations of the progress phase, if they were split off the end of `operations` because
    /// checkers must not see them. An anomaly may still [cite](History::operation) them.
    #[doc(hidden)]
    pub probes: Vec<Operation>,
    /// Indices into `operations`, in completion order. Each [`ReadDiff`] is relative to this order.
    #[doc(hidden)]
    pub completions: Vec<usize>,
    /// The keys that the history states separately from the inputs of its operations, as canonical
    /// JSON, by index into `operations`. Each key names an independent object. Only a
    /// [model](crate::model) takes these keys into account.
    #[doc(hidden)]
    pub keys: BTreeMap<usize, String>,
    /// The values that [`Value::Interned`] and [`Value::ReadDiff`] refer to.
    #[doc(hidden)]
    pub values: ValueTable,
    /// `true` if the times were made up to reflect the order of events, and must not be reported.
    #[doc(hidden)]
    pub untimed: bool,
    /// `true` if no timestamps confirm that the events are in real-time order.
    #[doc(hidden)]
    pub is_order_unconfirmed: bool,
    /// The meaning of the [numbers](History::number) of the operations.
    #[doc(hidden)]
    pub numbering: Numbering,
    /// The number of each operation and probe in the file of another tool. Empty for Swelkie's own
    /// histories.
    #[doc(hidden)]
    pub numbers: Vec<usize>,
    /// The meaning of equal times.
    #[doc(hidden)]
    pub tie_rule: TieRule,
    /// `true` if checkers describe every anomaly, and not only [`MAX_EXAMPLES`] of each kind.
    #[doc(hidden)]
    pub lists_all_anomalies: bool,
}

#[doc(hidden)]
impl History {
    /// Returns the operation at `index` among all invocations, including the [`History::probes`].
    /// [`Anomaly::operations`](crate::Anomaly::operations) and stored histories have such indices.
    ///
    /// # Panics
    /// Panics if there is no such operation.
    #[must_use]
    pub fn operation(&self, index: usize) -> &Operation {
        match index.checked_sub(self.operations.len()) {
            Some(probe) => &self.probes[probe],
            None => &self.operations[index],
        }
    }

    /// Makes the `ok` operations that satisfy `predicate` indeterminate, and discards their results.
    /// The other reads keep their meaning, although a [`ReadDiff`] depends on its predecessor.
    pub fn make_indeterminate(&mut self, predicate: impl Fn(&Operation) -> bool) {
        // For each node whose latest read was discarded, that read's diff, relative to the node's
        // last read that was kept.
        let mut discarded: BTreeMap<usize, Box<ReadDiff>> = BTreeMap::new();
        for &index in &self.completions {
            let operation = &mut self.operations[index];
            let is_selected = operation.outcome == Outcome::Ok && predicate(operation);
            if let Value::ReadDiff(diff) = &mut operation.output
                && let Some(previous) = discarded.remove(&operation.node)
            {
                diff.skip(&previous);
            }

            if is_selected {
                operation.outcome = Outcome::Info;
                let output = std::mem::replace(&mut operation.output, Value::Nothing);
                if let Value::ReadDiff(diff) = output {
                    discarded.insert(operation.node, diff);
                }
            }
        }
    }

    /// Returns the number of anomalies of one kind that a verdict lists individually.
    pub(crate) fn max_examples(&self) -> usize {
        if self.lists_all_anomalies {
            usize::MAX
        } else {
            MAX_EXAMPLES
        }
    }

    /// Formats a time for the end of a phrase, such as ` at 1.250 s` for the `prefix` `at`.
    /// Returns an empty string if the history is [untimed](History::untimed).
    pub(crate) fn when(&self, prefix: &str, time: Nanos) -> String {
        if self.untimed {
            String::new()
        } else {
            format!(" {prefix} {}", timestamp(time))
        }
    }

    /// Describes where an operation ended, for example `n1 at 0.015 s (c2, operation 7)`.
    #[must_use]
    pub fn describe_origin(&self, index: usize) -> String {
        let operation = &self.operations[index];
        format!(
            "{}{} (c{}, {})",
            self.nodes[operation.node].name,
            self.when("at", operation.end_time()),
            operation.client,
            self.cite(index)
        )
    }

    /// Returns the indices of the operations that follow all writes. Such an operation is not a
    /// write. It was invoked after every `ok` write completed, and after every indeterminate write
    /// was invoked.
    ///
    /// If the order of simultaneous events is unknown (see [`TieRule`]), an operation that is
    /// simultaneous with the last write counts as later, unless its own process writes after it.
    /// Without this rule, an arbitrary order would decide which reads are checked.
    #[must_use]
    pub fn after_writes(&self, is_write: impl Fn(&Operation) -> bool) -> BTreeSet<usize> {
        let mut later_writers = BTreeSet::new();
        let mut indices = BTreeSet::new();
        for index in (self.first_after(&is_write)..self.operations.len()).rev() {
            let operation = &self.operations[index];
            if is_write(operation) {
                if operation.outcome != Outcome::Fail {
                    later_writers.insert(operation.process);
                }
            } else if !later_writers.contains(&operation.process) {
                indices.insert(index);
            }
        }
        indices
    }

    /// Returns the lowest index that an operation [after all writes](History::after_writes) can have.
    fn first_after(&self, is_write: impl Fn(&Operation) -> bool) -> usize {
        let operations = &self.operations;
        if self.tie_rule != TieRule::Ordered {
            let writes = operations.iter().filter(|write| is_write(write));
            let end = writes.filter_map(Operation::settled).max();
            return operations.partition_point(|operation| Some(operation.invoked) < end);
        }

        let after_invocations = operations
            .iter()
            .rposition(|write| is_write(write) && write.outcome != Outcome::Fail)
            .map_or(0, |last| last + 1);
        let required_completions = self
            .completions
            .iter()
            .rposition(|&index| {
                is_write(&operations[index]) && operations[index].outcome == Outcome::Ok
            })
            .map_or(0, |last| last + 1);
        let after_completions = operations
            .partition_point(|operation| operation.prior_completions < required_completions);
        after_invocations.max(after_completions)
    }

    /// Returns the last of the `reads`, which are indices of operations. If the last reads of
    /// several processes are simultaneous, prefers an incorrect one under [`TieRule::Strict`] and a
    /// correct one under [`TieRule::Lenient`].
    pub fn last_read(
        &self,
        reads: impl Iterator<Item = usize>,
        is_correct: impl Fn(usize) -> bool,
    ) -> Option<usize> {
        let mut latest_first = reads.sorted_unstable().rev().peekable();
        let last = *latest_first.peek()?;
        if self.tie_rule == TieRule::Ordered {
            return Some(last);
        }
        latest_first
            .take_while(|&read| self.operations[read].invoked == self.operations[last].invoked)
            .unique_by(|&read| self.operations[read].process)
            .find(|&read| is_correct(read) == (self.tie_rule == TieRule::Lenient))
            .or(Some(last))
    }

    /// Returns `true` if the final `read` need not reflect `write`, because the two are
    /// simultaneous and the rule for ties is lenient.
    pub(crate) fn may_miss(&self, read: usize, write: usize) -> bool {
        self.tie_rule == TieRule::Lenient
            && self.operations[write].settled() == Some(self.operations[read].invoked)
            && !self.precedes_in_process(write, read)
    }

    /// Returns the `ok` operations that the final `read` [may miss](History::may_miss).
    pub(crate) fn missable_by(&self, read: usize) -> impl Iterator<Item = &Operation> {
        self.completed()
            .filter(move |&(index, write)| {
                write.outcome == Outcome::Ok && self.may_miss(read, index)
            })
            .map(|(_, write)| write)
    }

    /// Returns `true` if one process invoked `first` and later `second`. That order is known even
    /// if their times are equal.
    pub(crate) fn precedes_in_process(&self, first: usize, second: usize) -> bool {
        first < second && self.operations[first].process == self.operations[second].process
    }

    /// Returns the indices of the nodes whose final state is [checked](NodeRecord::checked).
    pub(crate) fn checked_nodes(&self) -> impl Iterator<Item = usize> {
        (0..self.nodes.len()).filter(|&node| self.nodes[node].checked)
    }

    /// Returns, for each operation, its index in [`History::completions`] if it completed.
    pub(crate) fn completion_ranks(&self) -> Vec<Option<Index>> {
        let mut ranks = vec![None; self.operations.len()];
        for (rank, &operation) in self.completions.iter().enumerate() {
            ranks[operation] = Some(Index::new(rank));
        }
        ranks
    }

    /// Returns the completed operations with their indices, in completion order.
    pub fn completed(&self) -> impl Iterator<Item = (usize, &Operation)> {
        self.completions
            .iter()
            .map(|&index| (index, &self.operations[index]))
    }
}

/// An encoder that turns each node's successive set reads into [`ReadDiff`]s.
#[derive(Clone, Debug, Default)]
pub struct ReadTracker {
    nodes: Vec<NodeReads>,
}

#[derive(Clone, Debug, Default)]
struct NodeReads {
    /// For each value, the 1-based number of the last read that contained it.
    last: Vec<u32>,
    /// For each value, `true` if some read listed it more than once.
    repeated: Vec<bool>,
    /// The distinct values of the last read.
    current: Vec<ValueId>,
    /// The number of reads so far.
    reads: u32,
}

/// The entry of [`NodeReads::last`] for a value that no read has contained.
const NEVER_READ: u32 = 0;

/// The relation of one entry of a read to the node's earlier reads.
enum Listed {
    /// The previous read lacked the value.
    New,
    /// The previous read had the value too.
    Retained,
    /// This read has already listed the value, and the node has never repeated it before.
    FirstRepetition,
    /// This read has already listed the value, and the node has repeated it before.
    KnownRepetition,
}

impl ReadTracker {
    /// Records that a read of `node` returned `list`, and returns the change since its last read.
    ///
    /// Reads must be passed in completion order.
    pub fn observe(&mut self, node: usize, list: &[ValueId]) -> Box<ReadDiff> {
        if self.nodes.len() <= node {
            self.nodes.resize_with(node + 1, NodeReads::default);
        }
        Box::new(self.nodes[node].observe(list))
    }
}

impl NodeReads {
    /// Records the node's next read, and returns its difference from the previous one.
    fn observe(&mut self, list: &[ValueId]) -> ReadDiff {
        self.reads += 1;
        let mut diff = ReadDiff {
            len: u32::try_from(list.len()).expect("a read should have fewer than 2^32 entries"),
            ..ReadDiff::default()
        };

        let mut retained_count = 0;
        for &value in list {
            match self.mark_listed(value) {
                Listed::New => diff.added.push(value),
                Listed::Retained => retained_count += 1,
                Listed::FirstRepetition => diff.repeated.push(value),
                Listed::KnownRepetition => {}
            }
        }

        // Finding the removed values scans the whole set, so it is skipped if there are none.
        if retained_count < self.current.len() {
            // `mark_listed` has stamped each listed value with the number of this read.
            let this_read = self.reads;
            diff.removed = self
                .current
                .extract_if(.., |value| self.last[*value as usize] != this_read)
                .collect();
            diff.removed.sort_unstable();
        }

        self.current.extend_from_slice(&diff.added);
        diff
    }

    /// Records that the current read lists `value`.
    #[inline]
    fn mark_listed(&mut self, value: ValueId) -> Listed {
        let index = value as usize;
        if self.last.len() <= index {
            self.last.resize(index + 1, NEVER_READ);
            self.repeated.resize(index + 1, false);
        }

        let last_read = std::mem::replace(&mut self.last[index], self.reads);
        if last_read == NEVER_READ || last_read + 1 < self.reads {
            Listed::New
        } else if last_read < self.reads {
            Listed::Retained
        } else if self.repeated[index] {
            Listed::KnownRepetition
        } else {
            self.repeated[index] = true;
            Listed::FirstRepetition
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn repeated_values_are_recorded_once() {
        let list: Vec<ValueId> = (0..1_000).chain(0..1_000).collect();
        let mut tracker = ReadTracker::default();
        let first = tracker.observe(0, &list);
        assert_eq!(
            (first.len, first.added.len(), first.repeated.len()),
            (2_000, 1_000, 1_000)
        );
        assert_eq!(
            *tracker.observe(0, &list),
            ReadDiff {
                len: 2_000,
                ..ReadDiff::default()
            }
        );
    }

    proptest! {
        #[test]
        fn diffs_match_naive_list_comparison(
            reads in proptest::collection::vec((0..3_usize, proptest::collection::vec(0..8_u32, 0..10)), 0..20),
        ) {
            let mut tracker = ReadTracker::default();
            let mut previous: Vec<Vec<ValueId>> = vec![Vec::new(); 3];
            let mut duplicated: Vec<Vec<ValueId>> = vec![Vec::new(); 3];
            for (node, list) in reads {
                let diff = tracker.observe(node, &list);
                let mut added = Vec::new();
                for (index, value) in list.iter().enumerate() {
                    let is_duplicate = list[..index].contains(value);
                    if !is_duplicate && !previous[node].contains(value) {
                        added.push(*value);
                    }
                    if is_duplicate && !duplicated[node].contains(value) {
                        duplicated[node].push(*value);
                        prop_assert!(diff.repeated.contains(value));
                    }
                }
                let mut removed = previous[node].clone();
                removed.sort_unstable();
                removed.dedup();
                removed.retain(|value| !list.contains(value));
                prop_assert_eq!(diff.len as usize, list.len());
                prop_assert_eq!(diff.added, added);
                prop_assert_eq!(diff.removed, removed);
                let new = duplicated[node].len().saturating_sub(diff.repeated.len());
                prop_assert_eq!(&duplicated[node][new..], &diff.repeated[..]);
                previous[node] = list;
            }
        }
    }

    #[test]
    fn reads_keep_their_meaning_if_others_become_indeterminate() {
        let reads: [&[ValueId]; 5] = [&[0, 1], &[1, 2, 3], &[0, 3], &[], &[2, 0]];
        // Returns the history of these reads, each of which has its index as its input.
        let history_of = |indices: &[usize]| {
            let mut builder = History::builder();
            for _ in indices {
                builder.invoke(0, "read", ()).ok(0, ());
            }
            let mut history = builder.build();
            let mut tracker = ReadTracker::default();
            for (operation, &index) in history.operations.iter_mut().zip(indices) {
                operation.input = Value::Int(index as i64);
                operation.output = Value::ReadDiff(tracker.observe(0, reads[index]));
            }
            history
        };
        let results = |history: History| -> Vec<_> {
            let outputs = history.operations.into_iter().map(|each| each.output);
            outputs
                .filter_map(|output| match output {
                    Value::ReadDiff(diff) => Some((BTreeSet::from_iter(diff.added), diff.removed)),
                    _ => None,
                })
                .collect()
        };

        for mask in 0..32 {
            let kept: Vec<usize> = (0..5).filter(|index| (mask >> index) & 1 == 1).collect();
            let mut history = history_of(&[0, 1, 2, 3, 4]);
            history.make_indeterminate(|operation| {
                !kept
                    .iter()
                    .any(|&index| operation.input == Value::Int(index as i64))
            });
            assert_eq!(results(history), results(history_of(&kept)), "{kept:?}");
        }
    }
}
