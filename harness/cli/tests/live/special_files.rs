//! Nodes and checkers that leave FIFOs and links to devices in the run directory.
//!
//! A command that blocks on such a file is ended by an alarm, and then has no exit status.

use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::Path;
use std::process::Command;

use crate::common::{binary, command, plain_command, split_words, text};

/// Shell commands that create something other than a regular file at the path that follows.
const CREATE_SPECIAL: [&str; 3] = ["mkfifo", "ln -s /dev/zero", "mkdir"];
/// The files that Swelkie reads or writes after the checker has run.
const FILES: &str = "history.jsonl messages.jsonl events.jsonl faults.toml junit.xml results.edn \
                     history.edn jepsen.log regression.toml nodes/n0.stderr.log";

fn write_script(path: &Path, body: &str) {
    fs::write(path, format!("#!/bin/sh\n{body}\n")).unwrap();
    fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
}

/// Returns a script that replaces `files` in the directory `root`.
fn replace(root: &str, files: &str, create: &str) -> String {
    format!("for file in {files}; do rm -rf {root}/$file; {create} {root}/$file; done")
}

#[track_caller]
fn assert_status(directory: &Path, line: &str, expected: &[i32]) {
    let arguments = split_words(line);
    let output = command(directory, &arguments).output().unwrap();
    let is_expected = output
        .status
        .code()
        .is_some_and(|status| expected.contains(&status));
    assert!(
        is_expected,
        "{line}: {}\n{}",
        output.status,
        text(&output.stderr)
    );
}

#[test]
#[ignore = "slow"]
fn checker_cannot_block_a_run() {
    for create in CREATE_SPECIAL {
        let directory = tempfile::tempdir().unwrap();
        let directory = directory.path();
        let script = replace("$1", FILES, create) + "; echo bad; exit 1";
        write_script(&directory.join("check"), &script);
        let flags = "-w broadcast --builtin flood --sim --time-limit 1 --seed 1 --checker ./check";

        assert_status(directory, &format!("test {flags} --keep none"), &[1]);
        assert_status(directory, &format!("hunt {flags} --fail-fast"), &[1]);

        let maelstrom = directory.join("maelstrom");
        symlink(binary(), &maelstrom).unwrap();
        let status = plain_command(&maelstrom)
            .args(format!("test {flags}").split(' '))
            .current_dir(directory)
            .output()
            .unwrap()
            .status;
        assert_eq!(status.code(), Some(1), "{create}");
        for file in ["results.json", "results.edn", "faults.toml", "junit.xml"] {
            assert!(
                directory.join("store/latest").join(file).is_file(),
                "{file}"
            );
        }
    }
}

#[test]
fn stored_run_cannot_block_a_command() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let test = "test -w broadcast --builtin broken-never-gossip --sim --time-limit 1 --seed 1";
    assert_status(directory, test, &[1]);

    for files in [FILES, "results.json"] {
        let script = replace("store/latest", files, "mkfifo");
        let mut shell = Command::new("sh");
        let replaced = shell.args(["-c", &script]).current_dir(directory).status();
        assert!(replaced.unwrap().success());

        assert_status(directory, "show --follow-value 0", &[254]);
        for line in ["show", "report", "shrink", "replay --node n0"] {
            assert_status(directory, line, &[0, 1, 254, 255]);
        }
    }
}

#[test]
#[ignore = "slow"]
fn node_cannot_block_a_run() {
    // The working directory of the node is `nodes/n0/data`.
    let files = "n0.stderr.log n0/antithesis.jsonl n0/data/file";
    for create in CREATE_SPECIAL {
        let directory = tempfile::tempdir().unwrap();
        let directory = directory.path();
        let script = replace("../..", files, create) + "; echo crashing >&2; exit 1";
        write_script(&directory.join("node"), &script);

        for mode in ["", "--sim"] {
            let line = format!("test -w echo --bin ./node --node-count 1 {mode}");
            assert_status(directory, &line, &[1]);
        }
    }
}
