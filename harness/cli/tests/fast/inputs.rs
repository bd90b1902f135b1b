//! Input files are read once, and printed commands keep working after later runs.

use std::fs;
use std::io::Write as _;
use std::path::Path;
use std::process::{Output, Stdio};

use serde_json::Value;

use crate::common::{command, text};

const FLOOD: &str = "-w broadcast --builtin flood --sim --time-limit 5 --seed 1";
const ISOLATE: &str = "[[fault]]\nkind = 'partition'\ntargets = ['n0']\nat = '0s'\n";

/// Runs a `swelkie …` command line with `input` piped to stdin.
fn run(directory: &Path, line: &str, input: &str) -> Output {
    let words = shlex::split(line).unwrap();
    let arguments: Vec<&str> = words[1..].iter().map(String::as_str).collect();
    let (reader, mut writer) = std::io::pipe().unwrap();
    writer.write_all(input.as_bytes()).unwrap();
    drop(writer);
    command(directory, &arguments)
        .stdin(Stdio::from(reader))
        .output()
        .unwrap()
}

fn json(output: &Output) -> Value {
    serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"))
}

#[test]
#[ignore = "slow"]
fn piped_inputs_reach_every_run_and_reproduce() {
    for (options, input, status) in [
        ("--faults -", ISOLATE, 1),
        ("--faults /dev/fd/0 --nemesis pause", ISOLATE, 1),
        (
            "--node-count 2 --topology /dev/stdin",
            r#"{"n0":["n1"],"n1":["n0"]}"#,
            0,
        ),
        ("--nodes-file /dev/stdin", "a\nb\n", 0),
    ] {
        let directory = tempfile::tempdir().unwrap();
        let line = format!("swelkie test {FLOOD} {options} --stress-count 2 --json");
        let sweep = json(&run(directory.path(), &line, input));
        let sweep_run = &sweep["tests"][0]["runs"][1];
        assert_eq!(sweep_run["exit_status"], status, "{sweep:#}");

        let reproduce = format!("{} --json", sweep_run["command"].as_str().unwrap());
        let report = json(&run(directory.path(), &reproduce, ""));
        assert_eq!(report["exit_status"], status, "{reproduce}");
        assert_eq!(report["run"]["command"], sweep_run["command"]);
        if options.contains("--nodes-file") {
            assert_eq!(report["spec"]["nodes"], serde_json::json!(["a", "b"]));
        }
    }
}

#[test]
fn tests_share_a_piped_schedule() {
    let directory = tempfile::tempdir().unwrap();
    let suite = "[defaults]\nfaults = '-'\n[[test]]\nname = 'a'\n[[test]]\nname = 'b'\n";
    fs::write(directory.path().join("suite.toml"), suite).unwrap();
    let line = "swelkie suite ./suite.toml -w broadcast --builtin flood --sim --seed 1 --json";
    assert_eq!(
        json(&run(directory.path(), line, ISOLATE))["counts"]["failed"],
        2
    );
}

#[test]
fn sweep_survives_moving_latest_link() {
    let directory = tempfile::tempdir().unwrap();
    run(
        directory.path(),
        &format!("swelkie test {FLOOD} --faults -"),
        ISOLATE,
    );
    let line =
        format!("swelkie test {FLOOD} --faults store/latest/faults.toml --stress-count 8 --json");
    let sweep = json(&run(directory.path(), &line, ""));
    for sweep_run in sweep["tests"][0]["runs"].as_array().unwrap() {
        assert_eq!(sweep_run["exit_status"], 1, "{sweep_run}");
        assert!(!sweep_run["command"].as_str().unwrap().contains("latest"));
    }
}

#[test]
fn suggested_command_names_its_run() {
    let directory = tempfile::tempdir().unwrap();
    let line = format!("swelkie test {FLOOD} --faults - --stress-count 2 --store 'my runs'");
    let stdout = text(&run(directory.path(), &line, ISOLATE).stdout);
    let (_, suggested) = stdout.split_once("example: ").expect(&stdout);
    let suggested = suggested.lines().next().unwrap();
    assert!(run(directory.path(), suggested, "").status.success());
    let (show, _) = suggested.split_once("--follow-value").unwrap();
    let report = json(&run(directory.path(), &format!("{show} --json"), ""));
    assert_eq!(report["spec"]["seed"], 1);
}
