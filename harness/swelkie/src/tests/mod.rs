//! Tests of complete simulated runs, with purpose-built nodes or at chosen interruption times.

mod archive;
mod interruption;
mod links;
mod recovery;
mod storms;

/// Returns the size of a slow test: `full` if `SWELKIE_FULL_TESTS` is set, and otherwise `quick`.
fn test_size<T>(quick: T, full: T) -> T {
    if std::env::var_os("SWELKIE_FULL_TESTS").is_some() {
        full
    } else {
        quick
    }
}
