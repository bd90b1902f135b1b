//! The terminal output of suites and sweeps: the verdict, the scorecard, the details of failed
//! tests and the warnings. The output of comparisons reuses parts of it. A sweep is one test with
//! many seeds. The original tests are those of a Gossip Glomers challenge, and the added tests are
//! Swelkie's own.

use std::collections::BTreeSet;

use itertools::Itertools as _;
use swelkie_checkers::{Validity, stats};
use swelkie_lab::interval::Confidence;
use swelkie_protocol::text::{counted, excerpt, grouped};
use swelkie_protocol::units::{percent, short_duration};
use swelkie_report::summary;
use swelkie_report::summary::style::{BAD, FAINT, GOOD, SummaryWriter, UNDECIDED, safe};
use swelkie_spec::Key;
use swelkie_store::ExitStatus;

use super::aggregate::named_warnings;
use super::failures::{repeats, write_failures, write_skipped, write_worst_runs};
use super::scorecard::scorecard;
use super::seeds::format_seeds_briefly;
use super::{Counts, Results, RunResult, RunStatus, TestCase, TestResults};

/// The lengths at which the names of suites and tests are truncated.
const MAX_SUITE_NAME: usize = 80;
const MAX_TEST_NAME: usize = 48;

/// The cells of a results table.
#[derive(Default)]
pub(super) struct Table {
    /// A row of titles, followed by the rows of the tests.
    pub rows: Vec<Vec<String>>,
    /// The indices in `rows` of those that belong to a failed test.
    pub failed_rows: Vec<usize>,
    /// The number of columns at the left that contain text. The others contain numbers.
    pub text_columns: usize,
    /// The explanations below the table.
    pub notes: Vec<String>,
}

impl Table {
    pub(super) fn note(&mut self, text: &str) {
        self.notes.push(text.to_owned());
    }

    /// Creates a table from the titles of its columns of text and of numbers, and from `rows` with
    /// a cell for each title. Empty columns are omitted.
    pub(super) fn new(texts: &[&str], numbers: &[&str], rows: &[Vec<String>]) -> Table {
        let titles: Vec<String> = texts.iter().chain(numbers).map(|&t| t.into()).collect();
        let used: Vec<usize> = (0..titles.len())
            .filter(|&column| rows.iter().any(|row| !row[column].is_empty()))
            .collect();
        let select = |row: &Vec<String>| used.iter().map(|&column| row[column].clone()).collect();

        Table {
            rows: [&titles].into_iter().chain(rows).map(select).collect(),
            text_columns: used.partition_point(|&column| column < texts.len()),
            ..Table::default()
        }
    }

    pub(super) fn write(&self, out: &mut SummaryWriter) {
        out.blank_line();
        out.table(self.text_columns, &self.rows);
        for note in &self.notes {
            out.wrapped(&out.paint(&format!("({note})"), FAINT), 1);
        }
    }
}

/// Writes the seeds of the runs that took place, which may have been chosen at random.
pub(super) fn write_seeds(out: &mut SummaryWriter, results: &Results) {
    let runs = results
        .runs()
        .filter(|run| run.status() != RunStatus::Skipped);
    let seeds: BTreeSet<u64> = runs.map(|run| run.seed).collect();
    if seeds.is_empty() {
        return;
    }
    let label = if seeds.len() == 1 { "seed" } else { "seeds" };
    out.fact(label, &format_seeds_briefly(seeds));
}

