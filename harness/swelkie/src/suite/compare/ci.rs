//! What each run of a comparison counts for. The exit status, the test cases for CI reports and the
//! summary all read that from [`Ranking::judged_runs`].

use swelkie_checkers::AnomalyKind;
use swelkie_engine::DropReason;
use swelkie_report::ci::{Case, CaseOutcome, Status};
use swelkie_store::ExitStatus;

use super::contender::Contender;
use super::decision::Standing;
use super::entry::Outcome;
use super::{Gap, Ranking, RankingKind, Tolerance};
use crate::suite::status::run_status;
use crate::suite::{RunResult, RunStatus, TestCase, ci_case, ci_notices};

/// A run of the comparison or of a confirmation.
pub(super) struct JudgedRun<'r> {
    pub node: &'r Contender<'r>,
    /// What is held against the contender, if the run counts.
    pub standing: Standing,
    test: &'r TestCase,
    pub run: &'r RunResult,
    /// `true` if the run has failed, lacks a verdict, or has refused values that count against it.
    pub falls_short: bool,
    pub excuse: Option<Excuse>,
    /// What the run contributes to the exit status.
    pub status: ExitStatus,
}

/// The reason why a run does not count, even if it falls short.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Excuse {
    /// A sweep has found its setting, so the other contenders have only been measured.
    NotChosen,
    /// A strategy in a survey has lost values in a run in which it does not promise to deliver them.
    NotPromised,
}

impl Ranking<'_> {
    /// Returns all runs, in the order of the rows.
    pub(super) fn judged_runs(&self) -> Vec<JudgedRun<'_>> {
        let is_survey = self.rules.kind == RankingKind::Survey;
        let mut judged = Vec::new();
        for network in &self.networks {
            for (node, standing) in network.rows() {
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
                    let may_lose = is_survey && has_unpromised_loss(node.entry.tolerance, run);
                    let excuse = if network.decision.has_found_setting() && run.is_measurement() {
                        Some(Excuse::NotChosen)
                    } else if may_lose && !has_missed_limit(run) {
                        Some(Excuse::NotPromised)
                    } else {
                        None
                    };
                    let status = match run_status(run) {
                        _ if excuse.is_some() => ExitStatus::Success,
                        ExitStatus::Success if falls_short => ExitStatus::Failure,
                        status => status,
                    };
                    // The row may say "lost values", although it is a limit that counts.
                    let is_about_limit =
                        may_lose || (is_survey && run.compared_outcome() == Outcome::Passed);
                    judged.push(JudgedRun {
                        node,
                        standing: if is_about_limit {
                            Standing::MissedLimit
                        } else {
                            standing
                        },
                        test,
                        run,
                        falls_short,
                        excuse,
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

        let least = match self.gap() {
            Some(_) => ExitStatus::Inconclusive,
            None => ExitStatus::Success,
        };
        let statuses = self.judged_runs().into_iter().map(|judged| judged.status);
        statuses.fold(least, ExitStatus::max)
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
            excuse,
            ..
        } in self.judged_runs()
        {
            let Some(mut case) = ci_case(test, run) else {
                continue;
            };
            // The tests of all confirmations have the same names.
            case.suite.clone_from(&node.test.name);

            // Replace the run's own verdict where the comparison judges the run differently.
            if falls_short && (excuse.is_some() || run.passed()) {
                let reason = run.describe_shortfall(test);
                let (status, headline) = match excuse {
                    Some(Excuse::NotChosen) => {
                        (Status::Passed, format!("not the choice: {reason}"))
                    }
                    Some(Excuse::NotPromised) => (
                        Status::Passed,
                        format!("delivery was not promised: {reason}"),
                    ),
                    None => (Status::Failed, reason),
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

fn has_missed_limit(run: &RunResult) -> bool {
    let mut anomalies = run
        .report()
        .into_iter()
        .flat_map(|report| &report.anomalies);
    anomalies.any(|anomaly| anomaly.kind == AnomalyKind::Assertion && !anomaly.inconclusive)
}

/// Returns `true` if lost values are the worst problem of `run`, and a strategy with this `tolerance`
/// does not promise to survive the faults of that run.
fn has_unpromised_loss(tolerance: Tolerance, run: &RunResult) -> bool {
    let (Outcome::LostValues, Some(report)) = (run.compared_outcome(), run.report()) else {
        return false;
    };

    // Go by what has happened, because a fault without an effect explains no loss.
    let has_loss = [DropReason::Loss, DropReason::Partition]
        .into_iter()
        .any(|reason| {
            let dropped = report
                .metrics
                .get(&format!("net.dropped.{}", reason.as_str()));
            dropped.is_some_and(|count| count.as_f64() > 0.0)
        });
    let mut faults = report.faults.iter();
    let has_kill = faults.any(|fault| fault.scope.action.terminates() && fault.affected > 0);

    match tolerance {
        Tolerance::Unknown | Tolerance::LossAndKills => false,
        Tolerance::Kills => has_loss,
        Tolerance::Loss => has_kill,
        Tolerance::FaultFree => has_loss || has_kill,
        Tolerance::Probabilistic => true,
    }
}
