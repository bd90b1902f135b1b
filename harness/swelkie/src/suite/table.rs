//! The results table of suites, sweeps, comparisons and hunts.
//!
//! The table has one row per test, with its seeds and run counts. Each command adds its own
//! columns. The details of failed tests and the warnings follow the table.

use std::collections::BTreeSet;
use std::time::Duration;

use itertools::Itertools as _;
use swelkie_lab::interval::Confidence;
use swelkie_protocol::text::{counted, excerpt, grouped};
use swelkie_protocol::units::{percent, short_duration};
use swelkie_report::summary::style::{BAD, DOUBTFUL, GOOD, SummaryWriter, safe};
use swelkie_report::summary::{self, shown};

use super::{Case, Counts, Results, Rung, TestResults, evidence, seed_list, worst};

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
    page: &mut SummaryWriter,
    results: &Results,
    labels: Vec<Column>,
    metrics: Vec<Column>,
) {
    write_verdict(page, results);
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
        let seeds = seed_list(test.cases.iter().map(|case| case.seed));
        match seeds.match_indices(", ").nth(MAX_SEED_RANGES - 1) {
            Some((end, _)) => format!("{}, …", &seeds[..end]),
            None => seeds,
        }
    }));
    let left_aligned = columns.len();
    // Only a hunt can succeed with runs that did not pass, if none of them found a violation.
    let not_passed = match results.exit_status {
        0 => "undecided",
        _ => "failed",
    };
    let counts = [
        count("passed", |counts| counts.passed),
        count(not_passed, |counts| counts.failed),
        count("skipped", |counts| counts.skipped),
    ];
    columns.extend(counts.into_iter().chain(metrics).filter(has_content));

    let mut rows = vec![Vec::new(); 1 + results.tests.len()];
    for Column { title, cells } in columns {
        for (row, cell) in rows.iter_mut().zip([title].into_iter().chain(cells)) {
            row.push(cell);
        }
    }
    page.gap();
    page.table(left_aligned, &rows);
}

/// Writes a line such as `FAILED: ci: 1 of 3 tests failed, 41 of 63 runs as expected (12.3s)`.
fn write_verdict(page: &mut SummaryWriter, results: &Results) {
    let per_test: Vec<Counts> = results.tests.iter().map(TestResults::counts).collect();
    let failed = per_test.iter().filter(|test| test.failed > 0).count();
    let incomplete = per_test
        .iter()
        .filter(|test| test.failed == 0 && test.skipped > 0)
        .count();
    let verdict = match (results.exit_status, failed) {
        (0, _) => page.paint("Passed", GOOD),
        (_, 0) => page.paint("INCOMPLETE", DOUBTFUL),
        _ => page.paint("FAILED", BAD),
    };

    let mut parts = Vec::new();
    if per_test.len() > 1 {
        let tests = counted(per_test.len() as u64, "test", "tests");
        if failed > 0 && results.exit_status != 0 {
            parts.push(format!("{failed} of {tests} failed"));
        }
        if incomplete > 0 {
            parts.push(format!("{incomplete} of {tests} skipped or cut short"));
        }
        if parts.is_empty() {
            parts.push(tests);
        }
    }
    let total = Counts::of(results.cases());
    parts.push(match total.all() {
        0 => "no runs".to_owned(),
        runs => format!(
            "{} of {} as expected",
            grouped(total.passed),
            counted(runs, "run", "runs")
        ),
    });
    page.line(&format!(
        "{verdict}: {}: {} ({})",
        excerpt(results.name, 80),
        parts.join(", "),
        short_duration(results.wall)
    ));
}

/// Writes the results of a suite.
pub fn write_suite(page: &mut SummaryWriter, results: &Results) {
    let expected = Column::new("expected", results, |test| test.test.expect.to_string());
    write_table_with_worst_metrics(page, results, vec![expected]);
    for test in &results.tests {
        write_maelstrom_rejections(page, test);
        write_failures(page, test);
    }
    summary::warnings(page, &results.warnings());
}

/// Writes the results of a sweep: the first failure in full, and the estimated failure rate.
pub fn write_sweep(page: &mut SummaryWriter, results: &Results, color: bool) {
    write_table_with_worst_metrics(page, results, Vec::new());
    for test in &results.tests {
        let rate = test.failure_rate();
        if let Some(estimate) = rate.estimate() {
            let interval = rate.interval(Confidence::P95);
            let [estimate, low, high] = [estimate, interval.low, interval.high].map(percent);
            page.gap();
            page.fact(
                "failure rate",
                &format!("{estimate} (95% confidence interval: {low} to {high})"),
            );
        }
        write_failures(page, test);
        let first = test.first_failure().and_then(Case::judged);
        if let Some(report) = first.and_then(|run| run.report.as_ref()) {
            page.gap();
            page.line(&format!("First failure, seed {}:", report.plan.seed));
            for line in summary::summary(report, color).lines() {
                page.line(&format!("  {line}"));
            }
        }
    }
    summary::warnings(page, &results.warnings());
}

