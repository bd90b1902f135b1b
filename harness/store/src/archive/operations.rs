//! The client operations of a run, read from `history.jsonl`.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;

use serde::Serialize;
use strum::IntoStaticStr;
use swelkie_checkers::Nanos;

use crate::timeline::{EventType, Operation};

/// The client operations of a run. Their results stay in the file and are read on demand, because
/// the reads of a long run can take gigabytes.
#[derive(Debug, Default)]
pub struct Operations {
    /// The operations, in invocation order.
    pub all: Vec<StoredOperation>,
    /// The number of malformed lines, including a truncated last line.
    pub malformed_lines: u64,
    pub(super) file: Option<File>,
    /// For each operation index, the position in `all`.
    positions: BTreeMap<usize, usize>,
}

/// An invocation and its completion.
///
/// [`Operations::output`] returns its result.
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
    /// The argument, as JSON text.
    pub input: String,
    /// The length of the result in bytes.
    pub output_len: usize,
    /// The byte offset of the result in the history.
    output_offset: u64,
}

impl StoredOperation {
    fn invoke(time: Nanos, event: &Operation) -> StoredOperation {
        StoredOperation {
            op: event.op,
            process: event.process,
            f: event.f.clone(),
            node: event.node.clone(),
            client: event.client.clone(),
            invoked: time,
            completed: None,
            completion: Completion::Pending,
            recovery: event.recovery,
            progress: event.progress,
            error: None,
            input: event.value.clone(),
            output_len: 0,
            output_offset: 0,
        }
    }

    fn complete(&mut self, time: Nanos, event: &Operation, offset: u64) {
        self.completed = Some(time);
        self.completion = match event.kind {
            EventType::Ok => Completion::Ok,
            EventType::Fail => Completion::Fail,
            // A second invocation leaves the outcome unknown.
            EventType::Info | EventType::Invoke => Completion::Info,
        };
        self.error.clone_from(&event.error);
        self.output_len = event.value.len();
        self.output_offset = offset;
    }
}

/// The outcome of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, IntoStaticStr)]
#[serde(into = "&'static str")]
#[strum(serialize_all = "lowercase")]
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
        self.into()
    }
}

impl Operations {
    /// Adds the next event of the history, whose value is at `offset` in the file. Returns the
    /// position of its operation, or `None` if it completes an operation that was never invoked.
    pub(super) fn add(&mut self, time: Nanos, event: &Operation, offset: u64) -> Option<u32> {
        if let Some(&position) = self.positions.get(&event.op) {
            self.all[position].complete(time, event, offset);
            return Some(position as u32);
        }
        if event.kind != EventType::Invoke {
            self.malformed_lines += 1;
            return None;
        }

        let position = self.all.len();
        self.positions.insert(event.op, position);
        self.all.push(StoredOperation::invoke(time, event));
        Some(position as u32)
    }

    /// Reads the result of an operation as JSON text.
    ///
    /// For a `fail` or `info` operation this is its argument. For a pending one it is empty.
    ///
    /// # Errors
    /// Returns an error if the history cannot be read.
    pub fn output(&self, operation: &StoredOperation) -> io::Result<String> {
        self.output_prefix(operation, usize::MAX)
    }

    /// Like [`Operations::output`], but returns only the characters within the first `max_bytes`.
    ///
    /// # Errors
    /// Returns an error if the history cannot be read.
    pub fn output_prefix(
        &self,
        operation: &StoredOperation,
        max_bytes: usize,
    ) -> io::Result<String> {
        let file = self.file.as_ref().ok_or(io::ErrorKind::NotFound)?;
        let mut bytes = vec![0; operation.output_len.min(max_bytes)];
        file.read_exact_at(&mut bytes, operation.output_offset)?;

        let text = bytes.utf8_chunks().next().map_or("", |chunk| chunk.valid());
        Ok(text.to_owned())
    }
}
