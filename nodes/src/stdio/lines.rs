//! A line splitter that does not copy its lines.

use std::io::{self, ErrorKind, Read};

/// The initial size of the buffer. It grows if a line is longer.
const INITIAL_CAPACITY: usize = 256 << 10;

/// A buffer of input that yields complete lines.
///
/// ```text
///   0        start       scanned             end       len
///   │ consumed │ no newline │ not searched yet │  free   │
/// ```
pub(super) struct Lines {
    buffer: Vec<u8>,
    start: usize,
    /// The end of the range after `start` that is known to contain no newline.
    scanned: usize,
    end: usize,
}

impl Lines {
    pub(super) fn new() -> Lines {
        Lines {
            buffer: vec![0; INITIAL_CAPACITY],
            start: 0,
            scanned: 0,
            end: 0,
        }
    }

    /// Performs one read. Returns `false` at the end of the input.
    pub(super) fn fill(&mut self, input: &mut impl Read) -> io::Result<bool> {
        // Move the partial line to the front, and grow the buffer if that line fills it.
        self.buffer.copy_within(self.start..self.end, 0);
        self.end -= self.start;
        self.scanned -= self.start;
        self.start = 0;
        if self.end == self.buffer.len() {
            self.buffer.resize(self.end * 2, 0);
        }

        match input.read(&mut self.buffer[self.end..]) {
            Ok(read) => {
                self.end += read;
                Ok(read > 0)
            }
            // Nothing was read, but the input is still open, so the caller tries again.
            Err(error) if error.kind() == ErrorKind::Interrupted => Ok(true),
            Err(error) => Err(error),
        }
    }

    /// Returns the next complete line, without its newline.
    pub(super) fn next(&mut self) -> Option<&[u8]> {
        let Some(offset) = memchr::memchr(b'\n', &self.buffer[self.scanned..self.end]) else {
            self.scanned = self.end;
            return None;
        };

        let line = self.start..self.scanned + offset;
        self.start = line.end + 1;
        self.scanned = self.start;
        Some(&self.buffer[line])
    }

    /// Returns the remaining bytes, which have no newline, if there are any.
    pub(super) fn rest(&self) -> Option<&[u8]> {
        let rest = &self.buffer[self.start..self.end];
        (!rest.is_empty()).then_some(rest)
    }
}
