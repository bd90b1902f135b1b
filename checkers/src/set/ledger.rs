//! Two indexes into the history of a set.
//!
//! The [`Ledger`] says which operations sent, acknowledged and first read each value. That decides
//! whether the final reads must contain the value. [`Reads`] lists the successful reads of each
//! node.

use super::audience::Audiences;
use super::rules::Rules;
use crate::history::{History, Operation, Outcome, Phase, ReadDiff, Value};
use crate::index::Index;
use crate::value_table::ValueId;

/// The key operations of one value, as indices into [`History::operations`].
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ValueRecord {
    /// The first add that did not definitely fail.
    pub sent: Option<Index>,
    /// The add that was acknowledged first.
    pub acked: Option<Index>,
    /// The first add that definitely failed.
    pub failed: Option<Index>,
    /// The first successful read, by completion, that returned the value.
    pub first_read: Option<Index>,
}

impl ValueRecord {
    /// Returns `true` if the value was sent, and was acknowledged or read. The final reads of the
    /// nodes that it is meant for (its *audience*) must then have it.
    pub(crate) fn is_required(&self) -> bool {
        self.sent.is_some() && (self.acked.is_some() || self.first_read.is_some())
    }

    /// Records the add at `index`. Adds must be passed in invocation order.
    fn record_add(&mut self, history: &History, index: usize) {
        let add = &history.operations[index];
        if add.outcome == Outcome::Fail {
            self.failed.get_or_insert(Index::new(index));
            return;
        }

        self.sent.get_or_insert(Index::new(index));
        let completed_first = self
            .acked
            .is_none_or(|acked| add.completed < history.operations[acked.get()].completed);
        if add.outcome == Outcome::Ok && completed_first {
            self.acked = Some(Index::new(index));
        }
    }
}

/// A [`ValueRecord`] for every value of a history.
pub(crate) struct Ledger<'a> {
    entries: Vec<ValueRecord>,
    /// The audience of each value.
    pub audiences: &'a Audiences,
    /// Number of required values, regardless of audience.
    required_total: usize,
}

impl<'a> Ledger<'a> {
    /// Records the adds of each value, and the first read that returned it.
    pub(crate) fn new(history: &History, rules: &Rules, audiences: &'a Audiences) -> Ledger<'a> {
        let mut entries = vec![ValueRecord::default(); history.values.len()];

        for (index, operation) in history.operations.iter().enumerate() {
            if operation.f == rules.add
                && let Value::Interned(value) = operation.input
            {
                entries[value as usize].record_add(history, index);
            }
        }

        for (index, operation) in history.completed() {
            if let Value::ReadDiff(diff) = &operation.output
                && is_successful_read(operation, rules)
            {
                let read = Index::new(index);
                for &value in &diff.added {
                    entries[value as usize].first_read.get_or_insert(read);
                }
            }
        }

        Ledger {
            required_total: entries.iter().filter(|entry| entry.is_required()).count(),
            entries,
            audiences,
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }

    /// Returns the ids of all values.
    pub(crate) fn values(&self) -> std::ops::Range<ValueId> {
        0..self.len() as ValueId
    }

    pub(crate) fn entry(&self, value: ValueId) -> &ValueRecord {
        &self.entries[value as usize]
    }

    /// Returns `true` if the final reads of `node` must contain `value`, provided that the node's
    /// final state is checked.
    pub(crate) fn is_required_on(&self, value: ValueId, node: usize) -> bool {
        self.entry(value).is_required() && self.audiences.includes(value, node)
    }

    /// Returns the number of values that are required on `node`.
    pub(crate) fn required_count(&self, node: usize) -> usize {
        if !self.audiences.any_restricted() {
            return self.required_total;
        }
        self.values()
            .filter(|&value| self.is_required_on(value, node))
            .count()
    }
}

fn is_successful_read(operation: &Operation, rules: &Rules) -> bool {
    operation.f == rules.read && operation.outcome == Outcome::Ok
}

/// A successful read.
pub(crate) struct Read<'a> {
    /// The read's index in the history.
    pub index: Index,
    pub operation: &'a Operation,
    pub diff: &'a ReadDiff,
}

impl Read<'_> {
    pub(crate) fn is_final(&self) -> bool {
        self.operation.phase == Phase::Final
    }
}

/// The successful reads of each node, in completion order.
pub(crate) struct Reads {
    by_node: Vec<Vec<Index>>,
    /// The successful reads whose output is not a [`ReadDiff`].
    pub unreadable: Vec<usize>,
}

impl Reads {
    pub(crate) fn new(history: &History, rules: &Rules) -> Reads {
        let mut by_node = vec![Vec::new(); history.nodes.len()];
        let mut unreadable = Vec::new();
        for (index, operation) in history.completed() {
            if !is_successful_read(operation, rules) {
                continue;
            }
            match operation.output {
                Value::ReadDiff(_) => by_node[operation.node].push(Index::new(index)),
                _ => unreadable.push(index),
            }
        }
        Reads {
            by_node,
            unreadable,
        }
    }

    pub(crate) fn for_node<'a>(
        &'a self,
        history: &'a History,
        node: usize,
    ) -> impl DoubleEndedIterator<Item = Read<'a>> {
        self.by_node[node].iter().map(|&index| {
            let operation = &history.operations[index.get()];
            let Value::ReadDiff(diff) = &operation.output else {
                unreachable!("`by_node` contains only reads with a diff")
            };
            Read {
                index,
                operation,
                diff,
            }
        })
    }
}
