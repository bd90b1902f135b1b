//! One line of `history.jsonl`.

use std::borrow::Cow;

use serde::Deserialize;
use serde_json::value::RawValue;
use swelkie_checkers::Nanos;

/// A client or nemesis event, borrowed from a line of `history.jsonl`.
#[derive(Deserialize)]
pub struct HistoryLine<'a> {
    /// Nanoseconds since the start of the run.
    pub time: Nanos,
    /// The client's process number, or `"nemesis"`.
    #[serde(borrow)]
    pub process: &'a RawValue,
    /// The event type: `invoke`, `ok`, `fail` or `info`.
    #[serde(borrow, rename = "type")]
    pub kind: Cow<'a, str>,
    /// The operation's name, such as `broadcast` or `read`.
    #[serde(borrow)]
    pub f: Cow<'a, str>,
    /// The argument of an invocation, or the result of a completion.
    #[serde(borrow)]
    pub value: &'a RawValue,
    /// The operation's index. Nemesis events have none.
    pub op: Option<u64>,
    /// The node that the request was sent to.
    #[serde(borrow, default)]
    pub node: Cow<'a, str>,
    /// The client that sent the request.
    #[serde(borrow, default)]
    pub client: Cow<'a, str>,
    /// The incarnation of the node. Only invocations have one.
    pub incarnation: Option<u32>,
    /// `true` if the value is null because it exceeded the journal's size limit.
    #[serde(default)]
    pub value_omitted: bool,
    /// The kind and description of the error, if the operation did not succeed.
    #[serde(borrow)]
    pub error: Option<(Cow<'a, str>, Cow<'a, str>)>,
    /// `true` if the operation is a read of the recovery phase.
    #[serde(default)]
    pub recovery: bool,
    /// `true` if the operation belongs to the progress phase.
    #[serde(default)]
    pub progress: bool,
    /// The name of the fault that a nemesis event starts or ends.
    #[serde(borrow)]
    pub fault: Option<Cow<'a, str>>,
}

impl<'a> HistoryLine<'a> {
    /// Parses a line, with or without its newline. Returns `None` if it is malformed or truncated.
    #[must_use]
    pub fn parse(line: &'a [u8]) -> Option<HistoryLine<'a>> {
        serde_json::from_str(str::from_utf8(line).ok()?).ok()
    }

    /// Returns the value of a nemesis event: a short description of the fault, such as `kill n0`.
    #[must_use]
    pub fn summary(&self) -> String {
        let value = self.value.get();
        serde_json::from_str(value).unwrap_or_else(|_| value.to_owned())
    }
}
