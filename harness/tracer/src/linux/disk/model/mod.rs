//! A model of what survives a power failure on ext4 with `data=ordered`. It performs no I/O.
//!
//! ```text
//!   journal   create a ─ create b ─ truncate a ─╳─ rename b to c    a prefix survives
//!   file a         write ─ write ───────┴─ write                    a prefix survives, up to ╳
//!   file b                   wri╳te ─ write                         its last write may be torn
//! ```
//!
//! In the diagram, `╳` marks what the power failure cuts off. Directory operations, truncations and
//! changes of attributes are atomic, and reach the disk in order through the journal. Any sync
//! commits the journal. Writes are buffered per file, and a sync persists only those of the synced
//! file. Overwrites may instead survive [page by page](writeback).
//!
//! The model is based on the persistence properties that Pillai et al. define in "All File Systems
//! Are Not Created Equal" (OSDI 2014).

mod describe;
pub(super) mod failed;
mod writeback;

use std::collections::{BTreeMap, BTreeSet, btree_map};
use std::ffi::OsString;
use std::ops::Bound;
use std::path::{Path, PathBuf};

use rand::RngExt as _;
use swelkie_protocol::{Rng, Unsynced};

use super::contents::Contents;
use describe::describe_lost_writes;
use failed::{FailedWrite, FailedWrites};
use writeback::DirtyPages;

pub(crate) use describe::{describe_lost_bytes, display};

/// The number of bytes that a disk overwrites atomically.
const SECTOR: u64 = 512;
/// The maximum total size of the unsynced changes that the model keeps. If a change does not fit, a
/// power failure always loses it, and all later changes to the same file, unless the file is synced
/// first.
pub(super) const MAX_BUFFERED_BYTES: usize = 64 << 20;
/// The number of records at which the journal commits without a sync.
const MAX_JOURNAL_RECORDS: usize = 10_000;

/// The identity of a file. Unlike an inode number, it is deterministic and never reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct FileId(u64);

/// A directory entry, with the metadata of its inode.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Entry {
    pub(super) target: Target,
    pub(super) attributes: Attributes,
    pub(super) times: Times,
}

impl Entry {
    /// Compares everything except the timestamps. The host sets them from its real clock, so they
    /// must not influence the length of the journal.
    fn is_equivalent(&self, other: &Entry) -> bool {
        self.target == other.target && self.attributes == other.attributes
    }
}

/// The file to which a directory entry refers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Target {
    Directory,
    File(FileId),
    Symlink(PathBuf),
    /// A FIFO, a socket or a device.
    Special {
        device: u64,
    },
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Attributes {
    /// The file type and the permissions.
    pub(super) mode: u32,
    pub(super) user: u32,
    pub(super) group: u32,
    /// The extended attributes, by name.
    pub(super) extended: BTreeMap<OsString, Vec<u8>>,
}

/// The timestamps of a file, each as seconds and nanoseconds since 1970.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Times {
    pub(super) accessed: (i64, i64),
    pub(super) modified: (i64, i64),
}

/// The change of one directory entry. `None` means that the entry does not exist.
struct EntryChange {
    path: PathBuf,
    old_target: Option<Target>,
    new: Option<Entry>,
}

/// A directory tree, by relative path. Each directory precedes its entries.
pub(super) type Entries = BTreeMap<PathBuf, Entry>;

/// A change to the contents of a file.
pub(crate) enum Change {
    Write { offset: u64, bytes: Vec<u8> },
    Resize(u64),
}

impl Change {
    /// Applies a random prefix of a write. Returns its length, or `None` if no byte survives.
    fn apply_torn(&self, contents: &mut Contents, rng: &mut Rng) -> Option<usize> {
        let Change::Write { offset, bytes } = self else {
            return None;
        };
        let kept = draw_torn_len(*offset, bytes.len(), contents.len(), rng);
        if kept == 0 {
            return None;
        }

        contents.write(*offset, &bytes[..kept]);
        Some(kept)
    }

    fn written_bytes(&self) -> usize {
        match self {
            Change::Write { bytes, .. } => bytes.len(),
            Change::Resize(_) => 0,
        }
    }

    fn memory(&self) -> usize {
        size_of::<Change>() + self.written_bytes()
    }

    fn apply(&self, contents: &mut Contents) {
        match self {
            Change::Write { offset, bytes } => {
                contents.write(*offset, bytes);
            }
            Change::Resize(length) => contents.set_len(*length),
        }
    }
}

/// An atomic operation in the journal.
enum Record {
    /// The entries that a directory operation changed.
    Entries(Vec<EntryChange>),
    /// The [`Change::Resize`] of this file that has the same sequence number.
    Resize(FileId),
}

