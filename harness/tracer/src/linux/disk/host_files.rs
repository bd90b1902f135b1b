//! Records the files that nodes write on the host, outside the directories of their run. A later
//! run can find such a file. So can other nodes, if the host does not allow mount namespaces.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use crate::system::Tracer;
use crate::system::calls::call::Call;
use crate::system::kernel::proc;
use crate::system::time::clock::SECOND;
use crate::{DiskSettings, HostFile};

/// The number of files that are remembered.
const MAX_FILES: usize = 1_000;

#[derive(Default)]
pub(crate) struct HostFiles {
    /// The files, by the canonical paths under which the nodes see them.
    files: BTreeMap<PathBuf, Entry>,
    is_full: bool,
    /// The first path that a node has tried to change in a directory that should be private to it,
    /// but is shared.
    shared_path: Option<PathBuf>,
    uses_ipc_key: bool,
}

struct Entry {
    is_created: bool,
    /// `true` if the file existed before any node changed it, even if it was replaced later.
    was_found: bool,
    /// The data directory of the node that has written the file first.
    writer: PathBuf,
}

impl HostFiles {
    /// Records that the node with these `settings` is about to create, write or remove `file`, which
    /// is a path through procfs.
    pub(crate) fn record(&mut self, file: &Path, settings: &DiskSettings) {
        let Some(path) = canonical_name(file) else {
            return;
        };
        let exempt = [&settings.run_directory, Path::new("/proc")];
        if self.is_full || exempt.iter().any(|directory| path.starts_with(directory)) {
            return;
        }

        let mut shared = settings.shared_directories.iter();
        if shared.any(|directory| path.starts_with(directory) && path != *directory) {
            self.shared_path.get_or_insert_with(|| path.clone());
        }

        let is_created = match file.symlink_metadata() {
            Ok(metadata) if metadata.is_file() => false,
            Ok(_) => return,
            Err(_) => true,
        };
        let known = self.files.get(&path);
        if is_created || known.is_none() {
            let entry = Entry {
                is_created,
                was_found: known.map_or(!is_created, |known| known.was_found),
                writer: settings.directory.clone(),
            };
            self.files.insert(path.clone(), entry);
        }
        if self.files.len() > MAX_FILES {
            self.files
                .retain(|known, _| *known == path || known.symlink_metadata().is_ok());
            // If forgetting the removed files has freed less than half of the room, stop recording.
            // If we went on, nearly every further file would repeat that search.
            self.is_full = self.files.len() > MAX_FILES / 2;
        }
    }
}

/// Returns the canonical path of `file`, of which only the parent has to exist.
fn canonical_name(file: &Path) -> Option<PathBuf> {
    Some(proc::canonical_path(file.parent()?)?.join(file.file_name()?))
}

impl Tracer {
    /// Returns the existing files outside the run's directory that nodes have created or have tried to
    /// write, parents first.
    #[must_use]
    pub fn host_files(&self) -> Vec<HostFile> {
        let mut files = Vec::new();
        for (path, entry) in &self.host_files.files {
            if let Ok(metadata) = path.symlink_metadata() {
                let changed = u64::try_from(metadata.ctime()).unwrap_or(0) * SECOND;
                files.push(HostFile {
                    path: path.clone(),
                    writer: entry.writer.clone(),
                    is_created: entry.is_created,
                    was_found: entry.was_found,
                    has_changed: changed >= self.inodes.real_start,
                });
            }
        }
        files
    }

    /// Returns a path that a node has tried to change in one of its
    /// [shared directories](DiskSettings::shared_directories).
    #[must_use]
    pub fn shared_path(&self) -> Option<&Path> {
        self.host_files.shared_path.as_deref()
    }

    /// Returns `true` if a node has asked for a System V object by a key, which others could use too.
    #[must_use]
    pub fn uses_ipc_key(&self) -> bool {
        self.host_files.uses_ipc_key
    }

    /// Records a call that gets a System V object. Ignores other calls.
    pub(crate) fn observe_ipc_key(&mut self, call: &Call) {
        let has_key = matches!(
            call.number(),
            libc::SYS_shmget | libc::SYS_semget | libc::SYS_msgget
        );
        self.host_files.uses_ipc_key |= has_key && call.int_argument(0) != libc::IPC_PRIVATE;
    }

    /// Returns the canonical path of the file that `node` is opening, if another node has written
    /// that file and it is in a directory that should be private to each node. `file` returns the
    /// path through procfs, and is called only if necessary.
    pub(crate) fn file_of_other_node(
        &self,
        node: usize,
        file: impl FnOnce() -> PathBuf,
    ) -> Option<PathBuf> {
        let settings = &self.nodes[node].data_dir.as_ref()?.settings;
        if settings.shared_directories.is_empty() || self.host_files.files.is_empty() {
            return None;
        }

        let path = proc::canonical_path(&file())?;
        let mut shared = settings.shared_directories.iter();
        let is_foreign = self.host_files.files.get(&path)?.writer != settings.directory
            && shared.any(|directory| path.starts_with(directory))
            && path.is_file();
        is_foreign.then_some(path)
    }
}
