//! Listing the runs in a store directory.

use std::cmp::Reverse;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use serde::Serialize;
use strum::{IntoStaticStr, VariantArray};

use super::Archive;
use crate::layout::RESULTS;

/// The state of a stored run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, IntoStaticStr, VariantArray)]
#[serde(into = "&'static str")]
#[strum(serialize_all = "kebab-case")]
pub enum RunState {
    /// The run finished with a valid verdict.
    Valid,
    /// The run finished with an invalid verdict.
    Invalid,
    /// The run finished with an unknown verdict.
    Unknown,
    /// The run failed before any node started.
    NotRun,
    /// The run is in progress, in this process or another.
    InProgress,
    /// Swelkie was killed before the run finished.
    Killed,
    /// The run's `results.json` cannot be read.
    Unreadable,
}

impl RunState {
    /// Every state, in declaration order.
    pub const ALL: [Self; Self::VARIANTS.len()] = *Self::VARIANTS.as_array().unwrap();

    /// Returns the name used in JSON, command-line arguments and URLs.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// A run directory in a store, which may be unreadable.
#[derive(Clone, Debug)]
pub struct StoredRun {
    /// The path relative to the store, such as `broadcast/2026-11-22T12-18-54-1`.
    pub name: String,
    /// The run's directory.
    pub directory: PathBuf,
    /// The opened run, or the reason why it cannot be opened.
    pub archive: Result<Archive, super::Error>,
}

impl StoredRun {
    /// Opens the run called `name` in the directory `store`.
    #[must_use]
    pub fn open(store: &Path, name: &str) -> StoredRun {
        let directory = store.join(name);
        StoredRun {
            name: name.to_owned(),
            archive: Archive::open(&directory),
            directory,
        }
    }

    /// Returns the state of the run.
    #[must_use]
    pub fn state(&self) -> RunState {
        match &self.archive {
            Ok(archive) => archive.state,
            Err(_) => RunState::Unreadable,
        }
    }
}

/// Returns the names of the runs in a store without opening them. Later seconds come first, but
/// only [`newest_first`] can order the runs that started within one second.
///
/// Symbolic links (`latest`) and directories without a `results.json` (such as the output of
/// `swelkie lab`) are skipped. A store that does not exist has no runs.
///
/// # Errors
/// Returns an error if a directory cannot be listed.
pub fn names(store: &Path) -> io::Result<Vec<String>> {
    let mut runs = directories_with(store, RESULTS)?;
    // Skip a directory called `latest`. An archiver may have replaced that link with a copy of a
    // run.
    runs.retain(|[_, run]| run != "latest");

    // Run names start with a timestamp, which is followed by the seed. Comparing the lengths first
    // orders the seeds as numbers.
    runs.sort_by(|[_, run], [_, other]| {
        (second_of(other), other.len(), other).cmp(&(second_of(run), run.len(), run))
    });
    Ok(runs.iter().map(|path| path.join("/")).collect())
}

/// Opens the runs of `store` that have these [`names`], newest first. Opens the runs of one second
/// at a time, when the iterator reaches them.
pub fn newest_first(store: &Path, names: &[String]) -> impl Iterator<Item = StoredRun> {
    names
        .chunk_by(|a, b| second_of(a) == second_of(b))
        .flat_map(move |names| {
            let mut runs: Vec<StoredRun> = names
                .iter()
                .map(|name| StoredRun::open(store, name))
                .collect();
            runs.sort_by_key(|run| {
                let archive = run.archive.as_ref().ok();
                Reverse(archive.and_then(|archive| archive.report.run.started_subsec_ns))
            });
            runs
        })
}

/// Returns the timestamp in the name of a run, which may be preceded by its workload.
fn second_of(name: &str) -> &str {
    const TIMESTAMP_BYTES: usize = "2026-11-22T12-18-54".len();

    let run = name.rsplit_once('/').map_or(name, |(_, run)| run);
    run.get(..TIMESTAMP_BYTES).unwrap_or(run)
}

/// Returns the directories two levels below `store` that contain a regular file called
/// `file_name`. Each is given as its two path components. Symbolic links are skipped.
///
/// # Errors
/// Returns an error if a directory cannot be listed.
pub fn directories_with(store: &Path, file_name: &str) -> io::Result<Vec<[String; 2]>> {
    let mut directories = Vec::new();
    for parent in subdirectories(store)? {
        for child in subdirectories(&store.join(&parent))? {
            let file = store.join(&parent).join(&child).join(file_name);
            if fs::symlink_metadata(file).is_ok_and(|file| file.is_file()) {
                directories.push([parent.clone(), child]);
            }
        }
    }
    Ok(directories)
}

/// Returns the sorted names of the subdirectories of `parent`, excluding symbolic links.
fn subdirectories(parent: &Path) -> io::Result<Vec<String>> {
    let entries = match fs::read_dir(parent) {
        Ok(entries) => entries,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        Err(error) => return Err(error),
    };
    let mut names = Vec::new();
    for entry in entries {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            names.push(entry.file_name().to_string_lossy().into_owned());
        }
    }
    names.sort();
    Ok(names)
}