/// A change or a record, with its position among all changes and records.
struct Sequenced<T> {
    sequence: u64,
    item: T,
}

struct File {
    durable: Contents,
    /// The unsynced changes, in order.
    buffered: Vec<Sequenced<Change>>,
    /// `true` if a change did not fit in the buffer. Later changes must then not survive either.
    overflowed: bool,
    /// The writes whose sync has failed. They are included in `durable` until they are undone.
    failed: FailedWrites,
    /// The number of durable entries that refer to the file.
    durable_names: usize,
}

/// The durable and the unsynced state of one directory tree.
#[derive(Default)]
pub(super) struct Model {
    durable: Entries,
    /// The entries that programs see.
    visible: Entries,
    /// The uncommitted records, in order.
    journal: Vec<Sequenced<Record>>,
    /// The entries whose visible timestamps may differ from the durable ones.
    retimed: BTreeSet<PathBuf>,
    files: BTreeMap<FileId, File>,
    buffered_bytes: usize,
    sequence: u64,
}

/// The state of a directory tree after a power failure.
pub(super) struct Survivors {
    pub(super) entries: Entries,
    /// The contents of every file in `entries`.
    pub(super) files: BTreeMap<FileId, Contents>,
    /// Descriptions of the changes that did not survive, escaped for display.
    pub(super) undone: Vec<String>,
}

/// How much of the unsynced changes survives a power failure.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Survival {
    Nothing,
    Everything,
    Prefix,
    /// A prefix whose last write is incomplete.
    TornPrefix,
}

impl Survival {
    /// Chooses at random how much survives. Losing everything is the most likely outcome, because
    /// it exposes the most bugs.
    fn draw(rng: &mut Rng) -> Survival {
        match rng.random_range(0..10) {
            0..4 => Survival::Nothing,
            4 => Survival::Everything,
            5..7 => Survival::Prefix,
            _ => Survival::TornPrefix,
        }
    }

    /// Chooses how many of `count` changes survive.
    fn prefix(self, count: usize, rng: &mut Rng) -> usize {
        match self {
            Survival::Nothing => 0,
            Survival::Everything => count,
            Survival::Prefix | Survival::TornPrefix => rng.random_range(0..=count),
        }
    }
}

impl Model {
    /// Adds a file with durable `contents`. The next [`Model::set_entries`] must give it a name.
    pub(super) fn add_file(&mut self, contents: Contents) -> FileId {
        let id = FileId(self.next_sequence());
        let file = File {
            durable: contents,
            buffered: Vec::new(),
            overflowed: false,
            failed: FailedWrites::default(),
            durable_names: 0,
        };
        self.files.insert(id, file);
        id
    }

    /// Records one atomic directory operation, after which the subtrees at `roots` consist of
    /// `entries`.
    pub(super) fn set_entries(&mut self, roots: &[PathBuf], entries: Entries) {
        let removed: BTreeSet<PathBuf> = roots
            .iter()
            .flat_map(|root| subtree(&self.visible, root))
            .map(|(path, _)| path.clone())
            .filter(|path| !entries.contains_key(path))
            .collect();

        // All entries that differ form one record, so that a rename survives entirely or not at
        // all.
        let mut difference = Vec::new();
        for path in removed {
            let old = self.visible.remove(&path);
            difference.push(EntryChange {
                path,
                old_target: old.map(|old| old.target),
                new: None,
            });
        }
        for (path, new) in entries {
            match self.visible.insert(path.clone(), new.clone()) {
                Some(old) if old.is_equivalent(&new) => _ = self.retimed.insert(path),
                old => difference.push(EntryChange {
                    path,
                    old_target: old.map(|old| old.target),
                    new: Some(new),
                }),
            }
        }

        if !difference.is_empty() {
            let sequence = self.next_sequence();
            self.append_record(sequence, Record::Entries(difference));
        }
    }

    /// Records the timestamps of an entry, which the next commit makes durable.
    pub(super) fn set_times(&mut self, path: &Path, times: Times) {
        if let Some(entry) = self.visible.get_mut(path) {
            entry.times = times;
            self.retimed.insert(path.to_owned());
        }
    }

    /// Records an unsynced change to a file that has a name.
    pub(super) fn change(&mut self, id: FileId, change: Change) {
        let sequence = self.next_sequence();
        let file = self.files.get_mut(&id).expect("the file has a name");
        file.failed.supersede(&change);
        file.overflowed |= self.buffered_bytes + change.memory() > MAX_BUFFERED_BYTES;
        if file.overflowed {
            return;
        }

        self.buffered_bytes += change.memory();
        let is_resize = matches!(change, Change::Resize(_));
        file.buffered.push(Sequenced {
            sequence,
            item: change,
        });
        if is_resize {
            self.append_record(sequence, Record::Resize(id));
        }
    }

