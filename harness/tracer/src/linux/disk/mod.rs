//! The data directories of nodes: which files are in them, and what a power failure leaves of them.
//!
//! Programs use the host's file system. [`Disk`] mirrors their changes in a [`Model`], from which
//! it rebuilds the directory after a power failure. It finds the effect of a directory operation by
//! listing the directory, so it does not depend on the semantics of each system call.

mod contents;
mod model;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, Metadata};
use std::io;
use std::ops::Range;
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt, symlink};
use std::path::{Path, PathBuf};

use rand::RngExt as _;
use swelkie_protocol::{CrashPoint, Rng};

use crate::DiskSettings;
use crate::system::proc;
use crate::system::sys::{self, Tid};
use contents::Contents;
use model::{Change, Entries, Entry, FileId, MAX_BUFFERED_BYTES, Model};

pub(crate) use model::display;

/// The device and inode numbers of a file.
type Inode = (u64, u64);

fn inode(file: &Metadata) -> Inode {
    (file.dev(), file.ino())
}

/// The data directory as one incarnation of a node uses it.
pub(crate) struct DataDir {
    pub(crate) settings: DiskSettings,
    /// The directory's path in the node's mount namespace, once it is known.
    mounted_at: Option<PathBuf>,
    /// The directory's inode, and a handle that prevents its reuse if the node removes it.
    root: Option<(Inode, File)>,
    /// The relative paths of the files that the node has used since its last directory operation.
    paths: BTreeMap<Inode, PathBuf>,
    /// `true` if the node has opened a file in the directory for writing.
    pub(crate) has_writers: bool,
    /// `true` if the node has opened a file with `O_SYNC` or `O_DSYNC`.
    pub(crate) has_sync_writers: bool,
}

impl DataDir {
    pub(crate) fn new(settings: DiskSettings) -> DataDir {
        let root = File::open(&settings.directory).ok();
        DataDir {
            root: root.and_then(|root| Some((inode(&root.metadata().ok()?), root))),
            paths: BTreeMap::new(),
            settings,
            mounted_at: None,
            has_writers: false,
            has_sync_writers: false,
        }
    }

    /// Converts a canonical path in the mount namespace of thread `tid` to a path relative to the
    /// directory. Returns `None` if the path is outside of the directory.
    pub(crate) fn relative(&mut self, tid: Tid, path: &Path) -> Option<PathBuf> {
        if self.mounted_at.is_none() {
            let directory = &self.settings.directory;
            let identity = |path: &Path| path.metadata().ok().as_ref().map(inode);
            let is_directory = |ancestor: &&Path| {
                ancestor.file_name() == directory.file_name()
                    && identity(&proc::rooted(tid, ancestor))
                        .is_some_and(|found| Some(found) == identity(directory))
            };
            self.mounted_at = path.ancestors().find(is_directory).map(Path::to_owned);
        }
        let relative = path.strip_prefix(self.mounted_at.as_ref()?);
        relative.ok().map(Path::to_owned)
    }

    /// Returns `true` if `file` is the data directory itself.
    pub(crate) fn is_root(&self, file: &Metadata) -> bool {
        matches!(self.root, Some((root, _)) if root == inode(file))
    }

    /// Like [`DataDir::relative`], but for the `file` that thread `tid` has open as `fd`.
    pub(crate) fn locate_fd(&mut self, tid: Tid, fd: i32, file: &Metadata) -> Option<PathBuf> {
        if self.is_root(file) {
            return Some(PathBuf::new());
        }
        // The inode of a removed file may be reused, and that of a linked file has several paths.
        let is_cacheable = file.nlink() == 1;
        if is_cacheable && let Some(path) = self.paths.get(&inode(file)) {
            return Some(path.clone());
        }
        let path = self.relative(tid, &proc::fd_path(tid, fd).read_link().ok()?)?;
        if is_cacheable {
            self.paths.insert(inode(file), path.clone());
        }
        Some(path)
    }

    /// Discards the cached paths before a directory operation takes effect.
    pub(crate) fn forget_paths(&mut self) {
        self.paths.clear();
    }

    /// Draws the duration of a call in nanoseconds. Only a sync has to wait for the device.
    pub(crate) fn draw_latency(&mut self, call: CrashPoint) -> u64 {
        let divisor = if call == CrashPoint::Sync { 1 } else { 10 };
        let mean = self.settings.sync_latency_ns / divisor;
        (self.settings.rng).random_range(mean / 2..=mean.saturating_add(mean / 2))
    }
}

/// The unsynced changes to a data directory. They outlive the incarnation that made them.
pub(crate) struct Disk {
    directory: PathBuf,
    model: Model,
    /// The files that have a name, by inode number.
    files: BTreeMap<u64, FileId>,
}

impl Disk {
    /// Starts to track `directory`, whose current state counts as durable.
    pub(crate) fn new(directory: PathBuf) -> io::Result<Disk> {
        let mut disk = Disk {
            directory,
            model: Model::default(),
            files: BTreeMap::new(),
        };
        disk.record_entries()?;
        disk.model.commit();
        Ok(disk)
    }

    pub(crate) fn has_unsynced(&self) -> bool {
        self.model.has_unsynced()
    }

    /// Records that `range` of a file has been written.
    pub(crate) fn record_write(&mut self, file: &File, range: Range<u64>) -> io::Result<()> {
        if let Some(&id) = self.files.get(&file.metadata()?.ino()) {
            // The model does not buffer a write of this size, so the rest is irrelevant.
            let mut bytes = vec![0; MAX_BUFFERED_BYTES.min((range.end - range.start) as usize)];
            let offset = range.start;
            file.read_exact_at(&mut bytes, offset)?;
            self.model.change(id, Change::Write { offset, bytes });
        }
        Ok(())
    }

