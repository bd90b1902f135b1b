//! The hook that lets a hunt use the runner for an open-ended search.

use swelkie_store::report::Report;
use swelkie_store::{RunError, Watcher};

use super::TestCase;
use crate::plan::Plan;

/// Executes the individual runs of a suite, on the runner's worker threads.
pub(crate) trait Executor: Sync {
    /// Executes the run with `seed` of `test`, which is at `index` in the suite.
    ///
    /// The implementation must end the run when `watcher` requests it.
    ///
    /// # Errors
    /// Returns an error if the run cannot be planned or started.
    fn execute(
        &self,
        index: usize,
        test: &TestCase,
        seed: u64,
        watcher: &mut dyn Watcher,
    ) -> Result<Report, RunError>;

    /// Announces the next run. Returns `false` to leave it out, so that it has no result.
    ///
    /// The calls are in the order of the tests and their seeds, with any number of jobs.
    fn admit(&self, test: usize, seed: u64) -> bool {
        let _ = (test, seed);
        true
    }

    /// Returns `true` if live runs may execute in parallel, although they disturb each other's
    /// timing.
    fn overlaps_live_runs(&self) -> bool {
        false
    }

    /// Returns `true` if no further results are needed. Once true, the result must stay true.
    ///
    /// The runner then cancels the runs in progress. Unlike runs that exceed a budget, canceled
    /// and unstarted runs are not reported as skipped.
    fn is_finished(&self) -> bool {
        false
    }
}

/// Executes each run exactly as `swelkie test` does.
pub(super) struct DefaultExecutor;

impl Executor for DefaultExecutor {
    fn execute(
        &self,
        _index: usize,
        test: &TestCase,
        seed: u64,
        watcher: &mut dyn Watcher,
    ) -> Result<Report, RunError> {
        Plan::with_harness(&test.spec_with_seed(seed), &test.harness)?.run(watcher)
    }
}
