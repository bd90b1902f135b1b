//! The files that options such as `--junit` name.

use std::path::Path;

use anyhow::{Result, anyhow};
use swelkie_report::summary::safe;
use swelkie_store::output::{OutputFile, OutputKind};

use crate::error::usage_error;

/// Checks the `path` that the user has passed to `option`. Call this before the work starts.
///
/// # Errors
/// Returns a usage error if the file cannot be written, or has contents that must not be replaced.
pub(crate) fn named(option: &str, path: &Path, kind: OutputKind) -> Result<OutputFile> {
    OutputFile::named(path, kind).map_err(|error| {
        let problem = safe(&error.to_string());
        usage_error(anyhow!(
            "{problem}\nhelp: choose another path with {option}"
        ))
    })
}
