//! Run counts and the exit status of a suite.

use serde::Serialize;
use swelkie_store::ExitStatus;

use super::{RunOutcome, RunResult, RunStatus};

/// The number of runs with each outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Counts {
    /// Runs that completed as expected.
    pub passed: u64,
    /// Runs that did not meet their expectation or could not be executed.
    pub failed: u64,
    /// Runs that were skipped or canceled.
    pub skipped: u64,
}

impl Counts {
    /// Counts `runs` by outcome.
    pub fn from_runs<'c>(runs: impl IntoIterator<Item = &'c RunResult>) -> Counts {
        let mut counts = Counts::default();
        for run in runs {
            match run.status() {
                RunStatus::Passed => counts.passed += 1,
                RunStatus::Failed => counts.failed += 1,
                RunStatus::Skipped => {
                    counts.skipped = counts.skipped.saturating_add(1 + run.unlisted);
                }
            }
        }
        counts
    }

    /// Returns the number of runs that passed or failed.
    #[must_use]
    pub fn completed(self) -> u64 {
        self.passed + self.failed
    }

    /// Returns the number of runs, including skipped runs.
    #[must_use]
    pub fn total(self) -> u64 {
        self.completed().saturating_add(self.skipped)
    }
}

/// Returns the exit status of a suite.
///
/// If `signal` interrupted the suite, the status is `128 + signal`. Otherwise it is the first of
/// these that applies:
///
/// | status | meaning |
/// |---|---|
/// | 255 | the harness failed |
/// | 254 | a run had invalid options |
/// | 1 | a run was invalid, or an expected anomaly did not occur |
/// | 2 | a verdict was unknown, a run was skipped, or there were no runs |
/// | 0 | every run passed |
pub fn exit_status<'c>(
    runs: impl IntoIterator<Item = &'c RunResult>,
    signal: Option<i32>,
) -> ExitStatus {
    if let Some(signal) = signal {
        return ExitStatus::interrupted(signal);
    }
    let most_severe = runs.into_iter().map(run_status).max();
    most_severe.unwrap_or(ExitStatus::Inconclusive)
}

pub(super) fn run_status(run: &RunResult) -> ExitStatus {
    match &run.outcome {
        RunOutcome::Completed(summary) if summary.mismatch.is_none() => ExitStatus::Success,
        RunOutcome::Completed(summary) => match summary.exit_status {
            // The expected anomaly did not occur, or an anomaly was found before an interrupt.
            ExitStatus::Success | ExitStatus::Interrupted { .. } => ExitStatus::Failure,
            status => status,
        },
        RunOutcome::Error { exit_status, .. } => *exit_status,
        RunOutcome::Canceled { .. } | RunOutcome::Skipped(_) => ExitStatus::Inconclusive,
    }
}
