//! Tests of `-v` and `RUST_LOG`.

use std::fs;

use crate::common::{command, split_words, text};

const KILL: &str = "[[fault]]\nkind = 'kill'\ntargets = 'n0'\nat = '50ms'\nfor = '50ms'";
const SIMULATION: &str = "--builtin echo --sim --faults kill.toml";

/// Runs a short echo test. Returns its stdout and stderr.
fn run(arguments: &str, rust_log: Option<&str>) -> (String, String) {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("kill.toml"), KILL).unwrap();
    let script = r"printf 'a\033]0;title\007\r\n::error::b\n' >&2; exit 3";
    fs::write(directory.path().join("node.sh"), script).unwrap();
    let common = "test -w echo --node-count 1 --time-limit 0.2 --seed 1 --no-report --json";
    let arguments: Vec<&str> = common.split(' ').chain(arguments.split(' ')).collect();
    let mut command = command(directory.path(), &arguments);
    command.envs(rust_log.map(|value| ("RUST_LOG", value)));
    let output = command.output().unwrap();
    (text(&output.stdout), text(&output.stderr))
}

#[test]
fn verbose_shows_the_course_of_a_run() {
    let (stdout, stderr) = run(&format!("{SIMULATION} -v"), None);
    serde_json::from_str::<serde_json::Value>(&stdout).unwrap();
    let wall_times = regex_lite::Regex::new(r"(?m)^ *[\d.]+s +| elapsed=\S+").unwrap();
    insta::assert_snapshot!(wall_times.replace_all(&stderr, ""));
}

#[test]
fn rust_log_selects_events() {
    let log = |value| run(SIMULATION, value).1;
    for value in ["", "warn", "raft=debug,a[b]=/x", "debug,swelkie=off"] {
        assert_eq!(log(Some(value)), log(None), "{value}");
    }
    assert!(!log(None).contains("INFO"));
    assert!(log(Some("info")).contains("check finished"));
    let engine = log(Some("raft=/x, swelkie_engine=info,"));
    assert!(engine.contains("fault started") && !engine.contains("check finished"));
    assert!(log(Some("swelkie=loud")).contains("ignoring `swelkie=loud` in RUST_LOG"));
}

#[test]
fn debug_shows_pids_and_escapes_stderr() {
    let (_, stderr) = run("-vv --bin /bin/sh -- node.sh", None);
    for expected in [" pid=", "process exited with status 3", "]0;title"] {
        assert!(stderr.contains(expected), "{stderr}");
    }
    assert!(!stderr.contains(['\x1b', '\x07', '\r']), "{stderr:?}");
    assert!(!stderr.contains("\n::error"), "{stderr}");
}

#[test]
fn verdict_comes_before_the_html_report() {
    assert_printed_before_rendering("", "Valid: ");
    assert_printed_before_rendering("--stress-count 1 --keep all", "Passed");
}

fn assert_printed_before_rendering(flags: &str, verdict: &str) {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("output");
    let file = fs::File::create(&path).unwrap();
    let line = format!("test -w echo --builtin echo --sim --time-limit 5 -v {flags}");
    let arguments = split_words(&line);
    let mut command = command(directory.path(), &arguments);
    command.stdout(file.try_clone().unwrap()).stderr(file);
    assert!(command.status().unwrap().success());

    let output = fs::read_to_string(path).unwrap();
    let (before, _) = output.split_once("rendering finished").unwrap();
    assert!(before.contains(verdict), "{output}");
}