/// Writes a line such as `FAILED: ci: 1 of 3 tests failed, 22 of 63 runs failed (12.3s)`.
pub(super) fn write_verdict(out: &mut SummaryWriter, results: &Results) {
    let verdict = if results.exit_status == ExitStatus::Success {
        out.paint("Passed", GOOD)
    } else if !results.tests.iter().any(TestResults::has_failed) {
        out.paint("INCOMPLETE", UNDECIDED)
    } else {
        out.paint("FAILED", BAD)
    };

    let line = format!(
        "{verdict}: {}: {} ({})",
        excerpt(results.name, MAX_SUITE_NAME),
        headline(results),
        short_duration(results.wall)
    );
    out.wrapped(&line, 2);
    if only_additions_failed(results) {
        // Say "that ran", because `--only` may have left out an original test that would fail.
        out.line(
            "  Every original test that ran has passed. What failed is Swelkie's addition (*).",
        );
    }
    if let Some(changes) = &results.baseline {
        summary::baseline::write_sentences(out, changes);
    }
    for test in &results.tests {
        if let Some(gap) = test.gap() {
            out.wrapped(&format!("  {}: {gap}", short_name(test.test)), 4);
            out.wrapped(&format!("  help: {}", gap.help()), 8);
        }
    }
    for problem in results.shard_problems {
        out.wrapped(&format!("  {}", safe(&problem.to_string())), 4);
    }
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
    passed > 0 && passed == planned && added.iter().any(|test| test.counts().failed > 0)
}

/// Returns a sentence such as `1 of 3 tests failed, 22 of 63 runs failed`.
pub(super) fn headline(results: &Results) -> String {
    let counts = Counts::from_runs(results.runs());
    let runs = format_run_counts(counts);

    // An undecided limit also skips the tests that need its test, so it is the reason to give.
    let passed = results
        .tests
        .iter()
        .filter(|test| test.runs.iter().all(RunResult::passed));
    let mut changes = passed.flat_map(|test| &test.changes);
    if counts.passed + counts.skipped == counts.total()
        && !results.tests.iter().any(TestResults::has_failed)
        && let Some(headline) = changes.find_map(summary::baseline::undecided_headline)
    {
        return headline;
    }

    if results.tests.len() <= 1 {
        let validity = results.tests.first().map(TestResults::relative_validity);
        return match validity {
            Some(Validity::Invalid) if counts.failed == 0 => format!(
                "the mean of {} misses a limit that refers to the baseline",
                counted(counts.total(), "run", "runs")
            ),
            _ => runs,
        };
    }

    let tests = format_test_counts(&results.tests);
    let has_one_run_each = results.tests.iter().all(|test| test.counts().total() == 1);
    // A test can fail although all its runs have passed, and their number would then mislead.
    let fails_only_as_test =
        counts.failed == 0 && results.tests.iter().any(TestResults::has_failed);
    if fails_only_as_test || (counts.failed > 0 && has_one_run_each) {
        tests
    } else {
        format!("{tests}, {runs}")
    }
}

