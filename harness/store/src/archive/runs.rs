//! The runs of a store: one list, and how each of them stands.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use serde::Serialize;

use super::Archive;

/// How a run stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(into = "&'static str")]
pub enum RunState {
    /// Every promise was kept.
    Valid,
    /// A promise was broken.
    Invalid,
    /// Undecidable.
    Unknown,
    /// Found wrong before a node started.
    NotRun,
    /// It is in progress at this moment, in whatever process.
    InProgress,
    /// It never ended: Swelkie was killed.
    Killed,
    /// Its results cannot be read.
    Unreadable,
}

impl RunState {
    /// All of them.
    pub const ALL: [RunState; 7] = [
        RunState::Valid,
        RunState::Invalid,
        RunState::Unknown,
        RunState::NotRun,
        RunState::InProgress,
        RunState::Killed,
        RunState::Unreadable,
    ];

    /// Its name in JSON, arguments and addresses.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            RunState::Valid => "valid",
            RunState::Invalid => "invalid",
            RunState::Unknown => "unknown",
            RunState::NotRun => "not-run",
            RunState::InProgress => "in-progress",
            RunState::Killed => "killed",
            RunState::Unreadable => "unreadable",
        }
    }
}

impl From<RunState> for &'static str {
    fn from(state: RunState) -> Self {
        state.name()
    }
}

/// A directory of a store that has, or should have, a run in it.
#[derive(Clone, Debug)]
pub struct StoredRun {
    /// `broadcast/2026-11-22T12-18-54-1`, below the store.
    pub name: String,
    /// The directory.
    pub directory: PathBuf,
    /// The run, or why it cannot be read.
    pub archive: Result<Archive, super::Error>,
}

impl StoredRun {
    /// Reads what came of a run of a store.
    #[must_use]
    pub fn open(store: &Path, name: &str) -> StoredRun {
        let directory = store.join(name);
        StoredRun {
            name: name.to_owned(),
            archive: Archive::open(&directory),
            directory,
        }
    }

    /// How it stands.
    #[must_use]
    pub fn state(&self) -> RunState {
        (self.archive.as_ref()).map_or(RunState::Unreadable, |archive| archive.state)
    }
}

/// The names of a store's runs, the newest first; nothing in them is read. Links (`latest`)
/// and what has no `results.json` (the laboratory's results) are passed over.
///
/// # Errors
/// If the store cannot be listed; one that does not exist has no runs.
pub fn names(store: &Path) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for workload in directories(store)? {
        for run in directories(&store.join(&workload))? {
            let results = store.join(&workload).join(&run).join("results.json");
            if fs::symlink_metadata(results).is_ok_and(|file| file.is_file()) {
                names.push(format!("{workload}/{run}"));
            }
        }
    }
    // They begin with the time; a suffix tells runs of one second apart.
    names.sort_by(|one, other| other.rsplit('/').next().cmp(&one.rsplit('/').next()));
    Ok(names)
}

/// The names of the real directories in a directory.
fn directories(parent: &Path) -> io::Result<Vec<String>> {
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
    names.sort_by(Ord::cmp);
    Ok(names)
}
