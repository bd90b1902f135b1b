//! The results of a suite, grouped by test. Every output format is built from [`Results`].

use std::fmt;
use std::time::Duration;

use itertools::Itertools as _;
use swelkie_checkers::{AnomalyKind, Validity};
use swelkie_lab::interval::Proportion;
use swelkie_report::parts::Mark;
use swelkie_report::summary::safe;
use swelkie_store::ExitStatus;
use swelkie_store::baseline::{Changes, TestChanges};

use super::aggregate::{named_warnings, no_fault_fired};
use super::figures::RunFigures;
use super::{Counts, RunResult, RunSummary, TestCase, baseline, exit_status};
use crate::shards::ShardProblem;

/// The results of a suite, a sweep, a comparison or a hunt.
pub struct Results<'a> {
    /// The name of the suite.
    pub name: &'a str,
    /// All tests of the suite, including those without a run in this shard.
    pub suite: &'a [TestCase],
    /// The tests that have at least one run, in display order.
    pub tests: Vec<TestResults<'a>>,
    /// The exit status of the command.
    pub exit_status: ExitStatus,
    /// The elapsed wall time.
    pub wall: Duration,
    /// The reasons why results that were merged from shards are incomplete.
    pub shard_problems: &'a [ShardProblem],
    /// The changes since the baseline, if the command has one.
    pub baseline: Option<Changes>,
}

/// The runs of one test.
pub struct TestResults<'a> {
    /// The test that these results belong to.
    pub test: &'a TestCase,
    /// The runs, in seed order. Never empty.
    pub runs: &'a [RunResult],
    /// The changes since the baseline, if the test has one.
    pub changes: Option<TestChanges>,
}

/// Something that no run of a test has exercised, so that the test is incomplete.
pub(super) enum Gap<'a> {
    /// The cluster never served this kind of request.
    Request(&'a str),
    /// None of the faults fired.
    Faults,
    /// The required fault with this name never fired.
    Fault(&'a str),
}

impl Gap<'_> {
    pub(super) fn help(&self) -> &'static str {
        match self {
            Gap::Request(_) => {
                "check your node with `swelkie test`. If it works, this test no longer applies: \
                 delete it, and run `swelkie hunt` again."
            }
            Gap::Faults | Gap::Fault(_) => {
                "if your nodes no longer do what the faults wait for, update the faults in the \
                 test's file. Or delete the test, and run `swelkie hunt` again."
            }
        }
    }
}

impl fmt::Display for Gap<'_> {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self {
            Gap::Request(name) => write!(f, "no `{}` request succeeded in any run", safe(name)),
            Gap::Faults => f.write_str("none of the test's faults fired in any run"),
            Gap::Fault(name) => write!(f, "the fault `{}` did not fire in any run", safe(name)),
        }
    }
}

impl<'a> Results<'a> {
    /// Groups the `runs` that [`run_suite`](super::run_suite) returned for `suite`.
    ///
    /// `signal` is the signal that interrupted the suite, if any.
    #[must_use]
    pub fn new(
        name: &'a str,
        suite: &'a [TestCase],
        runs: &'a [RunResult],
        signal: Option<i32>,
        wall: Duration,
    ) -> Results<'a> {
        let tests: Vec<TestResults> = runs
            .chunk_by(|run, next| run.test == next.test)
            .map(|runs| TestResults::new(&suite[runs[0].test], runs))
            .collect();

        let mut exit_status = exit_status(runs, signal);
        if tests.iter().any(|test| test.gap().is_some()) {
            exit_status = exit_status.max(ExitStatus::Inconclusive);
        }

        for test in &tests {
            exit_status = exit_status.max(test.relative_validity().into());
        }

        // A test with limits on its mean stays in one shard, which can leave others without a run.
        if runs.is_empty() && signal.is_none() && suite.iter().any(TestCase::checks_relative_limits)
        {
            exit_status = ExitStatus::Success;
        }

        let changes: Vec<TestChanges> = tests
            .iter()
            .filter_map(|test| test.changes.clone())
            .collect();
        Results {
            name,
            suite,
            baseline: (!changes.is_empty()).then(|| baseline::summarize(&suite[0], changes)),
            tests,
            exit_status,
            wall,
            shard_problems: &[],
        }
    }

    /// Records the problems of a merge. With any problem, the results are at best inconclusive.
    pub fn set_shard_problems(&mut self, problems: &'a [ShardProblem]) {
        self.shard_problems = problems;
        if !problems.is_empty() {
            self.exit_status = self.exit_status.max(ExitStatus::Inconclusive);
        }
    }

    /// Returns `true` if the results lack some tests of the suite, as with `--only` or in a shard.
    pub(super) fn is_partial(&self) -> bool {
        // The stages of a hunt have no id, and need not all run.
        let planned = self.suite.iter().filter(|test| test.id.is_some()).count();
        self.tests.len() < planned || self.suite.iter().any(|test| test.is_in_selection)
    }

    /// Returns the runs of all tests.
    pub fn runs(&self) -> impl Iterator<Item = &'a RunResult> {
        self.tests.iter().flat_map(|test| test.runs)
    }

    /// Returns the aggregated warnings of each test, prefixed with the name of the test, and then
    /// the assertions in the nodes' code that no run reached or made true.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        named_warnings(&self.tests, |_| false)
    }
}

