//! Commands that the user can paste into a shell.

use std::ffi::OsStr;
use std::path::Path;

use swelkie_protocol::text::needs_escape;
use swelkie_store::report::RunInfo;

/// Quotes one word for a POSIX shell, if it needs quoting.
#[must_use]
pub fn quote(word: impl AsRef<OsStr>) -> String {
    let bytes = word.as_ref().as_encoded_bytes();
    if !bytes.is_empty() && bytes.iter().all(is_plain) {
        return String::from_utf8_lossy(bytes).into_owned();
    }

    // The command is escaped again when it is displayed. Leave nothing in it that this would change:
    // no control character, and no `##`, with which the commands of CI systems start.
    match str::from_utf8(bytes) {
        Ok(text) if !text.contains(needs_escape) => {
            if text.contains("##") {
                text.split_inclusive('#').map(quote_printable).collect()
            } else {
                quote_printable(text)
            }
        }
        _ => format!("$'{}'", bytes.escape_ascii()).replace("##", r"#\x23"),
    }
}

fn quote_printable(text: &str) -> String {
    let quoted = shlex::try_quote(text).expect("printable text has no NUL");
    quoted.into_owned()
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

    #[test]
    fn displayed_words_mean_the_same_to_a_shell() {
        for word in [
            "x ##[y]",
            "###[y] it's ##vso[z]",
            "a\n####[y]1",
            "\u{202e}right to left",
            "\u{feff}",
            ":: two  spaces",
            "$HOME `id` \\ !",
        ] {
            let command = format!("printf %s {}", quote(word));
            let displayed = crate::summary::safe(&command);
            let mut shell = std::process::Command::new("bash");
            let output = shell.args(["-c", &displayed]).output().unwrap();
            assert_eq!(output.stdout, word.as_bytes(), "{displayed}");
        }
    }
}
