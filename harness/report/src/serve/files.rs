//! Opens and lists files in the store without following symlinks.
//!
//! A node's working directory is inside the store, and the node may create symlinks there. Each
//! path component is therefore opened relative to its parent with `O_NOFOLLOW`, which leaves no
//! race between check and use. Only regular files are read, so a FIFO cannot block the server.

use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStringExt as _;
use std::path::Path;

use rustix::fs::{AtFlags, Dir, FileType, Mode, OFlags};

/// Maximum number of files listed for one run.
const MAX_FILES: usize = 500;
/// Maximum number of entries read from one directory.
const MAX_ENTRIES: usize = 2 * MAX_FILES;
/// Maximum directory depth of the listing.
const MAX_DEPTH: usize = 6;

/// Opens the regular file at `path`, relative to `store`.
///
/// # Errors
/// Returns an error if the file does not exist, is not a regular file, or if any component of
/// `path` is a symlink.
pub(super) fn open(store: &Path, path: &[OsString]) -> io::Result<File> {
    let (name, parents) = path.split_last().ok_or(io::ErrorKind::NotFound)?;
    let directory = open_directory(store, parents)?;

    // With `O_NONBLOCK`, opening a FIFO that has no writer returns at once. It is rejected below.
    let flags =
        OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::NOCTTY | OFlags::CLOEXEC;
    let file = File::from(rustix::fs::openat(&directory, name, flags, Mode::empty())?);
    if !file.metadata()?.is_file() {
        return Err(io::ErrorKind::NotFound.into());
    }
    Ok(file)
}

/// Opens the directory at `path`, relative to `store`. Only `store` itself may be a symlink.
fn open_directory(store: &Path, path: &[OsString]) -> io::Result<OwnedFd> {
    let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC;
    let mut directory = rustix::fs::open(store, flags, Mode::empty())?;
    for component in path {
        directory = open_subdirectory(&directory, component)?;
    }
    Ok(directory)
}

fn open_subdirectory(directory: &OwnedFd, name: &OsStr) -> io::Result<OwnedFd> {
    let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    Ok(rustix::fs::openat(directory, name, flags, Mode::empty())?)
}

/// The regular files of a run, sorted by path.
#[derive(Debug, Default)]
pub(crate) struct ServedFiles {
    /// At most [`MAX_FILES`] files.
    pub list: Vec<RunFile>,
    /// `true` if the list may be incomplete because a limit was reached.
    pub truncated: bool,
}

/// A file in a run directory.
#[derive(Debug)]
pub(crate) struct RunFile {
    /// The path components, relative to the run directory.
    pub path: Vec<OsString>,
    /// Size in bytes.
    pub size: u64,
}

/// Lists the files of a run.
///
/// # Errors
/// Returns an error if the run directory cannot be read.
pub(super) fn list(store: &Path, run: &[OsString]) -> io::Result<ServedFiles> {
    let mut files = ServedFiles::default();
    collect(&open_directory(store, run)?, &[], &mut files)?;
    Ok(files)
}

/// Recursively adds the files in `directory`, which is at `path` within the run.
fn collect(directory: &OwnedFd, path: &[OsString], files: &mut ServedFiles) -> io::Result<()> {
    let names = sorted_names(directory, path)?;
    files.truncated |= names.len() > MAX_ENTRIES;

    // Entries that are unreadable or were removed in the meantime are skipped.
    for name in names {
        let Ok(stat) = rustix::fs::statat(directory, &name, AtFlags::SYMLINK_NOFOLLOW) else {
            continue;
        };
        if files.list.len() >= MAX_FILES {
            files.truncated = true;
            break;
        }

        let mut entry_path = path.to_vec();
        entry_path.push(name.clone());
        match FileType::from_raw_mode(stat.st_mode) {
            FileType::RegularFile => files.list.push(RunFile {
                path: entry_path,
                size: u64::try_from(stat.st_size).unwrap_or(0),
            }),
            FileType::Directory if entry_path.len() < MAX_DEPTH => {
                if let Ok(subdirectory) = open_subdirectory(directory, &name) {
                    let _ = collect(&subdirectory, &entry_path, files);
                }
            }
            FileType::Directory => files.truncated = true,
            _ => {}
        }
    }
    Ok(())
}

/// Returns the names in `directory`, which is at `path` within the run. Stops reading once there
/// are more than [`MAX_ENTRIES`].
fn sorted_names(directory: &OwnedFd, path: &[OsString]) -> io::Result<Vec<OsString>> {
    let mut names = Vec::new();
    for entry in Dir::read_from(directory)? {
        let name = entry?.file_name().to_bytes().to_vec();
        // Top-level dotfiles are Swelkie's temporary files, which are about to be renamed.
        let is_temporary = path.is_empty() && name.starts_with(b".");
        if !is_temporary && !matches!(&*name, b"." | b"..") {
            names.push(OsString::from_vec(name));
        }
        if names.len() > MAX_ENTRIES {
            break;
        }
    }
    names.sort();
    Ok(names)
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::symlink;

    use super::*;

    fn path(components: &[&str]) -> Vec<OsString> {
        components.iter().map(OsString::from).collect()
    }

    #[test]
    fn only_regular_files_are_opened() {
        let temp = tempfile::tempdir().expect("a temporary directory");
        let outside = temp.path().join("secret");
        fs::write(&outside, "secret").expect("written");
        let store = temp.path().join("store");
        let run = store.join("echo/run");
        fs::create_dir_all(run.join("nodes/n0/data")).expect("made");
        fs::write(run.join("results.json"), "{}").expect("written");
        symlink(&outside, run.join("nodes/n0/data/link")).expect("linked");
        symlink(temp.path(), run.join("nodes/n0/data/up")).expect("linked");
        symlink("run", store.join("echo/latest")).expect("linked");
        let pipe = run.join("nodes/n0/data/pipe");
        let mkfifo = std::process::Command::new("mkfifo").arg(pipe).status();
        assert!(mkfifo.expect("started").success());

        assert!(open(&store, &path(&["echo", "run", "results.json"])).is_ok());
        for rejected in [
            &["echo", "run", "nodes", "n0", "data", "link"][..],
            &["echo", "run", "nodes", "n0", "data", "up", "secret"],
            &["echo", "run", "nodes", "n0", "data", "pipe"],
            &["echo", "run", "nodes"],
            &["echo", "latest", "results.json"],
            &["echo", "run", "absent"],
            &[],
        ] {
            assert!(open(&store, &path(rejected)).is_err(), "{rejected:?}");
        }
        let files = list(&store, &path(&["echo", "run"])).expect("listed");
        let [only] = &*files.list else {
            panic!("{files:?}")
        };
        assert_eq!((&only.path, only.size), (&path(&["results.json"]), 2));
        assert!(!files.truncated);
        // The store itself may be a symlink, because the user chose that path.
        let by_link = temp.path().join("by-link");
        symlink(&store, &by_link).expect("linked");
        assert!(open(&by_link, &path(&["echo", "run", "results.json"])).is_ok());
    }

    #[test]
    fn long_listing_is_marked_truncated() {
        let temp = tempfile::tempdir().expect("a temporary directory");
        let data = temp.path().join("echo/run/nodes/n0/data");
        fs::create_dir_all(&data).expect("made");
        for number in 0..MAX_FILES + 3 {
            fs::write(data.join(number.to_string()), "").expect("written");
        }
        let files = list(temp.path(), &path(&["echo", "run"])).expect("listed");
        assert_eq!((files.list.len(), files.truncated), (MAX_FILES, true));
    }
}
