//! Persistent results: a directory with one line per result in `cells.jsonl` or `thresholds.jsonl`.
//!
//! Results are keyed by their inputs. Repeating an interrupted command therefore resumes it, and
//! editing an experiment reruns only the cells that changed. A truncated last line is discarded.
//! Results of an older [version](VERSION) stay in the file, but are not reused.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::result::{CellResult, VERSION};
use crate::threshold::Threshold;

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
    path: PathBuf,
    contents: Contents<R>,
}

/// What a file had when it was opened.
#[derive(Debug)]
struct Contents<R> {
    /// The last result for each key.
    results: BTreeMap<String, R>,
    /// The newest version among the results that are too old to be reused.
    outdated_version: Option<u32>,
}

impl<R: Record> ResultStore<R> {
    /// Opens the results in `directory`, creating the directory and the file if necessary.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read or written, is malformed, or has a newer
    /// version.
    pub fn open(directory: &Path) -> io::Result<ResultStore<R>> {
        let path = directory.join(R::FILE);
        let (mut file, text) =
            open_and_read(directory, &path).map_err(|error| cannot_store(&path, &error))?;

        let contents = parse(&path, &text)?;

        // Discard the line that an interrupted run left incomplete.
        let complete_len = complete_lines_len(&text);
        if complete_len < text.len() {
            file.set_len(complete_len as u64)?;
            file.seek(SeekFrom::End(0))?;
        }
        Ok(ResultStore {
            file,
            path,
            contents,
        })
    }

    /// Returns the result for `key`, if it existed when the store was opened.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<&R> {
        self.contents.results.get(key)
    }

    /// Returns `true` if the store had no reusable result when it was opened.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.contents.results.is_empty()
    }

    /// Returns the newest version among the results that are too old to be reused.
    #[must_use]
    pub fn outdated_version(&self) -> Option<u32> {
        self.contents.outdated_version
    }

    /// Discards all results.
    ///
    /// # Errors
    /// Returns an error if the file cannot be truncated.
    pub fn clear(&mut self) -> io::Result<()> {
        self.contents.results.clear();
        self.contents.outdated_version = None;
        self.file
            .set_len(0)
            .map_err(|error| cannot_store(&self.path, &error))
    }

    /// Appends a result. When the file is next read, it supersedes any earlier one with its key.
    ///
    /// # Errors
    /// Returns an error if the write fails.
    pub fn append(&mut self, result: &R) -> io::Result<()> {
        let mut line = serde_json::to_vec(result)?;
        line.push(b'\n');
        self.file
            .write_all(&line)
            .map_err(|error| cannot_store(&self.path, &error))
    }
}

/// Returns `error` with a message that names the file at `path`.
fn cannot_store(path: &Path, error: &io::Error) -> io::Error {
    let message = format!(
        "cannot store results in {}: {error}; choose another directory with --out",
        path.display()
    );
    io::Error::new(error.kind(), message)
}

/// Opens `path` in `directory` for appending, creates both if necessary, and reads the file.
fn open_and_read(directory: &Path, path: &Path) -> io::Result<(File, Vec<u8>)> {
    std::fs::create_dir_all(directory)?;
    let mut file = OpenOptions::new()
        .read(true)
        .append(true)
        .create(true)
        .open(path)?;
    let mut text = Vec::new();
    file.read_to_end(&mut text)?;
    Ok((file, text))
}

/// Returns the length of `text` up to and including its last newline.
fn complete_lines_len(text: &[u8]) -> usize {
    text.iter()
        .rposition(|&byte| byte == b'\n')
        .map_or(0, |index| index + 1)
}

fn parse<R: Record>(path: &Path, text: &[u8]) -> io::Result<Contents<R>> {
    // An incomplete last line is ignored only if it looks like the start of a result. Otherwise the
    // file may belong to another program and must not be truncated.
    let (complete, rest) = text.split_at(complete_lines_len(text));
    let is_partial_result = rest.starts_with(RESULT_PREFIX) || RESULT_PREFIX.starts_with(rest);
    let lines = if is_partial_result { complete } else { text };

    let mut results = BTreeMap::new();
    let mut outdated_version = None;
    for (number, line) in (1..).zip(lines.split(|&byte| byte == b'\n')) {
        if line.is_empty() {
            continue;
        }
        let parsed = parse_line::<R>(line).map_err(|problem| {
            io::Error::other(format!(
                "{}: line {number} {problem}; move the file or choose another directory with --out",
                path.display()
            ))
        })?;
        match parsed {
            Line::Current(result) => {
                results.insert(result.key().to_owned(), result);
            }
            Line::Outdated(version) => outdated_version = outdated_version.max(Some(version)),
        }
    }
    Ok(Contents {
        results,
        outdated_version,
    })
}

/// One line of a result file.
enum Line<R> {
    Current(R),
    /// A result of this older version.
    Outdated(u32),
}

/// A problem with one line of a result file.
#[derive(Debug, thiserror::Error)]
enum LineError {
    #[error("is not a lab result: {0}")]
    Malformed(#[from] serde_json::Error),
    #[error("has version {0}, but this program writes version {VERSION}")]
    NewerVersion(u32),
}

fn parse_line<R: Record>(line: &[u8]) -> Result<Line<R>, LineError> {
    // Read the version first, because other versions may have different fields.
    let Versioned { version } = serde_json::from_slice(line)?;
    match version.cmp(&VERSION) {
        Ordering::Less => Ok(Line::Outdated(version)),
        Ordering::Equal => Ok(Line::Current(serde_json::from_slice(line)?)),
        Ordering::Greater => Err(LineError::NewerVersion(version)),
    }
}
