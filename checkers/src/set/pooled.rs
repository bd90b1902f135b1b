//! Maelstrom's pooled rule, for histories without final reads.
//!
//! The reads of all nodes are pooled. The read that was invoked last must contain every value
//! that was known (acknowledged or read) before its invocation. Unlike [`crate::set_full`], this
//! module uses the order of events and not their timestamps, which may be coarse.

use swelkie_protocol::text::short;

use super::{Audiences, Ledger, Reads, Rules, evidence, find_anomalies};
use crate::history::History;
use crate::value_table::ValueId;
use crate::verdict::{Anomaly, Findings, Validity, Verdict};

/// Checks a history without final reads. Values are `lost` by Maelstrom's pooled rule; the
/// anomalies that need no final read are the same as in [`check`](super::check).
#[must_use]
pub fn check_pooled(history: &History, rules: &Rules, audiences: &Audiences) -> Verdict {
    let reads = Reads::new(history, rules);
    let ledger = Ledger::new(history, rules, audiences);
    let mut verdict = Verdict::valid();
    let violations = find_anomalies(history, rules, &ledger, &reads);
    evidence::add_anomalies(history, rules, &ledger, &reads, &violations, &mut verdict);

    let (lost, stable) = compare_last_read(history, &ledger, &reads).unwrap_or_default();
    let (metric, omitted) = (format!("{}.anomalies.lost", rules.prefix), lost.omitted());
    for anomaly in lost.examples {
        verdict.add_anomaly(Validity::Invalid, anomaly);
    }
    verdict.add_omitted(Validity::Invalid, "lost", omitted, &metric);
    verdict.metrics.count(metric, lost.count);
    let any_known = (0..ledger.len() as ValueId).any(|id| ledger.entry(id).is_required());
    if any_known && stable + lost.count == 0 {
        let text = format!("no successful read follows an acknowledged {}", rules.add);
        verdict.add_anomaly(Validity::Unknown, Anomaly::new("never-read", text));
    }
    verdict
}

/// Returns the known values that the last read omits, and the number that it contains.
fn compare_last_read(
    history: &History,
    ledger: &Ledger,
    reads: &Reads,
) -> Option<(Findings<Anomaly>, usize)> {
    let all_reads = (0..history.nodes.len()).flat_map(|node| reads.for_node(history, node));
    let last = all_reads.max_by_key(|read| read.index)?;
    let node = last.operation.node;
    let mut present = vec![false; ledger.len()];
    for read in reads.for_node(history, node) {
        for &id in read.diff.added.iter().chain(&read.diff.removed) {
            present[id as usize] ^= true;
        }
        if read.index == last.index {
            break;
        }
    }
    let mut precedes = vec![false; history.operations.len()];
    for &index in &history.completions[..last.operation.prior_completions] {
        precedes[index] = true;
    }
    let (mut lost, mut stable) = (Findings::default(), 0);
    for id in (0..ledger.len() as ValueId).filter(|&id| ledger.is_required_on(id, node)) {
        let entry = ledger.entry(id);
        let known = [
            (entry.acked as usize, "acknowledged"),
            (entry.first_read as usize, "read"),
        ]
        .into_iter()
        .find(|&(index, _)| precedes.get(index) == Some(&true));
        if present[id as usize] {
            stable += 1;
        } else if let Some((index, verb)) = known {
            let value = history.values.text(id);
            let text = format!(
                "value {} was {verb} (operation {index}), but is missing from the last read, \
                 by {}{} (operation {})",
                short(value),
                history.nodes[node].name,
                history.when("at", last.operation.invoked),
                last.index,
            );
            let anomaly = Anomaly::new("lost", text)
                .with_value(value)
                .with_node(history, node);
            lost.push(
                anomaly
                    .with_time(last.operation.invoked)
                    .with_operations([index, last.index as usize]),
            );
        }
    }
    Some((lost, stable))
}
