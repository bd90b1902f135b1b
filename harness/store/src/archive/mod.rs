//! Read-only access to the directory of a stored run, for reports, exports and `swelkie show`.
//!
//! ```text
//!   results.json   ─► Archive::report       the verdict, anomalies and metrics
//!   history.jsonl  ─► Archive::operations   client operations
//!   messages.jsonl ─► Archive::messages     one row per message
//! ```
//!
//! A run that is in progress or was killed can be read too. A truncated last line is skipped, and
//! [`Archive::state`] shows that the run is unfinished.

mod bodies;
mod faults;
mod line;
mod messages;
mod operations;
mod runs;

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustix::fs::FlockOperation;
use swelkie_checkers::{Nanos, Validity};

use crate::ExitStatus;
use crate::regular_file;
use crate::report::{ParseError, Report};

pub use bodies::Bodies;
pub use faults::StartedFault;
pub use line::HistoryLine;
pub use messages::{MessageOutcome, Messages, NONE, Omissions, Role, Row, Window};
pub use operations::{Completion, Operations, StoredOperation};
pub use runs::{RunState, StoredRun, names};

/// A stored run.
#[derive(Clone, Debug)]
pub struct Archive {
    /// The run's directory.
    pub directory: PathBuf,
    /// The contents of `results.json`.
    pub report: Report,
    /// The state of the run when it was opened.
    pub state: RunState,
}

/// An error from [`Archive::open`].
#[derive(Clone, Debug, thiserror::Error)]
#[error("{}: {reason}", path.display())]
pub struct Error {
    /// The path of the run's `results.json`.
    pub path: PathBuf,
    /// The reason why the run cannot be opened.
    pub reason: ErrorKind,
}

/// The reason why a run cannot be opened.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ErrorKind {
    /// `results.json` cannot be read.
    #[error(
        "{0}; expected a run directory, such as store/latest (`swelkie show --list` lists runs)"
    )]
    Read(Arc<io::Error>),
    /// `results.json` is malformed or has an unsupported version.
    #[error("invalid results file: {0}")]
    Parse(Arc<ParseError>),
    /// The path of the directory cannot be resolved.
    #[error(transparent)]
    Resolve(Arc<io::Error>),
}

impl Archive {
    /// Opens a run directory, or a symbolic link to one such as `store/latest`.
    ///
    /// # Errors
    /// Returns an error if `results.json` is missing, malformed or of another format version.
    pub fn open(directory: &Path) -> Result<Archive, Error> {
        let path = directory.join("results.json");
        let fail = |reason| Error {
            path: path.clone(),
            reason,
        };
        let json =
            regular_file::read(&path).map_err(|error| fail(ErrorKind::Read(error.into())))?;
        let report =
            Report::from_json(&json).map_err(|error| fail(ErrorKind::Parse(error.into())))?;
        // Resolve links now, so that the archive is unaffected when `latest` changes.
        let directory =
            fs::canonicalize(directory).map_err(|error| fail(ErrorKind::Resolve(error.into())))?;
        Ok(Archive::new(directory, report))
    }

    /// Creates an archive from a report that is already in memory.
    #[must_use]
    pub fn new(directory: PathBuf, mut report: Report) -> Archive {
        let state = match (report.exit_status, report.validity) {
            _ if !report.is_finished() && is_locked(&directory) => RunState::InProgress,
            _ if !report.is_finished() => RunState::Killed,
            (ExitStatus::Usage, _) => RunState::NotRun,
            (_, Validity::Valid) => RunState::Valid,
            (_, Validity::Invalid) => RunState::Invalid,
            (_, Validity::Unknown) => RunState::Unknown,
        };
        let headline = match state {
            RunState::InProgress => "the run is still in progress",
            RunState::Killed => "Swelkie was killed before the run finished",
            _ => &report.headline,
        };
        report.headline = headline.to_owned();
        Archive {
            directory,
            report,
            state,
        }
    }

    /// Returns the faults that the history records. Unlike [`Report::faults`], they are available
    /// before the run has finished.
    ///
    /// # Errors
    /// Returns an error if the history cannot be read.
    pub fn faults(&self) -> io::Result<Vec<StartedFault>> {
        match regular_file::read(&self.directory.join("history.jsonl")) {
            Ok(history) => Ok(faults::from_history(&history)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
            Err(error) => Err(error),
        }
    }

    /// Reads the client operations. The result is empty if the run kept no history.
    ///
    /// # Errors
    /// Returns an error if the history cannot be read.
    pub fn operations(&self) -> io::Result<Operations> {
        match regular_file::read(&self.directory.join("history.jsonl")) {
            Ok(text) => Ok(Operations::read(text)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Operations::default()),
            Err(error) => Err(error),
        }
    }

    /// Reads the messages within `window`. The result is empty if the run kept no journal.
    ///
    /// # Errors
    /// Returns an error if the journal cannot be read.
    pub fn messages(&self, window: &Window) -> io::Result<Messages> {
        let nodes = self.report.nodes();
        match regular_file::open(&self.directory.join("messages.jsonl")) {
            Ok(file) => Messages::read(file, nodes, window),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Messages::empty(nodes)),
            Err(error) => Err(error),
        }
    }

    /// Opens the message journal, for [streaming](crate::journal).
    ///
    /// # Errors
    /// Returns an error if the journal is missing or cannot be opened.
    pub fn journal(&self) -> io::Result<Box<dyn BufRead>> {
        let file = regular_file::open(&self.directory.join("messages.jsonl"))?;
        Ok(Box::new(BufReader::with_capacity(1 << 18, file)))
    }

    /// Opens `history.jsonl`.
    ///
    /// # Errors
    /// Returns an error if the history is missing or cannot be opened.
    pub fn history_file(&self) -> io::Result<File> {
        regular_file::open(&self.directory.join("history.jsonl"))
    }

    /// Returns the time at which the run ended, or that of the last event of an unfinished run.
    #[must_use]
    pub fn end(&self, operations: &Operations, messages: &Messages) -> Nanos {
        let operations = operations.all.iter();
        let operations =
            operations.map(|operation| operation.completed.unwrap_or(operation.invoked));
        let messages = messages.rows.iter();
        let messages = messages.map(|row| row.completed.unwrap_or(row.sent));
        let run_end = self.report.milestones.end.nanos();
        operations.chain(messages).fold(run_end, Nanos::max)
    }
}

/// Returns `true` if a process is still writing the run. See [`store`](crate::store).
fn is_locked(directory: &Path) -> bool {
    regular_file::open(&directory.join("history.jsonl")).is_ok_and(|history| {
        let locked = rustix::fs::flock(&history, FlockOperation::NonBlockingLockShared);
        locked == Err(rustix::io::Errno::WOULDBLOCK)
    })
}
