//! Converts the runs of a suite into test cases for CI reports.

use std::time::Duration;

use itertools::Itertools as _;
use swelkie_checkers::Validity;
use swelkie_protocol::text::counted;
use swelkie_report::ci;
use swelkie_report::summary::baseline::describe_limits;

use super::aggregate::weak_pass_warnings;
use super::{Counts, Results, RunOutcome, RunResult, RunStatus, RunSummary, TestCase};

/// Converts a run for CI reports. Returns `None` if the run's report was not kept (see
/// [`SuiteLimits::reports`](super::SuiteLimits::reports)).
#[must_use]
pub fn ci_case(test: &TestCase, run: &RunResult) -> Option<ci::Case> {
    let outcome = match &run.outcome {
        RunOutcome::Completed(summary) => return completed_case(test, run, summary),
        RunOutcome::Error { reason, .. } => ci::CaseOutcome::NotRun(reason.clone()),
        RunOutcome::Canceled { reason, .. } | RunOutcome::Skipped(reason) => {
            ci::CaseOutcome::Skipped {
                reason: reason.clone(),
                unlisted: run.unlisted,
            }
        }
    };
    Some(case_without_report(test, &run.name(), outcome))
}

/// Returns test cases for the problems that belong to no single run: the problems found while
/// merging shards, a suite that is incomplete because runs were skipped, the limits that refer to
/// a baseline, and the tests that passed without exercising what they describe.
#[must_use]
pub fn ci_notices(results: &Results) -> Vec<ci::Case> {
    let problems = results.shard_problems.iter();
    let mut cases: Vec<ci::Case> = problems.map(|problem| problem.ci_case()).collect();
    cases.extend(incomplete_case(results));

    for test in &results.tests {
        let warnings = weak_pass_warnings(test.runs);
        let limits = test.changes.iter().flat_map(describe_limits).join(" ");
        let (status, headline) = match (test.relative_validity(), test.gap()) {
            (Validity::Invalid, _) => (ci::Status::Failed, limits),
            // A run that has failed or was skipped has a case of its own.
            (Validity::Unknown, _) if test.runs.iter().all(RunResult::passed) => {
                (ci::Status::Error, limits)
            }
            (_, Some(gap)) => (ci::Status::Error, format!("{gap}; {}", gap.help())),
            (_, None) if warnings.is_empty() => continue,
            (_, None) => (ci::Status::Passed, "no run failed".to_owned()),
        };

        let outcome = ci::CaseOutcome::Aggregate {
            status,
            headline,
            warnings,
        };
        cases.push(case_without_report(test.test, "all runs", outcome));
    }
    cases
}

/// Returns a case that reports an error if skipped runs are the only reason why the suite did not
/// pass. Without it, a CI system would show a success, because it does not count skipped cases as
/// failures.
fn incomplete_case(results: &Results) -> Option<ci::Case> {
    let counts = Counts::from_runs(results.runs());
    let has_other_error = counts.failed > 0
        || results.exit_status.is_interrupted()
        || !results.shard_problems.is_empty();
    if has_other_error {
        return None;
    }

    let first = results
        .runs()
        .find(|run| run.status() == RunStatus::Skipped)?;
    let message = format!(
        "the results are incomplete, because {} skipped: {}",
        counted(counts.skipped, "run was", "runs were"),
        first.description()
    );
    Some(ci::Case {
        outcome: ci::CaseOutcome::Unfinished(message),
        ..ci::Case::unfinished()
    })
}

/// Returns a case of `test` that has no report. `run` names the runs that the case stands for.
fn case_without_report(test: &TestCase, run: &str, outcome: ci::CaseOutcome) -> ci::Case {
    ci::Case {
        suite: test.name.clone(),
        class: ci::class_name(test.spec.workload(), &test.spec.target()),
        name: case_name(test, run),
        outcome,
        duration: Duration::ZERO,
        expected: ci::Expected::Valid,
    }
}

/// Prefixes `run` with the name of its test. Omits the prefix if the test is named after its
/// workload, because the JUnit class name already has the workload.
fn case_name(test: &TestCase, run: &str) -> String {
    if test.name == test.spec.workload() {
        run.to_owned()
    } else {
        format!("{} · {run}", test.name)
    }
}

fn completed_case(test: &TestCase, run: &RunResult, summary: &RunSummary) -> Option<ci::Case> {
    let mut case = ci::Case::from_report(&test.name, summary.report.clone()?);
    case.name = case_name(test, &case.name);
    case.expected = match (test.expect.validity, &summary.mismatch) {
        _ if summary.is_vacuous => ci::Expected::Met,
        (Validity::Valid, _) => ci::Expected::Valid,
        (_, None) => ci::Expected::Met,
        (_, Some(reason)) => ci::Expected::Unmet(reason.clone()),
    };
    if run.repetition > 1 {
        case.name += &format!(", run {}", run.repetition);
    }
    Some(case)
}
