//! Reconstructs the contents of one node's set, read by read.
//!
//! The history stores only what each read added to the previous one, and what it removed.
//! [`ReadScan`] applies these differences in order. [`Monotonicity`] watches for a value that the
//! node returns and later omits.

use std::collections::BTreeSet;

use super::ledger::{Ledger, Read};
use crate::history::History;
use crate::index::Index;
use crate::value_table::ValueId;
use crate::verdict::Findings;
use crate::whereabouts::Presence;

/// The contents of a node's set, as of its last read.
pub(super) struct ReadScan<'a> {
    ledger: &'a Ledger<'a>,
    node: usize,
    /// Number of values that the node's final reads must contain.
    required_total: usize,
    /// For each value, `true` if the last read returned it.
    present: Vec<bool>,
    /// Number of required values in the last read.
    required_present: usize,
    /// The values in the last read that are not required, apart from those that are meant only for
    /// other nodes.
    pub extra: BTreeSet<ValueId>,
}

impl<'a> ReadScan<'a> {
    /// Starts with the empty set of `node`.
    pub(super) fn new(ledger: &'a Ledger<'a>, node: usize) -> ReadScan<'a> {
        ReadScan {
            ledger,
            node,
            required_total: ledger.required_count(node),
            present: vec![false; ledger.len()],
            required_present: 0,
            extra: BTreeSet::new(),
        }
    }

    /// Applies the node's next read.
    pub(super) fn apply(&mut self, read: &Read) {
        let audiences = self.ledger.audiences;

        for &value in &read.diff.removed {
            self.present[value as usize] = false;
            if !audiences.includes(value, self.node) {
                continue;
            }
            if self.ledger.entry(value).is_required() {
                self.required_present -= 1;
            } else {
                self.extra.remove(&value);
            }
        }

        for &value in &read.diff.added {
            self.present[value as usize] = true;
            if !audiences.includes(value, self.node) {
                continue;
            }
            if self.ledger.entry(value).is_required() {
                self.required_present += 1;
            } else {
                self.extra.insert(value);
            }
        }
    }

    /// Returns `true` if the last read contained every required value. Takes constant time.
    pub(super) fn is_complete(&self) -> bool {
        self.required_present == self.required_total
    }

    /// Returns what the last read shows about `value`. Only a final read can show that a value is
    /// missing, which is left to the caller.
    pub(super) fn presence(&self, value: ValueId) -> Presence {
        let is_required = self.ledger.is_required_on(value, self.node);
        match (self.present[value as usize], is_required) {
            (true, true) => Presence::Present,
            (true, false) => Presence::WronglyPresent,
            (false, true) => Presence::NotChecked,
            (false, false) => Presence::NotRequired,
        }
    }

    /// Returns the required values that the last read omitted.
    pub(super) fn missing(&self) -> impl Iterator<Item = ValueId> {
        self.ledger.values().filter(|&value| {
            !self.present[value as usize] && self.ledger.is_required_on(value, self.node)
        })
    }
}

/// A value that a node returned and later omitted.
#[derive(Clone, Copy)]
pub(super) struct Vanished {
    pub value: ValueId,
    /// The first read that returned the value since the node's last restart.
    pub present_in: Index,
    /// A read that omitted the value, although it was invoked after `present_in` completed.
    pub absent_from: Index,
}

/// A check that the reads of one node are monotonic. The reads are numbered from 1.
pub(super) struct Monotonicity {
    /// The operation index of each read.
    reads: Vec<Index>,
    /// The incarnation of the last read.
    incarnation: Option<u32>,
    /// The number of the first read of that incarnation.
    incarnation_start: u32,
    /// For each value, the first read that returned it. A number below `incarnation_start` is from
    /// an earlier incarnation.
    first_returned: Vec<u32>,
    /// The unreported values that this incarnation returned earlier but the last read omitted.
    missing: Vec<ValueId>,
    /// For each value, `true` if it was already reported.
    reported: Vec<bool>,
}

impl Monotonicity {
    pub(super) fn new(value_count: usize) -> Monotonicity {
        Monotonicity {
            reads: Vec::new(),
            incarnation: None,
            incarnation_start: 0,
            first_returned: vec![0; value_count],
            missing: Vec::new(),
            reported: vec![false; value_count],
        }
    }

    /// Adds the values that vanished in `read` to `findings`, each at most once per node. `scan`
    /// must have applied the read.
    ///
    /// A missing value stays unreported only while the reads that omit it are concurrent with the
    /// first read that returned it. It is therefore rechecked at most once for each concurrent
    /// read.
    pub(super) fn check(
        &mut self,
        history: &History,
        read: &Read,
        scan: &ReadScan,
        findings: &mut Findings<Vanished>,
    ) {
        self.record(read);

        for value in std::mem::take(&mut self.missing) {
            if scan.present[value as usize] {
                continue;
            }

            let present_in = self.first_read_with(value);
            let completed = history.operations[present_in.get()]
                .completed
                .expect("a read that returned a value has completed");
            if completed < read.operation.invoked {
                self.reported[value as usize] = true;
                findings.push(Vanished {
                    value,
                    present_in,
                    absent_from: read.index,
                });
            } else {
                // The two reads are concurrent, so a later read has to decide.
                self.missing.push(value);
            }
        }
    }

    /// Returns the first read of the current incarnation that returned a `missing` value.
    fn first_read_with(&self, value: ValueId) -> Index {
        let number = self.first_returned[value as usize];
        self.reads[number as usize - 1]
    }

    /// Numbers `read`, and records which values it adds and removes.
    fn record(&mut self, read: &Read) {
        self.reads.push(read.index);
        let number = self.reads.len() as u32;

        if self.incarnation == Some(read.operation.incarnation) {
            for &value in &read.diff.removed {
                self.record_removal(value);
            }
        } else {
            // A node may forget values when it restarts.
            self.incarnation = Some(read.operation.incarnation);
            self.incarnation_start = number;
            self.missing.clear();
        }

        for &value in &read.diff.added {
            let first_returned = &mut self.first_returned[value as usize];
            if *first_returned < self.incarnation_start {
                *first_returned = number;
            }
        }
    }

    fn record_removal(&mut self, value: ValueId) {
        // If the value was present both before and after the restart, no diff of this incarnation
        // has added it. The first read of this incarnation then returned it.
        let first_returned = &mut self.first_returned[value as usize];
        *first_returned = self.incarnation_start.max(*first_returned);

        if !self.reported[value as usize] {
            self.missing.push(value);
        }
    }
}
