//! Raft's persistent state.
//!
//! The state is one file of JSON lines: `[term, vote]`, followed by one line per log entry. New
//! entries are appended. Any other change replaces the file atomically.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::PathBuf;

use crate::message::Entry;
use crate::variant::Variant;

const STATE: &str = "state";
const TEMPORARY: &str = "state.tmp";

/// The end of a log. The fields are ordered so that the more up-to-date log has the greater end.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LogEnd {
    /// The term of the last entry, or 0 if there is none.
    pub(crate) term: u64,
    /// The index of the last entry.
    pub(crate) index: usize,
}

/// The state file, open for appending entries.
struct StateFile {
    file: File,
    /// The number of log entries in the file.
    entry_count: usize,
}

/// The term, vote and log. Changes are durable after [`Storage::sync`].
pub(crate) struct Storage {
    variant: Variant,
    directory: PathBuf,
    term: u64,
    vote: Option<String>,
    log: Vec<Entry>,
    /// The open file, or `None` if the file must be replaced.
    file: Option<StateFile>,
}

impl Storage {
    /// Loads the state, without a torn last line.
    ///
    /// The first sync replaces the file. This removes the torn line, and persists any data that the
    /// previous incarnation wrote but did not sync.
    pub(crate) fn open(directory: PathBuf, variant: Variant) -> io::Result<Storage> {
        let bytes = match fs::read(directory.join(STATE)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            result => result?,
        };

        let mut lines = bytes.split(|&byte| byte == b'\n');
        let header = lines
            .next()
            .and_then(|line| serde_json::from_slice(line).ok());
        let (mut term, mut vote) = header.unwrap_or((0, None));
        let log = lines
            .map_while(|line| serde_json::from_slice(line).ok())
            .collect();

        match variant {
            Variant::VolatileTerm => term = 0,
            Variant::VolatileVote => vote = None,
            _ => {}
        }
        Ok(Storage {
            variant,
            directory,
            term,
            vote,
            log,
            file: None,
        })
    }

    pub(crate) fn term(&self) -> u64 {
        self.term
    }

    pub(crate) fn vote(&self) -> Option<&str> {
        self.vote.as_deref()
    }

    pub(crate) fn log(&self) -> &[Entry] {
        &self.log
    }

    /// Returns the term of the entry at `index`, 0 for index 0, or `None` beyond the log.
    pub(crate) fn term_at(&self, index: usize) -> Option<u64> {
        match index {
            0 => Some(0),
            _ => self.log.get(index - 1).map(|entry| entry.term),
        }
    }

    /// Returns the term and index of the last entry.
    pub(crate) fn log_end(&self) -> LogEnd {
        LogEnd {
            term: self.log.last().map_or(0, |entry| entry.term),
            index: self.log.len(),
        }
    }

    pub(crate) fn set_term_and_vote(&mut self, term: u64, vote: Option<&str>) {
        if term != self.term || vote != self.vote() {
            self.term = term;
            self.vote = vote.map(str::to_owned);
            self.file = None;
        }
    }

    pub(crate) fn push(&mut self, entry: Entry) {
        self.log.push(entry);
    }

    /// Removes the entries after `index`.
    pub(crate) fn truncate(&mut self, index: usize) {
        if index < self.log.len() {
            self.log.truncate(index);
            self.file = None;
        }
    }

    /// Makes all changes durable.
    pub(crate) fn sync(&mut self) -> io::Result<()> {
        let Some(state) = &mut self.file else {
            self.file = Some(self.replace()?);
            return Ok(());
        };

        let new_entries = &self.log[state.entry_count..];
        if new_entries.is_empty() {
            return Ok(());
        }

        state.file.write_all(&encode(new_entries)?)?;
        state.entry_count = self.log.len();
        if self.variant != Variant::NoFsync {
            state.file.sync_data()?;
        }
        Ok(())
    }

    /// Writes the whole state to a new file, and returns the file.
    fn replace(&self) -> io::Result<StateFile> {
        let mut contents = encode(&[(self.term, &self.vote)])?;
        contents.extend(encode(&self.log)?);

        let in_place = self.variant == Variant::RewriteInPlace;
        let name = if in_place { STATE } else { TEMPORARY };
        let path = self.directory.join(name);
        let mut file = File::create(&path)?;
        file.write_all(&contents)?;
        file.sync_all()?;

        if !in_place {
            fs::rename(path, self.directory.join(STATE))?;
        }
        // The rename is durable only once the directory is synced.
        if self.variant != Variant::NoDirSync {
            File::open(&self.directory)?.sync_all()?;
        }

        Ok(StateFile {
            file,
            entry_count: self.log.len(),
        })
    }
}

/// Serializes each record as a line of JSON.
fn encode(records: &[impl serde::Serialize]) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    for record in records {
        serde_json::to_writer(&mut bytes, record)?;
        bytes.push(b'\n');
    }
    Ok(bytes)
}
