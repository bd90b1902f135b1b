//! A line of `history.jsonl`, as whoever reads one sees it.

use std::borrow::Cow;

use serde::Deserialize;
use serde_json::value::RawValue;
use swelkie_checkers::Nanos;

/// What a client or the nemesis did.
#[derive(Deserialize)]
pub struct HistoryLine<'a> {
    /// Since the start of the run.
    pub time: Nanos,
    /// A number, or `"nemesis"`.
    #[serde(borrow)]
    pub process: &'a RawValue,
    /// `invoke`, `ok`, `fail` or `info`.
    #[serde(borrow, rename = "type")]
    pub kind: Cow<'a, str>,
    /// The operation: `broadcast`, `read`, …
    #[serde(borrow)]
    pub f: Cow<'a, str>,
    /// Its argument, or what it returned.
    #[serde(borrow)]
    pub value: &'a RawValue,
    /// The operation's number; the nemesis has none.
    pub op: Option<u64>,
    /// The node it was meant for.
    #[serde(borrow, default)]
    pub node: Cow<'a, str>,
    /// Who asked.
    #[serde(borrow, default)]
    pub client: Cow<'a, str>,
    /// Why it did not end ok: a word, and the rest of the story.
    #[serde(borrow)]
    pub error: Option<(Cow<'a, str>, Cow<'a, str>)>,
    /// Whether it is a final read.
    #[serde(default)]
    pub recovery: bool,
    /// Which fault begins or ends.
    #[serde(borrow)]
    pub fault: Option<Cow<'a, str>>,
}

impl<'a> HistoryLine<'a> {
    /// Reads a line, with or without its end; none if it is none of ours, or torn.
    #[must_use]
    pub fn parse(line: &'a [u8]) -> Option<HistoryLine<'a>> {
        serde_json::from_str(str::from_utf8(line).ok()?).ok()
    }

    /// What a fault does and where, in few words.
    #[must_use]
    pub fn summary(&self) -> String {
        let value = self.value.get();
        serde_json::from_str(value).unwrap_or_else(|_| value.to_owned())
    }
}
