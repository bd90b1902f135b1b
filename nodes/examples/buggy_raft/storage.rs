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

/// The term, vote and log. Changes are durable after [`Storage::sync`].
pub(crate) struct Storage {
    variant: Variant,
    directory: PathBuf,
    term: u64,
    vote: Option<String>,
    log: Vec<Entry>,
    /// The open file and the number of entries in it, or `None` if the file must be replaced.
    file: Option<(File, usize)>,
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
        let (term, vote) = header.unwrap_or((0, None));
        Ok(Storage {
            variant,
            directory,
            term: if variant == Variant::VolatileTerm {
                0
            } else {
                term
            },
            vote: if variant == Variant::VolatileVote {
                None
            } else {
                vote
            },
            log: lines
                .map_while(|line| serde_json::from_slice(line).ok())
                .collect(),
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

    /// Returns the term and index of the last entry. The more up-to-date log has the greater pair.
    pub(crate) fn last(&self) -> (u64, usize) {
        (
            self.log.last().map_or(0, |entry| entry.term),
            self.log.len(),
        )
    }

    pub(crate) fn set_term_and_vote(&mut self, term: u64, vote: Option<&str>) {
        if (term, vote) != (self.term, self.vote()) {
            (self.term, self.vote) = (term, vote.map(str::to_owned));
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
        match &mut self.file {
            None => self.file = Some((self.replace()?, self.log.len())),
            Some((file, stored)) if *stored < self.log.len() => {
                file.write_all(&encode(&self.log[*stored..])?)?;
                *stored = self.log.len();
                if self.variant != Variant::NoFsync {
                    file.sync_data()?;
                }
            }
            Some(_) => {}
        }
        Ok(())
    }

    /// Writes the whole state to a new file, and returns the file.
    fn replace(&self) -> io::Result<File> {
        let in_place = self.variant == Variant::RewriteInPlace;
        let path = self
            .directory
            .join(if in_place { STATE } else { TEMPORARY });
        let mut file = File::create(&path)?;
        file.write_all(&[encode(&[(self.term, &self.vote)])?, encode(&self.log)?].concat())?;
        file.sync_all()?;
        if !in_place {
            fs::rename(path, self.directory.join(STATE))?;
        }
        if self.variant != Variant::NoDirSync {
            File::open(&self.directory)?.sync_all()?;
        }
        Ok(file)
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
