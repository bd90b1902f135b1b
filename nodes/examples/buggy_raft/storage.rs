//! Raft's persistent state.
//!
//! The state is one file with a record on each line: `[term, vote]`, the snapshot if there is one,
//! and each later log entry. A record is JSON, preceded by its CRC-32 in hexadecimal. New entries are
//! appended. Any other change replaces the file atomically.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::PathBuf;

use crate::message::{Entry, Snapshot};
use crate::variant::Variant;

const STATE: &str = "state";
const TEMPORARY: &str = "state.tmp";
const CHECKSUM_LENGTH: usize = 8;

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

/// The term, vote, snapshot and log. Changes are durable after [`Storage::sync`].
pub(crate) struct Storage {
    variant: Variant,
    directory: PathBuf,
    term: u64,
    vote: Option<String>,
    /// The snapshot, whose `last_index` is 0 until the first compaction.
    snapshot: Snapshot,
    /// The entries after the snapshot.
    log: Vec<Entry>,
    /// The configuration that applies if neither the log nor the snapshot has one.
    founders: Vec<String>,
    /// The configurations in `log`, by index.
    changes: BTreeMap<usize, Vec<String>>,
    /// The open file, or `None` if the file must be replaced.
    file: Option<StateFile>,
}

impl Storage {
    /// Loads the state, without a torn last line. Returns an error if an earlier line is damaged.
    ///
    /// The first sync replaces the file. This removes the torn line, and persists any data that the
    /// previous incarnation wrote but did not sync.
    pub(crate) fn open(
        directory: PathBuf,
        variant: Variant,
        founders: Vec<String>,
    ) -> io::Result<Storage> {
        let bytes = match fs::read(directory.join(STATE)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            result => result?,
        };

        let mut lines = decode(&bytes, variant)?.into_iter().peekable();
        let header = lines.next().map(serde_json::from_slice).transpose()?;
        let (mut term, mut vote) = header.unwrap_or((0, None));
        let snapshot = lines
            .peek()
            .and_then(|line| serde_json::from_slice(line).ok());

        match variant {
            Variant::VolatileTerm => term = 0,
            Variant::VolatileVote => vote = None,
            _ => {}
        }
        let mut storage = Storage {
            variant,
            directory,
            term,
            vote,
            snapshot: Snapshot::default(),
            log: Vec::new(),
            founders,
            changes: BTreeMap::new(),
            file: None,
        };

        if let Some(snapshot) = snapshot {
            storage.set_snapshot(snapshot);
            lines.next();
        }
        for line in lines {
            storage.push(serde_json::from_slice(line)?);
        }
        Ok(storage)
    }

    pub(crate) fn term(&self) -> u64 {
        self.term
    }

    pub(crate) fn vote(&self) -> Option<&str> {
        self.vote.as_deref()
    }

    pub(crate) fn snapshot(&self) -> &Snapshot {
        &self.snapshot
    }

    pub(crate) fn last_index(&self) -> usize {
        self.snapshot.last_index + self.log.len()
    }

    /// Returns the entries after `prev_index` up to `last_index`, which must all be in the log.
    pub(crate) fn entries(&self, prev_index: usize, last_index: usize) -> &[Entry] {
        let compacted = self.snapshot.last_index;
        &self.log[prev_index - compacted..last_index - compacted]
    }

    /// Returns the term of the entry at `index`, 0 for index 0, or `None` before the snapshot's last
    /// entry and beyond the log.
    pub(crate) fn term_at(&self, index: usize) -> Option<u64> {
        match index.checked_sub(self.snapshot.last_index)? {
            0 => Some(self.snapshot.last_term),
            offset => self.log.get(offset - 1).map(|entry| entry.term),
        }
    }

    /// Returns the latest configuration, whether or not it is committed.
    pub(crate) fn members(&self) -> &[String] {
        self.members_at(self.last_index())
    }

    /// Returns the configuration as of `index`, which must not precede the snapshot.
    pub(crate) fn members_at(&self, index: usize) -> &[String] {
        match self.changes.range(..=index).next_back() {
            Some((_, members)) => members,
            None => self.snapshot.members.as_ref().unwrap_or(&self.founders),
        }
    }

    /// Returns `true` if an entry after `index` has a configuration.
    pub(crate) fn has_change_after(&self, index: usize) -> bool {
        self.changes.range(index + 1..).next().is_some()
    }

    /// Returns the term and index of the last entry.
    pub(crate) fn log_end(&self) -> LogEnd {
        LogEnd {
            term: self
                .log
                .last()
                .map_or(self.snapshot.last_term, |entry| entry.term),
            index: self.last_index(),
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
        if let Some(members) = &entry.members {
            self.changes.insert(self.last_index() + 1, members.clone());
        }
        self.log.push(entry);
    }

    /// Removes the entries after `index`, which must not precede the snapshot.
    pub(crate) fn truncate(&mut self, index: usize) {
        if index < self.last_index() {
            self.log.truncate(index - self.snapshot.last_index);
            self.changes.retain(|&change, _| change <= index);
            self.file = None;
        }
    }

    /// Replaces the start of the log with `snapshot`, which must not be older than the current one.
    /// Later entries remain only if they follow the snapshot's last entry.
    pub(crate) fn set_snapshot(&mut self, snapshot: Snapshot) {
        let index = snapshot.last_index;
        if self.term_at(index) == Some(snapshot.last_term) {
            self.log.drain(..index - self.snapshot.last_index);
            self.changes.retain(|&change, _| change > index);
        } else {
            self.truncate(self.snapshot.last_index);
        }
        self.snapshot = snapshot;
        self.file = None;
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
        if self.snapshot.last_index > 0 {
            contents.extend(encode(&[&self.snapshot])?);
        }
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

/// Serializes each record as a line.
fn encode(records: &[impl serde::Serialize]) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    for record in records {
        let json = serde_json::to_string(record)?;
        writeln!(bytes, "{}{json}", checksum(json.as_bytes()))?;
    }
    Ok(bytes)
}

/// Returns the JSON of each record.
///
/// A power failure leaves a prefix of an append, so only a last line without its newline is torn. A
/// complete line with the wrong checksum may have been acknowledged, and must not be forgotten.
fn decode(bytes: &[u8], variant: Variant) -> io::Result<Vec<&[u8]>> {
    let lines = bytes.split_inclusive(|&byte| byte == b'\n');
    let complete = lines.filter_map(|line| line.strip_suffix(b"\n"));

    let mut records = Vec::new();
    for line in complete {
        let (stored, json) = line.split_at(CHECKSUM_LENGTH.min(line.len()));
        if stored == checksum(json).as_bytes() || variant == Variant::NoChecksum {
            records.push(json);
        } else if variant == Variant::DropAfterDamage {
            break;
        } else {
            let message = format!("line {} of {STATE} is damaged", records.len() + 1);
            return Err(io::Error::new(io::ErrorKind::InvalidData, message));
        }
    }
    Ok(records)
}

fn checksum(json: &[u8]) -> String {
    format!("{:0CHECKSUM_LENGTH$x}", crc32fast::hash(json))
}
