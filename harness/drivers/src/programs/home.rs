//! Where a node lives over all its lives.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use swelkie_protocol::NodeId;
use swelkie_store::store::{remove_tree, restore_access};

use super::stderr::StderrLog;
use super::{Error, NodeSettings, ProgramSettings};

/// What outlives a node's processes.
pub(crate) struct Home {
    pub(crate) name: NodeId,
    pub(crate) data: PathBuf,
    pub(crate) stderr: StderrLog,
}

/// The nodes' directories and logs, and the directory that they share.
pub(crate) fn open_homes(settings: &ProgramSettings) -> Result<(Vec<Home>, PathBuf), Error> {
    let run_dir = std::path::absolute(&settings.run_dir)
        .map_err(|error| Error::at("finding", &settings.run_dir, error))?;
    let dir = run_dir.join("nodes");
    fs::create_dir_all(&dir).map_err(|error| Error::at("making", &dir, error))?;
    let shared = run_dir.join("shared");
    make_data_dir(&shared, true).map_err(|error| Error::at("making", &shared, error))?;
    let open = |node: &NodeSettings| {
        let file = node.name.file_name();
        let log = dir.join(format!("{file}.stderr.log"));
        let stderr = StderrLog::create(log.clone(), !settings.temporary);
        Ok(Home {
            name: node.name.clone(),
            data: dir.join(file).join("data"),
            stderr: stderr.map_err(|error| Error::at("writing", &log, error))?,
        })
    };
    let homes: Result<_, Error> = settings.nodes.iter().map(open).collect();
    Ok((homes?, shared))
}

/// Creates a node's data directory, emptied if `wipe`. An earlier incarnation may have deleted,
/// replaced or write-protected the directory. Anything that cannot be deleted is moved aside.
pub(crate) fn make_data_dir(data: &Path, wipe: bool) -> io::Result<()> {
    for directory in data.parent().into_iter().chain([data]) {
        restore_access(directory);
    }
    if wipe || !data.is_dir() {
        match remove_tree(data) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                let mut aside = (1..).map(|turn| data.with_extension(format!("wiped-{turn}")));
                let free = aside.find(|path| path.symlink_metadata().is_err());
                fs::rename(data, free.expect("endless"))?;
            }
            _ => {}
        }
    }
    fs::create_dir_all(data)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_cannot_be_deleted_is_moved_aside_and_the_node_begins_with_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let data = dir.path().join("data");
        for turn in 1..=2 {
            // A directory cannot be deleted, for one, if it is none.
            fs::write(&data, b"all I know").unwrap();
            make_data_dir(&data, true).unwrap();
            assert_eq!(fs::read_dir(&data).unwrap().count(), 0);
            assert!(dir.path().join(format!("data.wiped-{turn}")).exists());
            fs::remove_dir(&data).unwrap();
        }
    }
}
