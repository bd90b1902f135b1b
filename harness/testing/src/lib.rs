//! Helpers that the tests of several crates share.

#![forbid(unsafe_code)]

/// Returns the size of a sweep or a property test: `full` if the environment variable
/// `SWELKIE_FULL_TESTS` is set, and otherwise `quick`.
pub fn test_size<T>(quick: T, full: T) -> T {
    if std::env::var_os("SWELKIE_FULL_TESTS").is_some() {
        full
    } else {
        quick
    }
}

/// Creates a temporary directory whose path has no symbolic links.
///
/// Use this if a test compares the path with one that Swelkie reports. Swelkie resolves links, and
/// on macOS, `TMPDIR` is behind one.
///
/// # Panics
/// Panics if the directory cannot be created.
pub fn resolved_temp_dir() -> tempfile::TempDir {
    let parent = std::env::temp_dir().canonicalize().expect("invalid TMPDIR");
    tempfile::tempdir_in(parent).expect("failed to create a temporary directory")
}
