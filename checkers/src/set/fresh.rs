//! Checks that no read of a set is stale, as Jepsen's `set-full` does with `:linearizable? true`.

use std::collections::BTreeSet;

use swelkie_protocol::text::short;

use super::audience::Audiences;
use super::ledger::{Ledger, Reads};
use super::rules::Rules;
use super::unreadable_add;
use crate::history::History;
use crate::kinds::AnomalyKind;
use crate::value_table::ValueId;
use crate::verdict::{Anomaly, Findings, Verdict};

/// Checks that each read has every value that was acknowledged or read before the read began.
///
/// Reports one `stale-read` for each value that a read lacks, and `never-read` (unknown) if no read
/// had to contain any value.
#[must_use]
pub fn check_fresh(history: &History, rules: &Rules, audiences: &Audiences) -> Verdict {
    if let Some(verdict) = unreadable_add(history, rules) {
        return verdict;
    }

    let reads = Reads::new(history, rules);
    let ledger = Ledger::new(history, rules, audiences);

    // For each value, the position in `History::completions` from which reads must return it.
    let ranks = history.completion_ranks();
    let mut known_since: Vec<Option<usize>> = ledger
        .values()
        .map(|value| {
            let entry = ledger.entry(value);
            entry.sent?;
            let proofs = [entry.acked, entry.first_read].into_iter().flatten();
            proofs
                .filter_map(|proof| Some(ranks[proof.get()]?.get()))
                .min()
        })
        .collect();

    let mut stale = Findings::default();
    let mut is_tested = false;
    for node in 0..history.nodes.len() {
        let entry = |known_since: &[Option<usize>], value: ValueId| {
            let since = known_since[value as usize]?;
            audiences.includes(value, node).then_some((since, value))
        };

        // The known values that the node's last read omitted, oldest first.
        let mut absent: BTreeSet<(usize, ValueId)> = ledger
            .values()
            .filter_map(|value| entry(&known_since, value))
            .collect();
        let oldest = absent.first().copied();

        for read in reads.for_node(history, node) {
            let began = read.operation.prior_completions;
            is_tested |= oldest.is_some_and(|(since, _)| since < began);

            let removed = read.diff.removed.iter();
            absent.extend(removed.filter_map(|&value| entry(&known_since, value)));
            for &value in &read.diff.added {
                if let Some(present) = entry(&known_since, value) {
                    absent.remove(&present);
                }
            }

            while let Some(&(since, value)) = absent.first()
                && since < began
            {
                absent.pop_first();
                known_since[value as usize] = None;
                stale.push((read.index.get(), value, history.completions[since]));
            }
        }
    }
    stale.examples.sort_unstable();

    let mut verdict = Verdict::valid();
    let metric = rules.anomaly_metric(&AnomalyKind::StaleRead);
    verdict.add_violations(
        history,
        AnomalyKind::StaleRead,
        stale,
        &metric,
        |(read, value, proof)| stale_read(history, rules, read, value, proof),
    );
    if is_tested {
        verdict
    } else {
        let text = format!("no successful read follows an acknowledged {}", rules.add);
        verdict.merge(Verdict::unknown(AnomalyKind::NeverRead, text))
    }
}

/// Describes a `read` that lacks `value`, which the earlier operation `proof` had shown to exist.
fn stale_read(
    history: &History,
    rules: &Rules,
    read: usize,
    value: ValueId,
    proof: usize,
) -> Anomaly {
    let json = history.values.text(value);
    let verb = if history.operations[proof].f == rules.add {
        "acknowledged"
    } else {
        "returned"
    };
    let text = format!(
        "a read of {} lacks value {}, which {} had {verb} before the read began",
        history.describe_origin(read),
        short(json),
        history.describe_origin(proof),
    );

    let operation = &history.operations[read];
    Anomaly::new(AnomalyKind::StaleRead, text)
        .with_value(json)
        .with_node(history, operation.node)
        .with_time(operation.end_time())
        .with_operations([proof, read])
}
