//! Replays the reads of one node at a time, tracking the node's current set and vanished values.

use std::collections::BTreeSet;

use super::Vanished;
use super::ledger::{Ledger, Read};
use crate::history::History;
use crate::value_table::ValueId;

pub(crate) struct ReadScan<'a> {
    ledger: &'a Ledger<'a>,
    node: usize,
    /// Number of values that the node's final reads must contain.
    pub required_total: usize,
    /// For each value, `true` if the last read returned it.
    present: Vec<bool>,
    /// Number of required values in the last read.
    pub required_present: usize,
    /// The values in the last read that are not required, excluding leaked ones.
    pub extra: BTreeSet<ValueId>,
    monotonicity: Monotonicity,
}

/// The state of the monotonicity check. The reads of a node are numbered from 1.
#[derive(Default)]
struct Monotonicity {
    /// The operation index of each read.
    reads: Vec<u32>,
    /// The number of the first read of the current incarnation.
    base: u32,
    incarnation: u32,
    /// For each value, the first read that returned it. A number below `base` is from an earlier
    /// incarnation: if the value has been present ever since, read `base` counts as the first.
    since: Vec<u32>,
    /// The unreported values that this incarnation returned earlier but the last read omitted.
    missing: Vec<ValueId>,
    /// For each value, `true` if it was already reported for this node.
    reported: Vec<bool>,
}

impl<'a> ReadScan<'a> {
    pub(super) fn new(ledger: &'a Ledger<'a>) -> ReadScan<'a> {
        let monotonicity = Monotonicity {
            since: vec![0; ledger.len()],
            reported: vec![false; ledger.len()],
            ..Monotonicity::default()
        };
        ReadScan {
            ledger,
            node: 0,
            required_total: 0,
            present: vec![false; ledger.len()],
            required_present: 0,
            extra: BTreeSet::new(),
            monotonicity,
        }
    }

    /// Resets the state to start on the reads of `node`.
    pub(super) fn start_node(&mut self, node: usize) {
        self.node = node;
        self.required_total = self.ledger.required_count(node);
        self.present.fill(false);
        self.required_present = 0;
        self.extra.clear();
        self.monotonicity.reads.clear();
        self.monotonicity.base = 0;
        self.monotonicity.since.fill(0);
        self.monotonicity.missing.clear();
        self.monotonicity.reported.fill(false);
    }

    /// Applies the node's next read.
    pub(super) fn apply(&mut self, read: &Read) {
        let in_audience = |value| self.ledger.audiences.includes(value, self.node);
        for &value in &read.diff.removed {
            self.present[value as usize] = false;
            if !in_audience(value) {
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
            if !in_audience(value) {
                continue;
            }
            if self.ledger.entry(value).is_required() {
                self.required_present += 1;
            } else {
                self.extra.insert(value);
            }
        }
    }

    /// Calls `report` for each value that vanished in the read just applied, once per node and
    /// value.
    ///
    /// A missing value stays unreported only if its first read completed after this read was
    /// invoked. It is therefore rechecked at most once per concurrent read.
    pub(crate) fn check_monotonic(
        &mut self,
        history: &History,
        read: &Read,
        mut report: impl FnMut(Vanished),
    ) {
        let monotonicity = &mut self.monotonicity;
        monotonicity.reads.push(read.index);
        let number = monotonicity.reads.len() as u32;
        if monotonicity.base == 0 || monotonicity.incarnation != read.operation.incarnation {
            monotonicity.base = number;
            monotonicity.incarnation = read.operation.incarnation;
            monotonicity.missing.clear();
        } else {
            for &value in &read.diff.removed {
                let since = &mut monotonicity.since[value as usize];
                *since = (*since).max(monotonicity.base);
                if !monotonicity.reported[value as usize] {
                    monotonicity.missing.push(value);
                }
            }
        }
        for &value in &read.diff.added {
            let since = &mut monotonicity.since[value as usize];
            if *since < monotonicity.base {
                *since = number;
            }
        }
        monotonicity.missing.retain(|&value| {
            let first_read = monotonicity.reads[monotonicity.since[value as usize] as usize - 1];
            if self.present[value as usize] {
                return false;
            }
            let vanished =
                history.operations[first_read as usize].completed < Some(read.operation.invoked);
            if vanished {
                monotonicity.reported[value as usize] = true;
                report(Vanished {
                    value,
                    present_in: first_read,
                    absent_from: read.index,
                });
            }
            !vanished
        });
    }

    /// Calls `report` for each required value that the last read omitted.
    pub(crate) fn for_each_missing(&self, mut report: impl FnMut(ValueId)) {
        for value in 0..self.present.len() {
            if !self.present[value] && self.ledger.is_required_on(value as ValueId, self.node) {
                report(value as ValueId);
            }
        }
    }
}
