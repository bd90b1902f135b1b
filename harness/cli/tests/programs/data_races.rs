//! Tests of the reports of Go's race detector.

use std::path::Path;
use std::process::Command;
use std::sync::{Mutex, PoisonError};

use crate::common::{nodes_directory, split_words, swelkie, text};

/// Builds `data_race.go` as `node` in `directory`.
fn build(directory: &Path, flags: &[&str]) {
    // The first build compiles the standard library for the detector. Later ones find it cached.
    static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());
    let _turn = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);

    let status = Command::new("go")
        .args(["build", "-o", "node"])
        .args(flags)
        .arg(nodes_directory().join("data_race.go"))
        .env("CGO_ENABLED", "1")
        .current_dir(directory)
        .status();
    assert!(status.expect("needs Go").success());
}

fn stdout(directory: &Path, command: &str) -> String {
    let arguments = split_words(command);
    text(&swelkie(directory, &arguments).stdout)
}

#[test]
fn report_that_an_exit_cuts_short_is_an_anomaly() {
    let directory = tempfile::tempdir().unwrap();
    let script =
        "printf 'WARNING: DATA RACE\nWrite at 0x1 by goroutine 7:\n  main.f()\n      a.go:4' >&2";
    std::fs::write(directory.path().join("node.sh"), script).unwrap();

    let output = stdout(
        directory.path(),
        "test -w echo --node-count 1 --no-store --bin sh -- node.sh",
    );
    assert!(output.starts_with("INVALID: data-race"), "{output}");
    assert!(output.contains("write at a.go:4\n"), "{output}");
}

#[test]
fn race_with_the_init_of_maelstroms_library_has_advice_and_comes_last() {
    let library = "github.com/jepsen-io/maelstrom/demo/go.(*Node)";
    let mut reports = String::new();
    // The library's `handleInitMessage` calls its own `Init`, and then the user's handler.
    for (function, location) in [
        (format!("{library}.Init"), "node.go:49"),
        (format!("{library}.Init"), "node.go:50"),
        ("main.onInit".to_owned(), "main.go:7"),
    ] {
        reports += &format!(
            "WARNING: DATA RACE\nWrite at 0x1 by goroutine 7:\n  {function}()\n      {location}\n  \
             {library}.handleInitMessage()\n      node.go:160\n"
        );
    }
    let directory = tempfile::tempdir().unwrap();
    let script = format!("printf '{reports}' >&2");
    std::fs::write(directory.path().join("node.sh"), script).unwrap();

    let output = stdout(
        directory.path(),
        "test -w echo --node-count 1 --no-store --bin sh -- node.sh",
    );
    let (own, with_init) = output.split_once("write at node.go:49").expect(&output);
    assert!(own.contains("write at main.go:7"), "{output}");
    assert!(!own.contains("likely cause"), "{output}");
    assert_eq!(with_init.matches("likely cause").count(), 1, "{output}");
}

#[test]
#[ignore = "needs ThreadSanitizer"]
fn node_with_thread_sanitizer_runs_in_simulation() {
    let directory = tempfile::tempdir().unwrap();
    let status = Command::new("cc")
        .args(["-w", "-pthread", "-fsanitize=thread", "-o", "node"])
        .arg(nodes_directory().join("ticking/node.c"))
        .current_dir(directory.path())
        .status();
    assert!(status.expect("needs a C compiler").success());

    let output = stdout(
        directory.path(),
        "test -w echo --sim --node-count 2 --time-limit 2 --seed 1 --no-store --bin ./node",
    );
    assert!(output.starts_with("Valid"), "{output}");
}

#[test]
#[ignore = "needs Go"]
fn race_fails_tests_and_is_one_finding_of_a_hunt() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    build(directory, &["-race"]);

    let options = "-w echo --node-count 2 --time-limit 1 --rate 20 --seed 1 --bin ./node";
    for command in ["test", "test --sim"] {
        let output = stdout(directory, &format!("{command} {options} -- unlocked"));
        assert!(output.starts_with("INVALID: data-race\n"), "{output}");
        let accesses = output.matches(" at data_race.go:24: *requests[kind]++\n");
        assert_eq!(accesses.count(), 2, "{output}");
    }

    let hunt = format!("hunt --stress-count 2 --nemesis pause --json {options} -- unlocked");
    let results: serde_json::Value = serde_json::from_str(&stdout(directory, &hunt)).unwrap();
    let findings = results["findings"].as_array().unwrap();
    assert_eq!(findings.len(), 1, "{results}");
    assert_eq!(findings[0]["cause"], "data-race/write@data_race.go:24");
}

#[test]
#[ignore = "needs Go"]
fn passed_challenge_suggests_the_detector_only_if_it_is_missing() {
    let directory = tempfile::tempdir().unwrap();
    for flags in [&["-ldflags=-s"][..], &["-ldflags=-s", "-race"]] {
        build(directory.path(), flags);
        let output = stdout(
            directory.path(),
            "suite glomers/1 --sim --bin ./node -- locked",
        );
        assert!(output.starts_with("Passed"), "{output}");
        assert_ne!(
            output.contains("go build -race"),
            flags.contains(&"-race"),
            "{output}"
        );
    }
}
