//! The terminal output for the tests that failed or were skipped.

use itertools::Itertools as _;
use swelkie_checkers::{AnomalyKind, Validity};
use swelkie_protocol::text::{counted, grouped};
use swelkie_report::show::timeline;
use swelkie_report::summary::{self, BAD, SummaryWriter, UNDECIDED, safe};
use swelkie_store::NEVER_ANSWERING;

use super::table::short_name;
use super::{RunResult, RunStatus, TestResults, group_anomalies};

/// Writes why runs of `test` failed or were skipped. The first failure is shown as `swelkie test`
/// shows it, unless it only repeats that of an `earlier` test.
pub(super) fn write_failures(out: &mut SummaryWriter, test: &TestResults, earlier: &[TestResults]) {
    if let Some(run) = test.first_failure() {
        match earlier.iter().find(|other| fails_alike(test, other)) {
            Some(original) => write_repetition(out, test, run, original),
            None => write_first_failure(out, test, run),
        }
    }
    write_skipped(out, test);
}

/// Returns `true` if the failure of `test` only repeats that of `other`. Both must have the same
/// program and the same causes. In addition, either both failed before their first operation, or
/// `test` failed only by data races. A node with such a bug fails most tests of a suite in the same
/// way.
fn fails_alike(test: &TestResults, other: &TestResults) -> bool {
    let reports = [test, other].map(|each| each.first_failure().and_then(RunResult::report));
    let [Some(first), Some(second)] = reports else {
        return false;
    };

    let [first_keys, second_keys] =
        [first, second].map(|report| report.causes.iter().map(|cause| &cause.key));
    let never_started = first.milestones.zero.is_none() && second.milestones.zero.is_none();
    let only_races = !first.anomalies.is_empty()
        && first
            .anomalies
            .iter()
            .all(|each| each.kind == AnomalyKind::DataRace);
    (never_started || only_races)
        && first.spec.target() == second.spec.target()
        && first_keys.eq(second_keys)
}

fn write_repetition(
    out: &mut SummaryWriter,
    test: &TestResults,
    run: &RunResult,
    original: &TestResults,
) {
    let heading = format!(
        "{}  {}, {}: {}, as in {}",
        out.paint("FAILED", BAD),
        short_name(test.test),
        run.name(),
        safe(run.description()),
        short_name(original.test)
    );
    out.blank_line();
    out.wrapped(&heading, "FAILED  ".len());
    out.fact_unwrapped("reproduce", &safe(&run.command));
}

fn write_first_failure(out: &mut SummaryWriter, test: &TestResults, run: &RunResult) {
    let Some(report) = run.report() else {
        write_heading(out, test, run);
        write_command_and_files(out, run);
        return;
    };

    // Use a short heading for a single run that should have been valid, because the run's summary
    // says the rest.
    if test.runs.len() == 1 && test.test.expect.validity == Validity::Valid {
        let label = out.paint("FAILED", BAD);
        out.blank_line();
        out.line(&format!(
            "{label}  {}, {}",
            short_name(test.test),
            run.name()
        ));
        write_addition(out, test);
    } else {
        write_heading(out, test, run);
    }
    out.blank_line();
    summary::write_summary(out, report);
}

/// Describes the failed runs of a test, such as `2 of 5 runs: lost in 2 runs (seeds 1, 4)`.
pub(super) fn describe_failures(test: &TestResults) -> String {
    let counts = test.counts();
    format!(
        "{} of {}: {}",
        grouped(counts.failed),
        counted(counts.completed(), "run", "runs"),
        group_anomalies(test.runs).iter().join(", ")
    )
}

/// Describes the skipped runs of a test, such as `2 runs: the budget was exhausted`, if it has any.
pub(super) fn describe_skipped(test: &TestResults) -> Option<String> {
    let mut runs = test.runs.iter();
    let first = runs.find(|run| run.status() == RunStatus::Skipped)?;
    let count = counted(test.counts().skipped, "run", "runs");
    Some(format!("{count}: {}", first.description()))
}

fn write_heading(out: &mut SummaryWriter, test: &TestResults, first_failure: &RunResult) {
    let heading = format!(
        "{}  {}: {}",
        out.paint("FAILED", BAD),
        short_name(test.test),
        safe(&describe_failures(test))
    );
    out.blank_line();
    out.wrapped(&heading, "FAILED  ".len());
    write_addition(out, test);

    let reason = safe(first_failure.description());
    out.fact(
        "first failure",
        &format!("{}: {reason}", first_failure.name()),
    );
}

/// For a test that Swelkie has added to a Gossip Glomers challenge, writes what the test does and
/// what it is meant to catch. The text of the challenge does not explain such a test.
fn write_addition(out: &mut SummaryWriter, test: &TestResults) {
    let Some(description) = &test.test.added else {
        return;
    };
    let mut paragraphs: Vec<&str> = description.lines().collect();

    // If the test failed only because a node never replied, keep just the first paragraph. The
    // others list typical mistakes, which have nothing to do with a missing reply.
    if let Some(report) = test.first_failure().and_then(RunResult::report)
        && let [anomaly] = &report.anomalies[..]
        && anomaly.metric.as_deref() == Some(NEVER_ANSWERING)
    {
        paragraphs.truncate(1);
        paragraphs.push("Like every added test, it requires each node to reply to its clients.");
    }

    for (index, paragraph) in paragraphs.into_iter().enumerate() {
        let label = if index == 0 { "added test" } else { "" };
        out.fact(label, &safe(paragraph));
    }
}

fn write_command_and_files(out: &mut SummaryWriter, run: &RunResult) {
    out.fact_unwrapped("reproduce", &safe(&run.command));
    if let Some(command) = run.report().and_then(timeline::command) {
        out.fact_unwrapped("timeline", &safe(&command));
    }
    if let Some(directory) = run.summary().and_then(|summary| summary.directory.as_ref()) {
        out.fact_unwrapped("files", &safe(&directory.display().to_string()));
    }
}

pub(super) fn write_skipped(out: &mut SummaryWriter, test: &TestResults) {
    let Some(description) = describe_skipped(test) else {
        return;
    };
    let label = out.paint("SKIPPED", UNDECIDED);
    let name = short_name(test.test);
    out.blank_line();
    out.line(&format!("{label}  {name}: {}", safe(&description)));
}
