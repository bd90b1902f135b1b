//! Records syncs, whether they succeed or fail.
//!
//! Reading a large file at every sync would be slow, so a sync applies the recorded writes instead.
//! The whole file is read only if it is small, or if it can change without a write: see
//! [`Disk::record_untracked`]. Before a power failure, [`Disk::find_unobserved_change`] confirms
//! that this has missed nothing.

use std::collections::BTreeMap;
use std::fs::{File, Metadata};
use std::io;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

use rand::RngExt as _;
use swelkie_protocol::Rng;

use super::model::failed::{self, FailedWrite};
use super::model::{Change, FileId, describe_lost_bytes};
use super::tree::{self, Inode};
use super::{Disk, NamedFile, display};
use crate::LostWrites;

/// The length up to which every sync reads the whole file, which takes a few microseconds.
const SMALL_FILE: u64 = 64 << 10;

/// The probability that the failed writes of a file vanish. They may instead stay in the cache.
const LOSS_PROBABILITY: f64 = 0.75;

impl Disk {
    /// Records that a file, wherever it is, can change without a write: through a mapping, for
    /// example.
    pub(crate) fn record_untracked(&mut self, file: &Metadata) {
        self.untracked.insert(Inode::of(file));
    }

    /// Records a sync of a file in the directory. If `file` is `None`, this commits the journal,
    /// which makes the directory operations durable, without syncing the contents of any particular
    /// file.
    pub(crate) fn record_sync(&mut self, file: Option<&File>) -> io::Result<()> {
        // Read the tree again if the file is unknown. Another program may have created it.
        let metadata = file.map(File::metadata).transpose()?;
        let is_unknown = metadata.is_some_and(|file| {
            file.is_file() && file.nlink() > 0 && self.name_of(&file).is_none()
        });
        if self.is_stale || is_unknown {
            self.record_entries()?;
        }
        if let Some(file) = file {
            self.sync_contents(file)?;
        }
        self.model.commit();
        Ok(())
    }

    /// Records a sync of the whole file system.
    pub(crate) fn record_sync_all(&mut self) -> io::Result<()> {
        for file in &mut self.unnamed {
            tree::refresh_contents(&file.handle, &mut file.synced)?;
        }

        self.record_entries()?;
        for (_, path) in self.named_files() {
            let file = tree::open_below(&self.directory, &path, tree::open)?;
            self.sync_contents(&file)?;
        }
        self.model.commit();
        Ok(())
    }

    fn sync_contents(&mut self, file: &File) -> io::Result<()> {
        let metadata = file.metadata()?;
        let inode = Inode::of(&metadata);
        let Some(&NamedFile { id, ref path, .. }) = self.named.get(&inode) else {
            if let Some(unnamed) = self.unnamed.iter_mut().find(|file| file.inode == inode) {
                tree::refresh_contents(file, &mut unnamed.synced)?;
            }
            return Ok(());
        };

        self.model.set_times(path, tree::read_times(&metadata));
        let were_all_writes_buffered = self.model.sync(id);
        let durable = self.model.durable_mut(id);
        let can_trust_writes = were_all_writes_buffered
            && !self.untracked.contains(&inode)
            && durable.len() == metadata.len();

        if can_trust_writes && metadata.len() > SMALL_FILE {
            self.unverified.insert(id);
        } else {
            for range in tree::refresh_contents(file, durable)? {
                self.recent.entry(id).or_default().record_change(range);
            }
            self.unverified.remove(&id);
        }
        if let Some(recent) = self.recent.get_mut(&id) {
            recent.record_sync();
        }
        Ok(())
    }

    /// Returns a file that has changed without the tracer seeing it, if there is one. Either no
    /// observed call created the file, or its last sync trusted the recorded writes and its
    /// contents now differ from them. We cannot know whether such a change was synced.
    pub(super) fn find_unobserved_change(&self) -> io::Result<Option<PathBuf>> {
        let mut changed = Vec::new();
        tree::walk_subtree(&self.directory, Path::new(""), |_, path, metadata| {
            if metadata.is_file() && !self.names.contains_key(path) {
                changed.push(path.to_owned());
            }
            Ok(())
        })?;

        for (inode, file) in &self.named {
            if self.unverified.contains(&file.id)
                && !self.untracked.contains(inode)
                && let Some(mut expected) = self.model.visible_contents(file.id)
                && !tree::refresh_contents(
                    &tree::open_below(&self.directory, &file.path, tree::open)?,
                    &mut expected,
                )?
                .is_empty()
            {
                changed.push(file.path.clone());
            }
        }
        Ok(changed.into_iter().min())
    }

