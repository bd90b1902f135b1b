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
