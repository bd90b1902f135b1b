//! Commands that the user can paste into a shell.

use std::ffi::OsStr;
use std::path::Path;

/// Quotes one word for a POSIX shell, if it needs quoting.
#[must_use]
pub fn quote(word: impl AsRef<OsStr>) -> String {
    let bytes = word.as_ref().as_encoded_bytes();
    if !bytes.is_empty() && bytes.iter().all(is_plain) {
        return String::from_utf8_lossy(bytes).into_owned();
    }
    // Only NUL cannot be quoted, and an argument cannot contain it.
    let quoted = shlex::bytes::try_quote(bytes).unwrap_or_default();
    String::from_utf8_lossy(&quoted).into_owned()
}

/// Returns `true` if a shell gives `byte` no special meaning within an argument.
fn is_plain(byte: &u8) -> bool {
    byte.is_ascii_alphanumeric() || b"-_./:=,@%+".contains(byte)
}

/// Returns `swelkie <subcommand> <directory>`. The directory identifies both the run and its
/// store; without it the command would open the latest run of the default store.
#[must_use]
pub fn for_run(subcommand: &str, directory: &Path) -> String {
    format!("swelkie {subcommand} {}", quote(directory))
}
