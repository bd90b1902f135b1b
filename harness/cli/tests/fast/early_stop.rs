//! Tests of the commands around a run that stops at a violation, and of the end after a signal.

use std::io::Write as _;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::ExitStatusExt as _;
use std::process::Stdio;

use crate::common::{command, eventually, split_words, swelkie, text};

const FAILING: &str = "test -w unique-ids --builtin broken-id-reuse --sim --node-count 1 --rate 20 \
                       --time-limit 6 --seed 1 --no-report";

fn stdout(directory: &tempfile::TempDir, line: &str, status: i32) -> String {
    let arguments = split_words(line);
    let output = swelkie(directory.path(), &arguments);
    let stdout = text(&output.stdout);
    let stderr = text(&output.stderr);
    assert_eq!(
        output.status.code(),
        Some(status),
        "{line}\n{stdout}{stderr}"
    );
    stdout
}

#[test]
fn stopped_run_says_so_and_can_be_replayed_and_shrunk() {
    let directory = tempfile::tempdir().unwrap();
    let summary = stdout(&directory, FAILING, 1);
    assert!(summary.contains("pass --run-to-end"), "{summary}");
    assert!(!summary.contains("interrupted"), "{summary}");

    assert!(stdout(&directory, "replay", 0).starts_with("Identical:"));
    assert!(stdout(&directory, "shrink", 1).contains("duplicate-id"));

    let summary = stdout(&directory, &format!("{FAILING} --run-to-end"), 1);
    assert!(!summary.contains("stopped"), "{summary}");
}

#[test]
fn added_test_that_stops_early_shows_no_limit() {
    let directory = tempfile::tempdir().unwrap();
    let command = "suite glomers/2 --only '2 burst,2 contention' --builtin broken-id-reuse --sim \
                   --seed 1 --no-store";
    let output = stdout(&directory, command, 1);

    let row = output.lines().find(|line| line.contains(" *  "));
    assert!(row.expect(&output).ends_with("FAILED"), "{output}");
}

#[test]
fn suite_stops_a_run_unless_it_expects_a_kind() {
    let directory = tempfile::tempdir().unwrap();
    let run_suite = |expectation: &str| {
        let suite = format!(
            "[[test]]
             name = 'ids'
             workload = 'unique-ids'
             builtin = 'broken-id-reuse'
             sim = true
             node-count = 1
             rate = 20
             time-limit = 6
             seeds = [1]
             assert = ['ops.count > 100']
             {expectation}"
        );
        std::fs::write(directory.path().join("suite.toml"), suite).unwrap();
        stdout(&directory, "suite suite.toml --no-report", 1)
    };

    let stopped = run_suite("");
    assert!(stopped.contains("not measured"), "{stopped}");
    assert!(!stopped.contains("not met"), "{stopped}");
    assert!(stopped.contains("FAILED  (duplicate-id)"), "{stopped}");

    let whole = run_suite("expect = { validity = 'invalid', kind = 'lost' }");
    assert!(whole.contains(" --run-to-end"), "{whole}");
    assert!(!whole.contains("not measured"), "{whole}");
}

#[test]
fn second_signal_ends_a_command_that_does_not_poll_for_it() {
    let directory = tempfile::tempdir().unwrap();
    let line = "test -w echo --builtin echo --sim --time-limit 1000000 --log-net-send --no-report";
    let arguments = split_words(line);

    // Stdout is full, so the command blocks for good on its summary, if not already on its log.
    let (mut stdout, _unread) = UnixStream::pair().unwrap();
    stdout.set_nonblocking(true).unwrap();
    while stdout.write(b"x").is_ok() {}
    stdout.set_nonblocking(false).unwrap();

    let mut child = command(directory.path(), &arguments)
        .stdout(OwnedFd::from(stdout))
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let stderr = child.stderr.take().unwrap();
    eventually("the run has started", || {
        rustix::io::ioctl_fionread(&stderr).unwrap() > 8000
    });

    eventually("the command has ended", || {
        // SAFETY: kill(2) takes integers and accesses no memory.
        unsafe { libc::kill(child.id().cast_signed(), libc::SIGTERM) };
        child.try_wait().unwrap().is_some()
    });
    assert_eq!(child.wait().unwrap().signal(), Some(libc::SIGTERM));
}
