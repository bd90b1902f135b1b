//! A directory with a short path, which stands in for the run directory where that cannot be mounted.
//!
//! The length of a path alone moves a program's memory, and thereby its garbage collections. A symbolic
//! link would not hide the path of the store from `getcwd`. So the nodes' files really are in the
//! stand-in while the run lasts, and the run directory has links to them.

use std::fs;
use std::io;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use swelkie_store::store::{remove_tree, restore_access};

use super::private_mounts::create_directory;
use crate::programs::copy_entries;

/// The number of paths to choose from.
const PATH_COUNT: u64 = 0x1000;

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
        format!("/tmp/swelkie-{number:03x}").into()
    })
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

    /// Moves the directories back to the run directory.
    pub(super) fn return_directories(&mut self) {
        for (original, here) in self.moved.drain(..) {
            restore_access(&here);
            // A node may have removed a file or made it unreadable. That should not fail the run.
            _ = fs::remove_file(&original).and_then(|()| move_directory(&here, &original));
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
            remove_tree(source)
        }
        result => result,
    }
}
