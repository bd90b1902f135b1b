//! Simulates the state of a node's files after a power failure.
//!
//! ```text
//!   write a   write b   fsync a   rename b → c   ╳ power failure
//!                          │                      └─► a has its synced contents, b is empty
//!                          └─ persists the contents of a, and all directory entries so far
//! ```
//!
//! As on ext4, any sync persists all directory entries, but only the contents of the synced file.
//! The entire file is persisted even if only a range was synced, as a real disk may also do.

use std::collections::BTreeMap;
use std::fs::{self, File, Metadata};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use rustc_hash::{FxHashMap, FxHashSet};

use crate::system::sys;

/// The identity of a file: its inode number, which may be reused, and its creation time.
type FileId = (u64, Option<SystemTime>);

/// The durable state of one node's data directory.
pub(crate) struct Disk {
    directory: PathBuf,
    contents: FxHashMap<FileId, FileContents>,
    entries: BTreeMap<PathBuf, Entry>,
}

/// The contents of a file, excluding holes, because databases map huge sparse files.
#[derive(Default)]
struct FileContents {
    length: u64,
    extents: Vec<(u64, Vec<u8>)>,
    /// `true` if the file had no links (`O_TMPFILE`), and may still be linked later.
    unlinked: bool,
}

impl FileContents {
    fn read(file: &File) -> io::Result<FileContents> {
        let (mut extents, mut offset) = (Vec::new(), 0);
        while let Some(data) = sys::next_data(file, offset) {
            let mut bytes = vec![0; (data.end - data.start) as usize];
            file.read_exact_at(&mut bytes, data.start)?;
            extents.push((data.start, bytes));
            offset = data.end;
        }
        let metadata = file.metadata()?;
        Ok(FileContents {
            length: metadata.len(),
            extents,
            unlinked: metadata.nlink() == 0,
        })
    }

    fn write(&self, file: &File) -> io::Result<()> {
        file.set_len(self.length)?;
        let mut extents = self.extents.iter();
        extents.try_for_each(|(offset, bytes)| file.write_all_at(bytes, *offset))
    }
}

/// The target of a directory entry, with its mode.
enum Entry {
    Directory(u32),
    File(FileId, u32),
    Symlink(PathBuf),
}

impl Disk {
    pub(crate) fn new(directory: PathBuf) -> Disk {
        Disk {
            directory,
            contents: FxHashMap::default(),
            entries: BTreeMap::new(),
        }
    }

    /// Records a sync of a file or directory.
    pub(crate) fn sync(&mut self, file: File) -> io::Result<()> {
        let metadata = file.metadata()?;
        if metadata.is_file() {
            self.contents
                .insert(file_id(&metadata), FileContents::read(&file)?);
        }
        self.sync_entries()
    }

    /// Records a sync of the whole filesystem.
    pub(crate) fn sync_all(&mut self) -> io::Result<()> {
        self.sync_entries()?;
        for (path, entry) in &self.entries {
            if let Entry::File(id, _) = entry {
                self.contents.insert(*id, FileContents::read(&open(path)?)?);
            }
        }
        Ok(())
    }

    fn sync_entries(&mut self) -> io::Result<()> {
        let mut entries = BTreeMap::new();
        // The node may have deleted or replaced its directory.
        let exists = self
            .directory
            .symlink_metadata()
            .is_ok_and(|root| root.is_dir());
        let mut pending = Vec::from_iter(exists.then(|| self.directory.clone()));
        let mut files = FxHashSet::default();
        while let Some(directory) = pending.pop() {
            for entry in fs::read_dir(directory)? {
                let path = entry?.path();
                let metadata = path.symlink_metadata()?;
                let durable_entry = if metadata.is_dir() {
                    pending.push(path.clone());
                    Entry::Directory(metadata.mode())
                } else if metadata.is_file() {
                    files.insert(file_id(&metadata));
                    Entry::File(file_id(&metadata), metadata.permissions().mode())
                } else if metadata.is_symlink() {
                    Entry::Symlink(path.read_link()?)
                } else {
                    continue;
                };
                entries.insert(path, durable_entry);
            }
        }
        self.entries = entries;
        self.contents
            .retain(|id, content| content.unlinked || files.contains(id));
        Ok(())
    }

    /// Writes the synced files to the directory, which must be empty.
    pub(crate) fn restore(&mut self) -> io::Result<()> {
        let mut rebuilt: FxHashMap<FileId, &Path> = FxHashMap::default();
        // The map is sorted by path, so each directory precedes its entries.
        for (path, entry) in &self.entries {
            match entry {
                Entry::Directory(mode) => {
                    fs::create_dir(path)?;
                    // Keep the directory writable, since its entries have yet to be created.
                    fs::set_permissions(path, fs::Permissions::from_mode(mode | 0o700))?;
                }
                Entry::Symlink(target) => symlink(target, path)?,
                Entry::File(id, mode) => match rebuilt.insert(*id, path) {
                    Some(existing) => fs::hard_link(existing, path)?,
                    None => {
                        let content = self.contents.remove(id).unwrap_or_default();
                        content.write(&File::create(path)?)?;
                        fs::set_permissions(path, fs::Permissions::from_mode(*mode))?;
                    }
                },
            }
        }
        self.sync_all()
    }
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

fn file_id(metadata: &Metadata) -> FileId {
    (metadata.ino(), metadata.created().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lose_power(disk: &mut Disk) {
        fs::remove_dir_all(&disk.directory).unwrap();
        fs::create_dir(&disk.directory).unwrap();
        disk.restore().unwrap();
    }

    #[test]
    fn only_synced_data_survives_power_failure() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name: &str| directory.path().join(name);
        let sync =
            |disk: &mut Disk, name: &str| disk.sync(File::open(path(name)).unwrap()).unwrap();
        let mut disk = Disk::new(directory.path().to_owned());
        fs::create_dir(path("sub")).unwrap();
        fs::write(path("sub/log"), "one").unwrap();
        fs::write(path("b"), "never synced").unwrap();
        fs::hard_link(path("sub/log"), path("twin")).unwrap();
        symlink("sub/log", path("current")).unwrap();
        sync(&mut disk, "sub/log");
        fs::write(path("sub/log"), "one two").unwrap();
        fs::rename(path("b"), path("c")).unwrap();
        lose_power(&mut disk);
        for name in ["sub/log", "twin", "current"] {
            assert_eq!(fs::read(path(name)).unwrap(), b"one", "{name}");
        }
        assert_eq!(fs::read(path("b")).unwrap(), b"");
        assert!(!path("c").exists());
        // Holes are preserved and use no memory.
        let huge = File::create(path("huge")).unwrap();
        huge.write_all_at(b"end", 1 << 40).unwrap();
        sync(&mut disk, "huge");
        lose_power(&mut disk);
        let (huge, mut end) = (File::open(path("huge")).unwrap(), [1; 4]);
        huge.read_exact_at(&mut end, (1 << 40) - 1).unwrap();
        assert_eq!(&end, b"\0end");
        // Restored files are durable.
        fs::rename(path("sub/log"), path("log")).unwrap();
        sync(&mut disk, "b");
        lose_power(&mut disk);
        assert_eq!(fs::read(path("log")).unwrap(), b"one");
        assert!(!path("sub/log").exists());
    }
}
