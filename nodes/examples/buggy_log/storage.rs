//! The persistent state: a snapshot, and a write-ahead log of the changes since the snapshot.

use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::message::{Entry, Position};
use crate::record_file::RecordFile;
use crate::state::State;
use crate::variant::Variant;

const SNAPSHOT: &str = "snapshot";
const WAL: &str = "wal";

/// A change to a [`Log`], as stored in the write-ahead log.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Change {
    /// Sets the base. This is the first record of a file.
    Base(Position),
    Epoch(u64),
    Push(Entry),
    /// Removes the entries after an index.
    Truncate(usize),
}

/// The entries that follow the latest snapshot.
#[derive(Default)]
pub(crate) struct Log {
    /// The highest epoch that this node knows of. The node ignores the primaries of lower epochs.
    pub(crate) epoch: u64,
    /// The last compacted entry.
    pub(crate) base: Position,
    entries: Vec<Entry>,
}

impl Log {
    /// Returns the index of the last entry.
    pub(crate) fn end(&self) -> usize {
        self.base.index + self.entries.len()
    }

    /// Returns the entries after `index`, which must be between the base and the end.
    pub(crate) fn after(&self, index: usize) -> &[Entry] {
        &self.entries[index - self.base.index..]
    }

    /// Returns the position at `index`, or `None` if it is before the base or after the end.
    pub(crate) fn position(&self, index: usize) -> Option<Position> {
        let epoch = match index.checked_sub(self.base.index)? {
            0 => self.base.epoch,
            count => self.entries.get(count - 1)?.epoch,
        };
        Some(Position { index, epoch })
    }

    pub(crate) fn contains(&self, position: Position) -> bool {
        self.position(position.index) == Some(position)
    }

    fn apply(&mut self, change: Change) {
        match change {
            Change::Base(base) => self.base = base,
            Change::Epoch(epoch) => self.epoch = epoch,
            Change::Push(entry) => self.entries.push(entry),
            Change::Truncate(index) => self.entries.truncate(index - self.base.index),
        }
    }

    /// Removes the entries up to `base`. If the log does not contain `base`, its later entries
    /// belong to another history, and are removed too.
    fn compact(&mut self, base: Position) {
        if self.contains(base) {
            self.entries.drain(..base.index - self.base.index);
        } else {
            self.entries.clear();
        }
        self.base = base;
    }

    /// Replaces the write-ahead log with the changes that produce this log.
    fn write(&self, directory: &Path) -> io::Result<RecordFile> {
        let header = [Change::Base(self.base), Change::Epoch(self.epoch)];
        let entries = self.entries.iter().cloned().map(Change::Push);
        RecordFile::replace(directory, WAL, header.into_iter().chain(entries))
    }
}

/// A log and its files. Changes are durable after [`Storage::sync`].
pub(crate) struct Storage {
    variant: Variant,
    directory: PathBuf,
    log: Log,
    wal: RecordFile,
}

impl Storage {
    /// Loads the log and the latest snapshot.
    pub(crate) fn open(directory: PathBuf, variant: Variant) -> io::Result<(Storage, State)> {
        let mut log = Log::default();
        for change in RecordFile::read(&directory, WAL)? {
            log.apply(change);
        }

        // After a crash during a checkpoint, the snapshot is newer than the base of the log.
        let snapshot: Option<State> = RecordFile::read(&directory, SNAPSHOT)?.pop();
        if let Some(snapshot) = &snapshot {
            // The previous incarnation may not have synced the snapshot's name.
            RecordFile::replace(&directory, SNAPSHOT, [snapshot])?;
        }
        let state = snapshot.unwrap_or_default();
        log.compact(state.applied);

        let storage = Storage {
            variant,
            wal: log.write(&directory)?,
            directory,
            log,
        };
        Ok((storage, state))
    }

    pub(crate) fn log(&self) -> &Log {
        &self.log
    }

    pub(crate) fn change(&mut self, change: Change) {
        self.wal.append(&change);
        self.log.apply(change);
    }

    /// Makes all changes durable.
    pub(crate) fn sync(&mut self) -> io::Result<()> {
        self.wal.sync()
    }

    /// Stores `state` as the snapshot, and removes the entries that it covers.
    pub(crate) fn checkpoint(&mut self, state: &State) -> io::Result<()> {
        // A crash can leave the new snapshot with the old file, which must be up to date.
        self.sync()?;
        self.log.compact(state.applied);

        let mut snapshot = state.snapshot(self.variant);
        if self.variant == Variant::SnapshotAhead {
            snapshot.applied = self.log.position(self.log.end()).unwrap_or_default();
        }

        if self.variant == Variant::LogBeforeSnapshot {
            self.wal = self.log.write(&self.directory)?;
            RecordFile::replace(&self.directory, SNAPSHOT, [snapshot])?;
        } else {
            RecordFile::replace(&self.directory, SNAPSHOT, [snapshot])?;
            self.wal = self.log.write(&self.directory)?;
        }
        Ok(())
    }
}
