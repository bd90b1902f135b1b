//! The limits that `--assert` sets in a comparison. A contender that misses one cannot win, but it
//! has not failed, so its figures still appear in the table and in the charts.

use swelkie_checkers::AnomalyKind;

use super::reports;
use crate::suite::TestResults;
use crate::suite::worst::{TrackedMetric, tracked_metrics};

/// Returns `true` if no run of `node` broke a limit, or left it undecided.
pub(super) fn meets_limits(node: &TestResults) -> bool {
    let mut anomalies = reports(node).flat_map(|report| &report.anomalies);
    !anomalies.any(|anomaly| anomaly.kind == AnomalyKind::Assertion)
}

/// Returns the metric of each limit. All contenders have the same limits.
pub(super) fn limited_metrics(node: &TestResults) -> Vec<TrackedMetric> {
    let mut metrics = tracked_metrics(&node.test.spec);
    metrics.retain(|metric| metric.limit.is_some());
    metrics
}

/// Formats the worst value that `node` had for the limit at `index`, if any run measured it.
pub(super) fn format_worst(node: &TestResults, index: usize) -> Option<String> {
    let metric = limited_metrics(node).into_iter().nth(index)?;
    let worst = metric.worst(node.runs)?;
    Some(metric.limit?.format_measured(worst.value))
}
