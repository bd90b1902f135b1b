//! Context for the errors of file operations.

use std::io;
use std::path::Path;

/// Returns an error of the same kind that names the file and the operation, such as `read`.
pub(crate) fn with_context(path: &Path, verb: &str, error: &io::Error) -> io::Error {
    let text = format!("cannot {verb} {}: {error}", path.display());
    io::Error::new(error.kind(), text)
}
