//! The effects of system calls on a data directory.

use std::path::PathBuf;

use swelkie_protocol::{CallPhase, CrashPoint};

use crate::system::calls::call::ThreadId;
use crate::{DiskEvent, DiskFailure, UnmodeledStorage};

/// The way in which the tracer handles a call on a file.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Handling {
    /// The call takes virtual time, and a fault can crash the node at it.
    Delay(DelayedCall),
    /// The call runs immediately. The disk only records its effect.
    Observe(DiskEffect),
}

/// A call that takes virtual time.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct DelayedCall {
    pub(crate) kind: CrashPoint,
    /// The affected file, relative to the data directory.
    pub(crate) path: PathBuf,
    /// The new name, for a rename within the data directory.
    pub(crate) new_path: Option<PathBuf>,
    pub(crate) effect: DiskEffect,
    /// The failure that the tracer's caller has requested.
    pub(crate) failure: Option<DiskFailure>,
    /// The way in which the arguments were changed for a short write.
    pub(crate) cut: Option<Cut>,
}

impl DelayedCall {
    pub(crate) fn new(kind: CrashPoint, path: PathBuf, effect: DiskEffect) -> DelayedCall {
        DelayedCall {
            kind,
            path,
            new_path: None,
            effect,
            failure: None,
            cut: None,
        }
    }
}

/// The change of a write's arguments that makes the write short.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Cut {
    /// The number of bytes that the write may transfer.
    pub(crate) limit: u64,
    /// The address and the original value of an `iov_len`, which must be restored after the call.
    pub(crate) patched: Option<(u64, u64)>,
}

/// The disk calls of a node that the tracer's caller has asked to see, and the events that it has
/// yet to take.
#[derive(Default)]
pub(crate) struct DiskWatch {
    /// The phases at which the node halts.
    pub(crate) phases: &'static [CallPhase],
    /// The events that the caller has not taken yet.
    pub(crate) events: Vec<DiskEvent>,
    /// The thread that has most recently started a call.
    pub(crate) latest_caller: Option<ThreadId>,
}

/// The effect of a call on the data directory. Paths lead to the tracee's files through procfs.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum DiskEffect {
    /// Creates, renames or removes a directory entry, or changes the attributes of one.
    Entries,
    /// Like `Entries`, but affects only these paths, which are relative to the data directory.
    EntriesAt(Vec<PathBuf>),
    /// Like `Entries`, but creates the entry at this path outside the data directory.
    OutsideEntry(PathBuf),
    /// Opens a file for writing, which may create it.
    Open(OpenKind),
    /// Sets the length of a file.
    Resize(PathBuf),
    /// Like `Resize`, but may also replace a part of the file with zeros.
    Erase(PathBuf),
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
