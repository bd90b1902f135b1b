//! The client operations of a run, read from `history.jsonl`.

use std::collections::BTreeMap;
use std::ops::Range;

use swelkie_checkers::Nanos;
use swelkie_engine::journal::{EventType, HistoryRecord, OperationEvent};

/// The client operations of a run.
#[derive(Clone, Debug, Default)]
pub struct Operations {
    /// The operations, in invocation order.
    pub all: Vec<StoredOperation>,
    /// The number of malformed lines, including a truncated last line.
    pub malformed_lines: u64,
    text: Vec<u8>,
}

/// An invocation and its completion.
///
/// [`Operations::input`] and [`Operations::output`] return its argument and result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredOperation {
    /// The operation's index, which is the `op` field of both of its events.
    pub op: usize,
    /// The process that invoked the operation.
    pub process: u64,
    /// The operation's name, such as `broadcast` or `read`.
    pub f: String,
    /// The node that the request was sent to.
    pub node: String,
    /// The client that sent the request.
    pub client: String,
    /// The invocation time.
    pub invoked: Nanos,
    /// The completion time, or `None` if the operation is pending.
    pub completed: Option<Nanos>,
    /// The type of the completion.
    pub completion: Completion,
    /// `true` for a read of the recovery phase, which follows the final heal at the end of the main
    /// phase.
    pub recovery: bool,
    /// `true` for an operation of the progress phase, which follows the final reads.
    pub progress: bool,
    /// The kind and description of the error, if the operation did not succeed.
    pub error: Option<(String, String)>,
    /// The byte range of the argument in the history.
    input: Range<usize>,
    /// The byte range of the result in the history.
    output: Range<usize>,
}

impl StoredOperation {
    fn invoke(event: OperationEvent, input: Range<usize>) -> StoredOperation {
        StoredOperation {
            op: event.op,
            process: event.process,
            f: event.f.into_owned(),
            node: event.node.into_owned(),
            client: event.client.into_owned(),
            invoked: event.time,
            completed: None,
            completion: Completion::Pending,
            recovery: event.recovery,
            progress: event.progress,
            error: None,
            input,
            output: 0..0,
        }
    }

    fn complete(&mut self, event: OperationEvent, output: Range<usize>) {
        self.completed = Some(event.time);
        self.completion = match event.kind {
            EventType::Ok => Completion::Ok,
            EventType::Fail => Completion::Fail,
            // A second invocation leaves the outcome unknown.
            EventType::Info | EventType::Invoke => Completion::Info,
        };
        self.error = event
            .error
            .map(|(kind, text)| (kind.into_owned(), text.into_owned()));
        self.output = output;
    }
}

/// The outcome of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Completion {
    /// The operation never completed.
    Pending,
    /// The operation took effect.
    Ok,
    /// The operation definitely did not take effect.
    Fail,
    /// The operation may or may not have taken effect.
    Info,
}

impl Completion {
    /// Returns `pending`, `ok`, `fail` or `info`.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Completion::Pending => "pending",
            Completion::Ok => "ok",
            Completion::Fail => "fail",
            Completion::Info => "info",
        }
    }
}

impl Operations {
    /// Parses the contents of `history.jsonl`. Malformed lines are counted and skipped.
    #[must_use]
    pub(super) fn read(text: Vec<u8>) -> Operations {
        let mut all: Vec<StoredOperation> = Vec::new();
        let mut malformed_lines = 0;
        // For each operation index, the position in `all`.
        let mut positions: BTreeMap<usize, usize> = BTreeMap::new();

        for line in text.split_inclusive(|&byte| byte == b'\n') {
            let event = match HistoryRecord::parse(line) {
                Some(HistoryRecord::Operation(event)) => event,
                Some(HistoryRecord::Fault(_)) => continue,
                None => {
                    malformed_lines += 1;
                    continue;
                }
            };

            let value = subslice_range(&text, event.value);
            if let Some(&position) = positions.get(&event.op) {
                all[position].complete(event, value);
            } else if event.kind == EventType::Invoke {
                positions.insert(event.op, all.len());
                all.push(StoredOperation::invoke(event, value));
            } else {
                // The event completes an operation that was never invoked.
                malformed_lines += 1;
            }
        }

        Operations {
            all,
            malformed_lines,
            text,
        }
    }

    /// Returns the argument of an operation as JSON text.
    #[must_use]
    pub fn input(&self, operation: &StoredOperation) -> &str {
        self.slice(&operation.input)
    }

    /// Returns the result of an operation as JSON text.
    ///
    /// For a `fail` or `info` operation this is its argument. For a pending one it is empty.
    #[must_use]
    pub fn output(&self, operation: &StoredOperation) -> &str {
        self.slice(&operation.output)
    }

    fn slice(&self, range: &Range<usize>) -> &str {
        std::str::from_utf8(&self.text[range.clone()]).expect("JSON text is UTF-8")
    }
}

/// Returns the byte range of `slice`, which must point into `text`.
fn subslice_range(text: &[u8], slice: &str) -> Range<usize> {
    let offset = slice.as_ptr() as usize - text.as_ptr() as usize;
    offset..offset + slice.len()
}
