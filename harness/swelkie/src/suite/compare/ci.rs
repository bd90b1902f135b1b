//! Converts the runs of a comparison into test cases for CI reports.

use swelkie_report::ci::{Case, CaseOutcome, Status};

use super::Ranking;
use crate::suite::{RunResult, RunStatus, TestCase, ci_case, ci_notices};

impl Ranking<'_> {
    /// Returns a case for each run, and one for each problem that belongs to no single run.
    #[must_use]
    pub fn ci_cases(&self) -> Vec<Case> {
        let mut cases = Vec::new();
        for run in self.results.runs() {
            let test = &self.results.suite[run.test];
            cases.extend(case(test, run, run.describe_refusals()));
        }
        cases.extend(ci_notices(&self.results));

        for confirmation in &self.confirmations {
            // A confirmation skips its remaining runs after a failure, which is no news.
            let runs = confirmation.runs.iter();
            for run in runs.filter(|run| run.status() != RunStatus::Skipped) {
                let test = &confirmation.tests[run.test];
                cases.extend(case(test, run, confirmation.describe_refusals(run)));
            }
        }
        cases
    }
}

/// Returns the case of `run`. It fails if the run has `refusals`, although the run is valid.
fn case(test: &TestCase, run: &RunResult, refusals: Option<String>) -> Option<Case> {
    let mut case = ci_case(test, run)?;
    if let Some(headline) = refusals {
        case.outcome = CaseOutcome::Aggregate {
            status: Status::Failed,
            headline,
            warnings: Vec::new(),
        };
    }
    Some(case)
}
