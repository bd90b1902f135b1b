//! Simulates the disks of nodes. Tracks the files in each data directory, and determines which
//! changes survive a power failure.
//!
//! Programs use the host's file system. [`Disk`] mirrors their changes in a [`Model`], from which
//! it rebuilds the directory after a power failure. After a directory operation, it reads the
//! affected entries to learn what has changed. [`syncs`] describes how it records a sync. Whatever
//! a program has synced survives, regardless of the system calls that wrote it.

mod contents;
mod corruption;
mod data_dir;
mod effect;
pub(crate) mod host_files;
pub(crate) mod inodes;
mod model;
mod outside;
mod syncs;
mod tree;
mod unreported;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs::{File, Metadata};
use std::io;
use std::ops::Range;
use std::os::fd::AsRawFd as _;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

use swelkie_protocol::text::excerpt;
use swelkie_protocol::{Rng, Unsynced};

use crate::{DiskFailure, UnmodeledStorage};
use contents::Contents;
use corruption::RecentWrites;
use model::{Change, Entries, FileId, MAX_BUFFERED_BYTES, Model, Target, subtree};
use outside::OutsideFiles;
use tree::read_contents;

pub(crate) use data_dir::DataDir;
pub(crate) use effect::{Cut, DelayedCall, DiskEffect, DiskWatch, Handling, OpenKind};
pub(crate) use model::display;
pub(crate) use tree::{Inode, open, walk};
pub(crate) use unreported::Descriptor;

/// The maximum number of `O_TMPFILE` files that are tracked. If the node later gives a name to a
/// file that is no longer tracked, the file's contents count as durable.
const MAX_UNNAMED_FILES: usize = 16;

/// The unsynced changes to a data directory. They outlive the incarnation that made them.
pub(crate) struct Disk {
    directory: PathBuf,
    model: Model,
    named: BTreeMap<Inode, NamedFile>,
    /// The inode of each name of a regular file.
    names: BTreeMap<PathBuf, Inode>,
    /// `true` if a call may have changed the tree since it was last read, at an unknown place.
    is_stale: bool,
    /// The most recent files that were created with `O_TMPFILE` and have no name yet.
    unnamed: VecDeque<UnnamedFile>,
    /// The files that can change without a write, for example through a shared mapping. An inode in
    /// this set may have been reused for another file since.
    untracked: BTreeSet<Inode>,
    /// The files that were not read at their latest sync, because the recorded writes were trusted.
    unverified: BTreeSet<FileId>,
    /// The latest changes to each file that the node has written.
    recent: BTreeMap<FileId, RecentWrites>,
    /// The files that the directory had before the node first used it.
    initial_files: BTreeSet<PathBuf>,
    /// The errors of failed syncs that each open descriptor has yet to report, at its own next
    /// sync.
    unreported: BTreeMap<Descriptor, (Inode, DiskFailure)>,
    /// The first change that the model could not record.
    unmodeled: Option<UnmodeledStorage>,
    pub(crate) outside: OutsideFiles,
}

/// A regular file in the directory.
struct NamedFile {
    id: FileId,
    /// The first of its names, relative to the directory.
    path: PathBuf,
    /// `true` if the file has several hard links.
    is_linked: bool,
    /// The number of its hard links that are not in the directory.
    outside_links: u64,
}

struct UnnamedFile {
    inode: Inode,
    /// A handle that prevents the reuse of the inode.
    handle: File,
    /// The contents at the last sync.
    synced: Contents,
}

impl Disk {
    /// Starts to track `directory`, whose current state counts as durable.
    pub(crate) fn new(directory: PathBuf) -> io::Result<Disk> {
        let mut disk = Disk {
            directory,
            model: Model::default(),
            named: BTreeMap::new(),
            names: BTreeMap::new(),
            is_stale: false,
            unnamed: VecDeque::new(),
            untracked: BTreeSet::new(),
            unverified: BTreeSet::new(),
            recent: BTreeMap::new(),
            initial_files: BTreeSet::new(),
            unreported: BTreeMap::new(),
            unmodeled: None,
            outside: OutsideFiles::default(),
        };
        disk.record_entries()?;
        disk.model.commit();
        disk.initial_files = disk.named_files().into_values().collect();
        Ok(disk)
    }

