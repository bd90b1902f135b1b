//! Gives traced programs a run directory with a short path of fixed length, on hosts where the
//! sandbox cannot mount one. That directory is in `/tmp`, and is called the *stand-in*.
//!
//! The path matters for determinism, because its length alone changes a program's memory layout,
//! and thereby the timing of its garbage collections. A symbolic link would not help, because
//! `getcwd` would still return the real path. The nodes' files are therefore moved into the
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
/// The directory in which stand-ins are created.
const PARENT: &str = "/tmp";
/// The free space that is enough for any run.
const AMPLE_BYTES: u64 = 4 << 30;
/// Linux's `ST_NOEXEC`. The value is spelled out because other systems do not define the constant.
/// They cannot simulate programs, so this code never runs there.
const NOEXEC: u64 = 8;

pub(super) struct StandIn {
    pub(super) path: PathBuf,
    /// The directories that have been moved into the stand-in, each as its original path and its
    /// current path.
    moved: Vec<(PathBuf, PathBuf)>,
}

/// Iterates over the possible paths of the stand-in for a run with this seed. Each path has the
/// same length as that of a mounted run directory.
///
/// The first path is derived from the seed, so that repeating a run usually gets the same path
/// again.
pub(super) fn paths(seed: u64) -> impl Iterator<Item = PathBuf> {
    (0..PATH_COUNT).map(move |offset| {
        let number = seed.wrapping_add(offset) % PATH_COUNT;
        format!("{PARENT}/swelkie-{number:03x}").into()
    })
}

/// Returns `true` if a stand-in would be as usable for nodes as `run_dir`. On a small or a `noexec`
/// file system, a correct node might fail.
pub(super) fn can_replace(run_dir: &Path) -> bool {
    let (Ok(parent), Ok(original)) = (statvfs(PARENT), statvfs(run_dir)) else {
        return false;
    };
    let free_bytes = |disk: &StatVfs| disk.f_bavail.saturating_mul(disk.f_frsize);

    // Require only half of the original's free space. If both are on one file system, its free
    // space can change between the two calls.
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
        // Let other users in only if we are root, because only then can a server switch to another
        // user.
        let is_root = rustix::process::geteuid().is_root();
        let mode = if is_root { 0o755 } else { 0o700 };

        let path = paths.find(|path| create_directory(path, mode).is_ok())?;
        Some(StandIn {
            path,
            moved: Vec::new(),
        })
    }

    /// Moves the directories that the harness has created in `run_dir` since the last call into the
    /// stand-in, and leaves links in their place.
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

            // Restore the link if the move has failed, unless the node has removed its directory.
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
            // Ignore errors, because the copy is complete and any leftovers are only clutter.
            _ = remove_tree(source);
            Ok(())
        }
        result => result,
    }
}
