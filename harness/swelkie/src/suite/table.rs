//! The results table of suites, sweeps and comparisons.
//!
//! The table has one row per test, with its seeds and run counts. Each command adds its own
//! columns. The details of failed tests and the warnings follow the table.

use std::collections::BTreeSet;
use std::time::Duration;

use itertools::Itertools as _;
use swelkie_lab::interval::Confidence;
use swelkie_protocol::text::{counted, excerpt, grouped};
use swelkie_protocol::units::{percent, short_duration};
use swelkie_report::summary::style::{BAD, GOOD, SummaryWriter, UNDECIDED, safe};
use swelkie_report::summary::{self, format_metric};
use swelkie_store::ExitStatus;

use super::seeds::format_seeds_briefly;
use super::{Counts, Results, RunResult, RunStatus, TestCase, TestResults, group_anomalies, worst};

/// The maximum number of metric columns in the table of a suite.
const MAX_METRICS: usize = 4;

/// The lengths at which the names of suites, tests and metrics are truncated.
const MAX_SUITE_NAME: usize = 80;
const MAX_TEST_NAME: usize = 40;
const MAX_METRIC_NAME: usize = 32;

/// A column of the results table.
pub struct Column {
    title: String,
    /// One cell per test.
    cells: Vec<String>,
}

impl Column {
    /// Creates a column with one cell for each test in `results`.
    pub fn new(title: &str, results: &Results, cell: impl Fn(&TestResults) -> String) -> Column {
        Column {
            title: title.to_owned(),
            cells: results.tests.iter().map(cell).collect(),
        }
    }

    /// Creates a column of run counts, in which zeros are left blank.
    fn of_counts(title: &str, results: &Results, select: fn(Counts) -> u64) -> Column {
        Column::new(title, results, |test| match select(test.counts()) {
            0 => String::new(),
            count => grouped(count),
        })
    }

    fn has_content(&self) -> bool {
        self.cells.iter().any(|cell| !cell.is_empty())
    }
}

/// Writes the verdict line and the table. Empty columns are omitted.
///
/// The `labels` follow the name of the test, and the `metrics` follow the run counts.
pub fn write_table(
    out: &mut SummaryWriter,
    results: &Results,
    labels: Vec<Column>,
    metrics: Vec<Column>,
) {
    write_verdict(out, results);
    if results.tests.is_empty() {
        return;
    }

    let mut columns = vec![Column::new("test", results, |test| short_name(test.test))];
    columns.extend(labels.into_iter().filter(Column::has_content));
    columns.push(Column::new("seeds", results, |test| {
        format_seeds_briefly(test.runs.iter().map(|run| run.seed))
    }));
    // The columns so far contain text. The remaining columns contain numbers.
    let left_aligned = columns.len();

    let counts = [
        Column::of_counts("passed", results, |counts| counts.passed),
        Column::of_counts("failed", results, |counts| counts.failed),
        Column::of_counts("skipped", results, |counts| counts.skipped),
    ];
    columns.extend(
        counts
            .into_iter()
            .chain(metrics)
            .filter(Column::has_content),
    );

    out.blank_line();
    out.table(left_aligned, &into_rows(columns, results.tests.len()));
}

/// Transposes `columns` into a row of titles, followed by one row per test.
fn into_rows(columns: Vec<Column>, test_count: usize) -> Vec<Vec<String>> {
    let mut rows = vec![Vec::new(); 1 + test_count];
    for column in columns {
        rows[0].push(column.title);
        for (row, cell) in rows[1..].iter_mut().zip(column.cells) {
            row.push(cell);
        }
    }
    rows
}

/// Writes a line such as `FAILED: ci: 1 of 3 tests failed, 41 of 63 runs as expected (12.3s)`.
fn write_verdict(out: &mut SummaryWriter, results: &Results) {
    let runs = Counts::from_runs(results.runs());
    let verdict = if results.exit_status == ExitStatus::Success {
        out.paint("Passed", GOOD)
    } else if runs.failed == 0 {
        out.paint("INCOMPLETE", UNDECIDED)
    } else {
        out.paint("FAILED", BAD)
    };

    let mut parts = Vec::new();
    if results.tests.len() > 1 {
        parts.push(format_test_counts(&results.tests));
    }
    parts.push(format_run_counts(runs));

    out.line(&format!(
        "{verdict}: {}: {} ({})",
        excerpt(results.name, MAX_SUITE_NAME),
        parts.join(", "),
        short_duration(results.wall)
    ));
}