    pub(crate) fn has_unsynced(&self) -> bool {
        self.model.has_unsynced()
    }

    /// Returns a name of a regular file, relative to the directory, if the file is in it.
    pub(crate) fn name_of(&self, file: &Metadata) -> Option<&Path> {
        Some(&self.named.get(&Inode::of(file))?.path)
    }

    /// Returns the relative name of a tracked file, and a path through which it can be opened.
    pub(crate) fn find_by_inode_number(&self, number: u64) -> Option<(PathBuf, PathBuf)> {
        if let Some((_, file)) = self.named.iter().find(|(inode, _)| inode.number == number) {
            return Some((file.path.clone(), self.directory.join(&file.path)));
        }
        let file = self
            .unnamed
            .iter()
            .find(|file| file.inode.number == number)?;
        let path = format!("/proc/self/fd/{}", file.handle.as_raw_fd());
        Some((tree::UNNAMED.into(), path.into()))
    }

    /// Returns the reason why the outcome of a power failure cannot be determined, if any.
    pub(crate) fn unmodeled(&self) -> Option<UnmodeledStorage> {
        if self.unmodeled.is_some() {
            return self.unmodeled.clone();
        }
        // Report a file with a hard link outside the directory. Rebuilding the directory would
        // separate the file from that link.
        let linked = self.named.values().filter(|file| file.outside_links > 0);
        if let Some(path) = linked.map(|file| &file.path).min() {
            return Some(UnmodeledStorage::OutsideLink(display(path)));
        }

        match self.find_unobserved_change() {
            Ok(path) => Some(UnmodeledStorage::UnobservedChange(display(&path?))),
            Err(error) => Some(UnmodeledStorage::Unreadable(error.kind())),
        }
    }

    /// Returns a file that the node has written or created outside the directory, escaped for
    /// display.
    pub(crate) fn outside_file(&self) -> Option<String> {
        const MAX_LENGTH: usize = 200;

        let path = self.outside.example(&self.directory)?;
        Some(excerpt(path.as_os_str().as_bytes(), MAX_LENGTH))
    }

    pub(crate) fn record_unmodeled(&mut self, storage: UnmodeledStorage) {
        self.unmodeled.get_or_insert(storage);
    }

    /// Records that `range` of a file has been written.
    pub(crate) fn record_write(&mut self, file: &File, range: Range<u64>) -> io::Result<()> {
        let Some(named) = self.named.get(&Inode::of(&file.metadata()?)) else {
            return Ok(());
        };

        // Read at most `MAX_BUFFERED_BYTES`. The model discards a write of that size anyway.
        let mut bytes = vec![0; MAX_BUFFERED_BYTES.min((range.end - range.start) as usize)];
        let offset = range.start;
        file.read_exact_at(&mut bytes, offset)?;
        self.model.change(named.id, Change::Write { offset, bytes });
        self.recent.entry(named.id).or_default().record_write(range);
        Ok(())
    }

    /// Records that the length of a file has been set.
    pub(crate) fn record_resize(&mut self, file: &Metadata) {
        if let Some(named) = self.named.get(&Inode::of(file)) {
            self.model.change(named.id, Change::Resize(file.len()));
        }
    }

    /// Records that a file has been created with `O_TMPFILE`.
    pub(crate) fn record_unnamed(&mut self, handle: File) -> io::Result<()> {
        if self.unnamed.len() == MAX_UNNAMED_FILES {
            self.unnamed.pop_front();
        }
        self.unnamed.push_back(UnnamedFile {
            inode: Inode::of(&handle.metadata()?),
            handle,
            synced: Contents::default(),
        });
        Ok(())
    }

    /// Records that the next sync must read the whole tree, because a call has bound a Unix socket,
    /// which may have created a file anywhere in the directory.
    pub(crate) fn record_stale(&mut self) {
        self.is_stale = true;
    }

    /// Records a directory operation, or a change of attributes, by reading the whole tree again.
    pub(crate) fn record_entries(&mut self) -> io::Result<()> {
        self.is_stale = false;
        self.read_subtrees(&[PathBuf::new()])
    }

