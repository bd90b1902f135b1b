//! Persistent results: a directory with one line per result in `cells.jsonl` or `thresholds.jsonl`.
//!
//! Results are keyed by their inputs. Repeating an interrupted command therefore resumes it, and
//! editing an experiment reruns only the cells that changed. A truncated last line is discarded.

use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};

use crate::result::{CellResult, VERSION};
use crate::threshold::Threshold;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// A result that can be stored in a [`ResultStore`].
pub trait Record: Serialize + DeserializeOwned {
    /// The name of the file that holds results of this type.
    const FILE: &'static str;

    /// Returns a string that identifies the inputs of the result.
    fn key(&self) -> &str;
}

impl Record for CellResult {
    const FILE: &'static str = "cells.jsonl";

    fn key(&self) -> &str {
        &self.key
    }
}

impl Record for Threshold {
    const FILE: &'static str = "thresholds.jsonl";

    fn key(&self) -> &str {
        &self.key
    }
}

/// The field that every version of the format has.
#[derive(Deserialize)]
struct Versioned {
    version: u32,
}

/// The prefix of every serialized result.
const RESULT_PREFIX: &[u8] = b"{\"version\":";

/// An append-only file of results. See the [module documentation](self).
#[derive(Debug)]
pub struct ResultStore<R> {
    file: File,
    results: BTreeMap<String, R>,
}

impl<R: Record> ResultStore<R> {
    /// Opens the results in `directory`, creating the directory and the file if necessary.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read or written, is malformed, or has a newer
    /// version.
    pub fn open(directory: &Path) -> io::Result<ResultStore<R>> {
        let path = directory.join(R::FILE);
        let with_context = |error: io::Error| {
            let display = path.display();
            let text = format!(
                "cannot store results in {display}: {error}; choose another directory with --out"
            );
            io::Error::new(error.kind(), text)
        };
        std::fs::create_dir_all(directory).map_err(with_context)?;
        let mut options = OpenOptions::new();
        options.read(true).append(true).create(true);
        let mut file = options.open(&path).map_err(with_context)?;
        let mut text = Vec::new();
        file.read_to_end(&mut text).map_err(with_context)?;
        let (results, complete_len) = parse(&path, &text)?;
        if complete_len < text.len() {
            file.set_len(complete_len as u64)?;
            file.seek(SeekFrom::End(0))?;
        }
        Ok(ResultStore { file, results })
    }

    /// Reads the results in `directory` by key. Modifies nothing, so a writer may be active.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read, is malformed, or has a newer version.
    pub fn read(directory: &Path) -> io::Result<BTreeMap<String, R>> {
        let path: PathBuf = directory.join(R::FILE);
        let text = std::fs::read(&path).map_err(|error| {
            io::Error::new(error.kind(), format!("{}: {error}", path.display()))
        })?;
        parse(&path, &text).map(|(results, _)| results)
    }

    /// Returns the result for `key`, if it existed when the store was opened.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<&R> {
        self.results.get(key)
    }

    /// Appends a result. When the file is next read, it supersedes any earlier one with its key.
    ///
    /// # Errors
    /// Returns an error if the write fails.
    pub fn append(&mut self, result: &R) -> io::Result<()> {
        let mut line = serde_json::to_vec(result)?;
        line.push(b'\n');
        self.file.write_all(&line)
    }
}

/// Parses a result file. Returns the last result for each key, and the length in bytes of the
/// complete lines. Results of older versions are skipped.
///
/// An incomplete last line must look like the start of a result. Otherwise the file may belong to
/// another program and must not be truncated.
fn parse<R: Record>(path: &Path, text: &[u8]) -> io::Result<(BTreeMap<String, R>, usize)> {
    let complete_len = text.iter().rposition(|&byte| byte == b'\n');
    let complete_len = complete_len.map_or(0, |index| index + 1);
    let incomplete = &text[complete_len..];
    let is_partial_result =
        incomplete.starts_with(RESULT_PREFIX) || RESULT_PREFIX.starts_with(incomplete);
    let lines = if is_partial_result {
        &text[..complete_len]
    } else {
        text
    };
    let mut results = BTreeMap::new();
    for (number, line) in (1..).zip(lines.split(|&byte| byte == b'\n')) {
        if line.is_empty() {
            continue;
        }
        let line_error = |problem: String| {
            let display = path.display();
            io::Error::other(format!(
                "{display}: line {number} {problem}; move the file or choose another \
                 directory with --out"
            ))
        };
        let malformed = |error| line_error(format!("is not a lab result: {error}"));
        // Read the version first, because other versions may have different fields.
        let Versioned { version } = serde_json::from_slice(line).map_err(malformed)?;
        if version > VERSION {
            return Err(line_error(format!(
                "has version {version}, but this program writes version {VERSION}"
            )));
        }
        if version == VERSION {
            let result: R = serde_json::from_slice(line).map_err(malformed)?;
            results.insert(result.key().to_owned(), result);
        }
    }
    Ok((results, complete_len))
}
