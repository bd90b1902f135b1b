//! Confirms the winner of a sweep with runs that did not choose it.
//!
//! Among many settings, the cheapest one that passed a few runs is often one that was lucky.

use swelkie_protocol::text::{counted, grouped};
use swelkie_store::ExitStatus;

use super::Ranking;
use super::choice::Choice;
use super::contender::{Contender, ContenderOutcome};
use crate::suite::worst::{TrackedMetric, Worst};
use crate::suite::{Counts, RunResult, TestCase};

/// The number of fresh seeds with which the first candidate repeats the compared test. Each later one
/// gets one more, because every further attempt is another chance to be lucky.
const FRESH_SEEDS: u64 = 12;

/// The number of contenders that may fail a suite's other tests before the search for a winner ends.
/// Such a failure is probably a bug that all settings share.
const MAX_FAILURES: usize = 3;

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
    /// Returns the run that has failed, if any.
    pub(super) fn failure(&self) -> Option<&RunResult> {
        let mut runs = self.runs.iter();
        runs.find(|run| run.failed() || self.describe_refusals(run).is_some())
    }

    /// Describes the refused values that count as lost, as they do in the comparison itself.
    pub(super) fn describe_refusals(&self, run: &RunResult) -> Option<String> {
        if !self.has_fresh_seed(run) {
            return None;
        }
        run.describe_refusals()
    }

    /// Returns the other test of the suite that has failed, if any.
    pub(super) fn failed_test(&self) -> Option<&TestCase> {
        let run = self.failure().filter(|run| !self.has_fresh_seed(run))?;
        Some(&self.tests[run.test])
    }

    /// Returns the run with a fresh seed that has failed, if any.
    pub(super) fn failed_fresh_run(&self) -> Option<&RunResult> {
        self.failure().filter(|run| self.has_fresh_seed(run))
    }

    /// Iterates over the runs that have the conditions of the comparison.
    pub(super) fn fresh_runs(&self) -> impl Iterator<Item = &RunResult> + Clone {
        self.runs.iter().filter(|run| self.has_fresh_seed(run))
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
}

impl Contender<'_> {
    /// Returns `true` if the contender is the confirmed winner on its network.
    pub(super) fn is_winner(&self) -> bool {
        let mut all = self.confirmation.iter();
        all.any(|each| each.runs.iter().all(RunResult::passed)) && !self.is_rejected()
    }

    /// Returns `true` if the contender has failed its confirmation.
    pub(super) fn is_rejected(&self) -> bool {
        self.later_failure().is_some()
    }

    pub(super) fn later_failure(&self) -> Option<&RunResult> {
        self.confirmation.as_ref()?.failure()
    }

    /// Returns `true` or `false` if the confirmation has a result.
    pub(super) fn is_confirmed(&self) -> Option<bool> {
        (self.is_winner() || self.is_rejected()).then(|| self.is_winner())
    }

    /// Returns the worst value of `metric` in all runs under the conditions of the comparison.
    pub(super) fn worst(&self, metric: &TrackedMetric) -> Option<Worst> {
        let fresh = self.confirmation.iter().flat_map(Confirmation::fresh_runs);
        metric.worst(self.runs.iter().chain(fresh))
    }
}

impl Choice<'_, '_> {
    /// Returns the number of contenders that have failed their confirmation.
    pub(super) fn rejected_count(&self) -> usize {
        self.nodes.iter().filter(|node| node.is_rejected()).count()
    }

    pub(super) fn has_given_up(&self) -> bool {
        let confirmations = self.nodes.iter().flat_map(|node| &node.confirmation);
        confirmations.filter_map(Confirmation::failed_test).count() >= MAX_FAILURES
    }
}

impl<'a> Ranking<'a> {
    /// Returns the test of a contender that would be the winner on its network, if one has yet to be
    /// confirmed, and the number of fresh seeds that it must pass.
    #[must_use]
    pub fn next_to_confirm(&self) -> Option<(&'a TestCase, u64)> {
        if !self.is_complete() {
            return None;
        }
        self.choices().find_map(|choice| {
            let candidate = choice.candidate?;
            let is_open = !choice.has_given_up()
                && candidate.outcome == ContenderOutcome::Passed
                && candidate.confirmation.is_none();
            is_open.then(|| (candidate.test, FRESH_SEEDS + choice.rejected_count() as u64))
        })
    }

    /// Adds the runs that [`Ranking::next_to_confirm`] asked for. `signal` has interrupted them, if
    /// there is one.
    pub fn add_confirmation(&mut self, confirmation: Confirmation, signal: Option<i32>) {
        let mut nodes = self.contenders.iter_mut();
        if let Some(node) = nodes.find(|node| node.test.name == confirmation.contender) {
            node.confirmation = Some(confirmation);
        }
        if let Some(signal) = signal {
            self.results.exit_status = ExitStatus::interrupted(signal);
        }
        self.sort();
        self.update_exit_status();
    }
}
