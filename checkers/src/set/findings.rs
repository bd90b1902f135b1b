//! Finds the values that break a rule of the set checker, in one pass over the reads of each node.
//!
//! This is where a value is found to be lost. A value is *required* once it was sent, and then
//! acknowledged or read. While it goes through the reads, [`SetFindings::find`] counts how many
//! final reads omit each required value. A value with at least one omission is then classified as
//! `lost` or `partial`.

use rustc_hash::FxHashSet;

use super::audience::Audiences;
use super::ledger::{Ledger, Read, Reads};
use super::rules::{Duplicates, Rules};
use super::scan::{Monotonicity, ReadScan, Vanished};
use crate::history::History;
use crate::index::Index;
use crate::kinds::AnomalyKind;
use crate::value_table::ValueId;
use crate::verdict::Findings;
use crate::whereabouts::{NodeValues, Presence, Whereabouts};

/// The maximum number of missing values for which the affected nodes are recorded.
const MAX_MISSING: usize = 1000;

/// A value and a read that returned it.
#[derive(Clone, Copy)]
pub(super) struct Sighting {
    pub value: ValueId,
    pub read: Index,
}

/// The anomalies of a history, grouped by kind.
#[derive(Default)]
pub(super) struct SetFindings {
    pub lost: Findings<ValueId>,
    pub partial: Findings<ValueId>,
    /// The first [`MAX_MISSING`] lost or partial values, each with its kind.
    pub missing: Vec<(AnomalyKind, ValueId)>,
    /// The number of lost values that were acknowledged, if every checked node has a final read.
    pub acknowledged_lost: Option<usize>,
    pub vanished: Findings<Vanished>,
    /// The first read of each value that had not been sent by then.
    pub unexpected: Findings<Sighting>,
    /// The first read of each value whose adds all failed, and the first of those adds.
    pub failed: Findings<(Sighting, Index)>,
    /// The reads that listed a value more than once.
    pub duplicate: Findings<Sighting>,
    /// The first read of a value on each node outside its audience.
    pub leaked: Findings<Sighting>,
    pub whereabouts: Whereabouts,
}

/// The number of successful final reads of each checked node.
pub(super) struct FinalReadCounts(Vec<usize>);

impl FinalReadCounts {
    pub(super) fn new(history: &History) -> FinalReadCounts {
        FinalReadCounts(vec![0; history.nodes.len()])
    }

    /// Counts a final read of `node`.
    pub(super) fn add(&mut self, node: usize) {
        self.0[node] += 1;
    }

    pub(super) fn on_node(&self, node: usize) -> usize {
        self.0[node]
    }

    /// Returns the number of final reads of the nodes that must receive `value`.
    pub(super) fn in_audience(&self, audiences: &Audiences, value: ValueId) -> usize {
        match audiences.get(value) {
            None => self.0.iter().sum(),
            Some(nodes) => nodes.iter().map(|&node| self.0[node]).sum(),
        }
    }
}

/// The final reads of the checked nodes, and the required values that they omit.
struct FinalReadTally {
    counts: FinalReadCounts,
    /// For each value, the number of final reads that omit it.
    omissions: Vec<u32>,
}

impl FinalReadTally {
    fn new(history: &History, ledger: &Ledger) -> FinalReadTally {
        FinalReadTally {
            counts: FinalReadCounts::new(history),
            omissions: vec![0; ledger.len()],
        }
    }

    /// Counts the final `read` that `scan` has just applied, and marks its omissions in `states`.
    fn add(
        &mut self,
        history: &History,
        ledger: &Ledger,
        read: &Read,
        scan: &ReadScan,
        states: &mut [Presence],
    ) {
        self.counts.add(read.operation.node);

        // Listing the missing values scans all values, so skip it if there are none.
        if !scan.is_complete() {
            for value in scan.missing() {
                let entry = ledger.entry(value);
                let add = entry.acked.or(entry.sent);
                if !add.is_some_and(|add| history.may_miss(read.index.get(), add.get())) {
                    self.omissions[value as usize] += 1;
                    states[value as usize] = Presence::Missing;
                }
            }
        }
    }
}

