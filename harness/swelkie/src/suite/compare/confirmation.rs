//! The runs that confirm a winner, which are not the runs that chose it.

use swelkie_protocol::text::{counted, grouped};
use swelkie_store::ExitStatus;

use super::Ranking;
use super::decision::Answer;
use super::entry::{Confirmed, Outcome, Setback};
use crate::suite::{RunResult, TestCase};

/// The further runs of a contender that would be the winner.
pub struct Confirmation {
    /// The name of the contender's test.
    pub contender: String,
    /// The other tests of the suite, followed by the compared test with fresh seeds.
    pub tests: Vec<TestCase>,
    /// The runs of those tests.
    pub runs: Vec<RunResult>,
}

impl Confirmation {
    /// Returns `true` if `run` has the conditions of the comparison.
    pub(super) fn has_fresh_seed(&self, run: &RunResult) -> bool {
        run.test + 1 == self.tests.len()
    }

    pub(super) fn fresh_runs(&self) -> impl Iterator<Item = &RunResult> + Clone {
        self.runs.iter().filter(|run| self.has_fresh_seed(run))
    }

    /// Returns `true` if `run` keeps the contender from winning. Refused values do so only under the
    /// conditions of the comparison, because another test says for itself what it requires.
    pub(super) fn is_setback(&self, run: &RunResult) -> bool {
        run.failed()
            || (self.has_fresh_seed(run) && run.compared_outcome() == Outcome::RefusedValues)
    }

    /// Returns the first run that has failed, or else the first other setback, and its test.
    pub(super) fn setback(&self) -> Option<(&TestCase, &RunResult)> {
        let setbacks = self.runs.iter().filter(|run| self.is_setback(run));
        let run = setbacks.min_by_key(|run| run.compared_outcome() != Outcome::Failed)?;
        Some((&self.tests[run.test], run))
    }

    /// Says where the confirmation has stopped, as in `seed 7` or `test extra`.
    pub(super) fn describe_place(&self) -> Option<String> {
        let (test, run) = self.setback()?;
        Some(if self.has_fresh_seed(run) {
            format!("seed {}", run.seed)
        } else {
            format!("test {}", test.name)
        })
    }

    /// Says on how many runs a choice rests, as the predicate of a sentence. The comparison itself
    /// had `compared` of them.
    pub(super) fn describe_pass(&self, compared: u64) -> String {
        let further = self.runs.len() as u64;
        let fresh = self.fresh_runs().count() as u64;

        let total = counted(compared + further, "run", "runs");
        let mut text = format!(
            "passed all {total}: {} in the comparison",
            grouped(compared)
        );
        if further > fresh {
            text += &format!(", {} in the suite's other tests,", grouped(further - fresh));
        }
        text + &format!(" and {fresh} with fresh seeds")
    }

    pub(super) fn result(&self) -> Confirmed {
        match self.setback() {
            Some((_, run)) => Confirmed::Stopped(Setback {
                outcome: run.compared_outcome(),
                is_about_limits: run.has_only_limits_against_it(),
                is_in_other_test: !self.has_fresh_seed(run),
            }),
            None if self.runs.iter().all(RunResult::passed) => Confirmed::Passed,
            None => Confirmed::Unfinished,
        }
    }
}

impl<'a> Ranking<'a> {
    /// Returns the test of a contender that would be the winner on its network, if one has yet to be
    /// confirmed, and the number of fresh seeds that it must pass.
    #[must_use]
    pub fn next_to_confirm(&self) -> Option<(&'a TestCase, u64)> {
        self.networks
            .iter()
            .find_map(|network| match network.decision.answer {
                Answer::Confirm { next, seeds } => Some((network.node(next).test, seeds)),
                _ => None,
            })
    }

    /// Adds the runs that [`Ranking::next_to_confirm`] asked for. `signal` has interrupted them, if
    /// there is one.
    pub fn add_confirmation(&mut self, confirmation: Confirmation, signal: Option<i32>) {
        for network in &mut self.networks {
            let mut nodes = network.nodes.iter_mut();
            if let Some(node) = nodes.find(|node| node.test.name == confirmation.contender) {
                node.add_confirmation(confirmation);
                *network = super::Network::new(std::mem::take(&mut network.nodes), self.rules);
                break;
            }
        }
        if let Some(signal) = signal {
            self.results.exit_status = ExitStatus::interrupted(signal);
        }
        self.update_results();
    }
}
