//! The files that are appended to during a run.

use std::fs::File;
use std::io::{self, Write as _};
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;

use swelkie_engine::Omitted;
use swelkie_engine::journal::Batch;
use swelkie_protocol::Time;

use super::files::{create_dirs, create_file, path_error};
use super::run_path::RunPath;
use crate::journal::{MessageEvent, Record};
use crate::layout::{EVENTS, HISTORY, MESSAGES};
use crate::regular_file;

/// The reserve: the number of bytes to leave free on the disk, capped at a sixteenth of its size.
const DISK_RESERVE: u64 = 16 << 20;

/// The number of bytes that are searched for the start of a line when the journal is truncated.
const LINE_SEARCH_LEN: u64 = 1 << 20;

/// The open history, message journal and event log of a run.
pub(super) struct Streams {
    pub directory: PathBuf,
    history: File,
    messages: File,
    events: File,
}

impl Streams {
    /// Creates the run's directory and its empty streams.
    pub(super) fn create(path: &RunPath) -> io::Result<Streams> {
        let directory = path.create()?;
        create_dirs(&directory.join("nodes"))?;

        let history = create_file(&directory.join(HISTORY))?;
        // The lock marks the run as in progress, and is released however this process exits. Errors
        // are ignored because some file systems do not support locks.
        let _ = history.try_lock();

        let messages = create_file(&directory.join(MESSAGES))?;
        let events = create_file(&directory.join(EVENTS))?;
        Ok(Streams {
            directory,
            history,
            messages,
            events,
        })
    }

    pub(super) fn append(&mut self, batch: &Batch) -> io::Result<()> {
        check_free_space(&self.history, batch.size())
            .map_err(|error| self.write_error(MESSAGES, &error))?;
        self.history
            .write_all(&batch.history)
            .map_err(|error| self.write_error(HISTORY, &error))?;
        self.messages
            .write_all(&batch.messages)
            .map_err(|error| self.write_error(MESSAGES, &error))?;
        self.events
            .write_all(&batch.events)
            .map_err(|error| self.write_error(EVENTS, &error))
    }

    fn write_error(&self, name: &str, error: &io::Error) -> io::Error {
        path_error("write", &self.directory.join(name), error)
    }

    /// Frees disk space by replacing the end of the journal with an `omit` record.
    pub(super) fn truncate_journal(&self, now: Time) -> io::Result<()> {
        // Truncate the event log too, because the nodes' log lines may be what has filled the disk.
        truncate(&self.open_for_editing(EVENTS)?)?;
        let file = self.open_for_editing(MESSAGES)?;
        let end = truncate(&file)?;

        let record = Record {
            time: now.nanos(),
            id: 0,
            event: MessageEvent::Omit(Omitted::Everything),
        };
        let mut line = Vec::new();
        record.write(&mut line);
        file.write_all_at(&line, end)
    }

    fn open_for_editing(&self, name: &str) -> io::Result<File> {
        let path = self.directory.join(name);
        regular_file::open_with(File::options().read(true).write(true), &path)
    }
}

/// Checks that the disk has room for appending `bytes` to `file`. If our records filled the disk, a
/// node could fail to write its own files, and would appear to be buggy.
///
/// # Errors
/// Returns an error unless a reserve would remain free: 16 MiB, or a sixteenth of a small disk.
pub fn check_free_space(file: &File, bytes: usize) -> io::Result<()> {
    let disk = rustix::fs::fstatvfs(file)?;
    let size = disk.f_blocks * disk.f_frsize;
    let free = disk.f_bavail * disk.f_frsize;
    let reserve = DISK_RESERVE.min(size / 16);

    // Some file systems report a size of zero.
    if disk.f_blocks > 0 && free < reserve + bytes as u64 {
        return Err(io::Error::other("the disk is full"));
    }
    Ok(())
}

/// Removes the last lines of a file, up to the reserve or half of the file. Returns the new length.
fn truncate(file: &File) -> io::Result<u64> {
    let length = file.metadata()?.len();
    let freed = DISK_RESERVE.min(length / 2);
    let end = start_of_line(file, length - freed)?;
    file.set_len(end)?;
    Ok(end)
}

/// Returns the offset at which the line that contains `offset` starts. If that is more than
/// [`LINE_SEARCH_LEN`] bytes back, returns the offset at which the search ended.
fn start_of_line(file: &File, offset: u64) -> io::Result<u64> {
    let search_start = offset.saturating_sub(LINE_SEARCH_LEN);
    let mut preceding = vec![0; (offset - search_start) as usize];
    file.read_exact_at(&mut preceding, search_start)?;

    let newline = preceding.iter().rposition(|&byte| byte == b'\n');
    Ok(search_start + newline.map_or(0, |index| index as u64 + 1))
}