/// Formats the number of tests, such as `3 tests` or `1 of 3 tests failed`.
fn format_test_counts(tests: &[TestResults]) -> String {
    let mut failed = 0;
    let mut incomplete = 0;
    for counts in tests.iter().map(TestResults::counts) {
        if counts.failed > 0 {
            failed += 1;
        } else if counts.skipped > 0 {
            incomplete += 1;
        }
    }

    let total = counted(tests.len() as u64, "test", "tests");
    let mut problems = Vec::new();
    if failed > 0 {
        problems.push(format!("{failed} of {total} failed"));
    }
    if incomplete > 0 {
        problems.push(format!("{incomplete} of {total} skipped or cut short"));
    }
    if problems.is_empty() {
        total
    } else {
        problems.join(", ")
    }
}

fn format_run_counts(counts: Counts) -> String {
    if counts.total() == 0 {
        return "no runs".to_owned();
    }
    let total = counted(counts.total(), "run", "runs");
    format!("{} of {total} as expected", grouped(counts.passed))
}

/// Writes the results of a suite.
pub fn write_suite(out: &mut SummaryWriter, results: &Results) {
    let expected = Column::new("expected", results, |test| test.test.expect.to_string());
    write_table_with_worst_metrics(out, results, vec![expected]);
    for test in &results.tests {
        write_maelstrom_rejections(out, test);
        write_failures(out, test);
    }
    summary::warnings(out, &results.warnings());
}

/// Writes the results of a sweep: the first failure in full, and the estimated failure rate.
pub fn write_sweep(out: &mut SummaryWriter, results: &Results, color: bool) {
    write_table_with_worst_metrics(out, results, Vec::new());
    for test in &results.tests {
        write_failure_rate(out, test);
        write_failures(out, test);
        write_first_failure_in_full(out, test, color);
    }
    summary::warnings(out, &results.warnings());
}

fn write_failure_rate(out: &mut SummaryWriter, test: &TestResults) {
    let rate = test.failure_rate();
    let Some(estimate) = rate.estimate() else {
        return;
    };
    let interval = rate.interval(Confidence::P95);
    let text = format!(
        "{} (95% confidence interval: {} to {})",
        percent(estimate),
        percent(interval.low),
        percent(interval.high)
    );

    out.blank_line();
    out.fact("failure rate", &text);
}

fn write_first_failure_in_full(out: &mut SummaryWriter, test: &TestResults, color: bool) {
    let first_failure = test.first_failure().and_then(RunResult::summary);
    let Some(report) = first_failure.and_then(|summary| summary.report.as_ref()) else {
        return;
    };

    out.blank_line();
    out.line(&format!("First failure, seed {}:", report.spec.seed().0));
    for line in summary::summary(report, color).lines() {
        out.line(&format!("  {line}"));
    }
}

/// Writes the table, with columns for the first few tracked metrics and for the wall time.
fn write_table_with_worst_metrics(out: &mut SummaryWriter, results: &Results, labels: Vec<Column>) {
    let mut metrics: Vec<Column> = results
        .tests
        .iter()
        .flat_map(|test| worst(&test.test.spec, test.runs).into_keys())
        .unique()
        .take(MAX_METRICS)
        .map(|name| worst_metric_column(&name, results))
        .collect();
    let has_metrics = !metrics.is_empty();
    metrics.push(Column::new("time", results, total_time));

    write_table(out, results, labels, metrics);
    if has_metrics {
        out.line("(metrics: the worst value among each test's runs)");
    }
}

fn worst_metric_column(name: &str, results: &Results) -> Column {
    let title = metric_title(name, results.suite);
    Column::new(&title, results, |test| {
        match worst(&test.test.spec, test.runs).get(name) {
            Some(worst) => format_metric(worst.value),
            None => String::new(),
        }
    })
}

