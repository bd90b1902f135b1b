//! The files that a node writes outside its data directory. A power failure does not affect them.

use std::fs::File;
use std::os::fd::AsRawFd as _;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use rustix::fs::{Mode, OFlags};

use super::tree::{Inode, walk, without_inode_number};

/// The number of files that are remembered. A warning names only one.
const MAX_FILES: usize = 8;

/// The caches of tools that compile or install a program when they start it.
const TOOL_CACHES: [&str; 6] = [
    ".cache/crystal",
    ".cache/deno",
    ".cache/go-build",
    ".cache/guile",
    ".cache/uv",
    ".cache/zig",
];

/// Handles for some of the files. Unlike a path, a handle follows a file that is renamed, and shows
/// whether it was removed.
#[derive(Default)]
pub(crate) struct OutsideFiles(Vec<(Inode, File)>);

impl OutsideFiles {
    /// Remembers the file that is open at `fd_path` in procfs.
    pub(crate) fn record_open(&mut self, fd_path: &Path) {
        self.record(fd_path, OFlags::empty());
    }

    /// Remembers the directory, link or file that has been created at `path`, or moved there.
    pub(crate) fn record_entry(&mut self, path: &Path) {
        self.record(path, OFlags::NOFOLLOW);
    }

    /// Remembers a file, unless it cannot hold a node's state or `MAX_FILES` are remembered
    /// already.
    fn record(&mut self, path: &Path, flags: OFlags) {
        let flags = flags | OFlags::PATH | OFlags::CLOEXEC;
        let Ok(handle) = rustix::fs::open(path, flags, Mode::empty()).map(File::from) else {
            return;
        };
        let Ok(metadata) = handle.metadata() else {
            return;
        };
        let can_hold_state = metadata.is_file() || metadata.is_dir() || metadata.is_symlink();
        if !can_hold_state || current_path(&handle).is_some_and(|path| is_runtime_file(&path)) {
            return;
        }

        let inode = Inode::of(&metadata);
        // Make room by forgetting the files that have been removed.
        if self.0.len() == MAX_FILES {
            self.0.retain(|(_, handle)| current_path(handle).is_some());
        }
        if self.0.len() < MAX_FILES && self.0.iter().all(|(known, _)| *known != inode) {
            self.0.push((inode, handle));
        }
    }

    /// Returns the node's path of a file that still exists outside `data_dir`. Prefers a regular
    /// file to the directories that were created for it.
    pub(super) fn example(&self, data_dir: &Path) -> Option<PathBuf> {
        let mut files: Vec<&(Inode, File)> = self.0.iter().collect();
        if files.is_empty() {
            return None;
        }

        // A file may have been moved into the directory since it was recorded. If the directory
        // cannot be read, the remaining files are assumed to be outside.
        let _ = walk(data_dir, &mut |_, metadata| {
            files.retain(|(inode, _)| *inode != Inode::of(metadata));
            Ok(())
        });

        files.sort_by_key(|(_, handle)| handle.metadata().is_ok_and(|file| file.is_dir()));
        files.iter().find_map(|(_, handle)| current_path(handle))
    }
}

/// Returns the path of a file, or `None` if it has been removed.
fn current_path(handle: &File) -> Option<PathBuf> {
    let metadata = handle.metadata().ok()?;
    if metadata.nlink() == 0 {
        return None;
    }
    let path = std::fs::read_link(format!("/proc/self/fd/{}", handle.as_raw_fd())).ok()?;
    Some(without_inode_number(path, &metadata))
}

/// Returns `true` for kernel interfaces, for volatile files, and for files that runtimes write on their own.
///
/// Only directories that are known to belong to a runtime count. In particular, not everything
/// below `.cache` counts, because a node may be run from there.
fn is_runtime_file(path: &Path) -> bool {
    path.starts_with("/proc")
        || path.starts_with("/sys")
        || is_volatile(path)
        || is_runtime_directory(path)
        || path.parent().is_some_and(is_runtime_directory)
        || path.ends_with(".cache")
        || path.ancestors().any(is_tool_cache)
}

/// Returns `true` for the files in `/run` and `/dev/shm`, which no program expects to survive a
/// power failure. Swelkie's own directories in those places do not count, because they stand in for
/// directories on a disk, such as `$TMPDIR`.
fn is_volatile(path: &Path) -> bool {
    let is_own = path
        .iter()
        .any(|name| name.as_bytes().starts_with(b"swelkie"));
    (path.starts_with("/run") || path.starts_with("/dev/shm")) && !is_own
}

/// Returns `true` for the directories of Python's bytecode and of the JVM's performance counters.
fn is_runtime_directory(path: &Path) -> bool {
    path.file_name()
        .is_some_and(|name| name == "__pycache__" || name.as_bytes().starts_with(b"hsperfdata_"))
}

fn is_tool_cache(path: &Path) -> bool {
    TOOL_CACHES.iter().any(|cache| path.ends_with(cache))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn only_files_of_runtimes_are_exempt() {
        for path in [
            "/app/__pycache__",
            "/app/__pycache__/node.cpython-311.pyc",
            "/tmp/hsperfdata_root/7",
            "/run/server.pid",
            "/home/a/.cache/go-build/00/a",
        ] {
            assert!(is_runtime_file(Path::new(path)), "{path}");
        }
        for path in [
            "/home/a/.cache/state",
            "/home/a/.cache/work/state",
            "/dev/shm/swelkie/tmp/state",
        ] {
            assert!(!is_runtime_file(Path::new(path)), "{path}");
        }
    }

    #[test]
    fn directories_and_links_count_while_they_are_outside() {
        let root = tempfile::tempdir().unwrap();
        let root = root.path().canonicalize().unwrap();
        let data_dir = root.join("data");
        fs::create_dir(&data_dir).unwrap();
        let mut outside = OutsideFiles::default();

        let directory = root.join("directory");
        fs::create_dir(&directory).unwrap();
        outside.record_entry(&directory);
        assert_eq!(outside.example(&data_dir), Some(directory.clone()));

        fs::rename(&directory, data_dir.join("moved")).unwrap();
        assert_eq!(outside.example(&data_dir), None);

        let link = root.join("link");
        std::os::unix::fs::symlink("1,2,3", &link).unwrap();
        outside.record_entry(&link);
        assert_eq!(outside.example(&data_dir), Some(link.clone()));

        fs::remove_file(&link).unwrap();
        assert_eq!(outside.example(&data_dir), None);
    }
}
