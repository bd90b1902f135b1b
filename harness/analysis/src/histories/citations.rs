//! Makes the evidence of a verdict refer to operations by their numbers in another tool's file.

use std::fmt::Write as _;

use swelkie_checkers::{History, MAX_EXAMPLES, Verdict};
use swelkie_protocol::text::list;

/// Replaces each index into the operations of `history` with the operation's number in its file.
pub(super) fn renumber(history: &History, verdict: &mut Verdict) {
    if history.numbering.is_own() {
        return;
    }

    for anomaly in &mut verdict.anomalies {
        // A counterexample already has a row for each operation. Other evidence may describe an
        // operation only by its node and its time, so it ends with a list of them.
        if let Some(counterexample) = &mut anomaly.counterexample {
            counterexample.renumber(history);
        } else if !anomaly.operations.is_empty() {
            let mut indices = anomaly.operations.clone();
            indices.sort_by_key(|&index| history.number(index));
            indices.dedup();
            let places: Vec<String> = indices.iter().map(|&index| history.cite(index)).collect();
            let _ = write!(anomaly.text, "\nsee {}", list(&places, MAX_EXAMPLES));
        }

        for index in &mut anomaly.operations {
            *index = history.number(*index);
        }
    }
}
