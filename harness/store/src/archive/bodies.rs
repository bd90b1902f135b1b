//! Buffered reading of message bodies.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;

use super::messages::{Messages, Row};

/// A reader of message bodies that buffers 1 MiB of the journal at a time.
///
/// Optimized for reading most bodies in row order. Any other order works, but is slow.
pub struct Bodies<'a> {
    file: Option<&'a File>,
    buffer: Vec<u8>,
    /// The file offset of the start of the buffer.
    buffer_start: u64,
    /// A separate buffer for duplicated messages. A duplicate shares the body of its original,
    /// which may be much earlier in the file.
    duplicate: Vec<u8>,
}

const BUFFER_SIZE: usize = 1 << 20;

impl Messages {
    /// Returns a buffered reader, which is faster than [`Messages::body`] for reading many bodies.
    #[must_use]
    pub fn bodies(&self) -> Bodies<'_> {
        Bodies {
            file: self.file.as_ref(),
            buffer: Vec::new(),
            buffer_start: 0,
            duplicate: Vec::new(),
        }
    }
}

impl Bodies<'_> {
    /// Returns the body of a message as JSON text, or `None` if the body was not recorded.
    ///
    /// # Errors
    /// Returns an error if the journal cannot be read or has been truncated.
    pub fn get(&mut self, row: &Row) -> io::Result<Option<&[u8]>> {
        let (Some(file), Some(offset)) = (self.file, row.body_offset) else {
            return Ok(None);
        };
        let size = row.size as usize;

        // The body of a duplicate may lie far back, so reading it must not move the main buffer.
        if row.is_duplicate {
            self.duplicate.resize(size, 0);
            file.read_exact_at(&mut self.duplicate, offset)?;
            return Ok(Some(&self.duplicate));
        }

        let buffer_end = self.buffer_start + self.buffer.len() as u64;
        if offset < self.buffer_start || offset + size as u64 > buffer_end {
            self.fill(file, offset, BUFFER_SIZE.max(size))?;
        }

        let start = (offset - self.buffer_start) as usize;
        match self.buffer.get(start..start + size) {
            Some(body) => Ok(Some(body)),
            None => Err(io::ErrorKind::UnexpectedEof.into()),
        }
    }

    /// Replaces the buffer with `size` bytes from `offset`, or with fewer at the end of the file.
    fn fill(&mut self, file: &File, offset: u64, size: usize) -> io::Result<()> {
        self.buffer.resize(size, 0);
        let mut filled = 0;
        while filled < size {
            match file.read_at(&mut self.buffer[filled..], offset + filled as u64) {
                Ok(0) => break,
                Ok(count) => filled += count,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        self.buffer.truncate(filled);
        self.buffer_start = offset;
        Ok(())
    }
}
