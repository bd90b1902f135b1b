//! Nodes that log many lines after a live test, when their stdin has closed.

use std::process::Stdio;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};

use crate::common::project::{Finished, Project};
use crate::common::{binary, command, eventually, quote, split_words, text, with_enough_time};

/// Defines the shell function `log_lines`, which logs the given number of lines.
const LOG_LINES: &str =
    r#"log_lines() { i=0; while [ $i -lt $1 ]; do i=$((i + 1)); echo "line $i" >&2; done; }"#;

/// Returns a project whose node answers `echo` requests, and runs `farewell` at the end of its stdin.
fn project(farewell: &str) -> Project {
    let project = Project::new();
    let swelkie = quote(binary());
    project.write_script(
        "node",
        &format!("{LOG_LINES}\n{swelkie} node echo\n{farewell}"),
    );
    project
}

/// Runs a short test of two nodes, with further `flags`.
fn test(project: &Project, flags: &str) -> Finished {
    project.run(&format!(
        "test -w echo --bin ./node --node-count 2 --time-limit 0.5 --rate 20 --seed 1 --no-report \
         --init-timeout 60 --rpc-timeout 60 {flags}"
    ))
}

#[test]
fn lines_beyond_the_limit_are_only_in_the_log_file() {
    for (logged, notes) in [(1000, 0), (1001, 2), (3000, 2)] {
        let project = project(&format!("log_lines {logged}"));
        let run = test(&project, "--shutdown-timeout 60 --log-stderr");
        assert_eq!(run.status, 0, "{run}");
        assert!(!run.stdout.contains("kept logging"), "{run}");

        let timeline = project.run("show --timeline --all").stdout;
        for output in [&run.stderr, &timeline] {
            assert_eq!(output.matches("was closed) line ").count(), 2 * 1000);
            assert_eq!(output.matches("has more in nodes/n").count(), notes);
        }
        let log = project.read("store/latest/nodes/n1.stderr.log");
        assert_eq!(log.lines().count(), logged);
    }
}

#[test]
fn assertions_do_not_count_and_are_recorded_beyond_the_limit() {
    let project = project(
        r#"echo '{"assert": "always", "name": "before", "ok": true}' >&2
           log_lines 2000
           echo '{"assert": "always", "name": "beyond", "ok": false}' >&2"#,
    );
    let run = test(&project, "--shutdown-timeout 60");
    assert!(run.stdout.starts_with("INVALID: node-assertion"), "{run}");

    let events = project.read("store/latest/events.jsonl");
    assert_eq!(events.matches(r#""event":"assertion""#).count(), 2 * 2);
    assert_eq!(events.matches(r#""event":"log""#).count(), 2 * 1000);
}

#[test]
fn data_race_is_recognized_beyond_the_limit() {
    let project = project(
        r"log_lines 2000
          printf 'WARNING: DATA RACE\nWrite at 0x1 by goroutine 7:\n  main.f()\n      a.go:4' >&2",
    );
    let run = test(&project, "--shutdown-timeout 60");
    assert!(run.stdout.starts_with("INVALID: data-race"), "{run}");
}

#[test]
fn node_that_keeps_logging_gets_one_warning_whatever_is_kept() {
    for (farewell, flags) in [
        ("log_lines 2000; sleep 600", ""),
        ("log_lines 2000; sleep 600", "--no-store"),
        // The main process exits, but its child does not.
        ("(log_lines 2000; sleep 600) &", ""),
    ] {
        let project = project(farewell);
        let run = with_enough_time(
            Duration::from_millis(400),
            |timeout| {
                let seconds = timeout.as_secs_f64();
                test(&project, &format!("--shutdown-timeout {seconds} {flags}"))
            },
            |run| run.stdout.contains("kept logging"),
        );
        assert_eq!(run.status, 0, "{run}");
        assert_eq!(run.stdout.matches("kept logging").count(), 1, "{run}");
    }
}

#[test]
fn node_that_logs_little_before_it_is_stopped_gets_no_warning() {
    let project = project("trap 'log_lines 2000; exit' TERM; log_lines 50; sleep 600 & wait");
    let run = test(&project, "--shutdown-timeout 0.4");
    assert_eq!(run.status, 0, "{run}");
    assert!(!run.stdout.contains("kept logging"), "{run}");
}

#[test]
fn interrupted_run_gets_no_warning() {
    let project = project("log_lines 2000; sleep 600");
    let line =
        "test -w echo --bin ./node --node-count 1 --time-limit 600 --init-timeout 60 --no-report";
    let child = command(project.root(), &split_words(line))
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();

    let history = project.path("store/latest/history.jsonl");
    eventually("the test to start", || {
        history.metadata().is_ok_and(|file| file.len() > 0)
    });
    kill_process(Pid::from_child(&child), Signal::INT).unwrap();

    let output = child.wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(130), "{output:?}");
    assert!(!text(&output.stdout).contains("kept logging"), "{output:?}");
}
