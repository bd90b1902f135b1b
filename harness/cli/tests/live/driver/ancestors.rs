//! End-to-end tests of nodes that stop or kill their ancestor processes.

use std::fs::{self, File};
use std::path::Path;
use std::process::Command;

use super::script::{assert_exited, pids};
use crate::common::{eventually, is_hardened, nodes_directory, program};

/// Returns a `swelkie test` command for an echo node. `mode` selects how it signals its ancestors.
fn echo(directory: &Path, mode: &str, extra_args: &[&str]) -> Command {
    let mut command = program();
    command
        .args(["test", "-w", "echo", "--rate", "50"])
        .args(["--node-count", "1", "--no-report"])
        .args(extra_args)
        .arg("--bin")
        .arg(nodes_directory().join("signal_ancestors.pl"))
        .args(["--", mode])
        .env("TMPDIR", directory.join("tmp"))
        .current_dir(directory);
    fs::create_dir(directory.join("tmp")).unwrap();
    command
}

/// Runs the command, and returns its exit status and its combined stdout and stderr.
fn run(directory: &Path, mode: &str) -> (i32, String) {
    // A timeout that is shorter than the stall would expire if the clock kept running.
    let init_timeout = if mode == "suspend" { "1.5" } else { "60" };
    let limits = ["--time-limit", "1", "--init-timeout", init_timeout];
    // Use a file, because reading a pipe would block until every process of the run has exited.
    let output_path = directory.join("output");
    let file = File::create(&output_path).unwrap();
    let mut command = echo(directory, mode, &limits);
    command.stdout(file.try_clone().unwrap()).stderr(file);
    let status = command.status().unwrap();
    let output = fs::read_to_string(&output_path).unwrap();
    (
        status.code().expect("swelkie was not killed by a signal"),
        output,
    )
}

/// Asserts that the children whose PIDs the node logged to stderr have exited.
fn assert_children_exited(directory: &Path) {
    let log = directory.join("store/latest/nodes/n0.stderr.log");
    let children = pids(&fs::read(log).unwrap());
    assert!(!children.is_empty());
    assert_exited(&children);
}

#[test]
#[ignore = "needs Perl"]
fn harness_stall_is_reported_without_timeouts() {
    let directory = tempfile::tempdir().unwrap();
    let (status, output) = run(directory.path(), "suspend");
    assert_eq!(status, 0, "{output}");
    assert!(output.contains("the harness stalled for 1."), "{output}");
}

#[test]
#[ignore = "needs Perl and the Linux hardening"]
fn hardened_supervisor_tolerates_node_that_stops_its_parent() {
    // The child that sends SIGSTOP leaves its process group.
    let directory = tempfile::tempdir().unwrap();
    let (status, output) = run(directory.path(), "stop");
    assert_eq!(status, 0, "{output}");
    assert_children_exited(directory.path());
}

#[test]
#[ignore = "needs Perl"]
fn killing_the_reaper_aborts_the_run() {
    let directory = tempfile::tempdir().unwrap();
    let mode = if is_hardened() { "kill-setsid" } else { "kill" };
    let (status, output) = run(directory.path(), mode);
    assert_eq!(status, 2, "{output}");
    assert!(
        output.contains("was killed by signal 9 (SIGKILL)"),
        "{output}"
    );
    let results = directory.path().join("store/latest/results.json");
    let results = fs::read_to_string(results).unwrap();
    assert!(results.contains("orphaned"), "{results}");
    assert_children_exited(directory.path());
}

#[test]
#[ignore = "needs Perl"]
fn killed_run_removes_temporary_directory() {
    let directory = tempfile::tempdir().unwrap();
    let tmp = directory.path().join("tmp");
    let entries = || fs::read_dir(&tmp).unwrap().count();
    let mut harness = echo(
        directory.path(),
        "none",
        &["--no-store", "--time-limit", "60"],
    );
    let mut harness = harness.spawn().unwrap();
    let data_dir_exists = || {
        fs::read_dir(&tmp)
            .unwrap()
            .filter_map(Result::ok)
            .any(|run| run.path().join("latest/nodes/n0/data").exists())
    };
    eventually("the data directory exists", data_dir_exists);
    harness.kill().unwrap();
    harness.wait().unwrap();
    eventually("the temporary directory is empty", || entries() == 0);
}
