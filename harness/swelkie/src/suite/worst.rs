//! The worst value of each tracked metric over the runs of a test.
//!
//! A test tracks the metrics in its assertions, or else messages per operation and stable latency.

use std::collections::BTreeMap;

use swelkie_checkers::Metric;
use swelkie_workloads::registry::propagates;

use super::RunResult;
use crate::RunSpec;
use crate::plan::effective_assertions;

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
pub(crate) enum Worse {
    /// Higher is worse, as for latency.
    Higher,
    /// Lower is worse, as for availability.
    Lower,
}

/// Returns the metrics that are tracked for runs of `spec`.
pub(crate) fn tracked_metrics(spec: &RunSpec) -> Vec<(String, Worse)> {
    let mut tracked: Vec<(String, Worse)> = Vec::new();
    let mut track = |name: &str, direction| {
        if !tracked.iter().any(|(known, _)| known == name) {
            tracked.push((name.to_owned(), direction));
        }
    };
    if spec.availability.is_some() {
        track("availability", Worse::Lower);
    }
    for assertion in &effective_assertions(spec) {
        let comparison = assertion.find(['<', '>', '=', '!']);
        let name = assertion[..comparison.unwrap_or(assertion.len())].trim();
        let is_lower_bound = comparison.is_some_and(|index| assertion[index..].starts_with('>'));
        track(
            name,
            if is_lower_bound {
                Worse::Lower
            } else {
                Worse::Higher
            },
        );
    }
    if spec.assertions().is_empty() {
        track("net.until-recovery.msgs-per-op", Worse::Higher);
        if propagates(spec.workload()) {
            let latency = format!("{}.stable-latency.max", spec.workload());
            track(&latency, Worse::Higher);
        }
    }
    tracked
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
        for (name, direction) in &tracked {
            let Some(&value) = summary.metrics.get(name) else {
                continue;
            };
            let is_worse = |known: &Worst| match direction {
                Worse::Higher => value.as_f64() > known.value.as_f64(),
                Worse::Lower => value.as_f64() < known.value.as_f64(),
            };
            if found.get(name).is_none_or(is_worse) {
                let seed = run.seed;
                found.insert(name.clone(), Worst { value, seed });
            }
        }
    }
    found
}