    /// Records a sync of a file that has a name. Returns `false` if some of its changes were not
    /// buffered, in which case the caller must correct the [durable contents](Model::durable_mut).
    pub(super) fn sync(&mut self, id: FileId) -> bool {
        self.flush(id, u64::MAX);
        self.commit();
        !std::mem::take(&mut self.file_mut(id).overflowed)
    }

    /// Records a failed sync of a file that has a name. Its writes count as durable, unless the
    /// caller [takes](Model::take_failed_writes) and undoes them.
    pub(super) fn fail_sync(&mut self, id: FileId, tag: usize) {
        // Commit the journal first, which a real file system may do at any time. That applies the
        // truncations, so only writes remain in the buffer.
        self.commit();

        let file = self.file_mut(id);
        for change in &file.buffered {
            if let Change::Write { offset, bytes } = &change.item {
                file.failed.insert(*offset, bytes, &file.durable, tag);
            }
        }
        self.flush(id, u64::MAX);
    }

    /// Takes the writes to a file whose sync has failed, by ascending offset.
    pub(super) fn take_failed_writes(&mut self, id: FileId) -> Vec<FailedWrite> {
        self.file_mut(id).failed.take()
    }

    /// Applies the `changes` that undo failed writes. No buffered write overlaps these changes.
    pub(super) fn undo_failed_writes(&mut self, id: FileId, changes: &[Change]) {
        // Commit first, or a buffered truncation would be applied after these changes.
        self.commit();
        for change in changes {
            change.apply(self.durable_mut(id));
        }
    }

    /// Returns the contents of a file that survive every power failure.
    pub(super) fn durable_mut(&mut self, id: FileId) -> &mut Contents {
        &mut self.file_mut(id).durable
    }

    /// Returns the contents of a file after all recorded changes, unless some were not buffered.
    pub(super) fn visible_contents(&self, id: FileId) -> Option<Contents> {
        let file = self.files.get(&id).filter(|file| !file.overflowed)?;
        let mut contents = file.durable.clone();
        for change in &file.buffered {
            change.item.apply(&mut contents);
        }
        Some(contents)
    }

    fn file_mut(&mut self, id: FileId) -> &mut File {
        self.files.get_mut(&id).expect("the file has a name")
    }

    /// Makes all directory operations, truncations, attributes and timestamps durable.
    pub(super) fn commit(&mut self) {
        for id in self.commit_prefix(self.journal.len()) {
            if let btree_map::Entry::Occupied(file) = self.files.entry(id)
                && file.get().durable_names == 0
            {
                let discarded = file.remove().buffered;
                let sizes = discarded.iter().map(|change| change.item.memory());
                self.buffered_bytes -= sizes.sum::<usize>();
            }
        }

        // Both trees now have the same paths.
        for path in std::mem::take(&mut self.retimed) {
            if let Some(durable) = self.durable.get_mut(&path) {
                durable.times = self.visible[&path].times;
            }
        }
    }

    /// Returns `true` if a power failure could undo a recorded change.
    pub(super) fn has_unsynced(&self) -> bool {
        !self.journal.is_empty() || self.buffered_bytes > 0
    }

    /// Simulates a power failure, and returns what survives.
    pub(super) fn lose_power(mut self, unsynced: Unsynced, rng: &mut Rng) -> Survivors {
        let survival = match unsynced {
            Unsynced::Random => Survival::draw(rng),
            Unsynced::Lost => Survival::Nothing,
        };
        self.commit_prefix(survival.prefix(self.journal.len(), rng));

        // The operations that remain in the journal are lost.
        let names = file_names(&self.durable);
        let mut undone: Vec<String> = self
            .journal
            .iter()
            .filter_map(|record| record.item.describe(&names))
            .map(|operation| format!("{operation} was undone"))
            .collect();

        // No write that follows the first lost operation can survive.
        let horizon = self
            .journal
            .first()
            .map_or(u64::MAX, |record| record.sequence);
        let mut files = BTreeMap::new();
        for (id, name) in names {
            let mut file = self.files.remove(&id).expect("the file has a name");
            undone.extend(file.lose_power(survival, horizon, &display(name), rng));
            files.insert(id, file.durable);
        }

        Survivors {
            entries: self.durable,
            files,
            undone,
        }
    }

    fn next_sequence(&mut self) -> u64 {
        self.sequence += 1;
        self.sequence
    }

    fn append_record(&mut self, sequence: u64, record: Record) {
        self.journal.push(Sequenced {
            sequence,
            item: record,
        });
        if self.journal.len() >= MAX_JOURNAL_RECORDS {
            self.commit();
        }
    }

