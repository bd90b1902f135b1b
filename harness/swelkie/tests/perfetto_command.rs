//! `swelkie report --perfetto`: output locations, warnings and usage errors.

use std::fs;
use std::io::Read as _;
use std::os::unix::fs::FileTypeExt as _;
use std::path::Path;
use std::process::Stdio;

use crate::common::{command, swelkie, text};

/// A directory with a store with a run in it.
fn with_run(more: &[&str]) -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    let run = [
        "test",
        "-w",
        "broadcast",
        "--builtin",
        "flood",
        "--sim",
        "--seed",
        "7",
        "-q",
    ];
    let output = swelkie(directory.path(), &[&run, more].concat());
    assert_eq!(output.status.code(), Some(0), "{}", text(&output.stderr));
    directory
}

fn names(directory: &Path) -> Vec<String> {
    let entries = fs::read_dir(directory).unwrap();
    let mut names: Vec<String> = (entries.map(|entry| entry.unwrap().file_name()))
        .map(|name| name.into_string().unwrap())
        .collect();
    names.sort();
    names
}

#[test]
fn a_file_is_written_beside_the_run_and_its_size_is_told() {
    let directory = with_run(&["--time-limit", "5"]);
    let run = directory.path().join("store/latest");
    let mut expected = names(&run);
    let output = swelkie(directory.path(), &["report", "--perfetto"]);
    let stderr = text(&output.stderr);
    assert_eq!(output.status.code(), Some(0), "{stderr}");
    assert!(output.stdout.is_empty());
    assert!(
        stderr.starts_with("store/latest/perfetto.json: "),
        "{stderr}"
    );
    expected.push("perfetto.json".to_owned());
    expected.sort();
    assert_eq!(names(&run), expected, "these files and nothing half-done");
}

#[test]
fn stdout_has_the_file_and_nothing_else_and_may_be_closed_early() {
    let directory = with_run(&[]);
    let run = swelkie(
        directory.path(),
        &["report", "--perfetto", "store/latest", "--out", "-"],
    );
    // On a busy machine it says that it is still at it.
    let said = text(&run.stderr);
    assert!(said.lines().all(|line| line.ends_with(" …")), "{said}");
    serde_json::from_slice::<serde_json::Value>(&run.stdout).expect("the trace alone");
    assert!(run.stdout.len() > 1 << 17, "more than a pipe holds");
    let mut child = command(directory.path(), &["report", "--perfetto", "--out", "-"])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut first = [0];
    child.stdout.take().unwrap().read_exact(&mut first).unwrap();
    let output = child.wait_with_output().unwrap();
    let said = text(&output.stderr);
    assert!(said.lines().all(|line| line.ends_with(" …")), "{said}");
    assert_eq!(output.status.code(), Some(0));
}

#[test]
fn what_a_link_points_to_is_replaced_and_a_device_is_written_to() {
    let directory = with_run(&["--time-limit", "5"]);
    let path = directory.path();
    fs::write(path.join("old.json"), "old").unwrap();
    std::os::unix::fs::symlink("old.json", path.join("link.json")).unwrap();
    swelkie(path, &["report", "--perfetto", "--out", "link.json"]);
    assert!(path.join("link.json").is_symlink());
    assert!(
        fs::read_to_string(path.join("old.json"))
            .unwrap()
            .starts_with('{')
    );
    let output = swelkie(path, &["report", "--perfetto", "--out", "/dev/null"]);
    assert_eq!(output.status.code(), Some(0));
    let null = fs::metadata("/dev/null").unwrap().file_type();
    assert!(null.is_char_device(), "it is what it was");
}

#[test]
fn each_mistake_gets_a_message_that_says_what_to_do_and_no_file() {
    let directory = with_run(&["--time-limit", "5", "--no-messages"]);
    let run = directory.path().join("store/latest");
    let before = names(&run);
    for (words, told) in [
        (&["nowhere"][..], "there is no run nowhere in store"),
        (&["--from", "3", "--to", "2s"], "is not before --to"),
        (&["--open"], "cannot be used with"),
        (&["--out", "store"], "is a directory"),
        (
            &["--out", "no/such/place.json"],
            "--out names another place",
        ),
    ] {
        let output = swelkie(
            directory.path(),
            &[&["report", "--perfetto"], words].concat(),
        );
        let complaint = text(&output.stderr);
        assert_eq!(output.status.code(), Some(254), "{words:?}: {complaint}");
        assert!(complaint.contains(told), "{words:?}: {complaint}");
    }
    assert_eq!(names(&run), before);
}

#[test]
fn a_run_without_messages_is_exported_with_a_warning() {
    let directory = with_run(&["--time-limit", "5", "--no-messages"]);
    let output = swelkie(directory.path(), &["report", "--perfetto"]);
    let told = text(&output.stderr);
    assert_eq!(output.status.code(), Some(0));
    assert!(told.contains("recorded no messages"), "{told}");
}
