//! The file in which a node persists its records.

use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};

/// An append-only record file. It is opened for writing on the first write.
pub(super) struct NodeStore {
    path: PathBuf,
    file: Option<File>,
    /// The length of the file's complete records when it was opened.
    valid_len: u64,
    /// The records that have not been written yet.
    pub pending: Vec<u8>,
    /// `true` if the next write must be synced to disk.
    pub sync: bool,
}

impl NodeStore {
    /// Opens the store, and returns it with its complete records.
    pub(super) fn open(path: &Path) -> io::Result<(NodeStore, Vec<u8>)> {
        let mut stored = match fs::read(path) {
            Ok(stored) => stored,
            Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
            Err(error) => return Err(with_context(path, "read", &error)),
        };
        // A kill may have truncated the last record. It must be removed, because a truncated number
        // is still valid JSON and would be read as a record once a newline follows it.
        let valid_len = memchr::memrchr(b'\n', &stored).map_or(0, |index| index + 1);
        stored.truncate(valid_len);
        let store = NodeStore {
            path: path.to_owned(),
            file: None,
            valid_len: valid_len as u64,
            pending: Vec::new(),
            sync: false,
        };
        Ok((store, stored))
    }

    /// Appends the pending records, and syncs them if requested.
    pub(super) fn write(&mut self) -> io::Result<()> {
        let result = match &mut self.file {
            Some(file) => file.write_all(&self.pending),
            None => self
                .create()
                .and_then(|file| self.file.insert(file).write_all(&self.pending)),
        };
        self.pending.clear();
        result.map_err(|error| with_context(&self.path, "write", &error))?;
        match &self.file {
            Some(file) if std::mem::take(&mut self.sync) => file
                .sync_data()
                .map_err(|error| with_context(&self.path, "sync", &error)),
            _ => Ok(()),
        }
    }

    fn create(&self) -> io::Result<File> {
        if let Some(directory) = self.path.parent() {
            fs::create_dir_all(directory)?;
        }
        let file = OpenOptions::new()
            .append(true)
            .create(true)
            .open(&self.path)?;
        if file.metadata()?.len() > self.valid_len {
            file.set_len(self.valid_len)?;
        }
        Ok(file)
    }
}

fn with_context(path: &Path, verb: &str, error: &io::Error) -> io::Error {
    io::Error::new(
        error.kind(),
        format!("cannot {verb} {}: {error}", path.display()),
    )
}
