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

use super::{
    Counts, Results, RunResult, TestCase, TestResults, format_seeds, group_anomalies, worst,
};

/// The maximum number of metric columns in the table of a suite.
const MAX_METRICS: usize = 4;

/// The maximum number of seeds, or ranges of seeds, in a cell.
const MAX_SEED_RANGES: usize = 4;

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
    let count = |title, count: fn(Counts) -> u64| {
        Column::new(title, results, |test| match count(test.counts()) {
            0 => String::new(),
            count => grouped(count),
        })
    };
    let has_content = |column: &Column| column.cells.iter().any(|cell| !cell.is_empty());

    let mut columns = vec![Column::new("test", results, |test| short_name(test.test))];
    columns.extend(labels.into_iter().filter(has_content));
    columns.push(Column::new("seeds", results, |test| {
        let seeds = format_seeds(test.runs.iter().map(|run| run.seed));
        match seeds.match_indices(", ").nth(MAX_SEED_RANGES - 1) {
            Some((end, _)) => format!("{}, …", &seeds[..end]),
            None => seeds,
        }
    }));
    let left_aligned = columns.len();
    let counts = [
        count("passed", |counts| counts.passed),
        count("failed", |counts| counts.failed),
        count("skipped", |counts| counts.skipped),
    ];
    columns.extend(counts.into_iter().chain(metrics).filter(has_content));

    let mut rows = vec![Vec::new(); 1 + results.tests.len()];
    for Column { title, cells } in columns {
        for (row, cell) in rows.iter_mut().zip([title].into_iter().chain(cells)) {
            row.push(cell);
        }
    }
    out.blank_line();
    out.table(left_aligned, &rows);
}

/// Writes a line such as `FAILED: ci: 1 of 3 tests failed, 41 of 63 runs as expected (12.3s)`.
fn write_verdict(out: &mut SummaryWriter, results: &Results) {
    let per_test: Vec<Counts> = results.tests.iter().map(TestResults::counts).collect();
    let failed = per_test.iter().filter(|test| test.failed > 0).count();
    let incomplete = per_test
        .iter()
        .filter(|test| test.failed == 0 && test.skipped > 0)
        .count();
    let verdict = match (results.exit_status, failed) {
        (ExitStatus::Success, _) => out.paint("Passed", GOOD),
        (_, 0) => out.paint("INCOMPLETE", UNDECIDED),
        _ => out.paint("FAILED", BAD),
    };

    let mut parts = Vec::new();
    if per_test.len() > 1 {
        let tests = counted(per_test.len() as u64, "test", "tests");
        if failed > 0 {
            parts.push(format!("{failed} of {tests} failed"));
        }
        if incomplete > 0 {
            parts.push(format!("{incomplete} of {tests} skipped or cut short"));
        }
        if parts.is_empty() {
            parts.push(tests);
        }
    }
    let total = Counts::from_runs(results.runs());
    parts.push(match total.total() {
        0 => "no runs".to_owned(),
        runs => format!(
            "{} of {} as expected",
            grouped(total.passed),
            counted(runs, "run", "runs")
        ),
    });
    out.line(&format!(
        "{verdict}: {}: {} ({})",
        excerpt(results.name, 80),
        parts.join(", "),
        short_duration(results.wall)
    ));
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
        let rate = test.failure_rate();
        if let Some(estimate) = rate.estimate() {
            let interval = rate.interval(Confidence::P95);
            let [estimate, low, high] = [estimate, interval.low, interval.high].map(percent);
            out.blank_line();
            out.fact(
                "failure rate",
                &format!("{estimate} (95% confidence interval: {low} to {high})"),
            );
        }
        write_failures(out, test);
        let first_failure = test.first_failure().and_then(RunResult::summary);
        if let Some(report) = first_failure.and_then(|summary| summary.report.as_ref()) {
            out.blank_line();
            out.line(&format!("First failure, seed {}:", report.spec.seed().0));
            for line in summary::summary(report, color).lines() {
                out.line(&format!("  {line}"));
            }
        }
    }
    summary::warnings(out, &results.warnings());
}

fn write_table_with_worst_metrics(out: &mut SummaryWriter, results: &Results, labels: Vec<Column>) {
    let worst_of = |test: &TestResults| worst(&test.test.spec, test.runs);
    let names = results
        .tests
        .iter()
        .flat_map(|test| worst_of(test).into_keys());
    let mut metrics: Vec<Column> = names
        .unique()
        .take(MAX_METRICS)
        .map(|name| {
            Column::new(&metric_title(&name, results.suite), results, |test| {
                let worst = worst_of(test).remove(&name);
                worst.map_or_else(String::new, |worst| format_metric(worst.value))
            })
        })
        .collect();
    let has_metrics = !metrics.is_empty();
    metrics.push(Column::new("time", results, total_time));
    write_table(out, results, labels, metrics);
    if has_metrics {
        out.line("(metrics: the worst value among each test's runs)");
    }
}

/// Shortens the name of a metric by removing a `net.` or workload prefix.
fn metric_title(name: &str, tests: &[TestCase]) -> String {
    let is_redundant =
        |prefix: &str| prefix == "net" || tests.iter().any(|test| test.spec.workload() == prefix);
    match name.split_once('.') {
        Some((prefix, rest)) if is_redundant(prefix) => excerpt(rest, 32),
        _ => excerpt(name, 32),
    }
}

fn total_time(test: &TestResults) -> String {
    if test.counts().completed() == 0 {
        return String::new();
    }
    let runs = test.runs.iter().filter_map(RunResult::summary);
    let seconds = runs.map(|summary| summary.wall_s).sum();
    short_duration(Duration::try_from_secs_f64(seconds).unwrap_or_default())
}

fn short_name(test: &TestCase) -> String {
    excerpt(&test.name, 40)
}

/// Lists the protocol violations that Swelkie tolerates but Maelstrom rejects.
fn write_maelstrom_rejections(out: &mut SummaryWriter, test: &TestResults) {
    let runs = test.runs.iter().filter_map(RunResult::summary);
    let kinds: BTreeSet<&String> = runs
        .flat_map(|summary| &summary.maelstrom_rejections)
        .collect();
    if !kinds.is_empty() {
        let (name, kinds) = (short_name(test.test), kinds.iter().join(", "));
        out.line(&format!("Maelstrom would reject {name}: {kinds}"));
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
        out.wrapped(&heading, 8);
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
    let is_skipped = |run: &&RunResult| !run.failed() && !run.passed();
    if let Some(run) = test.runs.iter().find(is_skipped) {
        out.line(&format!(
            "{}  {name}: {}: {}",
            out.paint("SKIPPED", UNDECIDED),
            counted(counts.skipped, "run", "runs"),
            safe(run.description())
        ));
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
            let (ok, total) = summary.operations;
            format!("{} of {} operations ok", grouped(ok), grouped(total))
        }
        _ => run.description().to_owned(),
    };
    let elapsed = run.summary().map_or_else(String::new, |summary| {
        let wall = Duration::try_from_secs_f64(summary.wall_s).unwrap_or_default();
        format!(", {}", short_duration(wall))
    });
    let name = excerpt(test.name.as_bytes(), 40);
    format!(
        "{:<7} {name}, {}: {}{elapsed}",
        run.status(),
        run.name(),
        safe(&description)
    )
}
