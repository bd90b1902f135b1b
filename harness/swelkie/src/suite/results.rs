//! The results of a suite, grouped by test. Every output format is built from [`Results`].

use std::time::Duration;

use swelkie_lab::interval::Proportion;

use super::{Case, Counts, Rung, exit_status, named_warnings};

/// The results of a suite, a sweep, a comparison or a hunt.
pub struct Results<'a> {
    /// The name of the suite.
    pub name: &'a str,
    /// All tests of the suite, including those without a run in this shard.
    pub suite: &'a [Rung],
    /// The tests that have at least one run, in display order.
    pub tests: Vec<TestResults<'a>>,
    /// The exit status of the command.
    pub exit_status: u8,
    /// The elapsed wall time.
    pub wall: Duration,
}

/// The runs of one test.
pub struct TestResults<'a> {
    /// The test.
    pub test: &'a Rung,
    /// The runs, in seed order. Never empty.
    pub cases: &'a [Case],
}

impl<'a> Results<'a> {
    /// Groups the `cases` that [`play`](super::play()) returned for `suite`.
    ///
    /// `signal` is the signal that interrupted the suite, if any.
    #[must_use]
    pub fn new(
        name: &'a str,
        suite: &'a [Rung],
        cases: &'a [Case],
        signal: Option<i32>,
        wall: Duration,
    ) -> Results<'a> {
        let tests = cases
            .chunk_by(|case, next| case.rung == next.rung)
            .map(|cases| TestResults {
                test: &suite[cases[0].rung],
                cases,
            });
        Results {
            name,
            suite,
            tests: tests.collect(),
            exit_status: exit_status(cases, signal),
            wall,
        }
    }

    /// Returns the runs of all tests.
    pub fn cases(&self) -> impl Iterator<Item = &'a Case> {
        self.tests.iter().flat_map(|test| test.cases)
    }

    /// Returns the aggregated warnings of each test, prefixed with the name of the test.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        self.tests
            .iter()
            .flat_map(|results| named_warnings(results.test, results.cases))
            .collect()
    }
}

impl<'a> TestResults<'a> {
    /// Counts the runs by outcome.
    #[must_use]
    pub fn counts(&self) -> Counts {
        Counts::of(self.cases)
    }

    /// Returns the first run that failed.
    #[must_use]
    pub fn first_failure(&self) -> Option<&'a Case> {
        self.cases.iter().find(|case| case.failed())
    }

    /// Returns the proportion of completed runs that failed.
    #[must_use]
    pub fn failure_rate(&self) -> Proportion {
        let counts = self.counts();
        Proportion {
            successes: counts.failed,
            trials: counts.played(),
        }
    }
}
