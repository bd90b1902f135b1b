//! The terminal output for the tests that failed or were skipped.

use std::collections::BTreeSet;

use itertools::Itertools as _;
use swelkie_checkers::{AnomalyKind, Validity};
use swelkie_protocol::text::{counted, grouped};
use swelkie_report::shell;
use swelkie_report::show::timeline;
use swelkie_report::summary::{self, BAD, SummaryWriter, UNDECIDED, safe};
use swelkie_store::report::Report;
use swelkie_store::{NEVER_ANSWERING, REFUSED};

use super::table::short_name;
use super::{RunOutcome, RunResult, RunStatus, TestResults, group_anomalies};

/// Writes why runs of `test` failed. The first failure is shown as `swelkie test` shows it, unless
/// it only repeats that of an `earlier` test.
pub(super) fn write_failures(out: &mut SummaryWriter, test: &TestResults, earlier: &[TestResults]) {
    if let Some(run) = test.first_failure() {
        if let Some(original) = earlier.iter().find(|other| repeats(test, other)) {
            write_repetition(out, test, run, original);
        } else {
            write_first_failure(out, test, run);
            write_typical_mistakes(out, test, earlier);
        }
    }
}

/// Writes where to find the runs that did most to break the limits of `test` that refer to the
/// baseline. Writes nothing if a run has failed, because that failure matters more.
pub(super) fn write_worst_runs(out: &mut SummaryWriter, test: &TestResults) {
    if test.first_failure().is_some() {
        return;
    }
    for run in test.worst_runs() {
        out.blank_line();
        out.fact(
            "worst run",
            &format!("{}, {}", short_name(test.test), run.name()),
        );
        write_command_and_files(out, run);
    }
}

/// The parts of an anomaly that stay the same when one bug fails several tests.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Symptom<'a> {
    kind: &'a AnomalyKind,
    metric: Option<&'a str>,
    assertion: Option<&'a str>,
    /// The key of the cause of a crash or a data race, which includes its place in the code.
    crash: Option<&'a str>,
}

fn symptoms(report: &Report) -> BTreeSet<Symptom<'_>> {
    let mut symptoms = BTreeSet::new();
    for (index, anomaly) in report.anomalies.iter().enumerate() {
        if anomaly.omitted.is_some() {
            continue;
        }
        let mut causes = report.causes.iter();
        let cause = causes.find(|cause| cause.anomalies.contains(&index));
        symptoms.insert(Symptom {
            kind: &anomaly.kind,
            metric: anomaly.metric.as_deref(),
            assertion: anomaly.assertion.as_deref(),
            crash: match (&anomaly.crash, cause) {
                (Some(_), Some(cause)) => Some(&cause.key),
                _ => None,
            },
        });
    }
    symptoms
}

fn failed_report<'a>(test: &TestResults<'a>) -> Option<&'a Report> {
    test.first_failure()?.report()
}

/// Returns `true` if two runs have exercised the same code. The workload does not matter if both
/// ended before their first operation.
fn ran_same_code(first: &Report, second: &Report) -> bool {
    let never_started = first.milestones.zero.is_none() && second.milestones.zero.is_none();
    first.spec.target() == second.spec.target()
        && first.spec.args == second.spec.args
        && first.spec.env == second.spec.env
        && (never_started || first.spec.workload() == second.spec.workload())
}

/// Returns `true` if the failed runs of `test` have no symptom that the first failure of `other`
/// lacks.
pub(super) fn repeats(test: &TestResults, other: &TestResults) -> bool {
    let Some(original) = failed_report(other) else {
        return false;
    };
    let known = symptoms(original);

    let mut failed = test.runs.iter().filter(|run| run.failed());
    test.test.expect.validity == Validity::Valid
        && failed.all(|run| {
            run.report().is_some_and(|report| {
                ran_same_code(report, original)
                    && report.validity == original.validity
                    && symptoms(report).is_subset(&known)
                    && (!report.anomalies.is_empty() || report.headline == original.headline)
            })
        })
}

