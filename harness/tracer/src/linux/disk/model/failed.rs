//! Tracks the writes whose sync has failed, so that they can be undone later.
//!
//! Linux marks their pages as clean, so a later sync succeeds without storing them. Programs keep
//! seeing the bytes until the pages leave the cache. See Rebello et al., "Can Applications Recover
//! from fsync Failures?" (ATC 2020).

use std::collections::BTreeMap;
use std::ops::Range;

use super::Change;
use crate::system::disk::contents::Contents;

/// Consecutive bytes of a file that a failed sync has not stored.
pub(crate) struct FailedWrite {
    pub(crate) offset: u64,
    /// The bytes that programs see.
    pub(crate) bytes: Vec<u8>,
    /// The bytes that the disk has in their place.
    stored: Vec<u8>,
    /// The length of the file on the disk.
    stored_len: u64,
    /// The number by which the tracer's caller identifies the failed sync.
    pub(crate) tag: usize,
}

impl FailedWrite {
    fn end(&self) -> u64 {
        self.offset + self.bytes.len() as u64
    }
}

/// The failed writes of one file, by offset. They do not overlap.
#[derive(Default)]
pub(super) struct FailedWrites(BTreeMap<u64, FailedWrite>);

impl FailedWrites {
    /// Adds a write that has not reached the `stored` contents.
    pub(super) fn insert(&mut self, offset: u64, bytes: &[u8], stored: &Contents, tag: usize) {
        let range = offset..offset + bytes.len() as u64;
        self.forget(range.clone());

        let write = FailedWrite {
            offset,
            bytes: bytes.to_vec(),
            stored: stored.read(range),
            stored_len: stored.len(),
            tag,
        };
        self.0.insert(offset, write);
    }

    /// Forgets the bytes that `change` replaces or removes. Bytes that are written again no longer
    /// count as failed, because the next sync stores them.
    pub(super) fn supersede(&mut self, change: &Change) {
        match *change {
            Change::Write { offset, ref bytes } => self.forget(offset..offset + bytes.len() as u64),
            Change::Resize(length) => self.forget(length..u64::MAX),
        }
    }

    /// Removes all writes, and returns them by ascending offset.
    pub(super) fn take(&mut self) -> Vec<FailedWrite> {
        std::mem::take(&mut self.0).into_values().collect()
    }

    fn forget(&mut self, range: Range<u64>) {
        self.split_at(range.start);
        self.split_at(range.end);
        while let Some((&offset, _)) = self.0.range(range.clone()).next() {
            self.0.remove(&offset);
        }
    }

    /// Splits the write that spans `offset`, if there is one.
    fn split_at(&mut self, offset: u64) {
        if let Some((_, head)) = self.0.range_mut(..offset).next_back()
            && offset < head.end()
        {
            let head_len = (offset - head.offset) as usize;
            let tail = FailedWrite {
                offset,
                bytes: head.bytes.split_off(head_len),
                stored: head.stored.split_off(head_len),
                ..*head
            };
            self.0.insert(offset, tail);
        }
    }
}

/// Returns the changes that undo `writes`, which are in ascending order, in a file of this `length`.
///
/// If an undone append is at the end of the file, the file shrinks again. If other data follows the
/// append, the appended bytes are replaced with zeros. A program that stops at the failure
/// therefore finds a state that a power failure could also have left.
pub(crate) fn undo(writes: Vec<FailedWrite>, length: u64) -> Vec<Change> {
    let mut changes = Vec::new();
    let mut new_length = length;
    for write in writes.into_iter().rev() {
        if write.end() == new_length {
            new_length = new_length.min(write.offset.max(write.stored_len));
        }
        changes.push(Change::Write {
            offset: write.offset,
            bytes: write.stored,
        });
    }

    // Resize only if the file shrinks. The changes are also applied to the durable contents, and
    // `length` may include appends that are not synced yet. A resize to `length` would make the
    // size of those appends durable.
    if new_length < length {
        changes.push(Change::Resize(new_length));
    }
    changes
}
