//! The worst value of each tracked metric over the runs of a test.
//!
//! A test tracks the metrics in its assertions, or else messages per operation and stable latency.

use std::collections::BTreeMap;

use itertools::Itertools as _;
use swelkie_checkers::Metric;
use swelkie_checkers::assertion::Assertion;

use super::RunResult;
use crate::RunSpec;
use crate::plan::effective_assertions;

/// The metric for the cost of an operation, which tests without assertions track.
pub(super) const MESSAGES_PER_OPERATION: &str = "net.until-recovery.msgs-per-op";

/// The worst value of a metric, and the run in which it occurred.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Worst {
    /// The value of the metric.
    pub value: Metric,
    /// The seed of the run.
    pub seed: u64,
}

/// The direction in which a metric gets worse.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Worse {
    /// Higher is worse, as for latency.
    Higher,
    /// Lower is worse, as for availability.
    Lower,
}

/// A metric whose worst value is reported.
pub(crate) struct TrackedMetric {
    pub name: String,
    worse: Worse,
}

impl TrackedMetric {
    fn new(name: impl Into<String>, worse: Worse) -> TrackedMetric {
        TrackedMetric {
            name: name.into(),
            worse,
        }
    }

    fn from_assertion(assertion: &Assertion) -> TrackedMetric {
        let worse = if assertion.is_lower_bound() {
            Worse::Lower
        } else {
            Worse::Higher
        };
        TrackedMetric::new(assertion.name(), worse)
    }

    fn is_worse(&self, value: Metric, other: Metric) -> bool {
        match self.worse {
            Worse::Higher => value.as_f64() > other.as_f64(),
            Worse::Lower => value.as_f64() < other.as_f64(),
        }
    }
}

/// Returns the metrics that are tracked for runs of `spec`.
pub(crate) fn tracked_metrics(spec: &RunSpec) -> Vec<TrackedMetric> {
    let mut tracked = Vec::new();
    let mut required = spec.availability().iter();
    if required.any(|each| each.fraction().is_some()) {
        tracked.push(TrackedMetric::new("availability", Worse::Lower));
    }

    for text in effective_assertions(spec) {
        // A run with a malformed assertion does not start, so it has no metrics to track.
        if let Ok(assertion) = text.parse::<Assertion>() {
            tracked.push(TrackedMetric::from_assertion(&assertion));
        }
    }

    // Without assertions to choose the metrics, track a default set.
    if spec.assertions().is_empty() {
        tracked.push(TrackedMetric::new(MESSAGES_PER_OPERATION, Worse::Higher));
        if spec.workload_properties().propagates {
            let latency = format!("{}.stable-latency.max", spec.workload());
            tracked.push(TrackedMetric::new(latency, Worse::Higher));
        }
    }

    // If a metric has several assertions, the first one decides which direction is worse.
    tracked
        .into_iter()
        .unique_by(|metric| metric.name.clone())
        .collect()
}

/// Returns the worst value of each tracked metric in `runs`.
///
/// A run that lacks a metric, for example because no value became stable, is ignored for that
/// metric.
pub fn worst<'c>(
    spec: &RunSpec,
    runs: impl IntoIterator<Item = &'c RunResult>,
) -> BTreeMap<String, Worst> {
    let tracked = tracked_metrics(spec);
    let mut found: BTreeMap<String, Worst> = BTreeMap::new();
    for run in runs {
        let Some(summary) = run.summary() else {
            continue;
        };
        for metric in &tracked {
            let Some(&value) = summary.metrics.get(&metric.name) else {
                continue;
            };

            let known = found.get(&metric.name);
            if known.is_none_or(|known| metric.is_worse(value, known.value)) {
                let seed = run.seed;
                found.insert(metric.name.clone(), Worst { value, seed });
            }
        }
    }
    found
}
