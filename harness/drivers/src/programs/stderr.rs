//! Logs a node's stderr to a file, and keeps its tail in memory for crash reports.

use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use memchr::memrchr;
use swelkie_engine::journal::MAX_LOG_SIZE;
use swelkie_engine::{Exit, ExitReport, LoggedPanic};
use swelkie_protocol::Time;
use swelkie_protocol::text::strip_colors;
use swelkie_store::regular_file;
use swelkie_store::store::check_free_space;

use super::crash::{self, Activity};
use super::excerpt::{excerpt, truncate_log, without_passing_assertions};
use super::logs::{LogBatch, LogLines, Stream};
use super::panics::PanicFinder;
use super::secrets::Redactor;

/// The minimum number of trailing bytes kept in memory.
const TAIL_LEN: usize = 32 << 10;

/// The stderr of one node, across all of its incarnations.
pub(crate) struct StderrLog {
    path: PathBuf,
    /// The number of bytes that may still be written to the file.
    remaining: u64,
    tail: Vec<u8>,
    panic: PanicFinder,
    lines: LogLines,
    activity: Activity,
    /// The filters of [`StderrLog::write`] and [`StderrLog::lines`]. Each has its own, because a
    /// simulation writes several chunks before it asks for their lines.
    file_redactor: Redactor,
    line_redactor: Redactor,
}

impl StderrLog {
    /// Creates an empty log file.
    pub(crate) fn create(path: PathBuf) -> io::Result<StderrLog> {
        File::create(&path)?;
        Ok(StderrLog {
            path,
            remaining: MAX_LOG_SIZE,
            ..StderrLog::in_memory()
        })
    }

    /// Creates a log without a file.
    pub(crate) fn in_memory() -> StderrLog {
        StderrLog {
            path: PathBuf::new(),
            remaining: 0,
            tail: Vec::new(),
            panic: PanicFinder::default(),
            lines: LogLines::new(Stream::Stderr),
            activity: Activity::default(),
            file_redactor: Redactor::default(),
            line_redactor: Redactor::default(),
        }
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Discards the tail and panic of the previous incarnation, which may have died in the middle of
    /// a secret.
    pub(crate) fn start_incarnation(&mut self) {
        self.tail.clear();
        self.panic = PanicFinder::default();
        self.file_redactor = Redactor::default();
        self.line_redactor = Redactor::default();
    }

    /// Appends a chunk to the log. The file is reopened for each chunk, so that a large cluster
    /// does not need one more file descriptor per node.
    pub(crate) fn write(&mut self, chunk: &[u8]) -> io::Result<()> {
        let chunk = &*self.file_redactor.redact(chunk);
        self.panic.feed(chunk);
        self.tail.extend_from_slice(chunk);
        // Truncating after every chunk would cost more than reading the chunk.
        if self.tail.len() > 2 * TAIL_LEN {
            // Remove passing assertions first, so that they cannot push the reason for a crash out
            // of the tail.
            self.tail = without_passing_assertions(&self.tail);
            truncate_log(&mut self.tail, TAIL_LEN);
        }

        if self.remaining == 0 {
            return Ok(());
        }
        let mut file = regular_file::open_with(File::options().append(true), &self.path)?;
        if let Err(error) = check_free_space(&file, chunk.len()) {
            self.remaining = 0;
            writeln!(file, "\n[swelkie: log truncated: {error}]")?;
            return Err(error);
        }
        file.write_all(chunk)?;
        self.remaining = self.remaining.saturating_sub(chunk.len() as u64);
        if self.remaining == 0 {
            file.write_all(b"\n[swelkie: log truncated at 256 MiB]\n")?;
        }
        Ok(())
    }

    /// Returns the lines that a chunk completes, whether or not the log file is full.
    pub(crate) fn lines(&mut self, now: Time, chunk: &[u8]) -> LogBatch {
        self.activity.record_log(now, chunk);
        self.lines.feed(&self.line_redactor.redact(chunk))
    }

    /// Records that the node has sent something. This suggests that it has carried on after the
    /// errors that it has logged, so that they do not explain a later exit.
    pub(crate) fn record_send(&mut self, now: Time) {
        self.activity.record_send(now);
    }

    /// Records that the test is over, so that a line which the node has already begun is not taken
    /// for one from after the test.
    pub(crate) fn begin_shutdown(&mut self) {
        self.lines.begin_shutdown();
    }

    /// Returns the last line of an incarnation, if that line lacks a newline.
    pub(crate) fn last_line(&mut self) -> LogBatch {
        self.lines.finish()
    }

    /// Returns the last complete line that says something. The frames of a stack trace and a closing
    /// bracket do not, so they are returned only if no recent line does.
    pub(crate) fn last_written_line(&self) -> &[u8] {
        const MAX_SKIPPED_LINES: usize = 64;

        let end = memrchr(b'\n', &self.tail).unwrap_or(self.tail.len());
        let mut lines = self.tail[..end].rsplit(|&byte| byte == b'\n');
        let message = lines.clone().take(MAX_SKIPPED_LINES).find(|line| {
            !line.first().is_some_and(u8::is_ascii_whitespace)
                && line.iter().any(u8::is_ascii_alphanumeric)
        });
        message.or(lines.next()).unwrap_or_default()
    }

    /// Returns the first panic or stack trace of this incarnation.
    pub(crate) fn first_panic(&self) -> Option<LoggedPanic> {
        self.panic.panic()
    }

    /// Returns an excerpt of the end of this incarnation's stderr.
    pub(crate) fn tail_excerpt(&self) -> String {
        excerpt(&self.tail_text())
    }

    /// Returns `true` if this incarnation's stderr ends in a stack trace.
    pub(crate) fn ends_in_trace(&self) -> bool {
        crash::ends_in_trace(&self.tail_text())
    }

    /// Returns the report of this incarnation's exit with `status`.
    pub(crate) fn exit_report(&self, now: Time, status: Exit) -> Box<ExitReport> {
        crash::report(status, &self.tail_text(), self.activity.last_line(now))
    }

    fn tail_text(&self) -> String {
        let tail = without_passing_assertions(&self.tail);
        strip_colors(&String::from_utf8_lossy(&tail))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_written_line_is_the_message_of_a_stack_trace() {
        let mut log = StderrLog::in_memory();
        log.write(b"started\nError: oops\n    at run (node.js:3) {\n}\nErr")
            .unwrap();
        assert_eq!(log.last_written_line(), b"Error: oops");
    }
}
