//! Follows the file to which a node's Antithesis SDK writes its records.
//!
//! The file is a regular file, because the Go SDK silently gives up on anything that it cannot
//! truncate. It is outside the data directory, so that wipes and power failures do not affect it.
//! The file is removed each time the node starts, since some SDKs append and others truncate.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use swelkie_engine::{IncarnationId, Input, Observation};
use swelkie_store::regular_file;

use super::NodeCommand;
use super::logs::{LogBatch, LogLines, Stream};

/// The environment variable that tells the SDKs where to write.
pub(crate) const VARIABLE: &str = "ANTITHESIS_SDK_LOCAL_OUTPUT";
/// The name of the file, which is next to the node's data directory.
pub(crate) const FILE_NAME: &str = "antithesis.jsonl";
/// The maximum number of bytes that are read at once. Any further unread bytes are skipped. This
/// also limits the bytes that have been read but still take up disk space.
const MAX_BYTES: u64 = 16 << 20;

/// Returns `true` if the user has set [`VARIABLE`] for the node.
pub(crate) fn is_overridden(command: &NodeCommand) -> bool {
    command.env.iter().any(|(name, _)| name == VARIABLE)
}

/// Returns `true` if the user has set [`VARIABLE`] for the harness. The nodes of a live run then
/// inherit it.
pub(crate) fn is_inherited() -> bool {
    std::env::var_os(VARIABLE).is_some()
}

/// Returns the inputs for the lines of `batch` that may be assertions.
fn assertion_inputs(batch: LogBatch, id: IncarnationId) -> Vec<Input> {
    let all_lines = false;
    batch.inputs(id, all_lines)
}

/// The reader of one node's file.
pub(crate) struct AntithesisFile {
    path: PathBuf,
    lines: LogLines,
    /// The number of bytes that have been read or skipped.
    offset: u64,
    /// The number of bytes whose disk space has been released.
    released: u64,
}

