//! The client operations of a run, read from `history.jsonl`.

use std::collections::BTreeMap;
use std::ops::Range;

use swelkie_checkers::Nanos;

use super::line::HistoryLine;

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
    /// `true` for a read of the recovery phase, which follows the last heal.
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
    pub fn read(text: Vec<u8>) -> Operations {
        let mut operations = Operations::default();
        let mut index: BTreeMap<usize, usize> = BTreeMap::new();
        for line in text.split_inclusive(|&byte| byte == b'\n') {
            let Some(line) = HistoryLine::parse(line) else {
                operations.malformed_lines += 1;
                continue;
            };
            // Nemesis events have no operation index.
            let Some(op) = line.op else { continue };
            let op = op as usize;
            let value = subslice_range(&text, line.value.get());
            match (&*line.kind, index.get(&op).copied()) {
                ("invoke", None) => {
                    index.insert(op, operations.all.len());
                    operations.all.push(StoredOperation {
                        op,
                        process: line.process.get().parse().unwrap_or(u64::MAX),
                        f: line.f.into_owned(),
                        node: line.node.into_owned(),
                        client: line.client.into_owned(),
                        invoked: line.time,
                        completed: None,
                        completion: Completion::Pending,
                        recovery: line.recovery,
                        progress: line.progress,
                        error: None,
                        input: value,
                        output: 0..0,
                    });
                }
                (kind, Some(position)) => {
                    let operation = &mut operations.all[position];
                    operation.completed = Some(line.time);
                    operation.completion = match kind {
                        "ok" => Completion::Ok,
                        "fail" => Completion::Fail,
                        _ => Completion::Info,
                    };
                    operation.error =
                        (line.error).map(|(kind, description)| (kind.into(), description.into()));
                    operation.output = value;
                }
                _ => operations.malformed_lines += 1,
            }
        }
        operations.text = text;
        operations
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
