//! Identifies the build of the running program, which contains the user's strategies.

use std::hash::Hasher as _;
use std::sync::OnceLock;
use std::{env, fs, io};

use rustc_hash::FxHasher;

/// Returns a hash of the running executable.
///
/// Unlike a timestamp, the hash is the same for copies of the executable. Results that several
/// machines computed for one experiment can therefore be merged.
pub(crate) fn digest() -> io::Result<u64> {
    static DIGEST: OnceLock<u64> = OnceLock::new();
    if let Some(&digest) = DIGEST.get() {
        return Ok(digest);
    }

    let mut hasher = FxHasher::default();
    hasher.write(&fs::read(env::current_exe()?)?);
    Ok(*DIGEST.get_or_init(|| hasher.finish()))
}
