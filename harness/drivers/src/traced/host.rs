//! The files that nodes write on the host, outside the directories of their run.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use swelkie_engine::ProcessId;
use swelkie_protocol::text::excerpt;
use swelkie_store::report::{FileChange, VirtualTime};
use swelkie_tracer::HostFile;

use super::driver::Driver;

/// The length at which a path is truncated for display.
const MAX_PATH_LENGTH: usize = 200;

/// The advice for a run whose nodes lacked a `/run` and a `/dev/shm` of their own.
pub const NAMESPACES_HELP: &str = "allow namespaces as `swelkie doctor` describes, or make the nodes \
                                   keep such state in $SWELKIE_DATA";

/// Returns a clause about a file in a directory that the nodes share for lack of namespaces.
pub(super) fn describe_shared_file(path: &Path) -> String {
    format!(
        "this host cannot give each node its own {}",
        excerpt(path.as_os_str().as_encoded_bytes(), MAX_PATH_LENGTH)
    )
}

impl Driver<'_> {
    /// Returns the files in the directories that each node should have to itself, but does not.
    fn volatile_files(&self) -> Vec<HostFile> {
        let shared = &self.layout.shared_directories;
        let mut files = self.tracer.host_files();
        files.retain(|file| shared.iter().any(|parent| file.path.starts_with(parent)));
        files
    }

    /// Returns a clause about state that a node may have found only because the host has no namespaces,
    /// such as the PID file of another node or of another run.
    pub(super) fn shared_state(&self) -> Option<String> {
        if let Some(path) = self.tracer.shared_path() {
            return Some(describe_shared_file(path));
        }

        // Both come with the same namespaces.
        let mut shared = self.layout.shared_directories.iter();
        let shares_ipc = shared.any(|directory| directory == Path::new("/dev/shm"));
        (shares_ipc && self.tracer.uses_ipc_key())
            .then(|| "this host cannot give each node its own System V objects".to_owned())
    }

    /// Removes the files that would vanish with a node's own `/run` and `/dev/shm`, if it had them.
    /// `None` stands for all nodes.
    pub(super) fn remove_volatile_files(&self, owner: Option<ProcessId>) {
        let data_dir = owner.map(|owner| &self.nodes[owner].files.data_dir);
        for file in self.volatile_files().iter().rev() {
            if file.is_created && data_dir.is_none_or(|data_dir| *data_dir == file.writer) {
                // A directory stays if it has files of others.
                _ = fs::remove_file(&file.path).or_else(|_| fs::remove_dir(&file.path));
            }
        }
    }

    /// Returns some of the files that a later run would find. A directory stands for its contents.
    pub(super) fn left_behind(&self) -> BTreeMap<String, FileChange> {
        let mut files = self.tracer.host_files();
        files.retain(|file| file.has_changed);
        files.dedup_by(|next, parent| next.path.starts_with(&parent.path));

        let mut changes = BTreeMap::new();
        for file in files.iter().take(VirtualTime::MAX_LEFT_BEHIND) {
            let change = if file.was_found {
                FileChange::Modified
            } else {
                FileChange::Created
            };
            changes.insert(file.path.to_string_lossy().into_owned(), change);
        }
        changes
    }
}
