//! The names and directories of results that span several runs.

use std::path::{Path, PathBuf};
use std::{fs, io};

use itertools::Itertools as _;

use crate::store::ensure_writable;

/// The maximum length of a [`slug`], in characters. File names are limited to 255 bytes.
const MAX_SLUG_LENGTH: usize = 60;

/// Converts any text into a part of a file name, such as `lost-not-retried`.
#[must_use]
pub fn slug(text: &str) -> String {
    let words = text
        .split(|character: char| !character.is_ascii_alphanumeric())
        .filter(|word| !word.is_empty())
        .join("-");
    if words.is_empty() {
        return "unnamed".to_owned();
    }
    words.chars().take(MAX_SLUG_LENGTH).collect()
}

/// Creates the first unused directory among `<name>-1`, `<name>-2` and so on in `parent`.
///
/// Directories are never reused, because earlier output refers to the files in them. Several
/// processes may call this at once, as shards on a shared file system do.
///
/// # Errors
/// Returns an error if the directory cannot be created.
pub fn create_numbered_directory(parent: &Path, name: &str) -> io::Result<PathBuf> {
    ensure_writable(parent)?;

    let name = slug(name);
    let mut number = 1;
    loop {
        let directory = parent.join(format!("{name}-{number}"));
        match fs::create_dir(&directory) {
            Ok(()) => return Ok(directory),
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => number += 1,
            Err(error) => return Err(error),
        }
    }
}

/// Shortens a path inside the current directory, to keep printed commands short.
#[must_use]
pub fn relative_to_current_dir(path: &Path) -> &Path {
    match std::env::current_dir() {
        Ok(current_dir) => path.strip_prefix(current_dir).unwrap_or(path),
        Err(_) => path,
    }
}
