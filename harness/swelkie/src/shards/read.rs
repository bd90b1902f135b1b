//! Finds and reads the records of shards.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

use serde::Deserialize;
use swelkie_store::paths::relative_to_current_dir;
use swelkie_store::regular_file;

use super::record::{DEPTH_IN_STORE, FILE_NAME, VERSION};
use super::relocate::Relocation;
use super::{MergeError, ShardProblem, ShardRecord, ShardResults};
use crate::harness::Harness;

/// A record, and the place where it was found.
pub(super) struct FoundShard {
    pub path: PathBuf,
    pub record: ShardRecord,
}

impl FoundShard {
    /// Reads the record at the absolute `path`, and adapts its paths to where its store is now.
    pub(super) fn read(path: PathBuf, harness: &Harness) -> Result<FoundShard, ShardProblem> {
        let short_path = relative_to_current_dir(&path).to_owned();
        let mut record = parse(&path).map_err(|error| ShardProblem::Unreadable {
            path: short_path.clone(),
            reason: error.to_string(),
        })?;

        // Restore the harness, which the JSON does not have.
        if let ShardResults::Suite(suite) = &mut record.results {
            for test in &mut suite.tests {
                test.harness = harness.clone();
            }
        }

        if let Some(old_store) = &record.store
            && let Some(new_store) = path.ancestors().nth(DEPTH_IN_STORE)
        {
            let relocation = Relocation {
                old_store,
                new_store: relative_to_current_dir(new_store),
                harness,
            };
            relocation.apply(&mut record.results);
        }
        Ok(FoundShard {
            path: short_path,
            record,
        })
    }

    pub(super) fn is_experiment(&self) -> bool {
        matches!(self.record.results, ShardResults::Experiment(_))
    }
}

/// The field that every version of the format has.
#[derive(Deserialize)]
struct Versioned {
    version: u32,
}

fn parse(path: &Path) -> io::Result<ShardRecord> {
    let json = regular_file::read(path)?;
    let Versioned { version } = serde_json::from_slice(&json)?;
    if version != VERSION {
        let reason = format!("unsupported format version {version}, expected version {VERSION}");
        return Err(io::Error::other(reason));
    }

    let record: ShardRecord = serde_json::from_slice(&json)?;
    if !record.results.is_consistent() {
        return Err(io::Error::other("a result belongs to no test or cell"));
    }
    Ok(record)
}

/// Returns the canonical paths of the records in or below `paths`. A record that several of the
/// paths lead to is listed once.
pub(super) fn find_records(paths: &[PathBuf]) -> Result<BTreeSet<PathBuf>, MergeError> {
    let mut records = BTreeSet::new();
    for path in paths {
        let canonical = path.canonicalize().map_err(|error| io_error(path, error))?;
        if canonical.is_dir() {
            search(&canonical, &mut records)?;
        } else {
            records.insert(canonical);
        }
    }
    Ok(records)
}

/// Adds the records below `directory`, without following symbolic links.
fn search(directory: &Path, records: &mut BTreeSet<PathBuf>) -> Result<(), MergeError> {
    // Do not search the directory of a run. It contains the files of nodes, and one of those could
    // happen to be called `shard.json`.
    if is_run_directory(directory) {
        return Ok(());
    }

    let entries = fs::read_dir(directory).and_then(Iterator::collect::<io::Result<Vec<_>>>);
    for entry in entries.map_err(|error| io_error(directory, error))? {
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            search(&entry.path(), records)?;
        } else if entry.file_name() == FILE_NAME {
            records.insert(entry.path());
        }
    }
    Ok(())
}

fn is_run_directory(directory: &Path) -> bool {
    directory.join("results.json").is_file() && directory.join("nodes").is_dir()
}

fn io_error(path: &Path, error: io::Error) -> MergeError {
    MergeError::Io {
        path: path.to_owned(),
        error,
    }
}