    /// Records that the length of a file has been set.
    pub(crate) fn record_resize(&mut self, file: &Metadata) {
        if let Some(&id) = self.files.get(&file.ino()) {
            self.model.change(id, Change::Resize(file.len()));
        }
    }

    /// Records a sync of a file in the directory. Without one, only commits the journal.
    pub(crate) fn record_sync(&mut self, file: Option<&File>) -> io::Result<()> {
        self.record_entries()?;
        if let Some(file) = file
            && let Some(&id) = self.files.get(&file.metadata()?.ino())
        {
            self.model.sync(id, read_contents(file)?);
        }
        self.model.commit();
        Ok(())
    }

    /// Records a sync of the whole file system.
    pub(crate) fn record_sync_all(&mut self) -> io::Result<()> {
        *self = Disk::new(self.directory.clone())?;
        Ok(())
    }

    /// Records a directory operation. A file that appears with contents, such as a linked
    /// `O_TMPFILE`, may have been synced before, so those contents count as durable.
    pub(crate) fn record_entries(&mut self) -> io::Result<()> {
        let (mut entries, mut files) = (Entries::new(), BTreeMap::new());
        for (relative, metadata) in list_tree(&self.directory)? {
            let (path, inode) = (self.directory.join(&relative), metadata.ino());
            let entry = if metadata.is_dir() {
                Entry::Directory(metadata.mode())
            } else if metadata.is_symlink() {
                Entry::Symlink(path.read_link()?)
            } else if metadata.is_file() {
                let id = match self.files.get(&inode).or(files.get(&inode)) {
                    Some(&id) => id,
                    None => self.model.add_file(read_contents(&open(&path)?)?),
                };
                files.insert(inode, id);
                Entry::File(id, metadata.mode())
            } else {
                continue;
            };
            entries.insert(relative, entry);
        }
        self.files = files;
        self.model.set_entries(entries);
        Ok(())
    }

    /// Writes what survives a power failure to the directory, which must be empty. Returns distinct
    /// descriptions of the changes that were undone.
    pub(crate) fn lose_power(self, rng: &mut Rng) -> io::Result<Vec<String>> {
        let mut survivors = self.model.lose_power(rng);
        let mut rebuilt: BTreeMap<FileId, PathBuf> = BTreeMap::new();
        for (path, entry) in survivors.entries {
            let path = self.directory.join(path);
            match entry {
                Entry::Directory(mode) => {
                    fs::create_dir(&path)?;
                    // Keep the directory writable, since its entries have yet to be created.
                    fs::set_permissions(path, fs::Permissions::from_mode(mode | 0o700))?;
                }
                Entry::Symlink(target) => symlink(target, path)?,
                Entry::File(id, mode) => match rebuilt.insert(id, path.clone()) {
                    Some(existing) => fs::hard_link(existing, path)?,
                    None => {
                        write_contents(&File::create(&path)?, &survivors.files[&id])?;
                        fs::set_permissions(path, fs::Permissions::from_mode(mode))?;
                    }
                },
            }
        }
        let mut seen = BTreeSet::new();
        survivors.undone.retain(|text| seen.insert(text.clone()));
        Ok(survivors.undone)
    }
}

/// Lists everything below `root`, by relative path.
fn list_tree(root: &Path) -> io::Result<BTreeMap<PathBuf, Metadata>> {
    let mut tree = BTreeMap::new();
    // The node may have deleted or replaced its directory.
    let exists = root.symlink_metadata().is_ok_and(|root| root.is_dir());
    let mut pending = Vec::from_iter(exists.then(PathBuf::new));
    while let Some(directory) = pending.pop() {
        for entry in fs::read_dir(root.join(&directory))? {
            let entry = entry?;
            let (path, metadata) = (directory.join(entry.file_name()), entry.metadata()?);
            if metadata.is_dir() {
                pending.push(path.clone());
            }
            tree.insert(path, metadata);
        }
    }
    Ok(tree)
}

fn read_contents(file: &File) -> io::Result<Contents> {
    let mut contents = Contents::default();
    let length = file.metadata()?.len();
    while contents.len() < length
        && let Some(data) = sys::next_data(file, contents.len())
    {
        let mut bytes = vec![0; (data.end - data.start) as usize];
        file.read_exact_at(&mut bytes, data.start)?;
        contents.write(data.start, &bytes);
    }
    contents.set_len(length);
    Ok(contents)
}

fn write_contents(file: &File, contents: &Contents) -> io::Result<()> {
    file.set_len(contents.len())?;
    let mut extents = contents.extents();
    extents.try_for_each(|(offset, bytes)| file.write_all_at(bytes, offset))
}

/// Opens a node's file for reading, even if the node has removed the read permission.
pub(crate) fn open(path: &Path) -> io::Result<File> {
    match File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
            let permissions = path.metadata()?.permissions();
            fs::set_permissions(path, fs::Permissions::from_mode(permissions.mode() | 0o400))?;
            let file = File::open(path);
            fs::set_permissions(path, permissions)?;
            file
        }
        result => result,
    }
}

#[cfg(test)]
mod tests {
    use swelkie_protocol::Seed;

    use super::*;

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
        assert!(disk.lose_power(&mut Seed(1).rng()).unwrap().is_empty());

        for name in ["sub/log", "twin", "current"] {
            assert_eq!(fs::read(path(name)).unwrap(), b"one", "{name}");
        }
        assert_eq!(path("twin").metadata().unwrap().nlink(), 2);
        let (huge, mut end) = (File::open(path("huge")).unwrap(), [1; 4]);
        huge.read_exact_at(&mut end, (1 << 40) - 1).unwrap();
        assert_eq!(&end, b"\0end");
    }
}