fn write_table_with_worst_metrics(
    page: &mut SummaryWriter,
    results: &Results,
    labels: Vec<Column>,
) {
    let worst_of = |test: &TestResults| worst(&test.test.options, test.cases);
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
                worst.map_or_else(String::new, |worst| shown(worst.figure))
            })
        })
        .collect();
    let has_metrics = !metrics.is_empty();
    metrics.push(Column::new("time", results, total_time));
    write_table(page, results, labels, metrics);
    if has_metrics {
        page.line("(metrics: the worst value among each test's runs)");
    }
}

/// Shortens the name of a metric by removing a `net.` or workload prefix.
fn metric_title(name: &str, tests: &[Rung]) -> String {
    let is_redundant =
        |prefix: &str| prefix == "net" || tests.iter().any(|test| test.options.workload == prefix);
    match name.split_once('.') {
        Some((prefix, rest)) if is_redundant(prefix) => excerpt(rest, 32),
        _ => excerpt(name, 32),
    }
}

fn total_time(test: &TestResults) -> String {
    if test.counts().played() == 0 {
        return String::new();
    }
    let runs = test.cases.iter().filter_map(Case::judged);
    let seconds = runs.map(|run| run.wall_s).sum();
    short_duration(Duration::try_from_secs_f64(seconds).unwrap_or_default())
}

fn short_name(test: &Rung) -> String {
    excerpt(&test.name, 40)
}

/// Lists the protocol violations that Swelkie tolerates but Maelstrom rejects.
fn write_maelstrom_rejections(page: &mut SummaryWriter, test: &TestResults) {
    let runs = test.cases.iter().filter_map(Case::judged);
    let kinds: BTreeSet<&String> = runs.flat_map(|run| &run.refused).collect();
    if !kinds.is_empty() {
        let (name, kinds) = (short_name(test.test), kinds.iter().join(", "));
        page.line(&format!("Maelstrom would refuse {name}: {kinds}"));
    }
}

/// Writes why runs of `test` failed or were skipped, and how to reproduce the first failure.
pub(super) fn write_failures(page: &mut SummaryWriter, test: &TestResults) {
    let counts = test.counts();
    if counts.passed == counts.all() {
        return;
    }
    page.gap();
    let name = short_name(test.test);
    if let Some(case) = test.first_failure() {
        let heading = format!(
            "{}  {name}: {} of {}: {}",
            page.paint("FAILED", BAD),
            grouped(counts.failed),
            counted(counts.played(), "run", "runs"),
            safe(&evidence(test.cases).iter().join(", "))
        );
        page.prose(&heading, 8);
        page.fact("first", &format!("{}: {}", case.name(), safe(case.story())));
        if let Some(cause) = first_cause(case) {
            page.prose(&format!("  {}", safe(&cause)), 4);
        }
        page.quote("again", &safe(&case.command));
        if let Some(directory) = case.judged().and_then(|run| run.directory.as_ref()) {
            page.quote("files", &safe(&directory.display().to_string()));
        }
    }
    let is_skipped = |case: &&Case| !case.failed() && !case.passed();
    if let Some(case) = test.cases.iter().find(is_skipped) {
        page.line(&format!(
            "{}  {name}: {}: {}",
            page.paint("SKIPPED", DOUBTFUL),
            counted(counts.skipped, "run", "runs"),
            safe(case.story())
        ));
    }
}

/// `lost ×8: n4 never got 8 messages …`, the whole of its first paragraph.
fn first_cause(case: &Case) -> Option<String> {
    let report = case.judged()?.report.as_ref()?;
    let cause = report.causes.first()?;
    let text = cause.story(&report.anomalies).lines().next().unwrap_or("");
    Some(format!("{}: {text}", cause.tally()))
}

/// One line about a case that has ended, for a log: `passed  basics, seed 7: 51 of 51
/// operations ok, 10.9 s`.
#[must_use]
pub fn case_line(rung: &Rung, case: &Case) -> String {
    let what = match case.judged() {
        Some(judged) if case.passed() && judged.exit_status == 0 => {
            let (ok, all) = judged.operations;
            format!("{} of {} operations ok", grouped(ok), grouped(all))
        }
        _ => case.story().to_owned(),
    };
    let took = case.judged().map_or_else(String::new, |judged| {
        let wall = Duration::try_from_secs_f64(judged.wall_s).unwrap_or_default();
        format!(", {}", short_duration(wall))
    });
    let name = excerpt(rung.name.as_bytes(), 40);
    format!(
        "{:<7} {name}, {}: {}{took}",
        case.outcome(),
        case.name(),
        safe(&what)
    )
}
