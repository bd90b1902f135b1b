//! Turns the output of a node other than stdout into inputs for the engine.

use std::sync::LazyLock;

use bytes::Bytes;
use memchr::memmem::Finder;
use swelkie_engine::{ASSERTION_MARKER, Input};

use super::lines::{Fragment, LineReader, Split};
use crate::supervisor::IncarnationId;

/// The maximum length of a line in bytes. Only the start of a longer line is kept.
const MAX_LINE_LEN: usize = 8 << 20;

static MARKER: LazyLock<Finder> = LazyLock::new(|| Finder::new(ASSERTION_MARKER));

/// A stream in which a node can report assertions.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Stream {
    Stderr,
    Antithesis,
}

/// The line buffer of one stream.
pub(super) struct LogLines {
    stream: Stream,
    reader: LineReader,
}

/// The lines that one chunk of a stream completed.
pub(crate) struct LogBatch {
    stream: Stream,
    overlong: Option<Fragment>,
    lines: Split,
    /// `false` if none of `lines` can be an assertion.
    has_marker: bool,
}

impl LogLines {
    pub(super) fn new(stream: Stream) -> LogLines {
        let reader = LineReader::new(MAX_LINE_LEN);
        LogLines { stream, reader }
    }

    /// Consumes the next chunk of the stream.
    pub(super) fn feed(&mut self, chunk: &[u8]) -> LogBatch {
        let completed = self.reader.feed(chunk);
        LogBatch {
            stream: self.stream,
            overlong: completed.overlong,
            has_marker: MARKER.find(&completed.lines).is_some(),
            lines: self.reader.split(completed.lines),
        }
    }

    /// Completes the last line of an incarnation, if that line lacks a newline.
    pub(super) fn finish(&mut self) -> LogBatch {
        let is_mid_line = self.reader.is_mid_line();
        self.feed(if is_mid_line { b"\n" } else { b"" })
    }
}

impl LogBatch {
    fn results(&self) -> impl Iterator<Item = Result<Bytes, Fragment>> + use<> {
        let overlong = self.overlong.clone().map(Err);
        overlong.into_iter().chain(self.lines.clone())
    }

    /// Returns every line without its newline, or its start if it is too long.
    pub(crate) fn lines(&self) -> impl Iterator<Item = Bytes> {
        (self.results()).map(|line| line.unwrap_or_else(|fragment| fragment.prefix))
    }

    /// Returns the inputs for the lines that may be assertions, or for every line if `all` is set.
    pub(crate) fn inputs(self, id: IncarnationId, all: bool) -> impl Iterator<Item = Input> {
        let IncarnationId { node, incarnation } = id;
        let is_needed = all || self.has_marker || self.overlong.is_some();
        let results = is_needed.then(|| self.results()).into_iter().flatten();
        results.filter_map(move |line| {
            let line = match line {
                Ok(line) => line,
                // The `assert` key may be in the part of the line that was discarded. Colors
                // or a logger's prefix may precede the object.
                Err(Fragment { prefix, .. }) if prefix.contains(&b'{') => {
                    let limit = MAX_LINE_LEN >> 20;
                    return Some(Input::AssertionsLost {
                        node,
                        incarnation,
                        reason: format!(
                            "logged a JSON line of more than {limit} MiB, which may be an assertion"
                        ),
                    });
                }
                Err(fragment) => fragment.prefix,
            };
            (all || MARKER.find(&line).is_some()).then(|| match self.stream {
                Stream::Stderr => Input::Log {
                    node,
                    incarnation,
                    line,
                },
                Stream::Antithesis => Input::AntithesisRecord {
                    node,
                    incarnation,
                    line,
                },
            })
        })
    }
}
