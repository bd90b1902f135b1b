//! A streaming parser for the message journal, `messages.jsonl`.
//!
//! ```text
//!   {"event":"send","id":12,"src":"n0","dest":"n1","body":{…}}  ─► InFlight::send(12, state)
//!   {"event":"deliver","id":12}                                 ─► InFlight::update ─► state
//! ```
//!
//! A `send` record contains the endpoints and the body. Deliveries, drops and duplicates refer to
//! it by id. Callers keep the state that they need in an [`InFlight`] map, so memory use depends
//! on the number of messages in flight and not on the size of the file. The last line may be
//! truncated, in which case it has no record.

mod in_flight;

use std::io::{self, BufRead};

pub use in_flight::InFlight;
pub use swelkie_engine::journal::{MessageEvent, Record, SentMessage};

/// A reader that yields the lines of a journal.
pub struct Lines<R> {
    source: R,
    text: Vec<u8>,
    end: u64,
}

/// One line of a journal.
#[derive(Clone, Copy, Debug)]
pub struct Line<'a> {
    /// The byte offset of the line, relative to where reading started.
    pub offset: u64,
    /// The bytes of the line, including the newline unless the line is truncated.
    pub text: &'a [u8],
}

impl<R: BufRead> Lines<R> {
    /// Creates a reader that starts at the current position of `source`.
    pub fn new(source: R) -> Lines<R> {
        Lines {
            source,
            text: Vec::new(),
            end: 0,
        }
    }

    /// Returns the next line, or `None` at the end of the journal.
    ///
    /// # Errors
    /// Returns an error if the source cannot be read.
    pub fn read(&mut self) -> io::Result<Option<Line<'_>>> {
        self.text.clear();
        let offset = self.end;
        self.end += self.source.read_until(b'\n', &mut self.text)? as u64;
        if self.text.is_empty() {
            return Ok(None);
        }
        let text = &self.text;
        Ok(Some(Line { offset, text }))
    }
}

impl<'a> Line<'a> {
    /// Parses the line. Returns `None` if it is not a valid record.
    #[must_use]
    pub fn record(&self) -> Option<Record<'a>> {
        Record::parse(self.text)
    }

    /// Returns the offset in the journal of `part`, which must be a slice of this line.
    pub(crate) fn offset_of(&self, part: &[u8]) -> u64 {
        self.offset + (part.as_ptr().addr() - self.text.as_ptr().addr()) as u64
    }

    /// Returns `true` if the line lacks its newline, which only the last line can.
    #[must_use]
    pub fn is_truncated(&self) -> bool {
        !self.text.ends_with(b"\n")
    }
}
