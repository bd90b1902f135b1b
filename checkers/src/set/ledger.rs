//! Indexes of a set history: the key operations of each value, and the reads of each node.

use super::{Audiences, Rules};
use crate::history::{History, Operation, Outcome, Phase, ReadDiff, Value};
use crate::value_table::ValueId;

/// The operation index that stands for "no operation".
pub(crate) const NONE: u32 = u32::MAX;

/// The key operations of one value. Each field is an operation index or [`NONE`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct ValueRecord {
    /// The first add that did not definitely fail.
    pub sent: u32,
    /// The add that was acknowledged first.
    pub acked: u32,
    /// The first add that definitely failed.
    pub failed: u32,
    /// The first successful read, by completion, that returned the value.
    pub first_read: u32,
}

impl ValueRecord {
    const EMPTY: ValueRecord = ValueRecord {
        sent: NONE,
        acked: NONE,
        failed: NONE,
        first_read: NONE,
    };

    pub(crate) fn has_only_failed(&self) -> bool {
        self.sent == NONE && self.failed != NONE
    }

    /// Returns `true` if the value was sent and is known, so its audience's final reads must have
    /// it.
    pub(crate) fn is_required(&self) -> bool {
        self.sent != NONE && (self.acked != NONE || self.first_read != NONE)
    }
}

/// A [`ValueRecord`] for every value of a history.
pub(crate) struct Ledger<'a> {
    entries: Vec<ValueRecord>,
    /// The audience of each value.
    pub audiences: &'a Audiences,
    /// Number of required values, regardless of audience.
    required_total: usize,
    /// The adds whose input is not an interned value.
    pub unreadable: Vec<usize>,
}

impl<'a> Ledger<'a> {
    pub(crate) fn new(history: &History, rules: &Rules, audiences: &'a Audiences) -> Ledger<'a> {
        let mut ledger = Ledger {
            entries: vec![ValueRecord::EMPTY; history.values.len()],
            audiences,
            required_total: 0,
            unreadable: Vec::new(),
        };
        for (index, operation) in history.operations.iter().enumerate() {
            if operation.f == rules.add {
                ledger.add(history, index, operation);
            }
        }
        for (index, operation) in history.completed() {
            if let Some(diff) = read_diff(operation, rules) {
                for &value in &diff.added {
                    let entry = &mut ledger.entries[value as usize];
                    if entry.first_read == NONE {
                        entry.first_read = index as u32;
                    }
                }
            }
        }
        ledger.required_total = ledger
            .entries
            .iter()
            .filter(|entry| entry.is_required())
            .count();
        ledger
    }

    fn add(&mut self, history: &History, index: usize, operation: &Operation) {
        let Value::Interned(value) = operation.input else {
            self.unreadable.push(index);
            return;
        };
        let entry = &mut self.entries[value as usize];
        let set_if_unset = |field: &mut u32| {
            if *field == NONE {
                *field = index as u32;
            }
        };
        match operation.outcome {
            Outcome::Fail => set_if_unset(&mut entry.failed),
            Outcome::Info | Outcome::Pending => set_if_unset(&mut entry.sent),
            Outcome::Ok => {
                set_if_unset(&mut entry.sent);
                let earlier = history.operations.get(entry.acked as usize);
                if earlier.is_none_or(|earlier| operation.completed < earlier.completed) {
                    entry.acked = index as u32;
                }
            }
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(crate) fn entry(&self, value: ValueId) -> &ValueRecord {
        &self.entries[value as usize]
    }

    /// Returns `true` if the final reads of `node` must contain `value`, should the node be
    /// checked.
    pub(crate) fn is_required_on(&self, value: ValueId, node: usize) -> bool {
        self.entry(value).is_required() && self.audiences.includes(value, node)
    }

    /// Returns the number of values that are required on `node`.
    pub(crate) fn required_count(&self, node: usize) -> usize {
        if !self.audiences.any_restricted() {
            return self.required_total;
        }
        let all = 0..self.len() as ValueId;
        all.filter(|&value| self.is_required_on(value, node))
            .count()
    }

    /// Returns `true` if the value was read before it was sent, or was never sent at all.
    pub(crate) fn is_unexpected(&self, history: &History, value: ValueId) -> bool {
        let entry = self.entry(value);
        let Some(read) = history.operations.get(entry.first_read as usize) else {
            return false;
        };
        match history.operations.get(entry.sent as usize) {
            None => entry.failed == NONE,
            Some(sent) => read.completed < Some(sent.invoked),
        }
    }
}

fn read_diff<'a>(operation: &'a Operation, rules: &Rules) -> Option<&'a ReadDiff> {
    match &operation.output {
        Value::ReadDiff(diff) if operation.f == rules.read && operation.outcome == Outcome::Ok => {
            Some(diff)
        }
        _ => None,
    }
}

/// A successful read.
pub(crate) struct Read<'a> {
    /// The read's index in the history.
    pub index: u32,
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
    by_node: Vec<Vec<u32>>,
    /// The successful reads whose output is not a [`ReadDiff`].
    pub unreadable: Vec<usize>,
}

impl Reads {
    pub(crate) fn new(history: &History, rules: &Rules) -> Reads {
        let mut reads = Reads {
            by_node: vec![Vec::new(); history.nodes.len()],
            unreadable: Vec::new(),
        };
        for (index, operation) in history.completed() {
            if read_diff(operation, rules).is_some() {
                reads.by_node[operation.node].push(index as u32);
            } else if operation.f == rules.read && operation.outcome == Outcome::Ok {
                reads.unreadable.push(index);
            }
        }
        reads
    }

    pub(crate) fn for_node<'a>(
        &'a self,
        history: &'a History,
        node: usize,
    ) -> impl DoubleEndedIterator<Item = Read<'a>> {
        self.by_node[node].iter().map(|&index| {
            let operation = &history.operations[index as usize];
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
