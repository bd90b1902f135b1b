//! File operations whose errors name the path.

use std::fs::{self, File};
use std::io;
use std::path::Path;

/// Prefixes `error` with `cannot <action> <path>`.
pub(super) fn path_error(action: &str, path: &Path, error: &io::Error) -> io::Error {
    let text = format!("cannot {action} {}: {error}", path.display());
    io::Error::new(error.kind(), text)
}

pub(super) fn create_dirs(path: &Path) -> io::Result<()> {
    fs::create_dir_all(path).map_err(|error| store_error("create directory", path, &error))
}

/// Creates a directory of the store unless it exists, and checks that files can be written to it.
///
/// # Errors
/// Returns an error that names the directory and suggests `--store`.
pub fn ensure_writable(directory: &Path) -> io::Result<()> {
    create_dirs(directory)?;
    match tempfile::tempfile_in(directory) {
        Ok(_) => Ok(()),
        // Keep only the kind of the error, because its own message would name the temporary file.
        Err(error) => Err(store_error("write to", directory, &error.kind().into())),
    }
}

fn store_error(action: &str, path: &Path, error: &io::Error) -> io::Error {
    let error = path_error(action, path, error);
    let text = format!("{error}; use --store to choose another location");
    io::Error::new(error.kind(), text)
}

pub(super) fn create_file(path: &Path) -> io::Result<File> {
    File::create(path).map_err(|error| path_error("write", path, &error))
}
