//! Turns results into a baseline, which has only what a comparison needs.

use std::io;
use std::path::Path;

use swelkie_store::baseline::Changes;
use swelkie_store::report::Report;
use swelkie_store::{ExitStatus, regular_file};

use super::conditions::recorded;
use super::read::SUITE_FILE;
use super::{Baseline, EarlierTest};
use crate::suite::figures::RunFigures;
use crate::suite::json::VERSION;
use crate::suite::{Counts, Results, RunSummary, TestCase};

/// The reason why results must not replace a baseline.
#[derive(Clone, Copy, Debug, thiserror::Error)]
pub enum Unfit {
    /// The results lack runs that another attempt may have.
    #[error("not all runs have finished")]
    Unfinished,
    /// A limit that refers to the earlier baseline was missed or undecided.
    #[error("a limit that refers to the baseline is missed or undecided")]
    MissedLimit,
    /// The results would replace a baseline, although the nodes did not do their job.
    #[error("a run has failed; to replace the baseline anyway, delete it first")]
    Failed,
    /// The results would replace a baseline that has tests which the command has left out.
    #[error("it has tests that did not run now; to replace it anyway, delete it first")]
    Partial,
}

impl Baseline {
    /// Returns the baseline for the `results` of a suite or a sweep.
    ///
    /// # Errors
    /// Returns an error if the results are unfit to be a baseline.
    pub fn of_results(results: &Results) -> Result<Baseline, Unfit> {
        // Runs that were skipped because of a failure are a property of the node, and not of this
        // attempt.
        let counts = Counts::from_runs(results.runs());
        let is_cut_short = counts.skipped > 0 && counts.failed == 0;
        check_fit(
            results.exit_status,
            results.baseline.as_ref(),
            is_cut_short || !results.shard_problems.is_empty(),
        )?;
        Ok(Baseline::new(results))
    }

    /// Returns the baseline for the `report` of the only run of `test`.
    ///
    /// # Errors
    /// Returns an error if the run is unfit to be a baseline.
    pub fn of_run(test: &TestCase, report: &Report) -> Result<Baseline, Unfit> {
        check_fit(report.exit_status, report.baseline.as_ref(), false)?;

        let summary = RunSummary::new(report.clone(), test, false);
        let run = RunFigures::of_summary(report.spec.seed().0, 1, &summary);
        Ok(Baseline {
            version: VERSION,
            partial: false,
            tests: vec![EarlierTest::new(test, vec![run])],
            changes: None,
            source: String::new(),
        })
    }

    /// Checks that nothing of value is lost if this baseline replaces the `earlier` one.
    ///
    /// # Errors
    /// Returns an error if a run has newly failed, or if tests of `earlier` were left out.
    pub fn may_replace(&self, earlier: &Baseline) -> Result<(), Unfit> {
        // A test that is meant to catch a bug has anomalies in both.
        let is_sound = |test: &EarlierTest| test.runs.iter().all(RunFigures::is_sound);
        for old in &earlier.tests {
            let mut tests = self.tests.iter();
            match tests.find(|test| test.name == old.name) {
                Some(new) if is_sound(old) && !is_sound(new) => return Err(Unfit::Failed),
                None if self.partial => return Err(Unfit::Partial),
                _ => {}
            }
        }
        Ok(())
    }

    /// Saves `results` in the `directory` of their page, so that it can serve as a baseline.
    ///
    /// # Errors
    /// Returns an error if the file cannot be written.
    pub fn save(results: &Results, directory: &Path) -> io::Result<()> {
        let baseline = Baseline {
            changes: results.baseline.clone(),
            ..Baseline::new(results)
        };
        regular_file::write(&directory.join(SUITE_FILE), serde_json::to_vec(&baseline)?)
    }

    fn new(results: &Results) -> Baseline {
        let tests = results.tests.iter().map(|results| {
            let runs = results.runs.iter().filter_map(RunFigures::of_run);
            EarlierTest::new(results.test, runs.collect())
        });
        Baseline {
            version: VERSION,
            partial: results.is_partial(),
            tests: tests.collect(),
            changes: None,
            source: String::new(),
        }
    }
}

impl EarlierTest {
    fn new(test: &TestCase, runs: Vec<RunFigures>) -> EarlierTest {
        EarlierTest {
            name: test.name.clone(),
            id: test.id.clone(),
            spec: recorded(&test.spec),
            runs,
        }
    }
}

fn check_fit(status: ExitStatus, changes: Option<&Changes>, lacks_runs: bool) -> Result<(), Unfit> {
    if status > ExitStatus::Failure {
        // The command was interrupted, or a run could not be executed.
        Err(Unfit::Unfinished)
    } else if changes.is_some_and(|changes| !changes.meets_limits()) {
        Err(Unfit::MissedLimit)
    } else if lacks_runs {
        Err(Unfit::Unfinished)
    } else {
        Ok(())
    }
}
