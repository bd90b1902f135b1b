//! What a node's files are after the power has failed.
//!
//! ```text
//!   write a   write b   fsync a   rename b → c   ╳ power
//!                          │                      └─► a as it was synced, b empty
//!                          └─ keeps the content of a, and the names of all files so far
//! ```
//!
//! As on ext4, any sync keeps all names up to then, but the content of its own file alone. Of that it keeps
//! all, even if less was asked for: a disk may.

use std::collections::BTreeMap;
use std::fs::{self, File, Metadata};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use rustc_hash::{FxHashMap, FxHashSet};

use crate::system::sys;

/// Which file, whatever it is called: its number, which may be used again, and its birth.
type Identity = (u64, Option<SystemTime>);

/// One node's directory, and what of it is safe.
pub(crate) struct Disk {
    directory: PathBuf,
    contents: FxHashMap<Identity, Content>,
    names: BTreeMap<PathBuf, Named>,
}

/// What is in a file, without its holes: databases map huge ones that are nearly empty.
#[derive(Default)]
struct Content {
    length: u64,
    parts: Vec<(u64, Vec<u8>)>,
    /// Whether the file had no name (`O_TMPFILE`), and may get one yet.
    nameless: bool,
}

impl Content {
    fn read(file: &File) -> io::Result<Content> {
        let (mut parts, mut at) = (Vec::new(), 0);
        while let Some(data) = sys::next_data(file, at) {
            let mut bytes = vec![0; (data.end - data.start) as usize];
            file.read_exact_at(&mut bytes, data.start)?;
            parts.push((data.start, bytes));
            at = data.end;
        }
        let about = file.metadata()?;
        Ok(Content {
            length: about.len(),
            parts,
            nameless: about.nlink() == 0,
        })
    }

    fn write(&self, file: &File) -> io::Result<()> {
        file.set_len(self.length)?;
        let mut parts = self.parts.iter();
        parts.try_for_each(|(at, bytes)| file.write_all_at(bytes, *at))
    }
}

/// What a path leads to, and with which rights.
enum Named {
    Directory(u32),
    File(Identity, u32),
    Link(PathBuf),
}

impl Disk {
    pub(crate) fn new(directory: PathBuf) -> Disk {
        Disk {
            directory,
            contents: FxHashMap::default(),
            names: BTreeMap::new(),
        }
    }

    /// A file or a directory has been synced.
    pub(crate) fn sync(&mut self, file: File) -> io::Result<()> {
        let about = file.metadata()?;
        if about.is_file() {
            self.contents
                .insert(identity(&about), Content::read(&file)?);
        }
        self.keep_names()
    }

    /// Everything has been synced.
    pub(crate) fn sync_all(&mut self) -> io::Result<()> {
        self.keep_names()?;
        for (path, named) in &self.names {
            if let Named::File(identity, _) = named {
                self.contents
                    .insert(*identity, Content::read(&open(path)?)?);
            }
        }
        Ok(())
    }

    fn keep_names(&mut self) -> io::Result<()> {
        let mut names = BTreeMap::new();
        // The node may have deleted its directory, or replaced it.
        let exists = self
            .directory
            .symlink_metadata()
            .is_ok_and(|root| root.is_dir());
        let mut open = Vec::from_iter(exists.then(|| self.directory.clone()));
        let mut files = FxHashSet::default();
        while let Some(directory) = open.pop() {
            for entry in fs::read_dir(directory)? {
                let path = entry?.path();
                let about = path.symlink_metadata()?;
                let named = if about.is_dir() {
                    open.push(path.clone());
                    Named::Directory(about.mode())
                } else if about.is_file() {
                    files.insert(identity(&about));
                    Named::File(identity(&about), about.permissions().mode())
                } else if about.is_symlink() {
                    Named::Link(path.read_link()?)
                } else {
                    continue;
                };
                names.insert(path, named);
            }
        }
        self.names = names;
        self.contents
            .retain(|identity, content| content.nameless || files.contains(identity));
        Ok(())
    }

    /// Writes the synced files to the directory, which must be empty.
    pub(crate) fn restore(&mut self) -> io::Result<()> {
        let mut rebuilt: FxHashMap<Identity, &Path> = FxHashMap::default();
        // Directories stand before what is in them.
        for (path, named) in &self.names {
            match named {
                Named::Directory(mode) => {
                    fs::create_dir(path)?;
                    // It has yet to be filled.
                    fs::set_permissions(path, fs::Permissions::from_mode(mode | 0o700))?;
                }
                Named::Link(target) => symlink(target, path)?,
                Named::File(identity, mode) => match rebuilt.insert(*identity, path) {
                    Some(same) => fs::hard_link(same, path)?,
                    None => {
                        let content = self.contents.remove(identity).unwrap_or_default();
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

fn identity(about: &Metadata) -> Identity {
    (about.ino(), about.created().ok())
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
    fn after_a_power_failure_there_is_what_was_synced_and_nothing_later() {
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
        // Holes stay holes, and cost nothing.
        let huge = File::create(path("huge")).unwrap();
        huge.write_all_at(b"end", 1 << 40).unwrap();
        sync(&mut disk, "huge");
        lose_power(&mut disk);
        let (huge, mut end) = (File::open(path("huge")).unwrap(), [1; 4]);
        huge.read_exact_at(&mut end, (1 << 40) - 1).unwrap();
        assert_eq!(&end, b"\0end");
        // It is as safe as it was.
        fs::rename(path("sub/log"), path("log")).unwrap();
        sync(&mut disk, "b");
        lose_power(&mut disk);
        assert_eq!(fs::read(path("log")).unwrap(), b"one");
        assert!(!path("sub/log").exists());
    }
}