impl<'a> TestResults<'a> {
    /// Combines `test` with its `runs`, and compares them with the test's baseline.
    pub(super) fn new(test: &'a TestCase, runs: &'a [RunResult]) -> TestResults<'a> {
        let mut changes = None;
        if test.baseline.is_some() {
            let completed = runs.iter().filter_map(RunFigures::of_run);
            changes = baseline::compare_test(test, completed.collect());
        }
        if let Some(changes) = &mut changes {
            let failed = runs.iter().filter(|run| run.failed());
            let summaries = failed.filter_map(RunResult::summary);
            let kinds = summaries.flat_map(|summary| summary.anomalies.keys());
            let kinds = kinds.filter(|kind| *kind != AnomalyKind::Assertion.as_str());
            changes.anomalies = kinds.unique().cloned().collect();
        }
        TestResults {
            test,
            runs,
            changes,
        }
    }

    /// Returns the verdict on the limits that refer to the baseline. It is valid if there are none.
    #[must_use]
    pub fn relative_validity(&self) -> Validity {
        let changes = self.changes.as_ref();
        changes.map_or(Validity::Valid, TestChanges::validity)
    }

    /// Returns `true` if a run has failed, or the test has missed a limit that refers to the baseline.
    pub(super) fn has_failed(&self) -> bool {
        self.first_failure().is_some() || self.relative_validity() == Validity::Invalid
    }

    /// Iterates over the runs that did most to break a limit that refers to the baseline.
    pub fn worst_runs(&self) -> impl Iterator<Item = &'a RunResult> {
        self.runs.iter().filter(|run| {
            let changes = self.changes.as_ref();
            changes.is_some_and(|changes| baseline::is_worst(run, changes))
        })
    }

    /// Counts the runs by outcome.
    #[must_use]
    pub fn counts(&self) -> Counts {
        Counts::from_runs(self.runs)
    }

    /// Returns the summaries of the runs that completed.
    pub(super) fn summaries(&self) -> impl Iterator<Item = &'a RunSummary> {
        self.runs.iter().filter_map(RunResult::summary)
    }

    /// Returns the reason why the test is incomplete although all its runs have passed, if any.
    ///
    /// A regression test allows a single run to exercise too little for a verdict. Taken together,
    /// its runs must still have served each kind of request. They must also have had each required
    /// fault, and at least one fault if all are optional.
    pub(super) fn gap(&self) -> Option<Gap<'a>> {
        if !self.test.expect.allows_vacuous || !self.runs.iter().all(RunResult::passed) {
            return None;
        }

        // Take the names only from vacuous runs. A run of a custom workload can be valid although
        // one kind of request always fails, because only its checker knows the correct errors.
        let vacuous = self.summaries().filter(|run| run.is_vacuous);
        for name in vacuous.flat_map(|run| run.served_requests.keys()).unique() {
            let mut runs = self.summaries();
            if !runs.any(|run| run.served_requests.get(name) == Some(&true)) {
                return Some(Gap::Request(name));
            }
        }
        if no_fault_fired(self.runs) {
            return Some(Gap::Faults);
        }

        let mut unfired = self.summaries().next()?.unfired_faults.iter();
        unfired
            .find(|name| {
                self.summaries()
                    .all(|run| run.unfired_faults.contains(name))
            })
            .map(|name| Gap::Fault(name))
    }

    /// Returns the first run that failed. One without a verdict is chosen only if there is no other.
    #[must_use]
    pub fn first_failure(&self) -> Option<&'a RunResult> {
        let failed = self.runs.iter().filter(|run| run.failed());
        failed.min_by_key(|run| run.is_undecided())
    }

    /// Returns how the test is highlighted.
    pub(super) fn mark(&self) -> Mark {
        match self.relative_validity() {
            Validity::Invalid => Mark::Failed,
            _ => self.first_failure().map_or(Mark::Plain, RunResult::mark),
        }
    }

    /// Returns the proportion of the runs with a verdict that failed.
    #[must_use]
    pub fn failure_rate(&self) -> Proportion {
        let failed = self.runs.iter().filter(|run| run.mark() == Mark::Failed);
        let failed = failed.count() as u64;
        let vacuous = self.summaries().filter(|run| run.is_vacuous).count() as u64;
        Proportion {
            successes: failed,
            trials: failed + self.counts().passed - vacuous,
        }
    }
}