fn write_repetition(
    out: &mut SummaryWriter,
    test: &TestResults,
    run: &RunResult,
    original: &TestResults,
) {
    let name = short_name(test.test);
    let failure = match test.runs {
        [_] => format!("{name}, {}: {}", run.name(), run.description()),
        _ => format!("{name}: {}", describe_failures(test)),
    };
    let heading = format!(
        "{}  {}, as in {}",
        out.paint("FAILED", BAD),
        safe(&failure),
        short_name(original.test)
    );
    out.blank_line();
    out.wrapped(&heading, "FAILED  ".len());

    if let Some(report) = run.report()
        && let Some(directory) = &report.run.directory
    {
        let command = shell::for_run(&report.run, "show", directory);
        out.fact_unwrapped("details", &safe(&command));
    } else {
        out.fact_unwrapped("reproduce", &safe(&run.command));
    }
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

/// For a test that Swelkie has added to a Gossip Glomers challenge, writes what the test does. The
/// text of the challenge does not explain such a test.
fn write_addition(out: &mut SummaryWriter, test: &TestResults) {
    let added = test.test.added.as_deref().unwrap_or_default();
    let Some(description) = added.lines().next() else {
        return;
    };
    out.fact("added test", &safe(description));
    if failed_report(test).is_some_and(only_lacks_answers) {
        out.fact(
            "",
            "Like every added test, it requires each node to serve its clients.",
        );
    }
}

/// Returns `true` if a run failed only because its nodes ignored or refused requests.
fn only_lacks_answers(report: &Report) -> bool {
    let mut metrics = report.anomalies.iter().map(|each| each.metric.as_deref());
    !report.anomalies.is_empty()
        && metrics.all(|each| matches!(each, Some(NEVER_ANSWERING | REFUSED)))
}

/// Writes the mistakes that an added test is meant to catch. Leaves them out if an `earlier` test
/// had one of the same symptoms, because the bug then does not depend on what this test adds.
fn write_typical_mistakes(out: &mut SummaryWriter, test: &TestResults, earlier: &[TestResults]) {
    let added = test.test.added.as_deref().unwrap_or_default();
    let (Some((_, mistakes)), Some(report)) = (added.split_once('\n'), failed_report(test)) else {
        return;
    };

    let own = symptoms(report);
    let is_known = earlier
        .iter()
        .filter_map(failed_report)
        .any(|other| ran_same_code(report, other) && !own.is_disjoint(&symptoms(other)));
    let never_started = report.milestones.zero.is_none();
    if is_known || never_started || only_lacks_answers(report) || report.has_heavy_traffic() {
        return;
    }

    out.blank_line();
    for paragraph in mistakes.lines() {
        out.wrapped(&safe(paragraph), "- ".len());
    }
}

fn write_command_and_files(out: &mut SummaryWriter, run: &RunResult) {
    out.fact_unwrapped("reproduce", &safe(&run.command));
    if let Some(command) = run.report().and_then(timeline::command) {
        out.fact_unwrapped("timeline", &safe(&command));
    }
    if let Some(directory) = run.directory() {
        out.fact_unwrapped("files", &safe(&directory.display().to_string()));
    }
}

/// Writes why runs of `tests` were canceled or skipped. Consecutive tests that were skipped entirely
/// share one line if they have the same reason.
pub(super) fn write_skipped<'a>(
    out: &mut SummaryWriter,
    tests: impl IntoIterator<Item = &'a TestResults<'a>>,
) {
    let label = out.paint("SKIPPED", UNDECIDED);
    let mut skipped = Vec::new();
    for test in tests {
        if let Some(RunOutcome::Skipped(reason)) = test.runs.first().map(|run| &run.outcome) {
            skipped.push((reason, test.test));
        } else if let Some(description) = describe_skipped(test) {
            let name = short_name(test.test);
            out.blank_line();
            out.line(&format!("{label}  {name}: {}", safe(&description)));

            let canceled = test
                .runs
                .iter()
                .filter(|run| run.status() == RunStatus::Skipped);
            for directory in canceled.filter_map(RunResult::directory) {
                out.fact_unwrapped("files", &safe(&directory.display().to_string()));
            }
        }
    }

    for group in skipped.chunk_by(|first, second| first.0 == second.0) {
        let (reason, first) = group[0];
        let names = match group.len() - 1 {
            0 => short_name(first),
            others => {
                let others = counted(others as u64, "other test", "other tests");
                format!("{} and {others}", short_name(first))
            }
        };
        out.blank_line();
        out.line(&format!("{label}  {names}: {}", safe(reason)));
    }
}