    /// Records a directory operation that has changed only the entries at these relative `paths`.
    pub(crate) fn record_entries_at(&mut self, paths: &[PathBuf]) -> io::Result<()> {
        if self.is_stale || !self.is_self_contained(paths) {
            return self.record_entries();
        }
        self.read_subtrees(paths)
    }

    /// Returns `true` if the subtrees at `roots` can be read without the rest of the tree. They
    /// cannot if they contain a file with several hard links, because its other names may be
    /// anywhere.
    fn is_self_contained(&self, roots: &[PathBuf]) -> bool {
        roots.iter().all(|root| {
            let mut known = subtree(&self.names, root);
            let mut has_links =
                known.any(|(_, inode)| self.named.get(inode).is_none_or(|file| file.is_linked));
            let result = tree::walk_subtree(&self.directory, root, |_, _, metadata| {
                has_links |= metadata.is_file() && metadata.nlink() > 1;
                Ok(())
            });
            result.is_ok() && !has_links
        })
    }

    /// Replaces what is known about the subtrees at `roots` with their current state.
    fn read_subtrees(&mut self, roots: &[PathBuf]) -> io::Result<()> {
        let directory = self.directory.clone();
        let mut entries = Entries::new();
        let mut named = BTreeMap::new();
        let mut names = Vec::new();
        for root in roots {
            tree::walk_subtree(&directory, root, |path, relative, metadata| {
                let target = if metadata.is_dir() {
                    Target::Directory
                } else if metadata.is_symlink() {
                    Target::Symlink(path.read_link()?)
                } else if metadata.is_file() {
                    names.push((relative.to_owned(), Inode::of(metadata)));
                    Target::File(self.record_name(relative, metadata, &mut named)?)
                } else {
                    let device = metadata.rdev();
                    Target::Special { device }
                };
                let entry = tree::read_entry(path, metadata, target)?;
                entries.insert(relative.to_owned(), entry);
                Ok(())
            })?;
        }

        let old_names: Vec<(PathBuf, Inode)> = roots
            .iter()
            .flat_map(|root| subtree(&self.names, root))
            .map(|(path, inode)| (path.clone(), *inode))
            .collect();
        for (path, inode) in old_names {
            self.names.remove(&path);
            self.named.remove(&inode);
        }
        self.names.extend(names);
        self.named.extend(named);
        self.model.set_entries(roots, entries);
        Ok(())
    }

    /// Adds one name of a regular file to `named`. Returns the file's identity in the model.
    fn record_name(
        &mut self,
        relative: &Path,
        metadata: &Metadata,
        named: &mut BTreeMap<Inode, NamedFile>,
    ) -> io::Result<FileId> {
        let inode = Inode::of(metadata);
        // Every link counts as outside the directory until the walk finds it.
        if let Some(file) = named.get_mut(&inode) {
            file.outside_links = file.outside_links.saturating_sub(1);
            return Ok(file.id);
        }

        // `self.named` still holds the previous listing, so a renamed file keeps its identity.
        let id = match self.named.get(&inode) {
            Some(known) => known.id,
            None => self.add_file(inode, &open(&self.directory.join(relative))?)?,
        };
        let file = NamedFile {
            id,
            path: relative.to_owned(),
            is_linked: metadata.nlink() > 1,
            outside_links: metadata.nlink().saturating_sub(1),
        };
        named.insert(inode, file);
        Ok(id)
    }

    /// Adds a file that has appeared in the directory to the model.
    fn add_file(&mut self, inode: Inode, file: &File) -> io::Result<FileId> {
        let contents = read_contents(file)?;
        let index = self.unnamed.iter().position(|file| file.inode == inode);
        let Some(unnamed) = index.and_then(|index| self.unnamed.remove(index)) else {
            // Treat the contents as durable. The file is either new, or was moved in from elsewhere
            // and may have been synced there.
            return Ok(self.model.add_file(contents));
        };

        // An `O_TMPFILE` has been given a name. Whatever differs from its last sync is unsynced.
        let writes = contents.differences_from(&unnamed.synced);
        let id = self.model.add_file(unnamed.synced);
        for (offset, bytes) in writes {
            self.model.change(id, Change::Write { offset, bytes });
        }
        Ok(id)
    }