    /// Records a failed sync of a file in the directory, or of the whole file system if `file` is
    /// `None`.
    pub(crate) fn record_failed_sync(&mut self, file: Option<&Metadata>, tag: usize) {
        for (inode, named) in &self.named {
            if file.is_none_or(|file| Inode::of(file) == *inode) {
                self.model.fail_sync(named.id, tag);
            }
        }
    }

    /// Decides at random for each file whether the writes that a failed sync should have stored are
    /// lost, and undoes the lost writes.
    pub(crate) fn discard_failed_writes(&mut self, rng: &mut Rng) -> io::Result<Vec<LostWrites>> {
        // The node is down, so its descriptors are closed.
        self.unreported.clear();

        let mut losses = Vec::new();
        for (id, name) in self.named_files() {
            let mut writes = self.model.take_failed_writes(id);
            if writes.is_empty() || !rng.random_bool(LOSS_PROBABILITY) {
                continue;
            }

            // Undo only the writes whose bytes are still in the file. Bytes that were replaced
            // through a mapping may have been synced since.
            let file = tree::open_below(&self.directory, &name, tree::open_writable)?;
            writes.retain(|write| is_intact(write, &file));
            losses.extend(describe_losses(&writes, &name));

            let changes = failed::undo(writes, file.metadata()?.len());
            for change in &changes {
                match change {
                    Change::Write { offset, bytes } => file.write_all_at(bytes, *offset)?,
                    Change::Resize(length) => file.set_len(*length)?,
                }
            }
            self.model.undo_failed_writes(id, &changes);
        }
        Ok(losses)
    }

    /// Returns the relative path of each regular file, in an order that is the same in every run.
    pub(super) fn named_files(&self) -> BTreeMap<FileId, PathBuf> {
        let files = self.named.values();
        files.map(|file| (file.id, file.path.clone())).collect()
    }
}

/// Returns `true` if `file` still has the bytes of `write`.
fn is_intact(write: &FailedWrite, file: &File) -> bool {
    let mut bytes = vec![0; write.bytes.len()];
    file.read_exact_at(&mut bytes, write.offset).is_ok() && bytes == write.bytes
}

/// Describes the loss of `writes` to the file `name`, separately for each `tag`, which identifies
/// the failed sync.
fn describe_losses(writes: &[FailedWrite], name: &Path) -> Vec<LostWrites> {
    let mut bytes_by_tag: BTreeMap<usize, usize> = BTreeMap::new();
    for write in writes {
        *bytes_by_tag.entry(write.tag).or_default() += write.bytes.len();
    }

    let mut losses = Vec::new();
    for (tag, bytes) in bytes_by_tag {
        let loss = describe_lost_bytes(bytes, &display(name));
        let description = format!("{loss} after a failed sync");
        losses.push(LostWrites { tag, description });
    }
    losses
}

#[cfg(test)]
mod tests {
    use std::fs;

    use swelkie_protocol::{Seed, Unsynced};
    use tempfile::TempDir;

    use super::*;
    use crate::UnmodeledStorage;

    /// A disk with one file, which is called `log`.
    struct Fixture {
        directory: TempDir,
        disk: Disk,
        log: File,
    }

    impl Fixture {
        fn new(durable: &[u8]) -> Fixture {
            let directory = tempfile::tempdir().unwrap();
            let path = directory.path().join("log");
            fs::write(&path, durable).unwrap();
            Fixture {
                disk: Disk::new(directory.path().to_owned()).unwrap(),
                log: tree::open_writable(&path).unwrap(),
                directory,
            }
        }

        fn write(&mut self, offset: u64, bytes: &[u8]) {
            self.log.write_all_at(bytes, offset).unwrap();
            let range = offset..offset + bytes.len() as u64;
            self.disk.record_write(&self.log, range).unwrap();
        }

        fn sync(&mut self) {
            self.disk.record_sync(Some(&self.log)).unwrap();
        }

        fn fail_sync(&mut self) {
            let metadata = self.log.metadata().unwrap();
            self.disk.record_failed_sync(Some(&metadata), 0);
        }

        /// Returns the contents after a restart that discards whatever it can.
        fn restart(&mut self) -> Vec<u8> {
            let mut seeds = (0..).map(Seed);
            let seed = seeds.find(|seed| seed.rng().random_bool(LOSS_PROBABILITY));
            let rng = &mut seed.unwrap().rng();
            self.disk.discard_failed_writes(rng).unwrap();
            fs::read(self.directory.path().join("log")).unwrap()
        }

