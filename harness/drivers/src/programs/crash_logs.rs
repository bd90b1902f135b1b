//! Removes the options from the `hs_err_pid*.log` that a JVM writes when it crashes. They may hold a
//! password, and CI uploads the file with the other results.

use std::path::{Path, PathBuf};
use std::{fs, io};

use swelkie_store::regular_file;
use swelkie_store::store::restore_access;

use super::regex;

/// The labels that precede the options. Recent JVMs also list `JAVA_OPTS`, which scripts pass to them.
const LABELS: [&str; 6] = [
    "Command Line: ",
    "jvm_args: ",
    "JAVA_TOOL_OPTIONS=",
    "JDK_JAVA_OPTIONS=",
    "_JAVA_OPTIONS=",
    "JAVA_OPTS=",
];

/// Returns the crash logs below `root`, sorted by path. Follows no symbolic link.
#[must_use]
pub fn find(root: &Path) -> Vec<PathBuf> {
    let mut logs = Vec::new();
    let mut pending = vec![root.to_owned()];
    while let Some(directory) = pending.pop() {
        for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
            let name = entry.file_name();
            let name = name.as_encoded_bytes();
            let is_log = name.starts_with(b"hs_err_pid") && name.ends_with(b".log");
            match entry.file_type() {
                Ok(kind) if kind.is_dir() => pending.push(entry.path()),
                Ok(kind) if kind.is_file() && is_log => logs.push(entry.path()),
                _ => {}
            }
        }
    }
    logs.sort();
    logs
}

/// Removes the options from the crash log at `path`. Call this once all nodes have stopped, so that
/// none of them sees the file change.
///
/// # Errors
/// Returns an error if the file cannot be read or replaced. It then still has the options.
pub fn redact(path: &Path) -> io::Result<()> {
    let log = regular_file::read(path)?;
    if let Some(directory) = path.parent() {
        restore_access(directory);
    }
    // Write a new file, because the old one may be a hard link to a file of the user's.
    regular_file::replace(path, without_options(&log))
}

fn without_options(log: &[u8]) -> Vec<u8> {
    // A value can have several lines, so it lasts until the next variable, field or heading.
    let next_field = regex!(r"^([A-Z_][A-Z0-9_]*=|Host: |java_command: |[A-Z][A-Za-z ]*:\n|-{5})");

    let mut kept = Vec::new();
    let mut is_in_value = false;
    for line in log.split_inclusive(|&byte| byte == b'\n') {
        let text = String::from_utf8_lossy(line);
        if let Some(label) = LABELS.into_iter().find(|label| text.starts_with(label)) {
            kept.extend_from_slice(format!("{label}(removed by Swelkie)\n").as_bytes());
            is_in_value = true;
            continue;
        }

        is_in_value = is_in_value && !next_field.is_match(&text);
        if !is_in_value || line == b"\n" {
            kept.extend_from_slice(line);
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_options_are_removed_even_if_they_have_several_lines() {
        let log = |options: &str| {
            let text = format!(
                "Command Line: {options}\n\nHost: x\nVM Arguments:\njvm_args: {options}\n\
                 java_command: Node\nEnvironment Variables:\nJAVA_TOOL_OPTIONS={options}\n\
                 JDK_JAVA_OPTIONS={options}\n_JAVA_OPTIONS={options}\nPATH=/bin\n\
                 JAVA_OPTS={options}\n\nActive Locale:\nnot UTF-8: "
            );
            [text.as_bytes(), b"\xff"].concat()
        };
        for options in [
            "-Da=secret",
            "-Da=1\n  -Db=secret\n-Dc='two\nlines: secret=='",
        ] {
            assert_eq!(without_options(&log(options)), log("(removed by Swelkie)"));
        }
    }
}
