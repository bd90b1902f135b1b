//! What a node writes to stderr: appended to its log, its end kept as evidence.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use swelkie_protocol::text::uncoloured;

use super::last_words::{last_words, shorten};
use super::panics::PanicFinder;

/// How much of it is kept at least, for evidence.
const TAIL: usize = 32 << 10;
/// How long a log may get; a node in a loop must not fill the disk.
const LONGEST: u64 = 256 << 20;
/// A line handed to the hook is not longer than this.
const LONGEST_LINE: usize = 64 * 1024;

/// One node's stderr, over all its lives.
pub(crate) struct StderrLog {
    path: PathBuf,
    /// How many more bytes the file takes.
    room: u64,
    tail: Vec<u8>,
    panic: PanicFinder,
    /// The line under way, for the hook.
    line: Vec<u8>,
}

impl StderrLog {
    /// A log at this path, empty; no file unless it is `kept`.
    pub(crate) fn create(path: PathBuf, kept: bool) -> io::Result<StderrLog> {
        if kept {
            File::create(&path)?;
        }
        Ok(StderrLog {
            path,
            room: if kept { LONGEST } else { 0 },
            tail: Vec::new(),
            panic: PanicFinder::default(),
            line: Vec::new(),
        })
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// The node starts anew: the evidence is that life's alone.
    pub(crate) fn begin_life(&mut self) {
        self.tail.clear();
        self.panic = PanicFinder::default();
    }

    /// Appends to the log. The file is opened for each chunk: a thousand
    /// logs held open would be a thousand descriptors.
    pub(crate) fn write(&mut self, chunk: &[u8]) -> io::Result<()> {
        self.panic.feed(chunk);
        self.tail.extend_from_slice(chunk);
        // To move it for each chunk would cost more than to read the chunk.
        if self.tail.len() > 2 * TAIL {
            shorten(&mut self.tail, TAIL);
        }
        if self.room == 0 {
            return Ok(());
        }
        let mut file = OpenOptions::new().append(true).open(&self.path)?;
        file.write_all(chunk)?;
        self.room = self.room.saturating_sub(chunk.len() as u64);
        if self.room == 0 {
            file.write_all(b"\n[swelkie: the log ends here, it is 256 MiB long]\n")?;
        }
        Ok(())
    }

    /// Calls `hook` with each line that the chunk completes.
    pub(crate) fn lines(&mut self, chunk: &[u8], hook: &mut dyn FnMut(&[u8])) {
        for piece in chunk.split_inclusive(|&byte| byte == b'\n') {
            self.line.extend_from_slice(piece);
            if self.line.last() == Some(&b'\n') {
                self.line.pop();
                hook(&self.line);
                self.line.clear();
            } else if self.line.len() > LONGEST_LINE {
                hook(&self.line);
                self.line.clear();
            }
        }
    }

    /// The life ended: the last line may lack its newline.
    pub(crate) fn end_line(&mut self, hook: &mut dyn FnMut(&[u8])) {
        if !self.line.is_empty() {
            hook(&self.line);
            self.line.clear();
        }
    }

    /// Returns the first panic or stack trace of this incarnation.
    pub(crate) fn first_panic(&self) -> Option<String> {
        self.panic.excerpt()
    }

    /// What this life said in the end, in a few lines.
    pub(crate) fn last_words(&self) -> String {
        last_words(&uncoloured(&String::from_utf8_lossy(&self.tail)))
    }
}
