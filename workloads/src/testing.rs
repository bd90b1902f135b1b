//! Helpers for unit tests.

/// Returns the size of a slow test: `full` if `SWELKIE_FULL_TESTS` is set, and otherwise `quick`.
pub(crate) fn test_size<T>(quick: T, full: T) -> T {
    if std::env::var_os("SWELKIE_FULL_TESTS").is_some() {
        full
    } else {
        quick
    }
}
