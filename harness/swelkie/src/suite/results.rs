//! The results of a suite, grouped by test. Every output format is built from [`Results`].

use std::time::Duration;

use swelkie_lab::interval::Proportion;
use swelkie_store::ExitStatus;

use super::aggregate::named_warnings;
use super::{Counts, RunResult, RunSummary, TestCase, exit_status};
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
}

/// The runs of one test.
pub struct TestResults<'a> {
    /// The test that these results belong to.
    pub test: &'a TestCase,
    /// The runs, in seed order. Never empty.
    pub runs: &'a [RunResult],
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
            .map(|runs| TestResults {
                test: &suite[runs[0].test],
                runs,
            })
            .collect();

        let mut exit_status = exit_status(runs, signal);
        if tests.iter().any(TestResults::never_succeeded) {
            exit_status = exit_status.max(ExitStatus::Inconclusive);
        }

        Results {
            name,
            suite,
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
    /// Counts the runs by outcome.
    #[must_use]
    pub fn counts(&self) -> Counts {
        Counts::from_runs(self.runs)
    }

    /// Returns the summaries of the runs that completed.
    pub(super) fn summaries(&self) -> impl Iterator<Item = &'a RunSummary> {
        self.runs.iter().filter_map(RunResult::summary)
    }

    /// Returns `true` if the completed runs invoked operations, but none succeeded, and every such
    /// run was vacuous: it exercised too little for a verdict.
    ///
    /// A correct node can have one such run if the run is short. If all runs are like that, the
    /// cluster is probably dead.
    pub(super) fn never_succeeded(&self) -> bool {
        let has_operations = self.summaries().any(|run| run.operations.total > 0);
        has_operations
            && self
                .summaries()
                .all(|run| run.is_vacuous && run.operations.ok == 0)
    }

    /// Returns the first run that failed.
    #[must_use]
    pub fn first_failure(&self) -> Option<&'a RunResult> {
        self.runs.iter().find(|run| run.failed())
    }

    /// Returns the proportion of completed runs that failed.
    #[must_use]
    pub fn failure_rate(&self) -> Proportion {
        let counts = self.counts();
        Proportion {
            successes: counts.failed,
            trials: counts.completed(),
        }
    }
}
