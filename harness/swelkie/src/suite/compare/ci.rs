//! The exit status of a comparison, and its test cases for CI reports.

use swelkie_report::ci::{Case, CaseOutcome, Status};
use swelkie_store::ExitStatus;

use super::Ranking;
use super::contender::Contender;
use crate::suite::status::run_status;
use crate::suite::{RunResult, RunStatus, TestCase, ci_case, ci_notices};

/// A run of the comparison or of a confirmation.
struct JudgedRun<'r> {
    node: &'r Contender<'r>,
    test: &'r TestCase,
    run: &'r RunResult,
    /// The description of the values that the run has refused, if that counts against it.
    refusals: Option<String>,
    /// `true` if the run has only ruled out a contender, in a sweep that has found its setting.
    is_excused: bool,
}

impl Ranking<'_> {
    fn judged_runs(&self) -> Vec<JudgedRun<'_>> {
        let mut judged = Vec::new();
        for nodes in self.networks() {
            let mut settings = nodes.iter().filter(|node| !node.test.settings.is_empty());
            let has_setting = settings.any(Contender::is_winner);

            for node in nodes {
                let mut runs = Vec::new();
                for run in node.runs {
                    runs.push((node.test, run, run.describe_refusals()));
                }
                if let Some(confirmation) = &node.confirmation {
                    // A confirmation skips its remaining runs after a failure, which is no news.
                    let all = confirmation.runs.iter();
                    for run in all.filter(|run| run.status() != RunStatus::Skipped) {
                        let test = &confirmation.tests[run.test];
                        runs.push((test, run, confirmation.describe_refusals(run)));
                    }
                }

                judged.extend(runs.into_iter().map(|(test, run, refusals)| JudgedRun {
                    node,
                    test,
                    run,
                    refusals,
                    is_excused: has_setting
                        && (run.is_comparable() || run.has_only_limits_against_it()),
                }));
            }
        }
        judged
    }

    /// Sets the exit status to the worst one among the runs that count. An interrupt is worse still.
    pub(super) fn update_exit_status(&mut self) {
        if self.results.exit_status.is_interrupted() {
            return;
        }

        let mut status = if self.is_complete() {
            ExitStatus::Success
        } else {
            ExitStatus::Inconclusive
        };
        for judged in self.judged_runs().iter().filter(|each| !each.is_excused) {
            let own = match judged.refusals {
                Some(_) => ExitStatus::Failure,
                None => run_status(judged.run),
            };
            if self.is_guaranteed(judged.node.test) || own > ExitStatus::Failure {
                status = status.max(own);
            }
        }
        self.results.exit_status = status;
    }

    /// Returns a case for each run, and one for each problem that belongs to no single run.
    #[must_use]
    pub fn ci_cases(&self) -> Vec<Case> {
        let mut cases = Vec::new();
        for judged in self.judged_runs() {
            let Some(mut case) = ci_case(judged.test, judged.run) else {
                continue;
            };

            // Replace the run's own verdict where the comparison judges the run differently.
            let is_ruled_out = judged.is_excused && judged.run.failed();
            let failure = is_ruled_out.then(|| judged.run.description().to_owned());
            if let Some(reason) = judged.refusals.or(failure) {
                let (status, headline) = if judged.is_excused {
                    (Status::Passed, format!("ruled out: {reason}"))
                } else {
                    (Status::Failed, reason)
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
        cases
    }
}
