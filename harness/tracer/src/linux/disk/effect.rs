//! The effects of system calls on a data directory.

use std::path::PathBuf;

use swelkie_protocol::CrashPoint;

use crate::UnmodeledStorage;

/// The way in which the tracer handles a call on a file.
#[derive(Clone)]
pub(crate) enum Handling {
    /// The call takes virtual time, and is a crash point.
    Delay(DelayedCall),
    /// The call runs immediately. The disk only records its effect.
    Observe(DiskEffect),
}

/// A call that takes virtual time.
#[derive(Clone)]
pub(crate) struct DelayedCall {
    pub(crate) kind: CrashPoint,
    /// The affected file, relative to the data directory.
    pub(crate) path: PathBuf,
    pub(crate) effect: DiskEffect,
}

/// The effect of a call on the data directory. Paths lead to the tracee's files through procfs.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum DiskEffect {
    /// Creates, renames or removes a directory entry, or changes the attributes of one.
    Entries,
    /// Opens a file for writing, which may create it.
    Open(OpenKind),
    /// Sets the length of a file.
    Resize(PathBuf),
    /// Changes a file, and makes it durable in the same step.
    DurableChange(PathBuf),
    /// Writes to a file descriptor, and then syncs it if `syncs` is set.
    Write { fd: i32, syncs: bool },
    /// Syncs these files or directories.
    Sync(Vec<PathBuf>),
    /// Syncs the whole file system.
    SyncAll,
    /// Has an effect that the disk cannot record.
    Unmodeled(UnmodeledStorage),
}

/// The effect of opening a file for writing, apart from creating it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum OpenKind {
    Plain,
    /// `O_TRUNC` on a file that may have contents.
    Truncate,
    /// `O_TMPFILE`.
    Unnamed,
}
