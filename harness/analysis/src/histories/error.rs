//! The errors of reading a history.

use std::io;

use swelkie_checkers::Verdict;
use swelkie_protocol::text::short;
use swelkie_workloads::recorded::DecodeError;

/// An error from reading a history.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The input could not be read.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// An event is malformed.
    #[error("line {line}: {message}")]
    Malformed {
        /// The line on which the event starts, from 1.
        line: usize,
        /// A description of the problem and of the expected input.
        message: String,
    },
    /// The run that wrote the history left out a value to save space.
    #[error(
        "the value on line {line} was not recorded; repeat the run with a higher --journal-limit"
    )]
    ValueOmitted {
        /// The line of the first such event, from 1.
        line: usize,
    },
}

impl Error {
    /// Returns the line at which reading stopped, or 0 if it did not start.
    pub(super) fn line(&self) -> usize {
        match self {
            Error::Io(_) => 0,
            Error::Malformed { line, .. } | Error::ValueOmitted { line } => *line,
        }
    }

    /// Returns an unknown verdict if the history is incomplete rather than malformed.
    pub(super) fn into_verdict(self) -> Result<Verdict, Error> {
        match self {
            Error::ValueOmitted { .. } => Ok(Verdict::unknown("value-omitted", self.to_string())),
            _ => Err(self),
        }
    }
}

/// The reason why an event is rejected. [`Error::Malformed`] adds its line number.
#[derive(Debug, thiserror::Error)]
pub(super) enum EventError {
    #[error("`{field}` is {found}; expected {expected}")]
    UnexpectedField {
        field: &'static str,
        found: String,
        expected: String,
    },
    #[error("invalid {f}: {source}")]
    InvalidValue {
        f: &'static str,
        source: DecodeError,
    },
    #[error("process {process} invokes {f}, but its {earlier} has not completed")]
    AlreadyPending {
        process: u64,
        f: &'static str,
        earlier: &'static str,
    },
    #[error(
        "the key is missing; expected a `key` field or the value [key, value], as in earlier events"
    )]
    MissingKey,
    #[error("the key is {found}; expected {invoked}, as in its invocation")]
    WrongKey { found: String, invoked: String },
    #[error("process {process} completes {f}, but has invoked nothing")]
    NotInvoked { process: u64, f: &'static str },
    #[error(
        "this transaction has no invocation, but {model} depends on real time. Without invocations, \
         a history does not show whether one transaction completed before another began\n\
         help: record an `invoke` event before each transaction, or pass a model that does not \
         depend on real time, such as --consistency-models serializable"
    )]
    NeedsInvocations { model: &'static str },
    #[error(
        "this transaction has no `process`, but {model} depends on the order of each client's \
         transactions\n\
         record the `process` of each transaction, or pass a model that does not depend on that \
         order, such as --consistency-models serializable"
    )]
    NeedsProcesses { model: &'static str },
    #[error(
        "process {process} invokes a transaction, but the first transaction had no invocation; \
         expected an invocation for every transaction, or for none"
    )]
    UnexpectedInvocation { process: u64 },
    #[error("process {process} completes {f}, but has invoked {invoked}")]
    WrongOperation {
        process: u64,
        f: &'static str,
        invoked: &'static str,
    },
}

impl EventError {
    /// Returns the error for the event that starts on `line`.
    pub(super) fn on_line(self, line: usize) -> Error {
        let message = self.to_string();
        Error::Malformed { line, message }
    }
}

/// Returns the error for a field that is missing or has an unexpected value.
pub(super) fn unexpected(field: &'static str, found: Option<&str>, expected: &str) -> EventError {
    EventError::UnexpectedField {
        field,
        found: found.map_or("missing".to_owned(), short),
        expected: expected.to_owned(),
    }
}
