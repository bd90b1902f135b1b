//! The exit status of a comparison, and its test cases for CI reports.

use swelkie_report::ci::{Case, CaseOutcome, Status};
use swelkie_store::ExitStatus;

use super::contender::Contender;
use super::entry::Outcome;
use super::{Gap, Ranking};
use crate::suite::status::run_status;
use crate::suite::{RunResult, RunStatus, TestCase, ci_case, ci_notices};

/// A run of the comparison or of a confirmation.
pub(super) struct JudgedRun<'r> {
    pub node: &'r Contender<'r>,
    test: &'r TestCase,
    run: &'r RunResult,
    /// `true` if the run has failed, lacks a verdict, or has refused values that count against it.
    falls_short: bool,
    /// What the run contributes to the exit status.
    pub status: ExitStatus,
}

impl Ranking<'_> {
    pub(super) fn judged_runs(&self) -> Vec<JudgedRun<'_>> {
        let mut judged = Vec::new();
        for network in &self.networks {
            for node in &network.nodes {
                let mut runs = Vec::new();
                for run in node.runs {
                    let has_refused = run.compared_outcome() == Outcome::RefusedValues;
                    runs.push((node.test, run, run.failed() || has_refused));
                }
                if let Some(further) = &node.confirmation {
                    // A confirmation skips its remaining runs after a setback, which is no news.
                    let all = further.runs.iter();
                    for run in all.filter(|run| run.status() != RunStatus::Skipped) {
                        runs.push((&further.tests[run.test], run, further.is_setback(run)));
                    }
                }

                for (test, run, falls_short) in runs {
                    let status = match run_status(run) {
                        _ if network.decision.has_found_setting() && run.is_measurement() => {
                            ExitStatus::Success
                        }
                        ExitStatus::Success if falls_short => ExitStatus::Failure,
                        status => status,
                    };
                    judged.push(JudgedRun {
                        node,
                        test,
                        run,
                        falls_short,
                        status,
                    });
                }
            }
        }
        judged
    }

    /// Returns the worst status among the runs that count. An interrupt is worse still.
    pub(super) fn exit_status(&self) -> ExitStatus {
        if self.results.exit_status.is_interrupted() {
            return self.results.exit_status;
        }

        let mut status = match self.gap() {
            Some(_) => ExitStatus::Inconclusive,
            None => ExitStatus::Success,
        };
        for judged in self.judged_runs() {
            if self.is_guaranteed(judged.node) || judged.status > ExitStatus::Failure {
                status = status.max(judged.status);
            }
        }
        status
    }

    /// Returns a case for each run, and one for each problem that belongs to no single run.
    #[must_use]
    pub fn ci_cases(&self) -> Vec<Case> {
        let mut cases = Vec::new();
        for JudgedRun {
            node,
            test,
            run,
            falls_short,
            status,
        } in self.judged_runs()
        {
            let Some(mut case) = ci_case(test, run) else {
                continue;
            };
            // The tests of all confirmations have the same names.
            case.suite.clone_from(&node.test.name);

            // Replace the run's own verdict where the comparison judges the run differently.
            if falls_short && (status == ExitStatus::Success || run.passed()) {
                let reason = run.describe_shortfall(test);
                let (status, headline) = match status {
                    ExitStatus::Success => (Status::Passed, format!("not the choice: {reason}")),
                    _ => (Status::Failed, reason),
                };
                case.outcome = CaseOutcome::Aggregate {
                    status,
                    headline,
                    warnings: Vec::new(),
                };
            }
            cases.push(case);
        }

        cases.extend(ci_notices(&self.results));
        if self.gap() == Some(Gap::OtherTests) {
            cases.push(Case {
                outcome: CaseOutcome::Unfinished(Gap::OtherTests.describe().to_owned()),
                ..Case::unfinished()
            });
        }
        cases
    }
}
