//! The files that a node writes outside its data directory. A power failure does not affect them.

use std::fs::File;
use std::os::fd::AsRawFd as _;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use rustix::fs::{Mode, OFlags};

use super::tree::{Inode, without_inode_number};

/// The number of files that are remembered. A warning names only one.
const MAX_FILES: usize = 8;

/// Handles for some of the files. Unlike a path, a handle follows a file that is renamed, and shows
/// whether it was removed.
#[derive(Default)]
pub(crate) struct OutsideFiles(Vec<(Inode, File)>);

impl OutsideFiles {
    /// Remembers the file that is open at `fd_path` in procfs, unless it cannot be a node's state.
    pub(crate) fn record(&mut self, fd_path: &Path) {
        if fd_path.read_link().is_ok_and(|path| is_runtime_file(&path)) {
            return;
        }
        let flags = OFlags::PATH | OFlags::CLOEXEC;
        let Ok(handle) = rustix::fs::open(fd_path, flags, Mode::empty()).map(File::from) else {
            return;
        };
        let Ok(inode) = handle.metadata().as_ref().map(Inode::of) else {
            return;
        };

        if self.0.len() == MAX_FILES {
            self.0.retain(|(_, handle)| current_path(handle).is_some());
        }
        if self.0.len() < MAX_FILES && self.0.iter().all(|(known, _)| *known != inode) {
            self.0.push((inode, handle));
        }
    }

    /// Iterates over the files that still exist, with the node's path of each.
    pub(super) fn existing(&self) -> impl Iterator<Item = (Inode, PathBuf)> {
        self.0
            .iter()
            .filter_map(|(inode, handle)| Some((*inode, current_path(handle)?)))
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

/// Returns `true` for kernel interfaces, and for files that runtimes write on their own.
fn is_runtime_file(path: &Path) -> bool {
    let is_runtime_directory = |name: &[u8]| {
        name == b"__pycache__" || name == b".cache" || name.starts_with(b"hsperfdata_")
    };
    path.starts_with("/proc")
        || path.starts_with("/sys")
        || path
            .iter()
            .any(|name| is_runtime_directory(name.as_bytes()))
}
