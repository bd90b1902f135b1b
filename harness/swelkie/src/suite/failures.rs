//! The terminal output for the tests that failed or were skipped.

use itertools::Itertools as _;
use swelkie_checkers::Validity;
use swelkie_protocol::text::{counted, grouped};
use swelkie_report::show::timeline;
use swelkie_report::summary::{self, BAD, SummaryWriter, UNDECIDED, safe};

use super::table::short_name;
use super::{RunResult, RunStatus, TestResults, group_anomalies};

/// Writes why runs of `test` failed or were skipped. The first failure is shown as `swelkie test`
/// shows it.
pub(super) fn write_failures(out: &mut SummaryWriter, test: &TestResults) {
    if let Some(run) = test.first_failure() {
        write_first_failure(out, test, run);
    }
    write_skipped(out, test);
}

fn write_first_failure(out: &mut SummaryWriter, test: &TestResults, run: &RunResult) {
    let Some(report) = run.report() else {
        write_heading(out, test, run);
        write_command_and_files(out, run);
        return;
    };

    // The summary says all there is to say about a single run that should have been valid.
    if test.runs.len() == 1 && test.test.expect.validity == Validity::Valid {
        let label = out.paint("FAILED", BAD);
        out.blank_line();
        out.line(&format!(
            "{label}  {}, {}",
            short_name(test.test),
            run.name()
        ));
    } else {
        write_heading(out, test, run);
    }
    out.blank_line();
    summary::write_summary(out, report);
}

/// Describes the failed runs of a test, such as `2 of 5 runs: lost ×2 (seeds 1, 4)`.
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

    let reason = safe(first_failure.description());
    out.fact(
        "first failure",
        &format!("{}: {reason}", first_failure.name()),
    );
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
