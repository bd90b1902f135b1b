//! Checks a set history that has no final reads, by the rule that Maelstrom uses.
//!
//! The reads of all nodes are pooled. The read that was invoked last must contain every value
//! that was known (acknowledged or read) before its invocation. Unlike [`crate::set_full`], this
//! module uses the order of events and not their timestamps, which may be coarse.

use swelkie_protocol::text::short;

use super::audience::Audiences;
use super::evidence;
use super::ledger::{Ledger, Read, Reads};
use super::rules::Rules;
use super::unreadable_add;
use crate::history::History;
use crate::index::Index;
use crate::kinds::AnomalyKind;
use crate::value_table::ValueId;
use crate::verdict::{Anomaly, Findings, Validity, Verdict};

/// Checks a history without final reads. Values are `lost` by Maelstrom's pooled rule; the
/// anomalies that need no final read are the same as in [`check`](super::check).
#[must_use]
pub fn check_pooled(history: &History, rules: &Rules, audiences: &Audiences) -> Verdict {
    if let Some(verdict) = unreadable_add(history, rules) {
        return verdict;
    }

    let reads = Reads::new(history, rules);
    let ledger = Ledger::new(history, rules, audiences);
    let mut verdict = evidence::find_anomalies(history, rules, &ledger, &reads);

    let compare = |index| Some(LastRead::find(history, &reads, index)?.compare(&ledger));
    let indices = (0..history.nodes.len())
        .flat_map(|node| reads.for_node(history, node))
        .map(|read| read.index.get());
    let comparison = history
        .last_read(indices, |index| {
            compare(index).is_some_and(|it| it.lost.count == 0)
        })
        .and_then(compare)
        .unwrap_or_default();
    let compared = comparison.present + comparison.lost.count;
    let metric = rules.anomaly_metric(&AnomalyKind::Lost);
    verdict.add_violations(
        history,
        AnomalyKind::Lost,
        comparison.lost,
        &metric,
        |lost| lost,
    );

    // If the last read could confirm or refute none of the known values, nothing was tested.
    let any_known = ledger.values().any(|id| ledger.entry(id).is_required());
    if any_known && compared == 0 {
        let text = format!("no successful read follows an acknowledged {}", rules.add);
        verdict.add_anomaly(
            Validity::Unknown,
            Anomaly::new(AnomalyKind::NeverRead, text),
        );
    }
    verdict
}

/// The result of comparing the last read with the known values.
#[derive(Default)]
struct Comparison {
    lost: Findings<Anomaly>,
    /// The number of known values that the read contains.
    present: usize,
}

/// The successful read that was invoked last.
struct LastRead<'a> {
    history: &'a History,
    read: Read<'a>,
    /// For each value, `true` if the read returned it.
    contents: Vec<bool>,
    /// For each operation, `true` if it completed before the read was invoked.
    precedes: Vec<bool>,
}

impl<'a> LastRead<'a> {
    /// Reconstructs the operation at `index`, if it is a successful read.
    fn find(history: &'a History, reads: &'a Reads, index: usize) -> Option<LastRead<'a>> {
        let last = reads
            .for_node(history, history.operations[index].node)
            .find(|read| read.index.get() == index)?;

        // Rebuild the result from the diffs of the read's node.
        let mut contents = vec![false; history.values.len()];
        for read in reads.for_node(history, last.operation.node) {
            for &value in &read.diff.added {
                contents[value as usize] = true;
            }
            for &value in &read.diff.removed {
                contents[value as usize] = false;
            }
            if read.index == last.index {
                break;
            }
        }

        // Mark the operations that had completed when the read was invoked.
        let mut precedes = vec![false; history.operations.len()];
        for &index in &history.completions[..last.operation.prior_completions] {
            precedes[index] = true;
        }

        Some(LastRead {
            history,
            read: last,
            contents,
            precedes,
        })
    }

    /// Compares the read with the values that are required on its node. A value that the read omits
    /// is lost only if it was known before the read was invoked.
    fn compare(&self, ledger: &Ledger) -> Comparison {
        let mut comparison = Comparison::default();
        for value in ledger.values() {
            if !ledger.is_required_on(value, self.read.operation.node) {
                continue;
            }

            let entry = ledger.entry(value);
            if self.contents[value as usize] {
                comparison.present += 1;
            } else if let Some(add) = entry.acked
                && self.precedes[add.get()]
            {
                comparison.lost.push(self.lost(value, "acknowledged", add));
            } else if let Some(read) = entry.first_read
                && self.precedes[read.get()]
            {
                comparison.lost.push(self.lost(value, "read", read));
            }
        }
        comparison
    }

    /// Describes a value that the read omits. `verb` says how operation `known_by` made it known.
    fn lost(&self, value: ValueId, verb: &str, known_by: Index) -> Anomaly {
        let history = self.history;
        let read = self.read.operation;
        let json = history.values.text(value);
        let text = format!(
            "value {} was {verb} ({}), but is missing from the last read, \
             by {}{} ({})",
            short(json),
            history.cite(known_by.get()),
            history.nodes[read.node].name,
            history.when("at", read.invoked),
            history.cite(self.read.index.get()),
        );

        Anomaly::new(AnomalyKind::Lost, text)
            .with_value(json)
            .with_node(history, read.node)
            .with_time(read.invoked)
            .with_operations([known_by.get(), self.read.index.get()])
    }
}
