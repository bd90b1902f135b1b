//! Read-only access to the directory of a stored run, for reports, exports and `swelkie show`.
//!
//! ```text
//!   results.json   ─► Archive::report       the verdict, anomalies and metrics
//!   history.jsonl  ─► Archive::operations   client operations
//!   messages.jsonl ─► Archive::messages     one row per message
//!   all *.jsonl    ─► Archive::timeline     every event, in order
//!   all *.jsonl    ─► Archive::tables       the last three, in one pass
//! ```
//!
//! A run that is in progress or was killed can be read too. A truncated last line is skipped, and
//! [`Archive::state`] shows that the run is unfinished.

mod bodies;
mod faults;
mod message_reader;
mod messages;
mod operations;
mod runs;

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use swelkie_checkers::{Nanos, Validity};
use swelkie_protocol::text::excerpt;

use crate::ExitStatus;
use crate::layout::{EVENTS, HISTORY, MESSAGES, READ_BUFFER_SIZE, RESULTS};
use crate::regular_file;
use crate::report::{ParseError, Report};
use crate::timeline::{Event, EventKind, Timeline};
use message_reader::MessageReader;

pub use bodies::Bodies;
pub use faults::StartedFault;
pub use messages::{MessageOutcome, Messages, NONE, Omissions, Role, Row, Window};
pub use operations::{Completion, Operations, StoredOperation};
pub use runs::{RunState, StoredRun, directories_with, names, newest_first};

/// The maximum number of characters to show of the parser's error for a malformed `results.json`.
const MAX_PARSE_ERROR_CHARS: usize = 300;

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

/// The operations and the messages of a run.
#[derive(Debug)]
pub struct Tables {
    /// The client operations.
    pub operations: Operations,
    /// The messages within the requested window.
    pub messages: Messages,
    /// An error for each file that could not be read to its end.
    pub errors: Vec<io::Error>,
}

