//! Where results are kept: a directory with one line per result in `cells.jsonl`, or in
//! `thresholds.jsonl`.
//!
//! A result is looked up by what determined it, so the same command goes on where an
//! interrupted one stopped, and a file that was changed is played anew where it differs.
//! A last line cut short by a kill is no line.

use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};

use crate::result::{CellResult, VERSION};
use crate::threshold::Threshold;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// What is kept.
pub trait Record: Serialize + DeserializeOwned {
    /// The file's name.
    const FILE: &'static str;

    /// What determined it.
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

/// What a line of every version has.
#[derive(Deserialize)]
struct Versioned {
    version: u32,
}

/// How a result begins.
const HEAD: &[u8] = b"{\"version\":";

/// Results on disk. See the module.
#[derive(Debug)]
pub struct ResultStore<R> {
    file: File,
    found: BTreeMap<String, R>,
}

impl<R: Record> ResultStore<R> {
    /// Opens the results in a directory, which is made if it is not there.
    ///
    /// # Errors
    /// If they cannot be read or written, or are of a later version.
    pub fn open(directory: &Path) -> io::Result<ResultStore<R>> {
        let path = directory.join(R::FILE);
        let unusable = |error: io::Error| {
            let shown = path.display();
            let text = format!(
                "results cannot be kept in {shown}: {error}; choose another directory with --out"
            );
            io::Error::new(error.kind(), text)
        };
        std::fs::create_dir_all(directory).map_err(unusable)?;
        let mut options = OpenOptions::new();
        options.read(true).append(true).create(true);
        let mut file = options.open(&path).map_err(unusable)?;
        let mut text = Vec::new();
        file.read_to_end(&mut text).map_err(unusable)?;
        let (found, whole) = parse(&path, &text)?;
        if whole < text.len() {
            file.set_len(whole as u64)?;
            file.seek(SeekFrom::End(0))?;
        }
        Ok(ResultStore { file, found })
    }

    /// The results in a directory, by key, which somebody may be writing at the moment: nothing
    /// is changed.
    ///
    /// # Errors
    /// If they cannot be read, or are of a later version.
    pub fn read(directory: &Path) -> io::Result<BTreeMap<String, R>> {
        let path: PathBuf = directory.join(R::FILE);
        let text = std::fs::read(&path).map_err(|error| {
            io::Error::new(error.kind(), format!("{}: {error}", path.display()))
        })?;
        parse(&path, &text).map(|(found, _)| found)
    }

    /// What came of this key, if it was here when the results were opened.
    #[must_use]
    pub fn find(&self, key: &str) -> Option<&R> {
        self.found.get(key)
    }

    /// Writes a result down; it takes the place of an earlier one of its key.
    ///
    /// # Errors
    /// If the disk does not take it.
    pub fn write(&mut self, result: &R) -> io::Result<()> {
        let mut line = serde_json::to_vec(result)?;
        line.push(b'\n');
        self.file.write_all(&line)
    }
}

/// The results in a file, of two of the same key the last, and how many bytes of it are whole
/// lines. What stands after them must be the beginning of a result: else it is none of ours to
/// cut. Results of earlier versions are passed over.
fn parse<R: Record>(path: &Path, text: &[u8]) -> io::Result<(BTreeMap<String, R>, usize)> {
    let whole = text.iter().rposition(|&byte| byte == b'\n');
    let whole = whole.map_or(0, |at| at + 1);
    let torn = &text[whole..];
    let begun = torn.starts_with(HEAD) || HEAD.starts_with(torn);
    let lines = if begun { &text[..whole] } else { text };
    let mut found = BTreeMap::new();
    for (number, line) in (1..).zip(lines.split(|&byte| byte == b'\n')) {
        if line.is_empty() {
            continue;
        }
        let wrong = |what: String| {
            let shown = path.display();
            io::Error::other(format!(
                "{shown}: line {number} {what}; move the file away or choose another directory with --out"
            ))
        };
        let other = |error| wrong(format!("is no result of the lab: {error}"));
        // Another version may have other fields.
        let Versioned { version } = serde_json::from_slice(line).map_err(other)?;
        if version > VERSION {
            return Err(wrong(format!(
                "is of version {version}, this program writes version {VERSION}"
            )));
        }
        if version == VERSION {
            let result: R = serde_json::from_slice(line).map_err(other)?;
            found.insert(result.key().to_owned(), result);
        }
    }
    Ok((found, whole))
}
