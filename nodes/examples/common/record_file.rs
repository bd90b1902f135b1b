//! A crash-safe file with one JSON record per line.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

use serde::Serialize;
use serde::de::DeserializeOwned;

/// A file that is open for appending. Records are durable after [`RecordFile::sync`].
pub(crate) struct RecordFile {
    file: File,
    /// The lines that have not been written yet.
    pending: Vec<u8>,
}

impl RecordFile {
    /// Returns the records of a file, without a torn last line. A missing file has no records.
    ///
    /// An earlier incarnation may have written records without syncing them. The caller must
    /// therefore [replace](RecordFile::replace) the file before it acts on the records.
    pub(crate) fn read<R: DeserializeOwned>(directory: &Path, name: &str) -> io::Result<Vec<R>> {
        let bytes = match fs::read(directory.join(name)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            result => result?,
        };
        let lines = bytes.split(|&byte| byte == b'\n');
        Ok(lines
            .map_while(|line| serde_json::from_slice(line).ok())
            .collect())
    }

    /// Creates or replaces a file, atomically and durably.
    pub(crate) fn replace(
        directory: &Path,
        name: &str,
        records: impl IntoIterator<Item = impl Serialize>,
    ) -> io::Result<RecordFile> {
        let temporary = directory.join(format!("{name}.tmp"));
        let mut file = RecordFile {
            file: File::create(&temporary)?,
            pending: Vec::new(),
        };
        for record in records {
            file.append(record);
        }
        file.sync()?;

        fs::rename(temporary, directory.join(name))?;
        File::open(directory)?.sync_all()?;
        Ok(file)
    }

    pub(crate) fn append(&mut self, record: impl Serialize) {
        serde_json::to_writer(&mut self.pending, &record).expect("records have only string keys");
        self.pending.push(b'\n');
    }

    /// Makes the appended records durable.
    pub(crate) fn sync(&mut self) -> io::Result<()> {
        if self.pending.is_empty() {
            return Ok(());
        }
        self.file.write_all(&self.pending)?;
        self.pending.clear();
        self.file.sync_data()
    }
}
