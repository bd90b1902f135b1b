//! Aggregates the anomalies and warnings of many runs.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;

use serde::Serialize;
use swelkie_analysis::warnings::Warnings;
use swelkie_protocol::text::counted;

use super::{FaultActivity, RunOutcome, RunResult, RunSummary, TestResults, format_seeds};

/// The failed runs that share a kind of anomaly, displayed as `lost in 3 runs (seeds 4, 19, 33)`.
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

impl AnomalyGroup {
    /// Creates a group from the seed of each of its runs.
    fn new(kind: &str, mut seeds: Vec<u64>) -> AnomalyGroup {
        let runs = seeds.len() as u64;
        seeds.sort_unstable();
        seeds.dedup();
        AnomalyGroup {
            kind: kind.to_owned(),
            runs,
            seeds,
        }
    }
}

impl fmt::Display for AnomalyGroup {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let seeds = if self.seeds.len() == 1 {
            "seed"
        } else {
            "seeds"
        };
        let list = format_seeds(self.seeds.iter().copied());
        // Write `in 3 runs` and not `×3`, because elsewhere `lost ×3` counts the anomalies of one
        // run.
        let runs = counted(self.runs, "run", "runs");
        write!(f, "{} in {runs} ({seeds} {list})", self.kind)
    }
}

/// Groups the failed runs by kind of anomaly, most frequent first.
pub fn group_anomalies<'c>(runs: impl IntoIterator<Item = &'c RunResult>) -> Vec<AnomalyGroup> {
    let mut seeds_by_kind: BTreeMap<&str, Vec<u64>> = BTreeMap::new();
    for run in runs.into_iter().filter(|run| run.failed()) {
        for kind in failure_kinds(run) {
            seeds_by_kind.entry(kind).or_default().push(run.seed);
        }
    }

    let mut groups: Vec<AnomalyGroup> = seeds_by_kind
        .into_iter()
        .map(|(kind, seeds)| AnomalyGroup::new(kind, seeds))
        .collect();
    groups.sort_by_key(|group| Reverse(group.runs));
    groups
}

/// Returns the kinds under which a failed run is grouped.
fn failure_kinds(run: &RunResult) -> Vec<&str> {
    match &run.outcome {
        RunOutcome::Completed(summary) if summary.anomalies.is_empty() => {
            vec!["unexpected-verdict"]
        }
        RunOutcome::Completed(summary) => summary.anomalies.keys().map(String::as_str).collect(),
        RunOutcome::Error { .. } => vec!["not-run"],
        RunOutcome::Canceled { .. } | RunOutcome::Skipped(_) => Vec::new(),
    }
}

/// Merges the warnings of `runs`.
fn merge_warnings<'c>(runs: impl IntoIterator<Item = &'c RunResult>) -> Warnings {
    let mut all = Warnings::default();
    for warnings in runs.into_iter().filter_map(RunResult::warnings) {
        all.merge(warnings);
    }
    all
}

/// Aggregates the warnings of the runs of one test.
#[must_use]
pub fn warnings(runs: &[RunResult]) -> Vec<String> {
    [weak_pass_warnings(runs), merge_warnings(runs).lines()].concat()
}

/// Returns the [`warnings`] of `tests`, each prefixed with the name of its test, and then the
/// assertions in the nodes' code that no run reached or made true. Leaves out the warnings of the
/// tests for which `is_printed` returns `true`, because the reader has seen them.
///
/// For a test that Swelkie has [added](super::TestCase::added) to a Gossip Glomers challenge,
/// returns only the warnings about defects of the node that no other test has shown. Its other
/// warnings would give advice about options that the user did not choose.
pub(super) fn named_warnings(
    tests: &[TestResults],
    is_printed: impl Fn(&TestResults) -> bool,
) -> Vec<String> {
    let complete = tests
        .iter()
        .filter(|test| test.test.added.is_none() || is_printed(test));
    let mut known = merge_warnings(complete.flat_map(|test| test.runs));

    let mut lines = Vec::new();
    for test in tests.iter().filter(|test| !is_printed(test)) {
        let mut merged = merge_warnings(test.runs);
        let directory = first_run_with_dead_thread(test);
        let mut own_lines = Vec::new();
        if test.test.added.is_some() {
            merged.retain_new_defects(&known);
            known.merge(&merged);
        } else if test.gap().is_none() {
            // For a test with a gap, the verdict already says what it did not exercise.
            own_lines = weak_pass_warnings(test.runs);
        }
        own_lines.extend(merged.group_lines(directory));

        for line in own_lines {
            lines.push(format!("{}: {line}", test.test.name));
        }
    }

    lines.extend(merge_warnings(tests.iter().flat_map(|test| test.runs)).coverage_lines());
    lines
}

/// Returns the directory of the run with the lowest seed in which a thread died, if it is stored.
fn first_run_with_dead_thread<'a>(test: &TestResults<'a>) -> Option<&'a Path> {
    test.runs
        .iter()
        .filter(|run| run.warnings().is_some_and(Warnings::has_dead_thread))
        .min_by_key(|run| run.seed)?
        .directory()
}

/// Returns `true` if some of `runs` had faults in their schedule, but no fault fired in any run.
pub(super) fn no_fault_fired(runs: &[RunResult]) -> bool {
    let summaries = runs.iter().filter_map(RunResult::summary);
    let activity: Vec<FaultActivity> = summaries.map(|summary| summary.faults).collect();
    activity.contains(&FaultActivity::NoneFired) && !activity.contains(&FaultActivity::Fired)
}

/// Returns warnings if a test did not fail, but its `runs` did not exercise what it describes.
pub(super) fn weak_pass_warnings(runs: &[RunResult]) -> Vec<String> {
    let summaries: Vec<&RunSummary> = runs.iter().filter_map(RunResult::summary).collect();
    if summaries.is_empty() || runs.iter().any(RunResult::failed) {
        return Vec::new();
    }
    let run_count = counted(summaries.len() as u64, "run", "runs");
    let mut warnings = Vec::new();

    if no_fault_fired(runs) {
        warnings.push(format!(
            "none of the test's faults fired in {run_count}, so it ran without them; check that \
             the nodes still do what its triggers wait for"
        ));
    }

    if summaries.iter().all(|summary| summary.is_vacuous) {
        warnings.push(format!(
            "the test found no failure in {run_count}, but exercised too little for a verdict ({})",
            summaries[0].headline
        ));
    }
    warnings
}
