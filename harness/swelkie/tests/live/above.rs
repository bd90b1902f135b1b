//! What nodes do to the processes above them, through the user's door.

use std::fs::{self, File};
use std::path::Path;
use std::process::Command;

use super::script::{gone, pids};
use crate::common::{eventually, nodes_directory, program};

/// `swelkie test` of an echo node that treats those above it in this way.
fn echo(directory: &Path, mode: &str, more: &[&str]) -> Command {
    let mut command = program();
    command
        .args(["test", "-w", "echo", "--rate", "50"])
        .args(["--node-count", "1", "--no-report"])
        .args(more)
        .arg("--bin")
        .arg(nodes_directory().join("above.pl"))
        .args(["--", mode])
        .env("TMPDIR", directory.join("tmp"))
        .current_dir(directory);
    fs::create_dir(directory.join("tmp")).unwrap();
    command
}

/// Runs it; its exit status and what it says.
fn run(directory: &Path, mode: &str) -> (i32, String) {
    let limits = ["--time-limit", "1", "--init-timeout", "1.5"];
    // Not a pipe, which would be waited for as long as anybody of the run lives.
    let said = directory.join("said");
    let file = File::create(&said).unwrap();
    let mut command = echo(directory, mode, &limits);
    command.stdout(file.try_clone().unwrap()).stderr(file);
    let status = command.status().unwrap();
    let text = fs::read_to_string(&said).unwrap();
    (status.code().expect("it exits"), text)
}

/// The node has written the number of a child that it left behind.
fn expect_no_children(directory: &Path) {
    let log = directory.join("store/latest/nodes/n0.stderr.log");
    let children = pids(&fs::read(log).unwrap());
    assert!(!children.is_empty() && children.iter().all(|pid| gone(*pid)));
}

#[test]
#[cfg_attr(not(feature = "external-tools"), ignore = "needs Perl")]
fn what_a_node_answered_while_the_harness_was_stopped_counts_and_the_absence_is_told() {
    let directory = tempfile::tempdir().unwrap();
    let (status, text) = run(directory.path(), "away");
    assert_eq!(status, 0, "{text}");
    assert!(text.contains("the harness was away for 1."), "{text}");
}

#[test]
#[cfg_attr(not(feature = "external-tools"), ignore = "needs Perl")]
fn a_node_that_keeps_stopping_its_parent_stops_nothing_and_leaves_nothing_behind() {
    let directory = tempfile::tempdir().unwrap();
    let (status, text) = run(directory.path(), "stop");
    assert_eq!(status, 0, "{text}");
    expect_no_children(directory.path());
}

#[test]
#[cfg_attr(not(feature = "external-tools"), ignore = "needs Perl")]
fn a_node_that_kills_its_parent_ends_the_run_and_leaves_nothing_behind() {
    let directory = tempfile::tempdir().unwrap();
    let (status, text) = run(directory.path(), "kill");
    assert_eq!(status, 2, "{text}");
    assert!(text.contains("was ended by signal 9 (SIGKILL)"), "{text}");
    let results = directory.path().join("store/latest/results.json");
    let results = fs::read_to_string(results).unwrap();
    assert!(results.contains("orphaned"), "{results}");
    expect_no_children(directory.path());
}

#[test]
#[cfg_attr(not(feature = "external-tools"), ignore = "needs Perl")]
fn a_killed_run_leaves_nothing_in_the_temporary_directory() {
    let directory = tempfile::tempdir().unwrap();
    let tmp = directory.path().join("tmp");
    let entries = || fs::read_dir(&tmp).unwrap().count();
    let mut harness = echo(
        directory.path(),
        "none",
        &["--no-store", "--time-limit", "60"],
    );
    let mut harness = harness.spawn().unwrap();
    let data = || {
        fs::read_dir(&tmp)
            .unwrap()
            .filter_map(Result::ok)
            .any(|run| run.path().join("nodes/n0/data").exists())
    };
    eventually("the node has its directory", data);
    harness.kill().unwrap();
    harness.wait().unwrap();
    eventually("it is gone", || entries() == 0);
}
