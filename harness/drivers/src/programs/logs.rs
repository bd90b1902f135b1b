//! Turns a node's logs into inputs for the engine. The logs are its stderr, and the file to which
//! an Antithesis SDK writes the node's assertions.

use std::sync::LazyLock;

use bytes::Bytes;
use memchr::memmem::Finder;
use swelkie_engine::{ASSERTION_MARKERS, DataRace, IncarnationId, Input, LoggedPanic, Observation};

use super::lines::{Fragment, LineReader, Lines};
use super::panics::DeathFinder;
use super::races::RaceFinder;

/// The maximum length of a line in bytes. Only the start of a longer line is kept.
const MAX_LINE_LEN: usize = 8 << 20;

static MARKERS: LazyLock<[Finder; 2]> = LazyLock::new(|| ASSERTION_MARKERS.map(Finder::new));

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
    deaths: DeathFinder,
    races: RaceFinder,
    /// `true` if the current incomplete line was already there when the shutdown began.
    spans_shutdown: bool,
}

/// The lines that one chunk of a stream completed.
pub(crate) struct LogBatch {
    stream: Stream,
    lines: Lines,
    /// The report of a thread's death, if the lines have started or extended it.
    death: Option<LoggedPanic>,
    races: Vec<DataRace>,
    /// `true` if the first line began before the shutdown, and was completed during it.
    first_spans_shutdown: bool,
}

impl LogLines {
    pub(super) fn new(stream: Stream) -> LogLines {
        let reader = LineReader::new(MAX_LINE_LEN);
        LogLines {
            stream,
            reader,
            deaths: DeathFinder::default(),
            races: RaceFinder::default(),
            spans_shutdown: false,
        }
    }

    /// Records that the shutdown begins, possibly in the middle of a line.
    pub(super) fn begin_shutdown(&mut self) {
        self.spans_shutdown = self.reader.is_mid_line();
    }

    /// Consumes the next chunk of the stream.
    pub(super) fn feed(&mut self, chunk: &[u8]) -> LogBatch {
        let first_spans_shutdown = self.spans_shutdown;
        if self.spans_shutdown && chunk.contains(&b'\n') {
            self.spans_shutdown = false;
        }

        let lines = self.reader.feed(chunk);
        LogBatch {
            stream: self.stream,
            death: self.deaths.feed(lines.text()),
            races: self.races.feed(lines.text()),
            lines,
            first_spans_shutdown,
        }
    }

    /// Completes the last line of an incarnation, if that line lacks a newline.
    pub(super) fn finish(&mut self) -> LogBatch {
        let is_mid_line = self.reader.is_mid_line();
        let mut batch = self.feed(if is_mid_line { b"\n" } else { b"" });
        batch.races.extend(self.races.finish());
        self.deaths = DeathFinder::default();
        batch
    }
}

impl LogBatch {
    /// Returns the inputs for a dead thread, for data races and for the lines that may be assertions,
    /// or for every line if `all` is set.
    pub(crate) fn inputs(self, id: IncarnationId, all: bool) -> Vec<Input> {
        let mut inputs = Vec::new();
        if let Some(report) = self.death {
            inputs.push(Input::Observation(
                id,
                Observation::ThreadDied(Box::new(report)),
            ));
        }
        for race in self.races {
            inputs.push(Input::Observation(
                id,
                Observation::DataRace(Box::new(race)),
            ));
        }

        // Most batches hold no assertion, and need not be split into lines.
        if !all && !has_marker(self.lines.text()) && !self.lines.starts_with_overlong() {
            return inputs;
        }

        for (index, line) in self.lines.enumerate() {
            match line {
                // Report a truncated line that may be JSON as a possibly lost assertion, because
                // its `assert` key may be in the discarded part. Colors or a logger's prefix may
                // precede the `{`.
                Err(fragment) if fragment.prefix.contains(&b'{') => inputs.push(lost_line(id)),
                Ok(text) | Err(Fragment { prefix: text, .. }) => {
                    if all || has_marker(&text) {
                        let spans_shutdown = index == 0 && self.first_spans_shutdown;
                        inputs.push(self.stream.input(id, text, spans_shutdown));
                    }
                }
            }
        }
        inputs
    }
}

impl Stream {
    fn input(self, id: IncarnationId, line: Bytes, spans_shutdown: bool) -> Input {
        let observation = match self {
            Stream::Stderr => Observation::Log {
                line,
                spans_shutdown,
            },
            Stream::Antithesis => Observation::AntithesisRecord(line),
        };
        Input::Observation(id, observation)
    }
}

/// Returns `true` if `text` may contain an assertion.
pub(super) fn has_marker(text: &[u8]) -> bool {
    MARKERS.iter().any(|marker| marker.find(text).is_some())
}

/// Returns the input that reports a JSON line which is too long to be checked.
fn lost_line(id: IncarnationId) -> Input {
    let limit = MAX_LINE_LEN >> 20;
    let reason = format!("logged a JSON line of more than {limit} MiB, which may be an assertion");
    Input::Observation(id, Observation::AssertionsLost(reason))
}
