//! Checks the `kafka` workload: each acknowledged value is in its log exactly once, and consumers
//! read the log in order.
//!
//! ```text
//!   key 9, offset     0    1    2    3          gaps between offsets are allowed
//!   values            a    b    c    d
//!   a poll returns    a    b         d          int-poll-skip; lost-write if c is never polled
//!   the next poll          b                    nonmonotonic-poll
//! ```
//!
//! | anomaly | meaning |
//! |---|---|
//! | `lost-write` | an acknowledged value was never polled, although a later one was |
//! | `unseen` | an acknowledged value is not returned to consumers that poll for it |
//! | `duplicate` | a value appears at several offsets |
//! | `inconsistent-offsets` | several values share an offset |
//! | `G1a` | a value was polled although its send definitely failed |
//! | `unexpected` | a value was polled, but was sent only later or never |
//! | `nonmonotonic-send` | a value does not follow one that the same process sent earlier |
//! | `int-nonmonotonic-poll`, `int-poll-skip` | a single poll goes backward, or skips values |
//! | `nonmonotonic-poll`, `poll-skip` | the same, relative to the previous poll of the process, or else to the requested offset |
//!
//! The metrics are `kafka.sent` (acknowledged sends), `kafka.unseen` (those never polled),
//! `kafka.lag.*` (see [`lags`]) and `kafka.anomalies.<anomaly>`.

mod checker;
mod clients;
mod evidence;
mod order;
mod parse;
mod replicas;
#[cfg(test)]
mod tests;

use crate::catalog::MetricCatalog;
use crate::history::{History, Nanos, Operation};
use crate::range::TimeRange;
use crate::verdict::Verdict;
use crate::{liveness, stats};
use checker::Analysis;

pub use parse::PollResult;
pub use replicas::{LaggingNode, lagging_nodes};

/// Checks a history of `send`, `poll` and `assign` operations.
///
/// Their inputs and outputs are [`Value::Json`](crate::Value::Json):
///
/// ```text
/// send    [["send","9",4]]     -> [["send","9",[17,4]]]             value 4 is at offset 17
/// poll    [["poll",{"9":12}]]  -> [["poll",{"9":[[12,1],[13,2]]}]]  [offset, value] by key
/// assign  ["9","8"]            -> {"9":11}                          the committed offsets
/// ```
#[must_use]
pub fn check(history: &History) -> Verdict {
    let analysis = Analysis::new(history);
    let mut verdict = analysis.verdict();

    let all_lags = analysis.lags();
    let lags = all_lags.iter().filter_map(|&(_, lag)| lag);
    let (lower, upper): (Vec<Nanos>, Vec<Nanos>) =
        lags.map(|lag| (lag.at_least, lag.upper())).unzip();
    verdict.metrics.count("kafka.sent", all_lags.len());
    verdict
        .metrics
        .count("kafka.unseen", all_lags.len() - lower.len());
    verdict.metrics.quantiles_between("kafka.lag", lower, upper);
    // The statistics of the operations replace this count if a commit has timed out.
    verdict.metrics.count(stats::FOLLOW_UP_TIMEOUTS, 0);

    liveness::check_requests(history, &mut verdict, request_type);
    verdict
}

/// Returns the type of the message with which a client starts `operation`.
#[must_use]
pub fn request_type(operation: &Operation) -> &'static str {
    match operation.f {
        "assign" => "list_committed_offsets",
        other => other,
    }
}

/// Returns the operation index of each acknowledged send, with the time from its acknowledgment
/// until its value could be polled, or `None` if no poll returned it. That time lies between the last
/// poll that missed the value and the first one that returned it.
#[must_use]
pub fn lags(history: &History) -> Vec<(usize, Option<TimeRange>)> {
    let mut lags = Analysis::new(history).lags();
    lags.sort_unstable_by_key(|&(operation, _)| operation);
    lags
}

/// Registers the metrics that [`check`] sets.
pub fn register_metrics(catalog: &mut MetricCatalog) {
    catalog.add_all("kafka", &["sent", "unseen"]);
    catalog.add_quantiles("kafka.lag");
    for kind in &evidence::VIOLATIONS {
        catalog.add(evidence::metric_name(kind));
    }
}
