//! Saves a failing run, before any shrinking, as a regression test.
//!
//! A minimized run would make a poor test. It has only what the broken program needs to fail, and a
//! repaired program may need more, such as a certain node, or time to elect a leader.

use std::io;
use std::path::{Path, PathBuf};

use swelkie_checkers::availability::Availability;
use swelkie_store::output;

use super::setup::FailingRun;
use crate::runner::Runner;

/// Writes a suite file at `path` that repeats `run`, which has the `cause` with this key. The paths
/// in the file are relative to `project`, the directory in which the user started the run.
///
/// Returns the path of the file, which gets a number if `path` already has another test. The user
/// may have edited that test.
///
/// If the file cannot be written, the error message contains its text, so that the test is not lost.
pub(crate) fn save_regression_test(
    run: &FailingRun,
    cause: &str,
    path: &Path,
    project: &Path,
    runner: &dyn Runner,
) -> io::Result<PathBuf> {
    let mut spec = run.setup.complete_spec();

    // Drop the limits unless the run has missed one. The test can then have further seeds, with
    // which even a correct node might miss a limit.
    if !run.has_missed_limit(cause) {
        spec.assert = None;
        let has_majority = spec.availability().contains(&Availability::Majority);
        spec.availability = has_majority.then(|| vec![Availability::Majority]);
    }

    let example = run.report.example_of(cause).unwrap_or(&run.report.headline);
    let text = runner.regression_test(cause, example, &spec, project);

    output::write_keeping_earlier(path, &text).map_err(|error| {
        let message = format!(
            "{error}\nhelp: to keep the regression test, save this suite:\n{}",
            text.trim_end()
        );
        io::Error::new(error.kind(), message)
    })
}