impl Tables {
    fn require_complete(mut self) -> io::Result<Tables> {
        self.errors.pop().map_or(Ok(self), Err)
    }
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
    // The parser's error can quote the file, which a node may have replaced.
    #[error("invalid results file: {}", excerpt(.0.to_string(), MAX_PARSE_ERROR_CHARS))]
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
        Archive::read(directory).map_err(|reason| Error {
            path: directory.join(RESULTS),
            reason,
        })
    }

    fn read(directory: &Path) -> Result<Archive, ErrorKind> {
        let json = regular_file::read(&directory.join(RESULTS))
            .map_err(|error| ErrorKind::Read(error.into()))?;
        let report = Report::from_json(&json).map_err(|error| ErrorKind::Parse(error.into()))?;

        // Resolve links now, so that the archive is unaffected when `latest` changes.
        let directory =
            fs::canonicalize(directory).map_err(|error| ErrorKind::Resolve(error.into()))?;
        Ok(Archive::new(directory, report))
    }

    /// Creates an archive from a report that is already in memory.
    #[must_use]
    pub fn new(directory: PathBuf, mut report: Report) -> Archive {
        let state = if report.is_finished() {
            finished_state(&report)
        } else if is_locked(&directory) {
            report.headline = "the run is still in progress".to_owned();
            RunState::InProgress
        } else {
            report.headline = "Swelkie was killed before the run finished".to_owned();
            RunState::Killed
        };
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
        match self.history_file() {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
            file => faults::from_history(BufReader::new(file?)),
        }
    }

    /// Reads the client operations. The result is empty if the run kept no history.
    ///
    /// # Errors
    /// Returns an error if the history cannot be read.
    pub fn operations(&self) -> io::Result<Operations> {
        let tables = self.read_tables(&[HISTORY], &Window::ALL, &mut |_, _| ());
        Ok(tables.require_complete()?.operations)
    }

    /// Reads the messages within `window`. The result is empty if the run kept no journal.
    ///
    /// # Errors
    /// Returns an error if the journal cannot be read.
    pub fn messages(&self, window: &Window) -> io::Result<Messages> {
        let tables = self.read_tables(&[MESSAGES], window, &mut |_, _| ());
        Ok(tables.require_complete()?.messages)
    }

    /// Reads the operations, and the messages within `window`. Meanwhile, passes each event of the
    /// [timeline](Archive::timeline) to `visit`, with the row of its operation or message, if any.
    pub fn tables(&self, window: &Window, visit: &mut dyn FnMut(Event, Option<u32>)) -> Tables {
        self.read_tables(&[HISTORY, MESSAGES, EVENTS], window, visit)
    }

    fn read_tables(
        &self,
        files: &[&str],
        window: &Window,
        visit: &mut dyn FnMut(Event, Option<u32>),
    ) -> Tables {
        let mut timeline = Timeline::open(&self.directory, files);
        let mut operations = Operations::default();
        let mut reader = MessageReader::new(self.report.nodes(), *window);
        let mut errors = Vec::new();

        let needs_only_messages = files == [MESSAGES];
        while !(needs_only_messages && reader.is_done()) {
            match timeline.read() {
                Ok(Some(stored)) => {
                    let row = match (&stored.event.kind, stored.offset) {
                        (EventKind::Operation(event), Some(offset)) => {
                            operations.add(stored.event.time.nanos(), event, offset)
                        }
                        _ => reader.add(&stored),
                    };
                    visit(stored.event, row);
                }
                Ok(None) => break,
                Err(error) => errors.push(error),
            }
        }

        let mut messages = reader.messages;
        let (in_history, in_journal) = timeline.malformed_lines();
        operations.malformed_lines += in_history;
        messages.omissions.lines = in_journal;
        operations.file = self.history_file().ok();
        messages.file = regular_file::open(&self.directory.join(MESSAGES)).ok();
        Tables {
            operations,
            messages,
            errors,
        }
    }

    /// Returns `true` if `name` is one of the run's nodes, or is the name of a client, an adapter or a service.
    #[must_use]
    pub fn is_endpoint(&self, name: &str) -> bool {
        let is_node = self.report.nodes().iter().any(|node| node == name);
        is_node || message_reader::role(name) != Role::Unknown
    }

    /// Returns `true` if `name` is the id of a client.
    #[must_use]
    pub fn is_client(&self, name: &str) -> bool {
        message_reader::role(name) == Role::Client
            && !self.report.nodes().iter().any(|node| node == name)
    }

    /// Opens the run's records as one ordered stream. Files that the run did not keep count as empty.
    #[must_use]
    pub fn timeline(&self) -> Timeline {
        Timeline::open(&self.directory, &[HISTORY, MESSAGES, EVENTS])
    }

    /// Opens the message journal, for [streaming](crate::journal).
    ///
    /// # Errors
    /// Returns an error if the journal is missing or cannot be opened.
    pub fn journal(&self) -> io::Result<Box<dyn BufRead>> {
        let file = regular_file::open(&self.directory.join(MESSAGES))?;
        Ok(Box::new(BufReader::with_capacity(READ_BUFFER_SIZE, file)))
    }

    /// Opens `events.jsonl`.
    ///
    /// # Errors
    /// Returns an error if the event log is missing or cannot be opened.
    pub fn events_file(&self) -> io::Result<File> {
        regular_file::open(&self.directory.join(EVENTS))
    }

    /// Opens `history.jsonl`.
    ///
    /// # Errors
    /// Returns an error if the history is missing or cannot be opened.
    pub fn history_file(&self) -> io::Result<File> {
        regular_file::open(&self.directory.join(HISTORY))
    }

    /// Returns the time at which the run ended, or that of the last event of an unfinished run.
    #[must_use]
    pub fn end(&self, operations: &Operations, messages: &Messages) -> Nanos {
        let operation_times = operations
            .all
            .iter()
            .map(|operation| operation.completed.unwrap_or(operation.invoked));
        let message_times = messages
            .rows
            .iter()
            .map(|row| row.completed.unwrap_or(row.sent));
        let run_end = self.report.milestones.end.nanos();
        operation_times
            .chain(message_times)
            .fold(run_end, Nanos::max)
    }
}

fn finished_state(report: &Report) -> RunState {
    if report.exit_status == ExitStatus::Usage {
        return RunState::NotRun;
    }
    match report.validity {
        Validity::Valid => RunState::Valid,
        Validity::Invalid => RunState::Invalid,
        Validity::Unknown => RunState::Unknown,
    }
}

/// Returns `true` if a process is still writing the run. See [`store`](crate::store).
fn is_locked(directory: &Path) -> bool {
    regular_file::open(&directory.join(HISTORY)).is_ok_and(|history| {
        matches!(
            history.try_lock_shared(),
            Err(std::fs::TryLockError::WouldBlock)
        )
    })
}
