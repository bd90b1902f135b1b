//! The data directory and the logs of a node.

use std::fs::{self, Metadata, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown, symlink};
use std::path::{Path, PathBuf};

use swelkie_protocol::NodeId;
use swelkie_store::sparse;
use swelkie_store::store::{remove_tree, restore_access};

use super::antithesis::{self, AntithesisFile};
use super::command::NodePaths;
use super::stderr::StderrLog;
use super::{Error, NodeSettings, ProgramSettings};
use crate::trace::Trace;

/// The files of a node, which persist across its incarnations.
pub(crate) struct NodeFiles {
    pub(crate) name: NodeId,
    pub(crate) data_dir: PathBuf,
    initial_data: Option<PathBuf>,
    has_started: bool,
    pub(crate) stderr: StderrLog,
    pub(crate) antithesis: AntithesisFile,
    /// The log of a traced program's system calls, which exists only if they are logged.
    pub(crate) syscall_log: PathBuf,
    /// The file for the stacks of an unresponsive node, or `None` if the run is not stored.
    pub(crate) stacks: Option<PathBuf>,
}

impl NodeFiles {
    /// Creates the stderr log of `node` in `nodes_dir`.
    fn create(
        node: &NodeSettings,
        nodes_dir: &Path,
        settings: &ProgramSettings,
    ) -> Result<Self, Error> {
        let file_name = node.name.file_name();
        let node_dir = nodes_dir.join(&file_name);

        let log_path = nodes_dir.join(format!("{file_name}.stderr.log"));
        let stderr = StderrLog::create(log_path.clone())
            .map_err(|error| Error::with_path("failed to create", &log_path, error))?;

        let stacks = nodes_dir.join(format!("{file_name}.stacks.txt"));
        Ok(NodeFiles {
            name: node.name.clone(),
            initial_data: node.command.initial_data.clone(),
            has_started: false,
            data_dir: node_dir.join("data"),
            stderr,
            antithesis: AntithesisFile::new(node_dir.join(antithesis::FILE_NAME)),
            syscall_log: nodes_dir.join(format!("{file_name}.calls.log")),
            stacks: (!settings.temporary).then_some(stacks),
        })
    }

    /// Returns the paths that are passed to the node.
    pub(crate) fn paths<'a>(
        &'a self,
        shared_dir: &'a Path,
        trace: Option<&'a Trace>,
    ) -> NodePaths<'a> {
        NodePaths {
            data_dir: &self.data_dir,
            shared_dir,
            antithesis_file: Some(self.antithesis.path()),
            trace,
        }
    }

    /// Returns `true` if the node has left anything in its data directory.
    pub(crate) fn has_data(&self) -> bool {
        fs::read_dir(&self.data_dir).is_ok_and(|mut entries| entries.next().is_some())
    }

    /// Discards what only applies to the previous incarnation, and prepares the data directory.
    pub(crate) fn start_incarnation(&mut self, wipe: bool) -> Result<(), Error> {
        self.stderr.start_incarnation();
        self.antithesis.start_incarnation();
        create_data_dir(&self.data_dir, wipe).map_err(|error| {
            Error::with_path("failed to create the data directory", &self.data_dir, error)
        })?;

        let is_first = !std::mem::replace(&mut self.has_started, true);
        if let Some(source) = &self.initial_data
            && (is_first || wipe)
        {
            copy_entries(source, &self.data_dir)
                .map_err(|error| Error::with_path("failed to copy", source, error))?;
        }
        Ok(())
    }
}

/// Copies the directories, files and symbolic links in `source` to the directory `target`.
pub(crate) fn copy_entries(source: &Path, target: &Path) -> io::Result<()> {
    for entry in fs::read_dir(source)? {
        let entry = entry?;
        let path = entry.path();
        let metadata = entry.metadata()?;
        let copy = target.join(entry.file_name());
        if metadata.is_dir() {
            fs::create_dir(&copy)?;
            copy_entries(&path, &copy)?;
        } else if metadata.is_symlink() {
            symlink(fs::read_link(&path)?, &copy)?;
        } else if metadata.is_file() {
            sparse::copy(&path, &copy)?;
            copy_access(&metadata, &copy)?;
        }
    }
    copy_access(&source.metadata()?, target)
}

