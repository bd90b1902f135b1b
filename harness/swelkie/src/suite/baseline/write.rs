//! Turns results into a baseline, which has only what a comparison needs.

use std::io;
use std::path::Path;

use swelkie_store::report::Report;
use swelkie_store::{ExitStatus, regular_file};

use super::conditions::recorded;
use super::read::SUITE_FILE;
use super::{Baseline, EarlierTest};
use crate::suite::figures::RunFigures;
use crate::suite::json::VERSION;
use crate::suite::{Results, RunSummary, TestCase};

/// The reason why results must not replace a baseline.
#[derive(Clone, Copy, Debug, thiserror::Error)]
pub enum Unfit {
    /// The command has not passed.
    #[error("the result is not a pass")]
    NotPassed,
    /// The results of some tests would replace the baseline of a whole suite.
    #[error("it has a whole suite, and only a part ran now; to replace it anyway, delete it first")]
    Partial,
}

impl Baseline {
    /// Returns the baseline for the `results` of a suite or a sweep.
    ///
    /// # Errors
    /// Returns an error unless the results have passed.
    pub fn of_results(results: &Results) -> Result<Baseline, Unfit> {
        check_passed(results.exit_status)?;
        Ok(Baseline::new(results))
    }

    /// Returns the baseline for the `report` of the only run of `test`.
    ///
    /// # Errors
    /// Returns an error unless the run has passed.
    pub fn of_run(test: &TestCase, report: &Report) -> Result<Baseline, Unfit> {
        check_passed(report.exit_status)?;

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

    /// Checks that this baseline may replace the `earlier` one.
    ///
    /// # Errors
    /// Returns an error if `earlier` has a whole suite, and this baseline has only a part.
    pub fn may_replace(&self, earlier: &Baseline) -> Result<(), Unfit> {
        if self.partial && !earlier.partial {
            return Err(Unfit::Partial);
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

fn check_passed(status: ExitStatus) -> Result<(), Unfit> {
    match status {
        ExitStatus::Success => Ok(()),
        _ => Err(Unfit::NotPassed),
    }
}
