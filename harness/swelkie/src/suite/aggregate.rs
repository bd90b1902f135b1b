//! Aggregates the anomalies and warnings of many runs.

use std::collections::BTreeMap;
use std::fmt;

use serde::Serialize;
use swelkie_report::warnings::Warnings;

use super::{RunOutcome, RunResult, TestCase, format_seeds};

/// The failed runs that share a kind of anomaly, displayed as `lost ×3 (seeds 4, 19, 33)`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct AnomalyGroup {
    /// The kind of anomaly, such as `lost`. Runs that failed without an anomaly are grouped under
    /// `not-run` or `unexpected-verdict`.
    pub kind: String,
    /// The number of runs.
    pub runs: u64,
    /// The distinct seeds of the runs, in ascending order.
    pub seeds: Vec<u64>,
}

impl fmt::Display for AnomalyGroup {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let seeds = if self.seeds.len() == 1 {
            "seed"
        } else {
            "seeds"
        };
        let list = format_seeds(self.seeds.iter().copied());
        write!(f, "{} ×{} ({seeds} {list})", self.kind, self.runs)
    }
}

/// Groups the failed runs by kind of anomaly, most frequent first.
pub fn group_anomalies<'c>(runs: impl IntoIterator<Item = &'c RunResult>) -> Vec<AnomalyGroup> {
    let mut seeds: BTreeMap<&str, Vec<u64>> = BTreeMap::new();
    for run in runs.into_iter().filter(|run| run.failed()) {
        match &run.outcome {
            RunOutcome::Completed(summary) if summary.anomalies.is_empty() => {
                seeds
                    .entry("unexpected-verdict")
                    .or_default()
                    .push(run.seed);
            }
            RunOutcome::Completed(summary) => {
                for kind in summary.anomalies.keys() {
                    seeds.entry(kind).or_default().push(run.seed);
                }
            }
            RunOutcome::Error { .. } => seeds.entry("not-run").or_default().push(run.seed),
            RunOutcome::Skipped(_) => {}
        }
    }
    let groups = seeds.into_iter().map(|(kind, mut seeds)| {
        let count = seeds.len() as u64;
        seeds.sort_unstable();
        seeds.dedup();
        let kind = kind.to_owned();
        AnomalyGroup {
            kind,
            runs: count,
            seeds,
        }
    });
    let mut groups: Vec<AnomalyGroup> = groups.collect();
    groups.sort_by_key(|group| std::cmp::Reverse(group.runs));
    groups
}

/// Merges the warnings of `runs`.
pub(super) fn merge_warnings<'c>(runs: impl IntoIterator<Item = &'c RunResult>) -> Warnings {
    let mut all = Warnings::default();
    for summary in runs.into_iter().filter_map(RunResult::summary) {
        all.merge(&summary.warnings);
    }
    all
}

/// Aggregates the warnings of the runs of one test.
pub fn warnings<'c>(runs: impl IntoIterator<Item = &'c RunResult>) -> Vec<String> {
    merge_warnings(runs).lines()
}

/// Returns the [`warnings`] of `runs`, each prefixed with the name of the test. Leaves out the
/// coverage of assertions, to which the other tests of a suite also contribute.
pub fn named_warnings<'c>(
    test: &TestCase,
    runs: impl IntoIterator<Item = &'c RunResult>,
) -> Vec<String> {
    let named = |warning| format!("{}: {warning}", test.name);
    let lines = merge_warnings(runs).group_lines();
    lines.into_iter().map(named).collect()
}
