//! Converts the runs of a suite into test cases for CI reports.

use std::time::Duration;

use swelkie_checkers::Validity;
use swelkie_report::ci;

use super::{RunOutcome, RunResult, TestCase};

/// Converts a run for CI reports. Returns `None` if the run's report was not kept (see
/// [`SuiteLimits::reports`](super::SuiteLimits::reports)).
#[must_use]
pub fn ci_case(test: &TestCase, run: &RunResult) -> Option<ci::Case> {
    let outcome = match &run.outcome {
        RunOutcome::Completed(summary) => {
            let mut case = ci::Case::from_report(&test.name, summary.report.clone()?);
            case.expected = match (&summary.mismatch, test.expect.validity) {
                (None, Validity::Valid) => ci::Expected::Valid,
                (None, _) => ci::Expected::Met,
                (Some(_), Validity::Valid) => ci::Expected::Valid,
                (Some(reason), _) => ci::Expected::Unmet(reason.clone()),
            };
            if run.repetition > 1 {
                case.name += &format!(", run {}", run.repetition);
            }
            return Some(case);
        }
        RunOutcome::Error { reason, .. } => ci::CaseOutcome::NotRun(reason.clone()),
        RunOutcome::Skipped(reason) => ci::CaseOutcome::Skipped(reason.clone()),
    };
    Some(ci::Case {
        suite: test.name.clone(),
        class: ci::class_name(test.spec.workload(), &test.spec.target()),
        name: run.name(),
        outcome,
        duration: Duration::ZERO,
        expected: ci::Expected::Valid,
    })
}