/// Shortens the name of a metric by removing a `net.` or workload prefix.
fn metric_title(name: &str, tests: &[TestCase]) -> String {
    if let Some((prefix, rest)) = name.split_once('.')
        && (prefix == "net" || tests.iter().any(|test| test.spec.workload() == prefix))
    {
        return excerpt(rest, MAX_METRIC_NAME);
    }
    excerpt(name, MAX_METRIC_NAME)
}

fn total_time(test: &TestResults) -> String {
    if test.counts().completed() == 0 {
        return String::new();
    }
    let seconds = test.summaries().map(|summary| summary.wall_s).sum();
    short_duration(Duration::try_from_secs_f64(seconds).unwrap_or_default())
}

fn short_name(test: &TestCase) -> String {
    excerpt(&test.name, MAX_TEST_NAME)
}

/// Lists the protocol violations that Swelkie tolerates but Maelstrom rejects.
fn write_maelstrom_rejections(out: &mut SummaryWriter, test: &TestResults) {
    let kinds: BTreeSet<&String> = test
        .summaries()
        .flat_map(|summary| &summary.maelstrom_rejections)
        .collect();
    if !kinds.is_empty() {
        out.line(&format!(
            "Maelstrom would reject {}: {}",
            short_name(test.test),
            kinds.iter().join(", ")
        ));
    }
}

/// Writes why runs of `test` failed or were skipped, and how to reproduce the first failure.
pub(super) fn write_failures(out: &mut SummaryWriter, test: &TestResults) {
    let counts = test.counts();
    if counts.passed == counts.total() {
        return;
    }
    out.blank_line();
    let name = short_name(test.test);

    if let Some(run) = test.first_failure() {
        let heading = format!(
            "{}  {name}: {} of {}: {}",
            out.paint("FAILED", BAD),
            grouped(counts.failed),
            counted(counts.completed(), "run", "runs"),
            safe(&group_anomalies(test.runs).iter().join(", "))
        );
        out.wrapped(&heading, "FAILED  ".len());
        write_failed_run(out, run);
    }

    if let Some(run) = test
        .runs
        .iter()
        .find(|run| run.status() == RunStatus::Skipped)
    {
        out.line(&format!(
            "{}  {name}: {}: {}",
            out.paint("SKIPPED", UNDECIDED),
            counted(counts.skipped, "run", "runs"),
            safe(run.description())
        ));
    }
}

/// Writes why the first failed run of a test failed, how to reproduce it, and where it is stored.
fn write_failed_run(out: &mut SummaryWriter, run: &RunResult) {
    out.fact(
        "first failure",
        &format!("{}: {}", run.name(), safe(run.description())),
    );
    if let Some(cause) = first_cause(run) {
        out.wrapped(&format!("  {}", safe(&cause)), 4);
    }

    out.fact_unwrapped("reproduce", &safe(&run.command));
    if let Some(directory) = run.summary().and_then(|summary| summary.directory.as_ref()) {
        out.fact_unwrapped("files", &safe(&directory.display().to_string()));
    }
}

/// Returns the tally and the first line of the run's first cause, such as `lost ×8: …`.
fn first_cause(run: &RunResult) -> Option<String> {
    let report = run.summary()?.report.as_ref()?;
    let cause = report.causes.first()?;
    let text = cause
        .description(&report.anomalies)
        .lines()
        .next()
        .unwrap_or("");
    Some(format!("{}: {text}", cause.format_counts()))
}

/// Formats a finished run as a log line, such as
/// `passed  basics, seed 7: 51 of 51 operations ok, 10.9 s`.
#[must_use]
pub fn format_run_line(test: &TestCase, run: &RunResult) -> String {
    let description = match run.summary() {
        Some(summary) if run.passed() && summary.exit_status == ExitStatus::Success => {
            let operations = summary.operations;
            format!(
                "{} of {} operations ok",
                grouped(operations.ok),
                grouped(operations.total)
            )
        }
        _ => run.description().to_owned(),
    };
    let elapsed = match run.summary() {
        Some(summary) => format!(", {}", short_duration(summary.wall_time())),
        None => String::new(),
    };

    format!(
        "{:<7} {}, {}: {}{elapsed}",
        run.status().name(),
        short_name(test),
        run.name(),
        safe(&description)
    )
}
