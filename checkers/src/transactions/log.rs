//! A compact representation of a transactional history, in invocation order.
//!
//! ```text
//!   transactions   T0 ok ──────┐ T1 fail ─┐ …    each has a range of steps
//!   steps          r 9  w 8  …  │ w 9  …   │      each has a key and a range of values
//!   values         1 2 3 │ 7 …                    the values that were read or written
//! ```
//!
//! A read of a register returns one value, or none if the register was never written. It is stored
//! as a list of at most one element, so lists and registers share one representation.

use std::ops::Range;

use itertools::Itertools as _;
use swelkie_protocol::text::short;

use crate::history::MAX_EXAMPLES;
use crate::history::Outcome;
use crate::shorten::shorten;
use crate::value_table::{ValueId, ValueTable};

/// The length above which the lists that a sentence compares are shortened.
const LIST_BYTES: usize = 60;

/// The data type that transactions operate on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DataType {
    /// Append-only lists: `r` returns the list, and `append` adds an element to its end.
    Lists,
    /// Registers: `r` returns the value, and `w` replaces it.
    Registers,
}

#[doc(hidden)]
impl DataType {
    /// Returns the name of a write step in a transaction: `append` or `w`.
    #[must_use]
    pub fn write_name(self) -> &'static str {
        match self {
            DataType::Lists => "append",
            DataType::Registers => "w",
        }
    }

    /// Returns the past-tense verb for a write, for use in messages.
    pub(super) fn write_verb(self) -> &'static str {
        match self {
            DataType::Lists => "appended",
            DataType::Registers => "wrote",
        }
    }
}

/// An index into [`TransactionLog::transactions`].
pub(super) type TransactionId = u32;

/// One transaction.
#[derive(Clone, Debug)]
pub(super) struct Transaction {
    /// The invoking process. A process runs one transaction at a time.
    pub process: u64,
    /// The outcome. A pending transaction is indeterminate.
    pub outcome: Outcome,
    /// The position of the invocation among all events of the history.
    pub invoked: u32,
    /// The position of the completion, or [`NEVER`] unless the outcome is `ok`.
    pub completed: u32,
    /// The index in the history's operations.
    pub operation: usize,
    first_step: u32,
}

/// A position after all events.
pub(super) const NEVER: u32 = u32::MAX;

/// A read or write of one key: a micro-operation, in Elle's terms.
#[derive(Clone, Copy, Debug)]
pub(super) struct Step {
    pub key: ValueId,
    pub is_write: bool,
    first_value: u32,
}

/// The transactions of a history.
#[derive(Debug)]
pub(super) struct TransactionLog {
    pub data: DataType,
    pub transactions: Vec<Transaction>,
    pub steps: Vec<Step>,
    /// The interned JSON of all keys and values.
    pub interned: ValueTable,
    /// The number of anomalies of each kind to describe.
    pub max_examples: usize,
    /// `true` if timestamps confirm that the events are in real-time order.
    pub is_timed: bool,
    /// A copy of [`History::numbers`](crate::History::numbers).
    pub numbers: Vec<usize>,
    values: Vec<ValueId>,
}

impl TransactionLog {
    pub(super) fn new(data: DataType) -> TransactionLog {
        TransactionLog {
            data,
            transactions: Vec::new(),
            steps: Vec::new(),
            interned: ValueTable::default(),
            max_examples: MAX_EXAMPLES,
            is_timed: false,
            numbers: Vec::new(),
            values: Vec::new(),
        }
    }

    /// Starts a transaction. Subsequent steps are added to it.
    pub(super) fn begin(
        &mut self,
        operation: usize,
        process: u64,
        outcome: Outcome,
        invoked: u32,
        completed: u32,
    ) {
        self.transactions.push(Transaction {
            process,
            outcome,
            invoked,
            completed: if outcome == Outcome::Ok {
                completed
            } else {
                NEVER
            },
            operation,
            first_step: self.next_step(),
        });
    }

    /// Adds a step: a write of one value, or a read with the values that it returned.
    pub(super) fn push_step(
        &mut self,
        key: ValueId,
        is_write: bool,
        values: impl IntoIterator<Item = ValueId>,
    ) {
        self.steps.push(Step {
            key,
            is_write,
            first_value: u32::try_from(self.values.len()).expect("fewer than 2^32 values"),
        });
        self.values.extend(values);
    }

