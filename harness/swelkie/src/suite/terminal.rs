//! The terminal output of suites and sweeps: the verdict, the scorecard, the details of failed
//! tests and the warnings. The output of comparisons reuses parts of it. A sweep is one test with
//! many seeds.

use std::collections::BTreeSet;

use itertools::Itertools as _;
use swelkie_checkers::stats;
use swelkie_protocol::text::{excerpt, grouped};
use swelkie_protocol::units::short_duration;
use swelkie_report::parts::{Medium, write_facts};
use swelkie_report::summary::{self, SummaryWriter, safe};
use swelkie_store::ExitStatus;

use super::aggregate::named_warnings;
use super::failures::{failure_rate, failure_section, repeats, skipped_sections, worst_run};
use super::headline::{badge, headline, sentences};
use super::scorecard::scorecard;
use super::seeds::format_seeds_briefly;
use super::{Results, RunResult, RunStatus, TestCase, TestResults};

/// The length at which the name of a suite is truncated.
const MAX_SUITE_NAME: usize = 80;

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

/// Writes a line such as `FAILED: ci: 1 of 3 tests failed: partitions (12.3s)`, and the sentences
/// that go with it.
pub(super) fn write_verdict(out: &mut SummaryWriter, results: &Results) {
    let line = format!(
        "{}: {}: {} ({})",
        badge(results).paint(out),
        excerpt(results.name, MAX_SUITE_NAME),
        safe(&headline(results)),
        short_duration(results.wall)
    );
    out.wrapped(&line, 2);
    for sentence in sentences(results) {
        out.wrapped(&format!("  {}", safe(&sentence)), 4);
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
        if test.first_failure().is_some() || !test.has_failed() {
            write_facts(out, failure_rate(test).as_slice());
        }
    }
    write_details(out, results);
}

/// Writes the verdict, the scorecard if it has anything to add, and the changes since the baseline.
fn write_overview(out: &mut SummaryWriter, results: &Results) {
    write_verdict(out, results);
    let scorecard = scorecard(results, Medium::Terminal);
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
        if let Some(section) = failure_section(test, earlier, None) {
            out.blank_line();
            section.write(out);
        } else {
            for run in test.worst_runs() {
                out.blank_line();
                write_facts(out, &worst_run(test, run));
            }
        }

        let is_repeated_addition =
            test.test.added.is_some() && earlier.iter().any(|other| repeats(test, other));
        if is_shown_in_full(test) && !is_repeated_addition {
            printed.insert(&test.test.name);
        }
    }
    for section in skipped_sections(&results.tests) {
        out.blank_line();
        section.write(out);
    }

    let warnings = named_warnings(&results.tests, |test| printed.contains(&test.test.name));
    summary::warnings(out, &warnings);
}

/// Returns `true` if a test has one failed run and no passed run, so that its summary is printed.
fn is_shown_in_full(test: &TestResults) -> bool {
    let counts = test.counts();
    counts.failed == 1 && counts.passed == 0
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
            safe(&test.test.name),
            kinds.iter().join(", ")
        ));
    }
}

/// Formats a finished run as a log line, such as
/// `passed  basics, seed 7: 51 of 51 operations ok, 10.9 s`.
#[must_use]
pub fn format_run_line(test: &TestCase, run: &RunResult) -> String {
    let label = if run.is_undecided() {
        "unknown"
    } else {
        run.status().name()
    };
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
        safe(&test.name),
        run.name(),
        safe(&description)
    )
}
