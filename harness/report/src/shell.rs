//! Commands that the user can paste into a shell.

use std::ffi::OsStr;
use std::path::Path;

use swelkie_store::report::RunInfo;

/// Quotes one word for a POSIX shell, if it needs quoting.
#[must_use]
pub fn quote(word: impl AsRef<OsStr>) -> String {
    let bytes = word.as_ref().as_encoded_bytes();
    if !bytes.is_empty() && bytes.iter().all(is_plain) {
        return String::from_utf8_lossy(bytes).into_owned();
    }

    // Control characters and invalid UTF-8 would not survive being printed and copied.
    let is_printable = str::from_utf8(bytes).is_ok_and(|text| !text.contains(char::is_control));
    if !is_printable {
        return format!("$'{}'", bytes.escape_ascii());
    }

    let quoted = shlex::bytes::try_quote(bytes).expect("printable text has no NUL");
    String::from_utf8_lossy(&quoted).into_owned()
}

/// Returns `true` if a shell gives `byte` no special meaning within an argument.
fn is_plain(byte: &u8) -> bool {
    byte.is_ascii_alphanumeric() || b"-_./:=,@%+".contains(byte)
}

/// Returns the command `swelkie <subcommand> <directory>`, which starts Swelkie in the same way as
/// the command that reproduces `run`.
///
/// The directory identifies both the run and its store; without it the command would open the
/// latest run of the default store.
#[must_use]
pub fn for_run(run: &RunInfo, subcommand: &str, directory: &Path) -> String {
    let program = run.program.as_deref().unwrap_or("swelkie");
    format!("{} {subcommand} {}", quote(program), quote(directory))
}

#[cfg(test)]
mod tests {
    use std::os::unix::ffi::OsStrExt as _;

    use super::*;

    #[test]
    fn unprintable_words_are_escaped() {
        assert_eq!(quote("it's\n\x1b"), r"$'it\'s\n\x1b'");
        assert_eq!(quote(OsStr::from_bytes(b"a\xff")), r"$'a\xff'");
        assert_eq!(quote("é b"), "'é b'");
    }
}
