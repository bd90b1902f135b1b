//! Gives each node its own `/run` and `/dev/shm`, where servers keep their locks and PID files.
//!
//! `/dev/shm` starts empty. `/run` is an overlay, so that the host's files stay visible. NixOS, for
//! example, keeps its programs there. Where an overlay cannot be mounted, the directory stays
//! shared.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use rustix::fs::Access;

use crate::linux::namespaces::{self, HostNamespaces};

pub(super) const SHARED_MEMORY: &str = "/dev/shm";
const RUN: &str = "/run";

/// The information that is needed to create a mount namespace for a node.
pub(super) struct PrivateMounts {
    /// The namespace from which those of the nodes are copied.
    base: HostNamespaces,
    /// The directory in [`SHARED_MEMORY`] that all nodes see.
    common: PathBuf,
    /// The directories to replace with overlays.
    writable: Vec<PathBuf>,
    /// The `writable` directories and the mount points in [`RUN`], parents first.
    mount_points: Vec<PathBuf>,
}

impl PrivateMounts {
    /// Inspects the current mount namespace, whose [`SHARED_MEMORY`] must be a tmpfs of this run.
    ///
    /// # Errors
    /// Returns an error if this process may not switch between mount namespaces.
    pub(super) fn new(common: &Path) -> io::Result<PrivateMounts> {
        let base = HostNamespaces::current()?;
        base.enter()?;

        let writable = writable_directories();
        let mut mount_points = namespaces::mount_points()?;
        mount_points.retain(|path| path.starts_with(RUN));
        mount_points.extend(writable.iter().cloned());
        mount_points.sort();
        mount_points.dedup();
        Ok(PrivateMounts {
            base,
            common: common.to_owned(),
            writable,
            mount_points,
        })
    }

    /// Moves this process to a new mount namespace for the node with this index. Discards the files
    /// of the node's previous namespace. Also returns the directories that stay shared.
    pub(super) fn enter_new_namespace(
        &self,
        node: usize,
    ) -> io::Result<(HostNamespaces, Vec<PathBuf>)> {
        // Return to the base namespace, in which the node's old files can be removed because
        // nothing is mounted on them.
        self.base.enter()?;
        let storage = Path::new(SHARED_MEMORY).join(node.to_string());
        if storage.exists() {
            swelkie_store::store::remove_tree(&storage)?;
        }
        fs::create_dir(&storage)?;

        let namespace = HostNamespaces::enter_copy()?;
        let shared = self.overlay_run(&storage);
        self.replace_shared_memory(&storage)?;
        Ok((namespace, shared))
    }

    /// Mounts the overlays, which keep their changes in `storage`. Returns the writable directories
    /// on which no overlay could be mounted.
    fn overlay_run(&self, storage: &Path) -> Vec<PathBuf> {
        // An overlay hides the mounts below it, so they are opened first, and then mounted again.
        let originals: Vec<_> = self
            .mount_points
            .iter()
            .filter_map(|path| Some((path, namespaces::open_path(path).ok()?)))
            .collect();

        let mut shared = self.writable.clone();
        for (index, (path, original)) in originals.into_iter().enumerate() {
            let changes = storage.join(index.to_string());
            if shared.contains(path) && overlay(&original, path, &changes).is_ok() {
                shared.retain(|other| other != path);
            } else if !is_same_file(&path_of(&original), path) {
                // Ignore errors, so that one mount that has vanished or is inaccessible does not
                // prevent the run.
                _ = namespaces::bind_mount(&path_of(&original), path);
            }
        }
        shared
    }

    fn replace_shared_memory(&self, storage: &Path) -> io::Result<()> {
        let private = storage.join("shm");
        create_directory(&private, 0o1777)?;
        let common = private.join(self.common.file_name().expect("the directory has a name"));
        fs::create_dir(&common)?;
        namespaces::bind_mount(&self.common, &common)?;
        namespaces::bind_mount(&private, Path::new(SHARED_MEMORY))
    }
}

/// Returns the directories of which each node should have a private copy.
pub(super) fn private_directories() -> Vec<PathBuf> {
    let mut directories = writable_directories();
    directories.push(SHARED_MEMORY.into());
    directories
}

/// Returns the directories of [`RUN`] to which this user can write, such as `/run/lock`. Omits those
/// that an overlay of [`RUN`] itself covers.
fn writable_directories() -> Vec<PathBuf> {
    let candidates = [RUN, "/run/user"]
        .into_iter()
        .flat_map(|parent| fs::read_dir(parent).into_iter().flatten().flatten())
        .map(|entry| entry.path());

    let covered_device = writable_device(Path::new(RUN));
    let others = candidates
        .filter(|path| writable_device(path).is_some_and(|device| Some(device) != covered_device));
    covered_device
        .map(|_| RUN.into())
        .into_iter()
        .chain(others)
        .collect()
}

/// Returns the device of `path` if that is a directory to which this user can write.
fn writable_device(path: &Path) -> Option<u64> {
    let metadata = path.symlink_metadata().ok()?;
    let is_writable = metadata.is_dir() && rustix::fs::access(path, Access::WRITE_OK).is_ok();
    is_writable.then_some(metadata.dev())
}

/// Mounts an overlay of the directory `original` on `target`. `changes` must not exist yet.
fn overlay(original: &File, target: &Path, changes: &Path) -> io::Result<()> {
    let upper = changes.join("upper");
    let work = changes.join("work");
    fs::create_dir_all(&work)?;
    create_directory(&upper, original.metadata()?.mode())?;
    namespaces::mount_overlay(&path_of(original), &upper, &work, target)
}

/// Creates a directory with exactly the permissions `mode`, regardless of the umask.
pub(super) fn create_directory(path: &Path, mode: u32) -> io::Result<()> {
    fs::create_dir(path)?;
    fs::set_permissions(path, Permissions::from_mode(mode))
}

/// Returns a path that leads to an open file even if a mount hides it.
fn path_of(file: &File) -> PathBuf {
    format!("/proc/self/fd/{}", file.as_raw_fd()).into()
}

fn is_same_file(first: &Path, second: &Path) -> bool {
    match (first.metadata(), second.metadata()) {
        (Ok(first), Ok(second)) => (first.dev(), first.ino()) == (second.dev(), second.ino()),
        _ => false,
    }
}
