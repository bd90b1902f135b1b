//! The reader of the message journal, `messages.jsonl`.
//!
//! ```text
//!   {"event":"send","id":12,"src":"n0","dest":"n1","body":{…}}  ─► Observer::on_send ─► state
//!   {"event":"deliver","id":12}                                 ─► Observer::on_deliver(state)
//! ```
//!
//! A `send` record contains the endpoints and the body. Deliveries, drops and duplicates refer to
//! it by id. [`read`] keeps the state that an [`Observer`] needs of each message, so memory use
//! depends on the number of messages in flight and not on the size of the file. A truncated last
//! line is skipped.

mod reader;

use std::io::{self, BufRead};

pub use reader::{Observer, Pass, Reader, Stamp, read};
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

impl Line<'_> {
    /// Returns the offset in the journal of `part`, which must be a slice of this line.
    pub(crate) fn offset_of(&self, part: &[u8]) -> u64 {
        self.offset + (part.as_ptr().addr() - self.text.as_ptr().addr()) as u64
    }

    /// Returns `true` if the line lacks its newline, which only the last line can.
    fn is_truncated(&self) -> bool {
        !self.text.ends_with(b"\n")
    }
}
