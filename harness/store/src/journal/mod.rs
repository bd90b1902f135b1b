//! `messages.jsonl`, read back: its one reader, and what is in flight.
//!
//! ```text
//!   {"event":"send","id":12,"src":"n0","dest":"n1","body":{…}}  ─► InFlight::send(12, what you remember)
//!   {"event":"deliver","id":12}                                 ─► InFlight::follow ─► what you remembered
//! ```
//!
//! Only a send says who and what; deliveries, drops and duplicates refer to it by number.
//! Whoever reads remembers of a send what it needs, and memory goes with the messages in
//! flight, not with the file. A last line may be torn: it has no record.

mod in_flight;
mod orders;
mod record;

use std::io::{self, BufRead};

pub use in_flight::InFlight;
pub use orders::Orders;
pub use record::{Event, Record, SentMessage};

/// The lines of a journal, in order.
pub struct Lines<R> {
    source: R,
    text: Vec<u8>,
    end: u64,
}

/// One of them.
#[derive(Clone, Copy, Debug)]
pub struct Line<'a> {
    /// Where it begins, in bytes from where reading began.
    pub begin: u64,
    /// Its bytes; the newline too, unless it is torn.
    pub text: &'a [u8],
}

impl<R: BufRead> Lines<R> {
    /// Reads from where the source stands.
    pub fn new(source: R) -> Lines<R> {
        Lines {
            source,
            text: Vec::new(),
            end: 0,
        }
    }

    /// The next line; none at the end.
    ///
    /// # Errors
    /// What reading gives.
    pub fn read(&mut self) -> io::Result<Option<Line<'_>>> {
        self.text.clear();
        let begin = self.end;
        self.end += self.source.read_until(b'\n', &mut self.text)? as u64;
        let text = &self.text;
        Ok((!text.is_empty()).then_some(Line { begin, text }))
    }
}

impl<'a> Line<'a> {
    /// What it says; none if it is no record.
    #[must_use]
    pub fn record(&self) -> Option<Record<'a>> {
        Record::parse(self.text)
    }

    /// Whether it is the last one and was not written to its end.
    #[must_use]
    pub fn is_torn(&self) -> bool {
        !self.text.ends_with(b"\n")
    }
}
