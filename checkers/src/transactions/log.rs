//! What transactions did, in a compact form: every one's steps, in the order of invocation.
//!
//! ```text
//!   transactions   T0 ok ──────┐ T1 fail ─┐ …
//!   steps          r 9  w 8  …  │ w 9  …   │      a key and a run of values each
//!   values         1 2 3 │ 7 …                    what was read or written
//! ```
//!
//! A register's read shows one value or, of a register that was never written, none: that is
//! a list of at most one element, so lists and registers have one form.

use std::ops::Range;

use swelkie_protocol::text::short;

use crate::elements::{Element, Elements};
use crate::history::Outcome;

/// What the steps of a transaction are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Data {
    /// `r` shows a list, `append` adds to its end.
    Lists,
    /// `r` shows a value, `w` replaces it.
    Registers,
}

impl Data {
    /// What a write is called in transactions.
    #[must_use]
    pub fn write(self) -> &'static str {
        match self {
            Data::Lists => "append",
            Data::Registers => "w",
        }
    }

    /// What a transaction did that wrote.
    pub(super) fn wrote(self) -> &'static str {
        match self {
            Data::Lists => "appended",
            Data::Registers => "wrote",
        }
    }
}

/// One transaction.
#[derive(Clone, Debug)]
pub(super) struct Transaction {
    /// Who invoked it; one transaction at a time each.
    pub process: u64,
    /// How it ended; what is pending may have happened.
    pub outcome: Outcome,
    /// The place of its invocation among all events of the history.
    pub invoked: u32,
    /// The place of its completion; later than everything if it may happen yet.
    pub completed: u32,
    /// Its index in the history's operations.
    pub operation: usize,
    steps: u32,
}

/// The place of a completion that has not come.
pub(super) const NEVER: u32 = u32::MAX;

/// Reads or writes one key.
#[derive(Clone, Copy, Debug)]
pub(super) struct Step {
    pub key: Element,
    pub writes: bool,
    values: u32,
}

/// Everything that clients saw of a transactional store.
#[derive(Debug)]
pub(super) struct TransactionLog {
    pub data: Data,
    pub transactions: Vec<Transaction>,
    pub steps: Vec<Step>,
    /// Keys and values.
    pub elements: Elements,
    values: Vec<Element>,
}

impl TransactionLog {
    pub fn new(data: Data) -> TransactionLog {
        TransactionLog {
            data,
            transactions: Vec::new(),
            steps: Vec::new(),
            elements: Elements::default(),
            values: Vec::new(),
        }
    }

    /// Begins a transaction; the steps added from now on are its own.
    pub fn begin(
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
            steps: self.next_step(),
        });
    }

    /// A write of one value, or a read of all that it showed.
    pub fn step(&mut self, key: Element, writes: bool, values: impl IntoIterator<Item = Element>) {
        self.steps.push(Step {
            key,
            writes,
            values: u32::try_from(self.values.len()).expect("fewer than 2^32 values"),
        });
        self.values.extend(values);
    }

    /// The steps of a transaction, as indices.
    pub fn steps_of(&self, transaction: usize) -> Range<usize> {
        let end = match self.transactions.get(transaction + 1) {
            Some(next) => next.steps,
            None => self.next_step(),
        };
        self.transactions[transaction].steps as usize..end as usize
    }

    /// What a step read, or the one value it wrote.
    pub fn values(&self, step: usize) -> &[Element] {
        let end = match self.steps.get(step + 1) {
            Some(next) => next.values as usize,
            None => self.values.len(),
        };
        &self.values[self.steps[step].values as usize..end]
    }

    /// The transaction that a step belongs to.
    pub fn transaction_of(&self, step: usize) -> u32 {
        let after = (self.transactions).partition_point(|one| one.steps as usize <= step);
        u32::try_from(after - 1).expect("fewer than 2^32 transactions")
    }

    /// What a transaction is called in evidence.
    pub fn name(&self, transaction: u32) -> String {
        format!("T{}", self.transactions[transaction as usize].operation)
    }

    /// A key or value, as it may be printed.
    pub fn text(&self, element: Element) -> String {
        short(self.elements.text(element))
    }

    /// What a step read, as it may be printed.
    pub fn shown(&self, step: usize) -> String {
        let values = self.values(step).iter();
        let list: Vec<&str> = values.map(|&value| self.elements.text(value)).collect();
        short(format!("[{}]", list.join(",")))
    }

    fn next_step(&self) -> u32 {
        u32::try_from(self.steps.len()).expect("fewer than 2^32 steps")
    }
}
