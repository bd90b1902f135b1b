//! The worst value of each tracked metric over the runs of a test.
//!
//! A test tracks the metrics in its assertions, or else messages per operation and stable latency.

use std::collections::BTreeMap;

use swelkie_checkers::Metric;
use swelkie_workloads::registry::propagates;

use super::RunResult;
use crate::options::Options;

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

/// Returns the metrics that are tracked for runs with these options.
pub(crate) fn tracked_metrics(options: &Options) -> Vec<(String, Worse)> {
    let mut tracked: Vec<(String, Worse)> = Vec::new();
    let mut track = |name: &str, direction| {
        if !tracked.iter().any(|(known, _)| known == name) {
            tracked.push((name.to_owned(), direction));
        }
    };
    if options.availability.is_some() {
        track("availability", Worse::Lower);
    }
    for assertion in &options.effective_assertions() {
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
    if options.assertions.is_empty() {
        track("net.until-recovery.msgs-per-op", Worse::Higher);
        if propagates(&options.workload) {
            let latency = format!("{}.stable-latency.max", options.workload);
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
    options: &Options,
    runs: impl IntoIterator<Item = &'c RunResult>,
) -> BTreeMap<String, Worst> {
    let tracked = tracked_metrics(options);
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
