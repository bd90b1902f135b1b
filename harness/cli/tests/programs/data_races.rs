//! Tests of the reports of Go's race detector.

use std::path::Path;
use std::process::Command;

use crate::common::{nodes_directory, swelkie, text};

/// Builds `data_race.go` as `node` in `directory`.
fn build(directory: &Path, flags: &[&str]) {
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
    let arguments: Vec<&str> = command.split(' ').collect();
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
        "test -w echo --node-count 1 --no-store --bin sh node.sh",
    );
    assert!(output.starts_with("INVALID: data-race"), "{output}");
    assert!(output.contains("write at a.go:4\n"), "{output}");
}

#[test]
#[ignore = "needs Go"]
fn race_fails_tests_and_is_one_finding_of_a_hunt() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    build(directory, &["-race"]);

    let options = "-w echo --node-count 2 --time-limit 1 --rate 20 --seed 1 --bin ./node";
    for command in ["test", "test --sim"] {
        let output = stdout(directory, &format!("{command} {options} unlocked"));
        assert!(output.starts_with("INVALID: data-race\n"), "{output}");
        let accesses = output.matches(" at data_race.go:24: *requests[kind]++\n");
        assert_eq!(accesses.count(), 2, "{output}");
    }

    let hunt = format!("hunt --stress-count 2 --nemesis pause --json {options} unlocked");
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