/// Formats the number of tests, such as `3 tests` or `1 of 3 tests failed`.
fn format_test_counts(tests: &[TestResults]) -> String {
    let mut failed = 0;
    let mut incomplete = 0;
    for test in tests {
        if test.has_failed() {
            failed += 1;
        } else if test.counts().skipped > 0 {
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
    let failed = grouped(counts.failed);
    match (counts.failed, counts.skipped) {
        (0, _) => format!("{} of {total} as expected", grouped(counts.passed)),
        (_, 0) => format!("{failed} of {total} failed"),
        (_, skipped) => format!(
            "{failed} of {total} failed and {} skipped",
            grouped(skipped)
        ),
    }
}

/// Writes the results of a suite.
pub fn write_suite(out: &mut SummaryWriter, results: &Results) {
    write_overview(out, results);
    write_details(out, results);
}

/// Writes the results of a sweep, which also has an estimated failure rate.
pub fn write_sweep(out: &mut SummaryWriter, results: &Results) {
    write_overview(out, results);
    for test in &results.tests {
        // A rate of 0% would contradict a test that fails only on its mean.
        if let Some(rate) = format_failure_rate(test)
            && (test.first_failure().is_some() || !test.has_failed())
        {
            out.fact("failure rate", &rate);
        }
    }
    write_details(out, results);
}

/// Writes the verdict, the scorecard if it has anything to add, and the changes since the baseline.
fn write_overview(out: &mut SummaryWriter, results: &Results) {
    write_verdict(out, results);
    let scorecard = scorecard(results, false);
    if let Some(scorecard) = &scorecard {
        scorecard.write(out);
    }
    if let Some(changes) = &results.baseline {
        summary::baseline::write_table(out, changes);
    }
    if scorecard.is_some() || results.baseline.is_some() {
        out.blank_line();
        write_seeds(out, results);
    }
}

/// Writes the failures and the warnings.
fn write_details(out: &mut SummaryWriter, results: &Results) {
    // Warn about what Maelstrom may reject only for original tests, because Maelstrom does not run
    // the added ones.
    for test in &results.tests {
        if test.test.added.is_none() && !is_shown_in_full(test) {
            write_maelstrom_rejections(out, test);
        }
    }

    // The summary of a failed run includes its warnings, so they are not repeated for its test. An
    // added test that repeats a failure has no summary, but may have found another defect.
    let mut printed = BTreeSet::new();
    for (index, test) in results.tests.iter().enumerate() {
        let earlier = &results.tests[..index];
        write_failures(out, test, earlier);
        write_worst_runs(out, test);

        let is_repeated_addition =
            test.test.added.is_some() && earlier.iter().any(|other| repeats(test, other));
        if is_shown_in_full(test) && !is_repeated_addition {
            printed.insert(&test.test.name);
        }
    }
    write_skipped(out, &results.tests);

    let warnings = named_warnings(&results.tests, |test| printed.contains(&test.test.name));
    summary::warnings(out, &warnings);
}

/// Returns `true` if a test has one failed run and no passed run, so that its summary is printed.
fn is_shown_in_full(test: &TestResults) -> bool {
    let counts = test.counts();
    counts.failed == 1 && counts.passed == 0
}

/// Formats the failure rate with its confidence interval. Returns `None` for fewer than two runs.
pub(super) fn format_failure_rate(test: &TestResults) -> Option<String> {
    let rate = test.failure_rate();
    if rate.trials < 2 {
        return None;
    }
    let interval = rate.interval(Confidence::P95);
    Some(format!(
        "{} (95% confidence interval: {} to {})",
        percent(rate.estimate()?),
        percent(interval.low),
        percent(interval.high)
    ))
}

pub(super) fn short_name(test: &TestCase) -> String {
    excerpt(&test.name, MAX_TEST_NAME)
}

/// Returns a remark such as `ignores topology`, or `None` if there are no `ignored` options.
pub(super) fn describe_ignored(ignored: &[Key]) -> Option<String> {
    let mut names = ignored.iter().map(|key| key.name());
    (!ignored.is_empty()).then(|| format!("ignores {}", names.join(", ")))
}

/// Lists the protocol violations that Swelkie tolerates but Maelstrom may reject.
fn write_maelstrom_rejections(out: &mut SummaryWriter, test: &TestResults) {
    let kinds: BTreeSet<&String> = test
        .summaries()
        .flat_map(|summary| &summary.maelstrom_rejections)
        .collect();
    if !kinds.is_empty() {
        out.line(&format!(
            "Maelstrom may reject {}: {}",
            short_name(test.test),
            kinds.iter().join(", ")
        ));
    }
}

/// Formats a finished run as a log line, such as
/// `passed  basics, seed 7: 51 of 51 operations ok, 10.9 s`, in which `passed` is the `label`.
#[must_use]
pub fn format_run_line(label: &str, test: &TestCase, run: &RunResult) -> String {
    let description = match run.summary() {
        Some(summary) if run.passed() && summary.exit_status == ExitStatus::Success => {
            let operations = summary.operations;
            format!(
                "{} of {} operations ok{}",
                grouped(operations.ok),
                grouped(operations.total),
                stats::follow_up_caveat(operations.follow_up_timeouts)
            )
        }
        Some(summary) if summary.is_vacuous => format!("vacuous ({})", summary.headline),
        _ => run.description().to_owned(),
    };
    let elapsed = match run.summary() {
        Some(summary) => format!(", {}", short_duration(summary.wall_time())),
        None => String::new(),
    };

    format!(
        "{label:<7} {}, {}: {}{elapsed}",
        short_name(test),
        run.name(),
        safe(&description)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn notes_are_wrapped_between_words() {
        let mut table = Table::new(&["test"], &[], &[vec!["echo".to_owned()]]);
        table.note("lost values are left out");

        let mut out = SummaryWriter::new(false).with_width(20);
        table.write(&mut out);
        assert_eq!(
            out.into_text(),
            "test\necho\n(lost values are\n left out)\n"
        );
    }
}
