//! Finds the worst value of each tracked metric over the runs of a test.
//!
//! A test tracks the metrics in its assertions, and the availability if it requires a share of the
//! operations to succeed. Without assertions, it tracks the messages per operation and, if its
//! workload spreads values, the maximum time to all nodes.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use swelkie_checkers::assertion::{Limit, Operand};
use swelkie_checkers::{Metric, Validity};
use swelkie_store::MESSAGES_PER_OPERATION;

use super::RunResult;
use crate::RunSpec;

/// The worst value of a metric, and the run in which it occurred.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Worst {
    /// The value of the metric.
    pub value: Metric,
    /// The seed of the run.
    pub seed: u64,
}

/// A metric whose worst value is reported.
pub(crate) struct TrackedMetric {
    pub name: String,
    /// The condition that the test sets. Without one, higher values are worse.
    pub limit: Option<Limit>,
}

impl TrackedMetric {
    fn new(name: impl Into<String>, limit: Option<Limit>) -> TrackedMetric {
        TrackedMetric {
            name: name.into(),
            limit,
        }
    }

    /// Returns the worst value in `runs`, or `None` if none of them has the metric.
    pub(super) fn worst<'c>(&self, runs: impl IntoIterator<Item = &'c RunResult>) -> Option<Worst> {
        let mut found: Option<Worst> = None;
        for run in runs {
            if let Some(summary) = run.summary()
                && let Some(value) = summary.metrics.get(&self.name)
                && found.is_none_or(|known| self.badness(value) > self.badness(known.value))
            {
                let seed = run.seed;
                found = Some(Worst { value, seed });
            }
        }
        found
    }

    /// Returns a key by which worse values are greater.
    fn badness(&self, value: Metric) -> (Option<Reverse<Validity>>, [f64; 2]) {
        // Under `==` and `!=`, the value that breaks the limit need not be an extreme one.
        let verdict = self.limit.map(|limit| Reverse(limit.judge(value)));
        let [low, high] = value.ends();
        if self.limit.is_some_and(Limit::is_lower_bound) {
            (verdict, [-low, -high])
        } else {
            (verdict, [high, low])
        }
    }
}

/// Returns the metrics that are tracked for runs of `spec`. A metric appears once for each limit.
pub(crate) fn tracked_metrics(spec: &RunSpec) -> Vec<TrackedMetric> {
    let mut tracked = Vec::new();
    let required = spec.availability().iter();
    if let Some(fraction) = required.filter_map(|each| each.fraction()).reduce(f64::max) {
        let limit = Limit::at_least(Operand::Percent(fraction));
        tracked.push(TrackedMetric::new("availability", Some(limit)));
    }

    for assertion in spec.assertions() {
        // A limit that refers to a baseline applies to the mean, and not to the worst run.
        if let Some(limit) = assertion.limit() {
            tracked.push(TrackedMetric::new(assertion.name(), Some(limit)));
        }
    }

    // Without assertions to choose the metrics, track a default set.
    if spec.assertions().is_empty() {
        tracked.push(TrackedMetric::new(MESSAGES_PER_OPERATION, None));
        if spec.workload_properties().propagates {
            let latency = format!("{}.propagation.time-to-all.max", spec.workload());
            tracked.push(TrackedMetric::new(latency, None));
        }
    }
    tracked
}

/// Returns the worst value of each tracked metric in `runs`.
///
/// A run that lacks a metric, for example because no value reached all nodes, is ignored for that
/// metric.
#[must_use]
pub fn worst<'a>(
    spec: &RunSpec,
    runs: impl IntoIterator<Item = &'a RunResult> + Clone,
) -> BTreeMap<String, Worst> {
    // The runs in the shard of an earlier release may have tracked other metrics.
    let first_run = runs.clone().into_iter().find_map(RunResult::summary);
    let stored = first_run
        .iter()
        .flat_map(|summary| summary.metrics.0.keys());
    let stored = stored.map(|name| TrackedMetric::new(name, None));

    let mut found = BTreeMap::new();
    for metric in tracked_metrics(spec).into_iter().chain(stored) {
        if let Some(worst) = metric.worst(runs.clone()) {
            // If a metric has several limits, the first one decides which direction is worse.
            found.entry(metric.name).or_insert(worst);
        }
    }
    found
}