impl AntithesisFile {
    pub(crate) fn new(path: PathBuf) -> AntithesisFile {
        AntithesisFile {
            path,
            lines: LogLines::new(Stream::Antithesis),
            offset: 0,
            released: 0,
        }
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Returns `true` if anything has been read from the current incarnation.
    pub(crate) fn is_used(&self) -> bool {
        self.offset > 0
    }

    /// Removes the file of the previous incarnation.
    pub(crate) fn start_incarnation(&mut self) {
        // If the file cannot be removed, its records are merely read again.
        let _ = fs::remove_file(&self.path);
        self.rewind();
    }

    fn rewind(&mut self) {
        self.lines = LogLines::new(Stream::Antithesis);
        self.offset = 0;
        self.released = 0;
    }

    /// Returns the records that were written since the previous call.
    pub(crate) fn read(&mut self, id: IncarnationId) -> Vec<Input> {
        let mut chunk = Vec::new();
        let loss = match self.read_into(&mut chunk) {
            Ok(0) => None,
            Ok(skipped) => Some(format!(
                "wrote more than {} MiB of Antithesis records at once; skipped {skipped} bytes",
                MAX_BYTES >> 20
            )),
            // The file does not exist unless the node uses an SDK.
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Err(error) => Some(format!("has an unreadable {FILE_NAME}: {error}")),
        };

        let mut inputs = assertion_inputs(self.lines.feed(&chunk), id);
        if let Some(reason) = loss {
            // End the current line, because the next bytes that are read do not continue it.
            inputs.extend(assertion_inputs(self.lines.finish(), id));
            inputs.push(Input::Observation(id, Observation::AssertionsLost(reason)));
        }
        inputs
    }

    /// Returns the remaining records of an incarnation that has exited, even one without a newline.
    pub(crate) fn finish(&mut self, id: IncarnationId) -> Vec<Input> {
        let mut inputs = self.read(id);
        inputs.extend(assertion_inputs(self.lines.finish(), id));
        if self.released > 0 {
            // Remove the file once it has holes, because a copy of it could be huge.
            let _ = fs::remove_file(&self.path);
        }
        inputs
    }

    /// Reads up to [`MAX_BYTES`] new bytes. Returns the number of further bytes, which are skipped.
    fn read_into(&mut self, chunk: &mut Vec<u8>) -> io::Result<u64> {
        let metadata = fs::symlink_metadata(&self.path)?;
        if !metadata.is_file() {
            // Records that are written to a FIFO or a device are lost.
            return Err(io::Error::other("not a regular file"));
        }

        let len = metadata.len();
        if len < self.offset {
            // Another process of the node has opened and truncated the file.
            self.rewind();
        }
        if len == self.offset {
            return Ok(0);
        }

        // Releasing disk space requires write access.
        let file = regular_file::open_with(File::options().read(true).write(true), &self.path)?;
        let unread = len - self.offset;
        chunk.resize(unread.min(MAX_BYTES) as usize, 0);
        let bytes_read = file
            .read_at(chunk, self.offset)
            .inspect_err(|_| chunk.clear())?;
        chunk.truncate(bytes_read);

        let skipped = unread.saturating_sub(MAX_BYTES);
        self.offset += bytes_read as u64 + skipped;
        self.release_disk_space(&file);
        Ok(skipped)
    }

    /// Frees the space of the bytes that have been read, once they exceed [`MAX_BYTES`].
    fn release_disk_space(&mut self, file: &File) {
        if self.offset - self.released > MAX_BYTES {
            // Punch a hole instead of truncating the file, which would race with the writer.
            crate::linux::punch_hole(file, self.offset);
            self.released = self.offset;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;
    use std::os::unix::fs::MetadataExt as _;

    use super::*;

    fn read(reader: &mut AntithesisFile, is_last: bool) -> Vec<String> {
        let id = IncarnationId {
            process: swelkie_engine::ProcessId(0),
            incarnation: 0,
        };
        let describe = |input| match input {
            Input::Observation(_, Observation::AntithesisRecord(line)) => {
                String::from_utf8_lossy(&line).into_owned()
            }
            Input::Observation(_, Observation::AssertionsLost(_)) => "lost".to_owned(),
            other => panic!("unexpected {other:?}"),
        };
        let inputs = if is_last {
            reader.finish(id)
        } else {
            reader.read(id)
        };
        inputs.into_iter().map(describe).collect()
    }

    #[test]
    fn follows_appends_and_truncation() {
        let dir = tempfile::tempdir().unwrap();
        let mut reader = AntithesisFile::new(dir.path().join(FILE_NAME));
        assert_eq!(read(&mut reader, false), [""; 0]);
        let mut file = File::create(reader.path()).unwrap();
        file.write_all(b"assert 1\nother\nass").unwrap();
        assert_eq!(read(&mut reader, false), ["assert 1"]);
        file.write_all(b"ert 2\n").unwrap();
        assert_eq!(read(&mut reader, false), ["assert 2"]);
        fs::write(reader.path(), b"assert 3").unwrap();
        assert_eq!(read(&mut reader, true), ["assert 3"]);
    }

    #[test]
    fn bounds_disk_space_and_reports_loss() {
        let dir = tempfile::tempdir().unwrap();
        let mut reader = AntithesisFile::new(dir.path().join(FILE_NAME));
        let mut file = File::create(reader.path()).unwrap();
        let mut line = vec![b'x'; 1 << 20];
        line.push(b'\n');
        for _ in 0..20 {
            file.write_all(&line).unwrap();
            assert_eq!(read(&mut reader, false), [""; 0]);
        }
        let is_released = file.metadata().unwrap().blocks() * 512 < MAX_BYTES;
        assert!(is_released || !crate::linux::is_enabled());
        file.write_all(&line.repeat(17)).unwrap();
        assert_eq!(read(&mut reader, false), ["lost"]);
        file.write_all(b"assert\n").unwrap();
        assert_eq!(read(&mut reader, true), ["assert"]);
        assert!(!reader.path().exists());
    }
}