    /// Commits the first `count` records. Returns the files that have lost a name.
    fn commit_prefix(&mut self, count: usize) -> Vec<FileId> {
        let mut unlinked = Vec::new();
        let committed: Vec<_> = self.journal.drain(..count).collect();
        for record in committed {
            match record.item {
                // Also persist the writes that precede the resize. Otherwise the file could have
                // zeros in their place.
                Record::Resize(id) => self.flush(id, record.sequence),
                Record::Entries(difference) => {
                    for change in difference {
                        unlinked.extend(self.commit_entry(change));
                    }
                }
            }
        }
        unlinked
    }

    /// Makes the change of an entry durable. Returns the file to which the entry referred before.
    fn commit_entry(&mut self, EntryChange { path, new, .. }: EntryChange) -> Option<FileId> {
        let old = match new {
            Some(entry) => {
                if let Target::File(id) = entry.target {
                    self.file_mut(id).durable_names += 1;
                }
                self.durable.insert(path, entry)
            }
            None => self.durable.remove(&path),
        };

        let Target::File(id) = old?.target else {
            return None;
        };
        self.file_mut(id).durable_names -= 1;
        Some(id)
    }

    /// Makes the changes to a file durable, up to and including the sequence number `last`.
    fn flush(&mut self, id: FileId, last: u64) {
        let file = self.files.get_mut(&id).expect("the file is known");
        let count = file
            .buffered
            .partition_point(|change| change.sequence <= last);
        for Sequenced { item: change, .. } in file.buffered.drain(..count) {
            change.apply(&mut file.durable);
            self.buffered_bytes -= change.memory();
        }
    }
}

impl File {
    /// Persists some of the changes before the sequence number `horizon`, all of which are
    /// writes. Describes the writes that are torn or lost.
    fn lose_power(
        &mut self,
        survival: Survival,
        horizon: u64,
        name: &str,
        rng: &mut Rng,
    ) -> Vec<String> {
        let eligible = self
            .buffered
            .partition_point(|change| change.sequence < horizon);

        let (candidates, later) = self.buffered.split_at(eligible);
        let pages = DirtyPages::new(candidates, self.durable.len());
        let is_partial = matches!(survival, Survival::Prefix | Survival::TornPrefix);
        if is_partial && pages.len() > 1 && rng.random() {
            let mut undone = vec![pages.persist_some(&mut self.durable, name, rng)];
            undone.extend(describe_lost_writes(later, name));
            return undone;
        }

        // A torn write follows the complete writes, so one eligible write is reserved for it.
        let tears = survival == Survival::TornPrefix && eligible > 0;
        let max_complete = if tears { eligible - 1 } else { eligible };
        let complete = survival.prefix(max_complete, rng);

        let (survivors, mut lost) = self.buffered.split_at(complete);
        for change in survivors {
            change.item.apply(&mut self.durable);
        }

        let mut undone = Vec::new();
        // If no byte of the torn write survives, the write is reported as lost.
        if tears
            && let Some((torn, later)) = lost.split_first()
            && let Some(kept) = torn.item.apply_torn(&mut self.durable, rng)
        {
            let total = torn.item.written_bytes();
            undone.push(format!(
                "write to {name} was torn after {kept} of {total} bytes"
            ));
            lost = later;
        }
        undone.extend(describe_lost_writes(lost, name));
        undone
    }
}

/// Chooses at random how many bytes of a torn write survive. The write has `len` bytes and starts
/// at `offset`. An append can end anywhere, but an overwrite only at a sector boundary.
fn draw_torn_len(offset: u64, len: usize, file_len: u64, rng: &mut Rng) -> usize {
    let mut end = offset + rng.random_range(0..len.max(1) as u64);
    if end < file_len {
        end -= end % SECTOR;
    }
    end.saturating_sub(offset) as usize
}

/// Iterates over the items of `tree` at `root` and below it.
pub(super) fn subtree<'a, T>(
    tree: &'a BTreeMap<PathBuf, T>,
    root: &'a Path,
) -> impl Iterator<Item = (&'a PathBuf, &'a T)> {
    // Paths are ordered by their components, so a subtree is contiguous.
    tree.range::<Path, _>((Bound::Included(root), Bound::Unbounded))
        .take_while(move |(path, _)| path.starts_with(root))
}

/// Returns one name for each file in `entries`.
fn file_names(entries: &Entries) -> BTreeMap<FileId, &Path> {
    let names = entries
        .iter()
        .filter_map(|(path, entry)| match entry.target {
            Target::File(id) => Some((id, path.as_path())),
            _ => None,
        });
    names.collect()
}

#[cfg(test)]
mod tests;
