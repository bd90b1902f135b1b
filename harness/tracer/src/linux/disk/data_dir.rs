//! Maps the paths and file descriptors of one incarnation of a node to the files in its data
//! directory.

use std::collections::BTreeMap;
use std::fs::{File, Metadata};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use rand::RngExt as _;
use swelkie_protocol::CrashPoint;

use super::tree::{Inode, without_inode_number};
use crate::DiskSettings;
use crate::system::kernel::proc;
use crate::system::kernel::sys::Tid;

/// Locates the files of one incarnation in its data directory, and chooses the latency of its
/// calls.
pub(crate) struct DataDir {
    pub(crate) settings: DiskSettings,
    /// The directory's path in the node's mount namespace, once it is known.
    mounted_at: Option<PathBuf>,
    /// The directory's inode, and a handle that prevents its reuse if the node removes it.
    root: Option<(Inode, File)>,
    /// The relative paths of the files that the node has used since its last directory operation.
    paths: BTreeMap<Inode, PathBuf>,
    /// `true` if the node may have opened a file in the directory for writing.
    pub(crate) has_writers: bool,
    /// `true` if the node may have opened a file with `O_SYNC` or `O_DSYNC`.
    pub(crate) has_sync_writers: bool,
}

impl DataDir {
    pub(crate) fn new(settings: DiskSettings) -> DataDir {
        let root = File::open(&settings.directory).ok();
        DataDir {
            root: root.and_then(|root| Some((Inode::of(&root.metadata().ok()?), root))),
            paths: BTreeMap::new(),
            mounted_at: None,
            // While these flags are `false`, writes are not inspected, which saves time. Set them
            // from the start if power failures are simulated, because no write may then be missed,
            // no matter how the node obtained its file descriptor.
            has_writers: settings.tracks_unsynced,
            has_sync_writers: settings.tracks_unsynced,
            settings,
        }
    }

    /// Converts a canonical path in the mount namespace of thread `tid` to a path relative to the
    /// directory. Returns `None` if the path is outside of the directory.
    pub(crate) fn relative(&mut self, tid: Tid, path: &Path) -> Option<PathBuf> {
        if self.mounted_at.is_none() {
            self.mounted_at = path
                .ancestors()
                .find(|ancestor| self.is_mounted_at(tid, ancestor))
                .map(Path::to_owned);
        }
        let relative = path.strip_prefix(self.mounted_at.as_ref()?).ok()?;
        Some(relative.to_owned())
    }

    /// Returns `true` if thread `tid` sees the directory at `path`.
    fn is_mounted_at(&self, tid: Tid, path: &Path) -> bool {
        let directory = &self.settings.directory;
        if path.file_name() != directory.file_name() {
            return false;
        }
        match (proc::rooted(tid, path).metadata(), directory.metadata()) {
            (Ok(found), Ok(expected)) => Inode::of(&found) == Inode::of(&expected),
            _ => false,
        }
    }

    /// Returns `true` if `file` is the data directory itself.
    pub(crate) fn is_root(&self, file: &Metadata) -> bool {
        matches!(self.root, Some((root, _)) if root == Inode::of(file))
    }

    /// Like [`DataDir::relative`], but for the `file` that thread `tid` has open as `fd`.
    pub(crate) fn locate_fd(&mut self, tid: Tid, fd: i32, file: &Metadata) -> Option<PathBuf> {
        if self.is_root(file) {
            return Some(PathBuf::new());
        }

        // Cache the path only if the file has exactly one name. The inode of a removed file may be
        // reused, and a file with hard links has several paths.
        let is_cacheable = file.nlink() == 1;
        if is_cacheable && let Some(path) = self.paths.get(&Inode::of(file)) {
            return Some(path.clone());
        }

        let absolute = without_inode_number(proc::fd_path(tid, fd).read_link().ok()?, file);
        let path = self.relative(tid, &absolute)?;
        if is_cacheable {
            self.paths.insert(Inode::of(file), path.clone());
        }
        Some(path)
    }

    /// Discards the cached paths, which a directory operation invalidates.
    pub(crate) fn forget_paths(&mut self) {
        self.paths.clear();
    }

    /// Chooses a random duration for a call, in nanoseconds. A sync takes ten times as long as the
    /// other calls, because only a sync has to wait for the device.
    pub(crate) fn draw_latency(&mut self, call: CrashPoint) -> u64 {
        let divisor = if call == CrashPoint::Sync { 1 } else { 10 };
        let mean = self.settings.sync_latency_ns / divisor;
        let range = mean / 2..=mean.saturating_add(mean / 2);
        self.settings.rng.random_range(range)
    }
}