    pub(super) fn transaction(&self, id: TransactionId) -> &Transaction {
        &self.transactions[id as usize]
    }

    /// Returns the ids of all transactions.
    pub(super) fn ids(&self) -> Range<TransactionId> {
        0..u32::try_from(self.transactions.len()).expect("fewer than 2^32 transactions")
    }

    /// Returns the indices of a transaction's reads.
    pub(super) fn reads_of(&self, transaction: TransactionId) -> impl Iterator<Item = usize> {
        self.steps_of(transaction)
            .filter(|&step| !self.steps[step].is_write)
    }

    /// Returns the indices of a transaction's writes.
    pub(super) fn writes_of(&self, transaction: TransactionId) -> impl Iterator<Item = usize> {
        self.steps_of(transaction)
            .filter(|&step| self.steps[step].is_write)
    }

    /// Returns the indices of a transaction's steps.
    pub(super) fn steps_of(&self, transaction: TransactionId) -> Range<usize> {
        let end = match self.transactions.get(transaction as usize + 1) {
            Some(next) => next.first_step,
            None => self.next_step(),
        };
        self.transaction(transaction).first_step as usize..end as usize
    }

    /// Returns the values that a step read, or the single value that it wrote.
    pub(super) fn values(&self, step: usize) -> &[ValueId] {
        let end = match self.steps.get(step + 1) {
            Some(next) => next.first_value as usize,
            None => self.values.len(),
        };
        &self.values[self.steps[step].first_value as usize..end]
    }

    /// Returns the transaction that a step belongs to.
    pub(super) fn transaction_of(&self, step: usize) -> TransactionId {
        let after = self
            .transactions
            .partition_point(|transaction| transaction.first_step as usize <= step);
        u32::try_from(after - 1).expect("fewer than 2^32 transactions")
    }

    /// Returns `true` if a read of `value` may stand for a register that was never written. In many
    /// languages, an unset number defaults to 0.
    pub(super) fn may_be_unset(&self, value: ValueId) -> bool {
        self.data == DataType::Registers && self.interned.text(value) == "0"
    }

    /// Returns the name of a transaction in messages, such as `T7`.
    pub(super) fn name(&self, transaction: TransactionId) -> String {
        let index = self.transaction(transaction).operation;
        format!("T{}", self.numbers.get(index).unwrap_or(&index))
    }

    /// Returns a key or value, escaped and truncated for display.
    pub(super) fn text(&self, id: ValueId) -> String {
        short(self.interned.text(id))
    }

    /// Returns the key of a step, escaped and truncated for display.
    pub(super) fn format_key(&self, step: usize) -> String {
        self.text(self.steps[step].key)
    }

    /// Returns the value of a write or of a read of a register, escaped and truncated for display.
    pub(super) fn format_value(&self, step: usize) -> String {
        match self.values(step).first() {
            Some(&value) => self.text(value),
            None => "null".to_owned(),
        }
    }

    /// Returns the values of a step as a JSON array, escaped for display. A long list keeps its ends
    /// and the `cited` values.
    pub(super) fn format_values(&self, step: usize, cited: &[ValueId]) -> String {
        let values = self.values(step).iter();
        let json = values.map(|&value| self.interned.text(value)).join(",");
        let cited = cited
            .iter()
            .map(|&value| self.interned.text(value))
            .join(" ");
        shorten(&format!("[{json}]"), LIST_BYTES, None, &cited)
    }

    /// Formats the values of two steps. Long lists keep the first values in which they differ.
    pub(super) fn format_difference(&self, steps: [usize; 2]) -> [String; 2] {
        let [first, second] = steps.map(|step| self.values(step));
        let differing = first.iter().zip(second).find(|(own, other)| own != other);
        let cited = differing.map_or(Vec::new(), |(&own, &other)| vec![own, other]);
        steps.map(|step| self.format_values(step, &cited))
    }

    fn next_step(&self) -> u32 {
        u32::try_from(self.steps.len()).expect("fewer than 2^32 steps")
    }
}