        /// Returns the contents after a power failure.
        fn lose_power(mut self) -> Vec<u8> {
            assert_eq!(self.disk.unmodeled(), None);
            let path = self.directory.path().join("log");
            fs::remove_file(&path).unwrap();
            self.disk
                .lose_power(Unsynced::Random, &mut Seed(1).rng())
                .unwrap();
            fs::read(path).unwrap()
        }
    }

    static LARGE: [u8; 2 * SMALL_FILE as usize] = [1; 2 * SMALL_FILE as usize];

    #[test]
    fn failed_append_vanishes_although_a_later_sync_succeeded() {
        let mut fixture = Fixture::new(b"ab");
        fixture.write(2, b"cd");
        fixture.fail_sync();
        fixture.write(4, b"ef");
        fixture.sync();

        assert_eq!(fixture.restart(), b"ab\0\0ef");
        assert_eq!(fixture.lose_power(), b"ab\0\0ef");
    }

    #[test]
    fn failed_appends_at_the_end_leave_no_zeros() {
        let mut fixture = Fixture::new(b"ab");
        fixture.write(1, b"XYZ");
        fixture.fail_sync();
        fixture.write(4, b"more");
        fixture.fail_sync();

        assert_eq!(fixture.restart(), b"ab");
        assert_eq!(fixture.lose_power(), b"ab");
    }

    #[test]
    fn discarding_does_not_make_the_length_of_an_unsynced_append_durable() {
        let mut fixture = Fixture::new(b"ab");
        fixture.write(0, b"XY");
        fixture.fail_sync();
        fixture.write(2, b"cd");
        assert_eq!(fixture.restart(), b"abcd");

        let id = fixture.disk.named_files().into_keys().next().unwrap();
        assert_eq!(fixture.disk.model.durable_mut(id).len(), 2);
    }

    #[test]
    fn bytes_that_are_written_again_survive() {
        let mut fixture = Fixture::new(b"......");
        fixture.write(0, b"abcdef");
        fixture.fail_sync();
        fixture.write(2, b"cd");
        fixture.sync();

        assert_eq!(fixture.restart(), b"..cd..");
    }

    #[test]
    fn bytes_that_a_mapping_has_replaced_survive() {
        let mut fixture = Fixture::new(b"..");
        fixture.write(0, b"ab");
        fixture.fail_sync();
        fixture.log.write_all_at(b"xy", 0).unwrap();
        fixture.sync();

        assert_eq!(fixture.restart(), b"xy");
    }

    #[test]
    fn writes_that_survive_one_restart_are_safe() {
        let mut fixture = Fixture::new(b"");
        fixture.write(0, b"ab");
        fixture.fail_sync();
        let seed = (0..).find(|&seed| !Seed(seed).rng().random_bool(LOSS_PROBABILITY));
        let rng = &mut Seed(seed.unwrap()).rng();
        assert_eq!(fixture.disk.discard_failed_writes(rng).unwrap(), []);

        assert_eq!(fixture.restart(), b"ab");
    }

    #[test]
    fn large_file_is_synced_from_its_writes() {
        let mut fixture = Fixture::new(&LARGE);
        fixture.write(4095, b"ab");
        fixture.sync();

        assert_eq!(fixture.disk.unverified.len(), 1);
        assert_eq!(&fixture.lose_power()[4094..4098], b"\x01ab\x01");
    }

    #[test]
    fn untracked_file_is_read_at_each_sync() {
        let mut fixture = Fixture::new(&LARGE);
        let metadata = fixture.log.metadata().unwrap();
        fixture.disk.record_untracked(&metadata);
        // The second half becomes a hole.
        fixture.log.set_len(SMALL_FILE).unwrap();
        fixture.log.set_len(2 * SMALL_FILE).unwrap();
        fixture.log.write_all_at(b"a", 0).unwrap();
        fixture.sync();
        fixture.log.write_all_at(b"b", 1).unwrap();

        let contents = fixture.lose_power();
        assert_eq!(&contents[..2], b"a\x01");
        assert_eq!(contents[SMALL_FILE as usize - 1..][..2], [1, 0]);
    }

    #[test]
    fn unobserved_change_of_a_large_file_is_reported() {
        let mut fixture = Fixture::new(&LARGE);
        fixture.log.write_all_at(b"a", 9).unwrap();
        fixture.sync();

        let expected = UnmodeledStorage::UnobservedChange("log".to_owned());
        assert_eq!(fixture.disk.unmodeled(), Some(expected));
    }
}
