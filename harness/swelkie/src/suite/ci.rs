//! The cases of a suite as a CI system is told of them.

use std::time::Duration;

use swelkie_checkers::Validity;
use swelkie_report::ci;

use super::{Case, End, Rung};

/// Converts a run for CI reports. Returns `None` if the run's report was not kept (see
/// [`SuiteLimits::reports`](super::SuiteLimits::reports)).
#[must_use]
pub fn ci_case(rung: &Rung, case: &Case) -> Option<ci::Case> {
    let outcome = match &case.end {
        End::Judged(judged) => {
            let mut told = ci::Case::judged(&rung.name, judged.report.clone()?);
            told.expected = match (&judged.unmet, rung.expect.validity) {
                (None, Validity::Valid) => ci::Expected::Valid,
                (None, _) => ci::Expected::Met,
                (Some(_), Validity::Valid) => ci::Expected::Valid,
                (Some(why), _) => ci::Expected::Unmet(why.clone()),
            };
            if case.repetition > 1 {
                told.name += &format!(", run {}", case.repetition);
            }
            return Some(told);
        }
        End::NotRun { why, .. } => ci::CaseOutcome::NotRun(why.clone()),
        End::Skipped(why) => ci::CaseOutcome::Skipped(why.clone()),
    };
    Some(ci::Case {
        suite: rung.name.clone(),
        class: ci::class(&rung.options.workload, &rung.options.target.to_string()),
        name: case.name(),
        outcome,
        duration: Duration::ZERO,
        expected: ci::Expected::Valid,
    })
}
