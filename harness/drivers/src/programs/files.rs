//! The data directory and the logs of a node.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use swelkie_protocol::NodeId;
use swelkie_store::store::{remove_tree, restore_access};

use super::antithesis::{self, AntithesisFile};
use super::stderr::StderrLog;
use super::{Error, NodeSettings, ProgramSettings};

/// The files of a node, which persist across its incarnations.
pub(crate) struct NodeFiles {
    pub(crate) name: NodeId,
    pub(crate) data_dir: PathBuf,
    pub(crate) stderr: StderrLog,
    pub(crate) antithesis: AntithesisFile,
}

impl NodeFiles {
    /// Returns `true` if the node has left anything in its data directory.
    pub(crate) fn has_data(&self) -> bool {
        fs::read_dir(&self.data_dir).is_ok_and(|mut entries| entries.next().is_some())
    }

    /// Discards what only applies to the previous incarnation.
    pub(crate) fn start_incarnation(&mut self) {
        self.stderr.start_incarnation();
        self.antithesis.start_incarnation();
    }
}

/// Creates the stderr logs and the shared directory. Returns each node's files and that directory.
pub(crate) fn create_node_files(
    settings: &ProgramSettings,
) -> Result<(Vec<NodeFiles>, PathBuf), Error> {
    let run_dir = std::path::absolute(&settings.run_dir)
        .map_err(|error| Error::with_path("failed to resolve", &settings.run_dir, error))?;
    let dir = run_dir.join("nodes");
    fs::create_dir_all(&dir).map_err(|error| Error::with_path("failed to create", &dir, error))?;
    let shared = run_dir.join("shared");
    create_data_dir(&shared, true)
        .map_err(|error| Error::with_path("failed to create", &shared, error))?;
    let open = |node: &NodeSettings| {
        let file = node.name.file_name();
        let log = dir.join(format!("{file}.stderr.log"));
        let stderr = StderrLog::create(log.clone(), !settings.temporary);
        Ok(NodeFiles {
            name: node.name.clone(),
            data_dir: dir.join(&file).join("data"),
            antithesis: AntithesisFile::new(dir.join(&file).join(antithesis::FILE_NAME)),
            stderr: stderr.map_err(|error| Error::with_path("failed to create", &log, error))?,
        })
    };
    let files: Result<_, Error> = settings.nodes.iter().map(open).collect();
    Ok((files?, shared))
}

/// Creates a node's data directory, emptied if `wipe`. An earlier incarnation may have deleted,
/// replaced or write-protected the directory. Anything that cannot be deleted is moved aside.
pub(crate) fn create_data_dir(data_dir: &Path, wipe: bool) -> io::Result<()> {
    for directory in data_dir.parent().into_iter().chain([data_dir]) {
        restore_access(directory);
    }
    if wipe || !data_dir.is_dir() {
        match remove_tree(data_dir) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                let mut candidates =
                    (1..).map(|attempt| data_dir.with_extension(format!("wiped-{attempt}")));
                let unused = candidates.find(|path| path.symlink_metadata().is_err());
                fs::rename(data_dir, unused.expect("the range is unbounded"))?;
            }
            _ => {}
        }
    }
    fs::create_dir_all(data_dir)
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
