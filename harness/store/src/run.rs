//! The types with which the caller of a run observes its progress ([`Watcher`]) and learns of its
//! failure ([`RunError`]).

use std::io;
use std::path::PathBuf;

use swelkie_engine::Progress;
use swelkie_protocol::Time;
use swelkie_spec::UsageError;

use crate::exit_status::ExitStatus;

/// An observer of a run, called at least every 100 ms while the run is in progress.
///
/// If a live run is started inside a tokio runtime, the calls come from another thread.
pub trait Watcher: Send {
    /// Receives the current progress of the run.
    fn progress(&mut self, progress: &Progress) {
        let _ = progress;
    }

    /// Returns a signal number to end the run early, for example when a time budget expires.
    ///
    /// The run ends as if that signal had interrupted it: its results are written and all nodes
    /// are killed.
    fn stop(&mut self) -> Option<i32> {
        None
    }

    /// Receives a log line: a sent or delivered message (`--log-net-send`, `--log-net-recv`), or a
    /// line from a node's stderr (`--log-stderr`). The text is already escaped for display.
    fn line(&mut self, now: Time, line: &str) {
        let _ = (now, line);
    }
}

/// A watcher that ignores everything.
impl Watcher for () {}

/// An error that prevented a run from producing a report.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RunError {
    /// The specification is invalid.
    #[error(transparent)]
    Usage(#[from] UsageError),
    /// The directory or the files of the run cannot be created.
    #[error(transparent)]
    Store(io::Error),
    /// The harness failed, for example because it could not start a process.
    #[error("swelkie failed: {0}")]
    Failed(io::Error),
    /// A program has changed since an earlier run of the same command, so the run was discarded.
    #[error("{} was edited or rebuilt during the runs; start again to test the new version", .0.display())]
    #[doc(hidden)]
    ProgramChanged(PathBuf),
}

impl RunError {
    /// Returns the status with which the `swelkie` command exits on this error.
    #[must_use]
    pub fn exit_status(&self) -> ExitStatus {
        match self {
            RunError::Usage(_) | RunError::Store(_) => ExitStatus::Usage,
            RunError::Failed(_) => ExitStatus::Internal,
            RunError::ProgramChanged(_) => ExitStatus::Inconclusive,
        }
    }
}

impl From<io::Error> for RunError {
    fn from(error: io::Error) -> RunError {
        RunError::Failed(error)
    }
}
