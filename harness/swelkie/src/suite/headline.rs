//! The first line of the results of a suite or a sweep, and the sentences below it. A sweep is one
//! test with many seeds. The original tests are those of a Gossip Glomers challenge, and the added
//! tests are Swelkie's own.

use itertools::Itertools as _;
use swelkie_protocol::text::{counted, grouped, list};
use swelkie_report::page::Badge;
use swelkie_report::parts::Mark;
use swelkie_report::summary::baseline;
use swelkie_store::ExitStatus;

use super::scorecard::label;
use super::worst::tracked_metrics;
use super::{Counts, Results, RunResult, TestResults};

/// The maximum number of tests that the first line names.
const MAX_NAMED: usize = 2;

/// Returns the verdict on all tests together.
pub(super) fn badge(results: &Results) -> Badge {
    if results.tests.iter().any(|test| test.mark() == Mark::Failed) {
        Badge::Failed
    } else if results.exit_status == ExitStatus::Success {
        Badge::Passed
    } else {
        Badge::Incomplete
    }
}

/// Returns the reason for the [`badge`], such as `1 of 3 tests failed: partitions`.
pub(super) fn headline(results: &Results) -> String {
    let tests = &results.tests;
    let failed: Vec<&TestResults> = tests
        .iter()
        .filter(|test| test.mark() == Mark::Failed)
        .collect();
    if !failed.is_empty() {
        return name_tests(results, &failed, Mark::Failed);
    }
    let undecided: Vec<&TestResults> = tests.iter().filter(|test| test.has_failed()).collect();
    if !undecided.is_empty() {
        return name_tests(results, &undecided, Mark::Undecided);
    }

    // An undecided limit also skips the tests that need its test, so it is the reason to give.
    for test in tests
        .iter()
        .filter(|test| test.runs.iter().all(RunResult::passed))
    {
        let reason = match test.gap() {
            Some(_) => Some("the runs tested too little".to_owned()),
            None => test.changes.as_ref().and_then(baseline::undecided_headline),
        };
        match reason {
            Some(reason) if results.tests.len() == 1 => return reason,
            Some(reason) => return format!("in {}, {reason}", test.test.name),
            None => {}
        }
    }

    let counts = Counts::from_runs(results.runs());
    let runs = counted(counts.total(), "run", "runs");
    if !results.shard_problems.is_empty() {
        format!("the shards are incomplete, and have {runs}")
    } else if counts.total() == 0 {
        "no runs".to_owned()
    } else if counts.skipped > 0 {
        format!("{} of {runs} skipped or cut short", grouped(counts.skipped))
    } else if results.exit_status != ExitStatus::Success {
        format!("interrupted after {runs}")
    } else {
        let passed = format!("{} of {runs} as expected", grouped(counts.passed));
        match results.tests.len() {
            1 => passed,
            tests => format!("{} tests, {passed}", grouped(tests as u64)),
        }
    }
}

/// Says that `tests` have failed, or have no verdict, whichever their `mark` is.
fn name_tests(results: &Results, tests: &[&TestResults], mark: Mark) -> String {
    let first = tests[0];
    let limits = decisive_limits(first, mark);
    let names_limit = tests.len() == 1 && !limits.is_empty();
    let predicate = match (mark, names_limit) {
        (Mark::Failed, false) => "failed".to_owned(),
        (Mark::Failed, true) => format!("missed the limit on {}", list(&limits, limits.len())),
        (_, false) => "had no verdict".to_owned(),
        (_, true) => format!(
            "left the limit on {} undecided",
            list(&limits, limits.len())
        ),
    };

    if results.tests.len() > 1 && !names_limit {
        let names: Vec<&str> = tests.iter().map(|test| test.test.name.as_str()).collect();
        let [count, total] = [tests.len(), results.tests.len()].map(|count| grouped(count as u64));
        return format!(
            "{count} of {total} tests {predicate}: {}",
            list(&names, MAX_NAMED)
        );
    }

    // No single run has failed if only their mean misses a limit that refers to the baseline.
    let count = first.runs.iter().filter(|run| run.mark() == mark).count() as u64;
    let counts = first.counts();
    // Leave out the runs that were skipped, which would make a certain failure look rare.
    let runs = counted(counts.completed(), "run", "runs");
    let is_sweep = results.suite.len() == 1 && first.test.id.is_none();
    let name = &first.test.name;
    match (is_sweep, count) {
        (true, 0) => format!("the mean of {runs} {predicate}"),
        (true, _) if counts.skipped > 0 => {
            format!(
                "{} of {runs} {predicate}, and {} skipped",
                grouped(count),
                counted(counts.skipped, "was", "were")
            )
        }
        (true, _) => format!("{} of {runs} {predicate}", grouped(count)),
        (false, 1..) if counts.completed() > 1 => {
            format!("{name} {predicate} in {} of {runs}", grouped(count))
        }
        (false, _) => format!("{name} {predicate}"),
    }
}

/// Returns the labels of the limits that have given `test` its `mark`. The result is empty if some
/// run has another reason, which matters more, or does not have the same limits against it.
fn decisive_limits(test: &TestResults, mark: Mark) -> Vec<String> {
    if test.first_failure().is_none() {
        let figures = test.changes.iter().flat_map(|changes| &changes.figures);
        let missed = figures.filter(|figure| figure.missed_limit);
        return missed.map(|figure| label(&figure.metric)).collect();
    }

    let tracked = tracked_metrics(&test.test.spec);
    let runs = test.runs.iter().filter(|run| run.mark() == mark);
    let mut labels = runs.map(|run| {
        if !run.has_only_limits_against_it() {
            return None;
        }
        let summary = run.summary()?;
        let decisive = tracked.iter().filter(|metric| {
            let judged = metric.limit.zip(summary.metrics.get(&metric.name));
            judged.is_some_and(|(limit, value)| limit.judge(value) == summary.validity)
        });
        Some(
            decisive
                .map(|metric| label(&metric.name))
                .unique()
                .collect(),
        )
    });
    labels.all_equal_value().ok().flatten().unwrap_or_default()
}

/// Returns the sentences that follow the [`headline`].
pub(super) fn sentences(results: &Results) -> Vec<String> {
    let mut sentences = Vec::new();
    if only_additions_failed(results) {
        // Say "that ran", because `--only` may have left out an original test that would fail.
        let text =
            "Every original test that ran has passed. What failed is Swelkie's addition (*).";
        sentences.push(text.to_owned());
    }
    sentences.extend(results.baseline.iter().flat_map(baseline::sentences));
    for test in &results.tests {
        if let Some(gap) = test.gap() {
            sentences.push(format!("{}: {gap}", test.test.name));
            sentences.push(format!("help: {}", gap.help()));
        }
    }
    sentences.extend(results.shard_problems.iter().map(ToString::to_string));
    sentences
}

/// Returns `true` if the selected original tests all passed, but an added test failed.
fn only_additions_failed(results: &Results) -> bool {
    let (added, original): (Vec<&TestResults>, Vec<&TestResults>) = results
        .tests
        .iter()
        .partition(|test| test.test.added.is_some());

    // Count the original tests in the whole suite, because a shard may have no run of some of them.
    let planned = results
        .suite
        .iter()
        .filter(|test| test.added.is_none())
        .count();
    let passed = original
        .iter()
        .filter(|test| test.runs.iter().all(RunResult::passed) && !test.has_failed())
        .count();
    passed > 0 && passed == planned && added.iter().any(|test| test.mark() == Mark::Failed)
}