    /// Writes what survives a power failure to the directory, which must be empty, and starts
    /// afresh from that state. Returns distinct descriptions of the changes that were undone.
    pub(crate) fn lose_power(
        &mut self,
        unsynced: Unsynced,
        rng: &mut Rng,
    ) -> io::Result<Vec<String>> {
        let survivors = std::mem::take(&mut self.model).lose_power(unsynced, rng);
        tree::rebuild(&self.directory, &survivors)?;
        *self = Disk {
            initial_files: self.untouched_files(),
            ..Disk::new(self.directory.clone())?
        };

        let mut undone = survivors.undone;
        let mut seen = BTreeSet::new();
        undone.retain(|text| seen.insert(text.clone()));
        Ok(undone)
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::symlink;

    use swelkie_protocol::Seed;

    use super::*;

    #[test]
    fn operation_reads_only_its_own_entries() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name: &str| directory.path().join(name);
        fs::create_dir(path("old")).unwrap();
        fs::write(path("old/log"), "one").unwrap();
        fs::write(path("old.tmp"), "two").unwrap();
        let mut disk = Disk::new(directory.path().to_owned()).unwrap();

        // Only a walk of the whole tree would find this file.
        fs::write(path("foreign"), "").unwrap();
        fs::rename(path("old"), path("new")).unwrap();
        disk.record_entries_at(&["old".into(), "new".into()])
            .unwrap();
        disk.record_sync(Some(&open(&path("new/log")).unwrap()))
            .unwrap();
        let expected = UnmodeledStorage::UnobservedChange("foreign".to_owned());
        assert_eq!(disk.unmodeled(), Some(expected));

        fs::remove_dir_all(directory.path()).unwrap();
        disk.lose_power(Unsynced::Random, &mut Seed(1).rng())
            .unwrap();
        assert_eq!(fs::read(path("new/log")).unwrap(), b"one");
        assert_eq!(fs::read(path("old.tmp")).unwrap(), b"two");
        assert!(!path("old").exists());
    }

    #[test]
    fn file_outlives_one_of_its_names() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name: &str| directory.path().join(name);
        fs::write(path("first"), "one").unwrap();
        let mut disk = Disk::new(directory.path().to_owned()).unwrap();

        fs::hard_link(path("first"), path("second")).unwrap();
        disk.record_entries_at(&["second".into()]).unwrap();
        fs::remove_file(path("first")).unwrap();
        disk.record_entries_at(&["first".into()]).unwrap();

        let metadata = path("second").metadata().unwrap();
        assert_eq!(disk.name_of(&metadata), Some(Path::new("second")));
        assert_eq!(disk.unmodeled(), None);
    }

    #[test]
    fn synced_tree_is_rebuilt() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name: &str| directory.path().join(name);
        let mut disk = Disk::new(directory.path().to_owned()).unwrap();
        fs::create_dir(path("sub")).unwrap();
        let [log, huge] = ["sub/log", "huge"].map(|name| File::create_new(path(name)).unwrap());
        fs::hard_link(path("sub/log"), path("twin")).unwrap();
        symlink("sub/log", path("current")).unwrap();
        disk.record_entries().unwrap();
        log.write_all_at(b"one", 0).unwrap();
        huge.write_all_at(b"end", 1 << 40).unwrap();
        for file in [&log, &huge] {
            disk.record_sync(Some(file)).unwrap();
        }
        // Like a store to a memory mapping, this change is not recorded.
        log.write_all_at(b"two", 0).unwrap();
        fs::remove_dir_all(directory.path()).unwrap();
        fs::create_dir(directory.path()).unwrap();
        assert!(
            disk.lose_power(Unsynced::Random, &mut Seed(1).rng())
                .unwrap()
                .is_empty()
        );

        for name in ["sub/log", "twin", "current"] {
            assert_eq!(fs::read(path(name)).unwrap(), b"one", "{name}");
        }
        assert_eq!(path("twin").metadata().unwrap().nlink(), 2);
        let huge = File::open(path("huge")).unwrap();
        let mut end = [1; 4];
        huge.read_exact_at(&mut end, (1 << 40) - 1).unwrap();
        assert_eq!(&end, b"\0end");
    }
}
