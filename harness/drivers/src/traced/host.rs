//! Reports and cleans up the files that nodes write on the host, outside the directories of their
//! run.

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

/// Describes a file in a directory that the nodes share because the host does not allow namespaces.
/// The result is a clause of a longer sentence.
pub(super) fn describe_shared_file(path: &Path) -> String {
    format!(
        "this host cannot give each node its own {}",
        excerpt(path.as_os_str().as_encoded_bytes(), MAX_PATH_LENGTH)
    )
}

impl Driver<'_> {
    /// Returns the files that nodes have created or tried to write in directories such as `/run`,
    /// which should be private to each node but are shared on this host.
    fn volatile_files(&self) -> Vec<HostFile> {
        let shared = &self.layout.shared_directories;
        let mut files = self.tracer.host_files();
        files.retain(|file| shared.iter().any(|parent| file.path.starts_with(parent)));
        files
    }

    /// Describes any state that the nodes share only because the host does not allow namespaces,
    /// such as a PID file in `/run`. A node may have found such state from another node or another
    /// run.
    pub(super) fn shared_state(&self) -> Option<String> {
        if let Some(path) = self.tracer.shared_path() {
            return Some(describe_shared_file(path));
        }

        // If the nodes share `/dev/shm`, they also share an IPC namespace, because the sandbox
        // makes both private together.
        let mut shared = self.layout.shared_directories.iter();
        let shares_ipc = shared.any(|directory| directory == Path::new("/dev/shm"));
        (shares_ipc && self.tracer.uses_ipc_key())
            .then(|| "this host cannot give each node its own System V objects".to_owned())
    }

    /// Removes the files that the node `owner` has created in the shared `/run` and `/dev/shm`.
    /// With namespaces, they would vanish by themselves. `None` stands for all nodes.
    pub(super) fn remove_volatile_files(&self, owner: Option<ProcessId>) {
        let data_dir = owner.map(|owner| &self.nodes[owner].files.data_dir);
        for file in self.volatile_files().iter().rev() {
            if file.is_created && data_dir.is_none_or(|data_dir| *data_dir == file.writer) {
                // A directory stays if it has files of others.
                _ = fs::remove_file(&file.path).or_else(|_| fs::remove_dir(&file.path));
            }
        }
    }

    /// Returns some of the files that the nodes have left on the host, where a later run would find
    /// them. If a directory is listed, its contents are not.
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
