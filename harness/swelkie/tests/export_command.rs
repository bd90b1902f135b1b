//! `swelkie export` as a user meets it: where files go, what is told, what is refused.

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
    let before = names(&run);
    let mut expected = before.clone();
    for (words, file) in [
        (&["perfetto"][..], "perfetto.json"),
        (&["dot"], "topology.dot"),
        (&["csv", "messages"], "messages.csv"),
    ] {
        let output = swelkie(directory.path(), &[&["export"], words].concat());
        let told = text(&output.stderr);
        assert_eq!(output.status.code(), Some(0), "{told}");
        assert!(output.stdout.is_empty());
        assert!(
            told.starts_with(&format!("store/latest/{file}: ")),
            "{told}"
        );
        expected.push(file.to_owned());
    }
    expected.sort();
    assert_eq!(names(&run), expected, "these files and nothing half-done");
}

#[test]
fn stdout_has_the_file_and_nothing_else_and_may_be_closed_early() {
    let directory = with_run(&[]);
    let run = swelkie(
        directory.path(),
        &["export", "perfetto", "store/latest", "--out", "-"],
    );
    // On a busy machine it says that it is still at it.
    let said = text(&run.stderr);
    assert!(said.lines().all(|line| line.ends_with(" …")), "{said}");
    serde_json::from_slice::<serde_json::Value>(&run.stdout).expect("the trace alone");
    assert!(run.stdout.len() > 1 << 17, "more than a pipe holds");
    let mut child = command(directory.path(), &["export", "perfetto", "--out", "-"])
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
    fs::write(path.join("old.dot"), "old").unwrap();
    std::os::unix::fs::symlink("old.dot", path.join("link.dot")).unwrap();
    swelkie(path, &["export", "dot", "--out", "link.dot"]);
    assert!(path.join("link.dot").is_symlink());
    assert!(
        fs::read_to_string(path.join("old.dot"))
            .unwrap()
            .starts_with("graph")
    );
    let output = swelkie(path, &["export", "dot", "--out", "/dev/null"]);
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
        (
            &["perfetto", "nowhere"][..],
            "there is no run nowhere in store",
        ),
        (
            &["perfetto", "--from", "3", "--to", "2s"],
            "expected --from before --to",
        ),
        (&["csv", "messages"], "expected one without --no-messages"),
        (&["csv"], "<SERIES>"),
        (
            &["csv", "operation"],
            "a similar value exists: 'operations'",
        ),
        (&["dot", "--out", "store"], "is a directory"),
        (
            &["dot", "--out", "no/such/place.dot"],
            "--out names another place",
        ),
    ] {
        let output = swelkie(directory.path(), &[&["export"], words].concat());
        let complaint = text(&output.stderr);
        assert_eq!(output.status.code(), Some(254), "{words:?}: {complaint}");
        assert!(complaint.contains(told), "{words:?}: {complaint}");
    }
    assert_eq!(names(&run), before);
}

#[test]
fn a_run_without_messages_is_exported_with_a_warning() {
    let directory = with_run(&["--time-limit", "5", "--no-messages"]);
    let output = swelkie(directory.path(), &["export", "dot"]);
    let told = text(&output.stderr);
    assert_eq!(output.status.code(), Some(0));
    assert!(told.contains("recorded no messages"), "{told}");
    // Operations are none the poorer for it.
    let output = swelkie(directory.path(), &["export", "csv", "operations"]);
    assert!(!text(&output.stderr).contains("warning"));
}

#[test]
fn the_list_names_every_series_with_what_is_in_it() {
    let directory = tempfile::tempdir().unwrap();
    let output = swelkie(directory.path(), &["export", "csv", "--list"]);
    let list = text(&output.stdout);
    assert_eq!(output.status.code(), Some(0));
    for series in swelkie_report::export::csv::Series::ALL {
        assert!(
            list.lines().any(|line| line.starts_with(series.name())),
            "{list}"
        );
    }
}
