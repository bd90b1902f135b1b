//! A directory with a short path, which stands in for the run directory where that cannot be mounted.
//!
//! The length of a path alone moves a program's memory, and thereby its garbage collections. A symbolic
//! link would not hide the path of the store from `getcwd`. So the nodes' files really are in the
//! stand-in while the run lasts, and the run directory has links to them.

use std::fs;
use std::io;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use rustix::fs::{StatVfs, StatVfsMountFlags, statvfs};
use swelkie_store::store::{remove_tree, restore_access};

use super::private_mounts::create_directory;
use crate::programs::copy_entries;

/// The number of paths to choose from.
const PATH_COUNT: u64 = 0x1000;
/// The directory that has the stand-ins.
const PARENT: &str = "/tmp";
/// The free space that is enough for any run.
const AMPLE_BYTES: u64 = 4 << 30;
/// Linux's `ST_NOEXEC`. Other systems have no name for it, and no simulation either.
const NOEXEC: u64 = 8;

pub(super) struct StandIn {
    pub(super) path: PathBuf,
    /// The directories that are here, by their paths in the run directory and here.
    moved: Vec<(PathBuf, PathBuf)>,
}

/// Iterates over the paths for a run with this seed. Each is as long as that of a mounted run directory.
///
/// The seed comes first, so that a reproduce command usually gets the same path again.
pub(super) fn paths(seed: u64) -> impl Iterator<Item = PathBuf> {
    (0..PATH_COUNT).map(move |offset| {
        let number = seed.wrapping_add(offset) % PATH_COUNT;
        format!("{PARENT}/swelkie-{number:03x}").into()
    })
}

/// Returns `true` if nodes can do in a stand-in what they could in `run_dir`. On a small or a `noexec`
/// file system, a correct node might fail.
pub(super) fn can_replace(run_dir: &Path) -> bool {
    let (Ok(parent), Ok(original)) = (statvfs(PARENT), statvfs(run_dir)) else {
        return false;
    };
    let free_bytes = |disk: &StatVfs| disk.f_bavail.saturating_mul(disk.f_frsize);

    // The free space of a single file system can change between the two calls.
    let has_room = free_bytes(&parent) >= AMPLE_BYTES.min(free_bytes(&original) / 2);
    let forbidden = StatVfsMountFlags::from_bits_retain(NOEXEC);
    has_room
        && !parent
            .f_flag
            .difference(original.f_flag)
            .intersects(forbidden)
}

impl StandIn {
    /// Creates an empty stand-in at the first of the `paths` that is free.
    pub(super) fn claim(mut paths: impl Iterator<Item = PathBuf>) -> Option<StandIn> {
        // Only a server that root starts can switch to another user.
        let is_root = rustix::process::geteuid().is_root();
        let mode = if is_root { 0o755 } else { 0o700 };

        let path = paths.find(|path| create_directory(path, mode).is_ok())?;
        Some(StandIn {
            path,
            moved: Vec::new(),
        })
    }

    /// Takes over the directories that the harness has created in `run_dir` since the last call.
    pub(super) fn take_directories(&mut self, run_dir: &Path) -> io::Result<()> {
        for (name, mode) in [("nodes", 0o755), ("tmp", 0o1777)] {
            if !self.path.join(name).exists() {
                create_directory(&self.path.join(name), mode)?;
            }
        }

        let mut names = vec![PathBuf::from("shared")];
        for entry in fs::read_dir(run_dir.join("nodes"))? {
            names.push(Path::new("nodes").join(entry?.file_name()));
        }
        for name in names {
            let original = run_dir.join(&name);
            if original.is_dir() && !original.is_symlink() {
                let target = self.path.join(name);
                move_directory(&original, &target)?;
                symlink(&target, &original)?;
                self.moved.push((original, target));
            }
        }
        Ok(())
    }

    /// Moves the directories back to the run directory. If one cannot be moved, for example because a
    /// node has made a file unreadable, the stand-in stays, and the run directory keeps its link.
    pub(super) fn return_directories(mut self) {
        let mut is_complete = true;
        for (original, here) in self.moved.drain(..) {
            restore_access(&here);
            let moved = fs::remove_file(&original).and_then(|()| move_directory(&here, &original));

            // A node may also have removed its directory.
            if moved.is_err() && here.exists() && !original.is_symlink() {
                _ = remove_tree(&original);
                _ = symlink(&here, &original);
                is_complete = false;
            }
        }
        if !is_complete {
            std::mem::forget(self);
        }
    }
}

impl Drop for StandIn {
    fn drop(&mut self) {
        _ = remove_tree(&self.path);
    }
}

fn move_directory(source: &Path, target: &Path) -> io::Result<()> {
    match fs::rename(source, target) {
        Err(error) if error.kind() == io::ErrorKind::CrossesDevices => {
            fs::create_dir(target)?;
            copy_entries(source, target)?;
            // The copy is complete, and whatever remains goes with the stand-in.
            _ = remove_tree(source);
            Ok(())
        }
        result => result,
    }
}