impl SetFindings {
    /// Replays the reads of every node, and then judges each value.
    pub(super) fn find(
        history: &History,
        rules: &Rules,
        ledger: &Ledger,
        reads: &Reads,
    ) -> SetFindings {
        let mut found = SetFindings::default();
        let mut finals = FinalReadTally::new(history, ledger);
        for node in 0..history.nodes.len() {
            let checked = history.nodes[node].checked;
            let mut states = vec![Presence::NotChecked; ledger.len()];
            let mut scan = ReadScan::new(ledger, node);
            let mut monotonicity = Monotonicity::new(ledger.len());
            for read in reads.for_node(history, node) {
                scan.apply(&read);
                monotonicity.check(history, &read, &scan, &mut found.vanished);
                if rules.duplicates == Duplicates::Forbid {
                    found.add_duplicates(&read);
                }
                if read.is_final() && checked {
                    finals.add(history, ledger, &read, &scan, &mut states);
                }
            }

            if checked {
                for (value, state) in ledger.values().zip(&mut states) {
                    *state = scan.presence(value).max(*state);
                }
            }
            found.whereabouts.nodes.push(NodeValues { checked, states });
        }

        let completion_ranks = history.completion_ranks();
        let mut acknowledged_lost = 0;
        for (value, &omissions) in ledger.values().zip(&finals.omissions) {
            if omissions > 0 {
                acknowledged_lost += usize::from(ledger.entry(value).acked.is_some());
                found.add_missing(ledger, value, omissions as usize, &finals.counts);
            }
            found.check_first_read(history, &completion_ranks, ledger, value);
        }

        let fewest_reads = history
            .checked_nodes()
            .map(|node| finals.counts.on_node(node))
            .min();
        if fewest_reads.is_some_and(|count| count > 0) {
            found.acknowledged_lost = Some(acknowledged_lost);
        }

        if ledger.audiences.any_restricted() {
            found.leaked = find_leaks(history, ledger.audiences, reads);
        }
        found.mark_wrong_reads(history);
        found
    }

    /// Marks the values that some read got wrong, which the last read of its node need not show.
    fn mark_wrong_reads(&mut self, history: &History) {
        for vanished in &self.vanished.examples {
            let node = history.operations[vanished.absent_from.get()].node;
            self.whereabouts
                .mark(vanished.value, node, Presence::Lapsed);
        }

        let failed = self.failed.examples.iter().map(|(sighting, _)| sighting);
        let others = [&self.unexpected, &self.duplicate, &self.leaked];
        for sighting in others.iter().flat_map(|kind| &kind.examples).chain(failed) {
            let node = history.operations[sighting.read.get()].node;
            self.whereabouts
                .mark(sighting.value, node, Presence::WronglyPresent);
        }
    }

    fn add_duplicates(&mut self, read: &Read) {
        for &value in &read.diff.repeated {
            self.duplicate.push(Sighting {
                value,
                read: read.index,
            });
        }
    }

    /// Classifies a required value that is absent from `omissions` final reads.
    fn add_missing(
        &mut self,
        ledger: &Ledger,
        value: ValueId,
        omissions: usize,
        finals: &FinalReadCounts,
    ) {
        let is_in_some = omissions < finals.in_audience(ledger.audiences, value);
        let kind = if is_in_some && ledger.entry(value).acked.is_none() {
            self.partial.push(value);
            AnomalyKind::Partial
        } else {
            self.lost.push(value);
            AnomalyKind::Lost
        };

        if self.missing.len() < MAX_MISSING {
            self.missing.push((kind, value));
        }
    }

    /// Checks that an add can explain the first read of `value`.
    fn check_first_read(
        &mut self,
        history: &History,
        completion_ranks: &[Option<Index>],
        ledger: &Ledger,
        value: ValueId,
    ) {
        let entry = ledger.entry(value);
        let Some(read) = entry.first_read else {
            return;
        };

        let sighting = Sighting { value, read };
        match (entry.sent, entry.failed) {
            (None, None) => self.unexpected.push(sighting),
            (None, Some(failed)) => self.failed.push((sighting, failed)),
            (Some(sent), _) => {
                // Compare positions in the history instead of timestamps, which are equal if an
                // operation is invoked as soon as another completes.
                let completed_before_add = history.operations[sent.get()].prior_completions;
                if completion_ranks[read.get()]
                    .is_some_and(|rank| rank.get() < completed_before_add)
                {
                    self.unexpected.push(sighting);
                }
            }
        }
    }
}

/// Returns one leak for each value and each node outside its audience that returned it.
fn find_leaks(history: &History, audiences: &Audiences, reads: &Reads) -> Findings<Sighting> {
    let mut leaks = Findings::default();
    for node in 0..history.nodes.len() {
        let mut reported = FxHashSet::default();
        for read in reads.for_node(history, node) {
            for &value in &read.diff.added {
                if !audiences.includes(value, node) && reported.insert(value) {
                    leaks.push(Sighting {
                        value,
                        read: read.index,
                    });
                }
            }
        }
    }
    leaks
}
