//! Maelstrom's pooled rule, for histories without final reads.
//!
//! The reads of all nodes are pooled. The read that was invoked last must contain every element
//! that was known (acknowledged or read) before its invocation. Unlike [`crate::set_full`], this
//! module uses the order of events and not their timestamps, which may be coarse.

use swelkie_protocol::text::short;
use swelkie_protocol::units::moment;

use super::{Audiences, Ledger, Reads, Rules, evidence, find};
use crate::elements::Element;
use crate::history::History;
use crate::verdict::{Anomaly, Findings, Validity, Verdict};

/// Checks a history without final reads. Elements are `lost` by Maelstrom's pooled rule; the
/// anomalies that need no final read are the same as in [`check`](super::check).
#[must_use]
pub fn check_pooled(history: &History, rules: &Rules, audiences: &Audiences) -> Verdict {
    let reads = Reads::of(history, rules);
    let ledger = Ledger::of(history, rules, audiences);
    let mut verdict = Verdict::valid();
    let violations = find(history, rules, &ledger, &reads);
    evidence::blame(history, rules, &ledger, &reads, &violations, &mut verdict);

    let (lost, stable) = compare_last_read(history, rules, &ledger, &reads).unwrap_or_default();
    let (metric, more) = (format!("{}.anomalies.lost", rules.prefix), lost.more());
    for anomaly in lost.first {
        verdict.blame(Validity::Invalid, anomaly);
    }
    verdict.blame_more(Validity::Invalid, "lost", more, &metric);
    verdict.figures.count(metric, lost.count);
    let any_known = (0..ledger.len() as Element).any(|element| ledger.entry(element).is_owed());
    if any_known && stable + lost.count == 0 {
        let text = format!("no successful read follows an acknowledged {}", rules.add);
        verdict.blame(Validity::Unknown, Anomaly::new("never-read", text));
    }
    verdict
}

/// Returns the known elements that the last read lacks, and how many it contains.
fn compare_last_read(
    history: &History,
    rules: &Rules,
    ledger: &Ledger,
    reads: &Reads,
) -> Option<(Findings<Anomaly>, usize)> {
    let all_reads = (0..history.nodes.len()).flat_map(|node| reads.of_node(history, node));
    let last = all_reads.max_by_key(|read| read.index)?;
    let node = last.operation.node;
    let mut present = vec![false; ledger.len()];
    for read in reads.of_node(history, node) {
        for &element in read.view.added.iter().chain(&read.view.removed) {
            present[element as usize] ^= true;
        }
        if read.index == last.index {
            break;
        }
    }
    let mut precedes = vec![false; history.operations.len()];
    for &index in &history.completions[..last.operation.after] {
        precedes[index] = true;
    }
    let (mut lost, mut stable) = (Findings::default(), 0);
    for element in (0..ledger.len() as Element).filter(|&element| ledger.owes(element, node)) {
        let entry = ledger.entry(element);
        let known = [
            (entry.acked as usize, "acknowledged"),
            (entry.shown as usize, "read"),
        ]
        .into_iter()
        .find(|&(index, _)| precedes.get(index) == Some(&true));
        if present[element as usize] {
            stable += 1;
        } else if let Some((index, verb)) = known {
            let value = history.elements.text(element);
            let text = format!(
                "{} {} was {verb} (operation {index}), but is missing from the last read, by {} at {} (operation {})",
                rules.noun,
                short(value),
                history.nodes[node].name,
                moment(last.operation.invoked),
                last.index,
            );
            let anomaly = Anomaly::new("lost", text).of(value).on(history, node);
            lost.push(
                anomaly
                    .when(last.operation.invoked)
                    .shown_by([index, last.index as usize]),
            );
        }
    }
    Some((lost, stable))
}