/// Gives `copy` the permissions of the `original`. When running as root, this also copies the
/// owner, so that a server which switches to another user can still access its files.
fn copy_access(original: &Metadata, copy: &Path) -> io::Result<()> {
    if rustix::process::geteuid().is_root() {
        chown(copy, Some(original.uid()), Some(original.gid()))?;
    }
    fs::set_permissions(copy, original.permissions())
}

/// Creates the stderr logs and the shared directory. Returns each node's files and that directory.
pub(crate) fn create_node_files(
    settings: &ProgramSettings,
) -> Result<(Vec<NodeFiles>, PathBuf), Error> {
    let run_dir = std::path::absolute(&settings.run_dir)
        .map_err(|error| Error::with_path("failed to resolve", &settings.run_dir, error))?;

    let nodes_dir = run_dir.join("nodes");
    // Set the permissions explicitly. The results store may already have created this directory,
    // with permissions that depend on the umask.
    fs::create_dir_all(&nodes_dir)
        .and_then(|()| fs::set_permissions(&nodes_dir, Permissions::from_mode(0o755)))
        .map_err(|error| Error::with_path("failed to create", &nodes_dir, error))?;
    let shared_dir = run_dir.join("shared");
    create_data_dir(&shared_dir, true)
        .map_err(|error| Error::with_path("failed to create", &shared_dir, error))?;

    let files = settings
        .nodes
        .iter()
        .map(|node| NodeFiles::create(node, &nodes_dir, settings))
        .collect::<Result<_, _>>()?;
    Ok((files, shared_dir))
}

/// Creates a node's data directory, emptied if `wipe`. An earlier incarnation may have deleted,
/// replaced or write-protected the directory. Anything that cannot be deleted is moved aside.
pub(crate) fn create_data_dir(data_dir: &Path, wipe: bool) -> io::Result<()> {
    // If a simulation cannot use namespaces, the node's directory is moved to `/tmp`, and the
    // parent of `data_dir` is a link to it. Follow that link.
    let linked_parent = data_dir.parent().and_then(|parent| parent.read_link().ok());
    let data_dir = match (linked_parent, data_dir.file_name()) {
        (Some(parent), Some(name)) if parent.is_absolute() => &parent.join(name),
        _ => data_dir,
    };

    if let Some(parent) = data_dir.parent() {
        restore_access(parent);
    }
    restore_access(data_dir);

    if (wipe || !data_dir.is_dir())
        && let Err(error) = remove_tree(data_dir)
        && error.kind() != io::ErrorKind::NotFound
    {
        move_aside(data_dir)?;
    }
    create_directories(data_dir)
}

/// Creates a directory that nodes see, and its missing parents. Their permissions are fixed, so
/// that the user's umask cannot influence the run.
fn create_directories(path: &Path) -> io::Result<()> {
    if path.is_dir() {
        return Ok(());
    }
    if let Some(parent) = path.parent() {
        create_directories(parent)?;
    }
    fs::create_dir(path)?;
    fs::set_permissions(path, Permissions::from_mode(0o755))
}

fn move_aside(data_dir: &Path) -> io::Result<()> {
    let unused = (1..)
        .map(|attempt| data_dir.with_extension(format!("wiped-{attempt}")))
        .find(|path| path.symlink_metadata().is_err())
        .expect("the range is unbounded");
    fs::rename(data_dir, unused)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn moves_undeletable_data_aside() {
        let dir = tempfile::tempdir().unwrap();
        let data_dir = dir.path().join("data");
        for attempt in 1..=2 {
            // Removing the directory fails if it has been replaced by a regular file.
            fs::write(&data_dir, b"old state").unwrap();
            create_data_dir(&data_dir, true).unwrap();
            assert_eq!(fs::read_dir(&data_dir).unwrap().count(), 0);
            assert!(dir.path().join(format!("data.wiped-{attempt}")).exists());
            fs::remove_dir(&data_dir).unwrap();
        }
    }
}
