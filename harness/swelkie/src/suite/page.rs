//! Presents the results of a suite as an HTML page.

use std::io;
use std::path::{Path, PathBuf};

use swelkie_report::page::Page;
use swelkie_report::suite::{FailedRun, FailedTest, ListedRun, PassedTest, SuiteSummary};
use swelkie_report::summary::baseline::{describe_limits, sentences};
use swelkie_store::paths::create_numbered_directory;

use super::failures::{describe_failures, describe_skipped};
use super::scorecard::scorecard;
use super::table::{Table, format_failure_rate, headline};
use super::{Results, RunResult, TestResults};

/// The maximum number of failed runs, and of passed runs, that the page lists for each test.
const MAX_LISTED_RUNS: usize = 50;

/// Returns the page of `results`, which belongs in a [directory](create_page_directory) of `store`.
#[must_use]
pub fn page(results: &Results, store: &Path) -> Page {
    summarize(results, scorecard(results, true)).page(store)
}

/// Creates a directory of `store` for the page of `results`, such as `suite/ci-1`.
///
/// # Errors
/// Returns an error if the directory cannot be created.
pub fn create_page_directory(results: &Results, store: &Path) -> io::Result<PathBuf> {
    create_numbered_directory(&store.join("suite"), results.name)
}

/// Returns the contents of the page of `results`.
pub(super) fn summarize<'a>(results: &Results<'a>, table: Option<Table>) -> SuiteSummary<'a> {
    let mut headline = headline(results);
    for test in &results.tests {
        if let Some(gap) = test.gap() {
            headline += &format!("; {}: {gap}", test.test.name);
        }
    }

    // An anomaly or a missed limit must come before the figures.
    for sentence in results.baseline.iter().flat_map(sentences) {
        headline += &format!("\n{sentence}");
    }

    let table = table.unwrap_or_default();
    let specs = results.tests.iter().map(|test| &test.test.spec);
    SuiteSummary {
        name: results.name,
        exit_status: results.exit_status,
        headline,
        wall: results.wall,
        specs: specs.collect(),
        shard_problems: results
            .shard_problems
            .iter()
            .map(ToString::to_string)
            .collect(),
        rows: table.rows,
        failed_rows: table.failed_rows,
        text_columns: table.text_columns,
        notes: table.notes,
        baseline: results.baseline.clone(),
        failed: results.tests.iter().filter_map(failed_test).collect(),
        passed: results.tests.iter().filter_map(passed_test).collect(),
        skipped: results.tests.iter().filter_map(skipped_line).collect(),
        warnings: results.warnings(),
    }
}

fn failed_test<'a>(test: &TestResults<'a>) -> Option<FailedTest<'a>> {
    if test.first_failure().is_none() {
        return missed_limits(test);
    }

    let failed = test.runs.iter().filter(|run| run.failed());
    Some(FailedTest {
        name: &test.test.name,
        description: describe_failures(test),
        added: test.test.added.as_deref(),
        failure_rate: format_failure_rate(test),
        runs: failed.take(MAX_LISTED_RUNS).map(failed_run).collect(),
        run_count: test.counts().failed,
    })
}

/// Returns the section of a test whose runs have passed, but whose mean has missed a limit.
fn missed_limits<'a>(test: &TestResults<'a>) -> Option<FailedTest<'a>> {
    if !test.has_failed() {
        return None;
    }
    let worst: Vec<FailedRun> = test.worst_runs().map(failed_run).collect();
    let sentences = describe_limits(test.changes.as_ref()?).join(" ");
    Some(FailedTest {
        name: &test.test.name,
        description: format!("{sentences} This run was the furthest beyond the limit:"),
        added: None,
        failure_rate: None,
        run_count: worst.len() as u64,
        runs: worst,
    })
}

pub(super) fn failed_run(run: &RunResult) -> FailedRun<'_> {
    FailedRun {
        listed: listed_run(run),
        command: &run.command,
        report: run.report(),
    }
}

fn passed_test<'a>(test: &TestResults<'a>) -> Option<PassedTest<'a>> {
    let passed = test.runs.iter().filter(|run| run.passed());
    let run_count = passed.clone().count() as u64;
    (run_count > 0).then(|| PassedTest {
        name: &test.test.name,
        runs: passed.take(MAX_LISTED_RUNS).map(listed_run).collect(),
        run_count,
    })
}

fn listed_run(run: &RunResult) -> ListedRun<'_> {
    ListedRun {
        name: run.name(),
        description: run.description(),
        directory: run.directory(),
    }
}

fn skipped_line(test: &TestResults) -> Option<String> {
    Some(format!("{}: {}", test.test.name, describe_skipped(test)?))
}
