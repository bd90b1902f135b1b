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
    fs::create_dir_all(path).map_err(|error| {
        let text = format!(
            "cannot create directory {}: {error}; use --store to choose another location",
            path.display()
        );
        io::Error::new(error.kind(), text)
    })
}

pub(super) fn create_file(path: &Path) -> io::Result<File> {
    File::create(path).map_err(|error| path_error("write", path, &error))
}
