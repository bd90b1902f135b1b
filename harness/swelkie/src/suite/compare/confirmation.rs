//! Confirms the winner of a sweep with runs that did not choose it.
//!
//! Among many settings, the cheapest one that passed a few runs is often one that was lucky.

use serde_json::{Value, json};
use swelkie_protocol::text::{counted, grouped};
use swelkie_store::ExitStatus;

use super::Ranking;
use super::contender::{Contender, ContenderOutcome};
use crate::suite::{Counts, RunResult, TestCase, exit_status};

/// The number of settings that may fail their confirmation before the search for a winner ends.
const MAX_FAILURES: usize = 3;

/// The further runs of a contender that would be the winner.
pub struct Confirmation {
    /// The name of the contender.
    pub contender: String,
    /// The other tests of the suite, followed by the compared test with fresh seeds.
    pub tests: Vec<TestCase>,
    /// The runs of those tests.
    pub runs: Vec<RunResult>,
}

impl Confirmation {
    /// Returns the run that has failed, if any.
    pub(super) fn failure(&self) -> Option<&RunResult> {
        let mut runs = self.runs.iter();
        runs.find(|run| run.failed() || self.describe_refusals(run).is_some())
    }

    /// Describes the refused values that count as lost, as they do in the comparison itself.
    pub(super) fn describe_refusals(&self, run: &RunResult) -> Option<String> {
        run.describe_refusals().filter(|_| self.has_fresh_seed(run))
    }

    pub(super) fn has_passed(&self) -> bool {
        self.runs.iter().all(RunResult::passed) && self.failure().is_none()
    }

    fn has_fresh_seed(&self, run: &RunResult) -> bool {
        run.test + 1 == self.tests.len()
    }

    /// Says which contender has failed, where and why.
    pub(super) fn describe_failure(&self) -> Option<String> {
        let run = self.failure()?;
        let place = if self.has_fresh_seed(run) {
            format!("the fresh seed {}", run.seed)
        } else {
            format!(
                "the test `{}` with seed {}",
                self.tests[run.test].name, run.seed
            )
        };
        let first_line = run.description().lines().next().unwrap_or_default();
        let reason = self.describe_refusals(run).unwrap_or(first_line.to_owned());
        Some(format!("{}, in {place}: {reason}", self.contender))
    }

    /// Says on how many runs the recommendation of `node` rests, as the predicate of a sentence.
    pub(super) fn describe_pass(&self, node: &Contender) -> String {
        let compared = Counts::from_runs(node.runs).passed;
        let further = self.runs.len() as u64;
        let fresh = self.runs.iter().filter(|run| self.has_fresh_seed(run));
        let fresh = fresh.count() as u64;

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
}

impl<'a> Ranking<'a> {
    /// Returns the test of the contender that would be the winner, if it has yet to be confirmed.
    #[must_use]
    pub fn next_to_confirm(&self) -> Option<&'a TestCase> {
        let candidate = self.choice().candidate?;
        let is_open = self.is_complete()
            && !self.has_given_up()
            && candidate.outcome == ContenderOutcome::Passed
            && self.confirmation(candidate).is_none();
        is_open.then_some(candidate.test)
    }

    /// Adds the runs that [`Ranking::next_to_confirm`] asked for. `signal` has interrupted them, if
    /// there is one.
    pub fn add_confirmation(&mut self, confirmation: Confirmation, signal: Option<i32>) {
        let mut status = exit_status(&confirmation.runs, signal);
        if confirmation.failure().is_some() {
            status = status.max(ExitStatus::Failure);
        }
        self.results.exit_status = self.results.exit_status.max(status);
        self.confirmations.push(confirmation);
        self.sort();
    }

    /// Returns the confirmations, in the order in which they ran.
    #[must_use]
    pub fn confirmations(&self) -> &[Confirmation] {
        &self.confirmations
    }

    pub(super) fn confirmation(&self, node: &Contender) -> Option<&Confirmation> {
        let mut all = self.confirmations.iter();
        all.find(|confirmation| confirmation.contender == node.test.name)
    }

    /// Returns `true` if `node` is the confirmed winner.
    pub(super) fn is_winner(&self, node: &Contender) -> bool {
        self.confirmation(node)
            .is_some_and(Confirmation::has_passed)
    }

    /// Returns `true` if `node` has failed its confirmation.
    pub(super) fn is_rejected(&self, node: &Contender) -> bool {
        self.confirmation(node)
            .is_some_and(|confirmation| confirmation.failure().is_some())
    }

    /// Returns the number of contenders that have failed their confirmation.
    pub(super) fn rejected_count(&self) -> usize {
        let all = self.confirmations.iter();
        all.filter_map(Confirmation::failure).count()
    }

    pub(super) fn has_given_up(&self) -> bool {
        self.rejected_count() >= MAX_FAILURES
    }

    /// Returns `true` or `false` for a contender whose confirmation has a result, and else `null`.
    pub(super) fn confirmed_field(&self, node: &Contender) -> Value {
        let has_result = self.is_winner(node) || self.is_rejected(node);
        json!(has_result.then(|| self.is_winner(node)))
    }
}
