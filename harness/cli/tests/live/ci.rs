//! CI integration of `swelkie test`. Logs are parsed by the rules of GitHub's runner, and JUnit XML
//! by an XML parser. `tests/ci/check.sh` validates the same output with third-party tools.

use std::fs;
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};

use roxmltree::Document;
use rustix::process::{Pid, Signal, kill_process};

use crate::common::project::Project;
use crate::common::{eventually, nodes_directory, program, split_words, text};

const SIMULATED: [&str; 7] = [
    "-w",
    "broadcast",
    "--builtin",
    "flood",
    "--sim",
    "--time-limit",
    "5",
];
const PARTITIONS: [&str; 4] = ["--nemesis", "partition", "--nemesis-interval", "2"];

/// Returns a `swelkie test` command whose only CI environment variables are `variables`.
fn test(directory: &Path, arguments: &[&str], variables: &[(&str, &str)]) -> Command {
    let mut command = program();
    command.arg("test").args(arguments).current_dir(directory);
    command.envs(variables.iter().copied());
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

fn run(directory: &Path, arguments: &[&[&str]], variables: &[(&str, &str)]) -> Output {
    let output = test(directory, &arguments.concat(), variables).output();
    output.expect("failed to start swelkie")
}

fn describe(output: &Output) -> String {
    format!(
        "{}\n{}\n{}",
        output.status,
        text(&output.stdout),
        text(&output.stderr)
    )
}

/// Returns the workflow commands that GitHub's runner would find in the output.
///
/// A command is a line that starts with `::` after whitespace, or that contains `##[`. Carriage
/// returns also end lines.
fn commands(output: &Output) -> Vec<String> {
    let mut found = Vec::new();
    for stream in [&output.stdout, &output.stderr] {
        for line in text(stream).split(['\n', '\r']) {
            // Whether a live run gets these warnings depends on its timing.
            let is_timing_dependent =
                line.contains("::the harness stalled") || line.contains("::Swelkie dropped");
            if is_timing_dependent && !line.contains("##[") {
                continue;
            }
            let command = line.trim_start().strip_prefix("::");
            if let Some((command, _)) = command.and_then(|rest| rest.split_once("::")) {
                found.push(command.split(' ').next().unwrap_or_default().to_owned());
            }
            if line.contains("##[") {
                found.push(line.to_owned());
            }
        }
    }
    found
}

/// Returns the name of each JUnit test case with its `failure` or `error` tag, if any.
fn cases(path: &Path) -> Vec<(String, Option<String>)> {
    let xml =
        fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    let document = Document::parse(&xml).unwrap_or_else(|error| panic!("{error}\n{xml}"));
    let cases = document
        .descendants()
        .filter(|node| node.has_tag_name("testcase"));
    let results = cases.map(|case| {
        let result = case.children().find(|child| child.has_attribute("type"));
        let result = result.map(|result| result.tag_name().name().to_owned());
        (
            case.attribute("name").unwrap_or_default().to_owned(),
            result,
        )
    });
    results.collect()
}

#[test]
#[ignore = "slow"]
fn hostile_node_cannot_inject_workflow_commands() {
    let directory = tempfile::tempdir().unwrap();
    let node = nodes_directory().join("hostile.py");
    let node = node.to_str().unwrap();
    let hostile = [
        "-w",
        "broadcast",
        "--bin",
        node,
        "--node-count",
        "3",
        "--time-limit",
        "1",
        "--rate",
        "20",
    ];
    let log_flags = [
        "--log-stderr",
        "--log-net-send",
        "--log-net-recv",
        "--strict",
        "--recovery",
        "1",
        "--seed",
        "3",
    ];
    let github = [("GITHUB_ACTIONS", "true")];
    let output = run(directory.path(), &[&hostile, &log_flags], &github);
    assert_eq!(output.status.code(), Some(1), "{}", describe(&output));
    assert!(
        text(&output.stderr).contains("\\u{23}#[group]forged"),
        "{}",
        describe(&output)
    );
    assert_eq!(
        commands(&output),
        ["group", "endgroup", "error", "warning"],
        "{}",
        describe(&output)
    );
    assert!(text(&output.stdout).contains("\n::warning title=broadcast::the paths of values"));
    // With JSON on stdout, annotations go to stderr.
    let output = run(
        directory.path(),
        &[&hostile, &log_flags, &["--json"]],
        &github,
    );
    assert_eq!(
        commands(&output),
        ["error", "warning"],
        "{}",
        describe(&output)
    );
    serde_json::from_slice::<serde_json::Value>(&output.stdout).unwrap();
    // The run's JUnit file is well-formed and includes the nodes' stderr.
    let junit = fs::read_to_string(directory.path().join("store/latest/junit.xml")).unwrap();
    let junit = Document::parse(&junit).unwrap_or_else(|error| panic!("{error}\n{junit}"));
    let err = junit
        .descendants()
        .find(|node| node.has_tag_name("system-err"));
    let err = err
        .and_then(|node| node.text())
        .expect("missing system-err");
    for part in [
        "n0:\n",
        "n2:\n",
        "]]></failure></system-err><script>",
        "\\u{fffe}\\u{ffff}",
        "[\\u{5b}ATTACHMENT|",
    ] {
        assert!(err.contains(part), "{part:?} in\n{err}");
    }
}

#[test]
fn runs_and_series_write_junit_files() {
    let directory = tempfile::tempdir().unwrap();
    let series = [
        "--test-count",
        "5",
        "--seed",
        "1",
        "--junit",
        "reports/all.xml",
    ];
    let output = run(directory.path(), &[&SIMULATED, &series], &[]);
    assert_eq!(output.status.code(), Some(0), "{}", describe(&output));
    let all = cases(&directory.path().join("reports/all.xml"));
    let names: Vec<String> = (1..=5)
        .map(|seed| format!("no faults · seed {seed}"))
        .collect();
    assert_eq!(
        all,
        names
            .iter()
            .map(|name| (name.clone(), None))
            .collect::<Vec<_>>()
    );
    assert!(
        text(&output.stdout).starts_with("Passed"),
        "{}",
        describe(&output)
    );
    let output = run(directory.path(), &[&SIMULATED, &["--seed", "6"]], &[]);
    assert_eq!(output.status.code(), Some(0), "{}", describe(&output));
    let junit = cases(&directory.path().join("store/latest/junit.xml"));
    assert_eq!(junit, [("no faults · seed 6".to_owned(), None)]);
}

#[test]
fn aborted_series_overwrites_junit_with_completed_cases() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("all.xml");
    fs::write(&file, "<testsuites/>").unwrap();
    let series = ["--test-count", "5", "--seed", "1", "--junit", "all.xml"];
    let output = run(directory.path(), &[&SIMULATED, &PARTITIONS, &series], &[]);
    assert_eq!(output.status.code(), Some(1), "{}", describe(&output));
    let all = cases(&file);
    assert_eq!(
        all.last().and_then(|case| case.1.as_deref()),
        Some("failure"),
        "{all:?}"
    );
    assert!(all.len() < 5, "{all:?}");
}

#[test]
fn simultaneous_signals_count_as_one() {
    let directory = tempfile::tempdir().unwrap();
    let flags = ["-w", "echo", "--builtin", "echo", "--time-limit", "600"];
    let mut command = test(directory.path(), &flags, &[]);
    let child = command.stdout(Stdio::null()).spawn().unwrap();
    let results = directory.path().join("store/latest/results.json");
    eventually("the run to start", || results.exists());
    // A stopped process receives both signals when it continues.
    for signal in [Signal::STOP, Signal::INT, Signal::TERM, Signal::CONT] {
        kill_process(Pid::from_child(&child), signal).unwrap();
    }
    let status = child.wait_with_output().unwrap().status;
    assert!(matches!(status.code(), Some(130 | 143)), "{status}");
}

#[test]
#[ignore = "slow"]
fn interrupted_series_keeps_completed_cases() {
    // Live runs handle the signal themselves. Millisecond simulations never poll for signals, so
    // the series must.
    let live = [
        "-w",
        "echo",
        "--builtin",
        "echo",
        "--node-count",
        "1",
        "--time-limit",
        "1",
    ];
    for kind in [&live[..], &SIMULATED] {
        let directory = tempfile::tempdir().unwrap();
        let series = [
            "--test-count",
            "100000",
            "--seed",
            "1",
            "--junit",
            "all.xml",
        ];
        let mut command = test(directory.path(), &[kind, &series].concat(), &[]);
        let mut child = command.stdout(Stdio::null()).spawn().unwrap();
        let file = directory.path().join("all.xml");
        let has_case = || fs::read_to_string(&file).is_ok_and(|xml| xml.contains("· seed"));
        eventually("the file has a test case", || {
            assert!(child.try_wait().unwrap().is_none(), "swelkie exited early");
            has_case()
        });
        kill_process(Pid::from_child(&child), Signal::INT).unwrap();
        let output = child.wait_with_output().unwrap();
        assert_eq!(
            output.status.code(),
            Some(130),
            "{kind:?} {}",
            describe(&output)
        );
        let all = cases(&file);
        assert_eq!(all[0], unfinished());
        let passed = all[1..].iter().all(|case| case.1.is_none());
        assert!(passed && all.len() > 1, "{all:?}");
    }
}

fn unfinished() -> (String, Option<String>) {
    ("unfinished".to_owned(), Some("error".to_owned()))
}

/// Starts a command that writes `all.xml` and `summary.md`, with its stderr in `log`.
fn start_in_ci(project: &Project, line: &str) -> Child {
    let mut command = program();
    command
        .args(split_words(line))
        .args(["--junit", "all.xml", "--ci", "github"]);
    command
        .current_dir(project.root())
        .env("GITHUB_STEP_SUMMARY", "summary.md");
    let log = fs::File::create(project.path("log")).unwrap();
    command.stdout(Stdio::null()).stderr(log).spawn().unwrap()
}

#[test]
#[ignore = "slow"]
fn stopped_sweep_is_unfinished_and_has_every_printed_failure() {
    for signal in [Signal::KILL, Signal::TERM] {
        let project = Project::new();
        let mut child = start_in_ci(
            &project,
            "test -w echo --builtin broken-echo-garbles --sim --stress-count 5000 --seed 1 --jobs 1",
        );
        let printed = || project.read("log").matches("mismatch").count();
        eventually("five failures", || printed() >= 5);
        kill_process(Pid::from_child(&child), signal).unwrap();
        child.wait().unwrap();

        let all = cases(&project.path("all.xml"));
        assert_eq!(all[0], unfinished());
        let failures = all
            .iter()
            .filter(|case| case.1.as_deref() == Some("failure"));
        assert!(failures.count() >= printed(), "{all:?}");
        assert!(project.read("summary.md").contains("did not finish"));
    }
}

#[test]
fn command_that_cannot_start_replaces_an_earlier_result_with_the_reason() {
    for line in [
        "suite missing.toml",
        "test -w echo --bin ./missing --test-count 2",
        "hunt -w echo --bin ./missing",
        "compare -w echo --builtin echo --bin ./missing",
    ] {
        let project = Project::new();
        project.write("all.xml", "<testsuites/>");
        assert!(!start_in_ci(&project, line).wait().unwrap().success());

        let error = ("error".to_owned(), Some("error".to_owned()));
        assert_eq!(cases(&project.path("all.xml")), [error], "{line}");
        for file in ["all.xml", "summary.md"] {
            let text = project.read(file);
            assert!(text.contains("missing"), "{line}: {text}");
            assert!(!text.contains("did not finish"), "{line}: {text}");
        }
    }
}

#[test]
fn series_prints_only_the_failure_that_it_keeps() {
    let project = Project::new();
    let line = "test -w echo --builtin broken-echo-garbles --sim --test-count 8 --seed 1 --jobs 8";
    assert_eq!(start_in_ci(&project, line).wait().unwrap().code(), Some(1));

    let log = project.read("log");
    assert_eq!(log.matches("mismatch").count(), 1, "{log}");
    assert_eq!(cases(&project.path("all.xml")).len(), 1);
}

#[test]
#[cfg(target_os = "linux")]
fn pass_that_cannot_be_printed_is_unfinished() {
    for flags in ["", "--test-count 2"] {
        let project = Project::new();
        let line = format!("test -w echo --builtin echo --sim --no-store --junit all.xml {flags}");
        let output = program()
            .args(split_words(&line))
            .current_dir(project.root())
            .stdout(fs::File::create("/dev/full").unwrap())
            .output()
            .unwrap();
        assert!(!output.status.success(), "{line}");
        assert_eq!(cases(&project.path("all.xml"))[0], unfinished(), "{line}");
    }
}

#[test]
fn junit_can_go_to_a_pipe_or_through_a_link() {
    let project = Project::new();
    let line = "test -w echo --builtin echo --sim --no-store --test-count 2 -q --junit";
    let piped = project.run(&format!("{line} /dev/stdout"));
    Document::parse(&piped.stdout).expect(&piped.stdout);

    project.write("all.xml", "<testsuites/>");
    std::os::unix::fs::symlink("all.xml", project.path("link.xml")).unwrap();
    project.run(&format!("{line} link.xml"));
    assert_eq!(cases(&project.path("all.xml")).len(), 2);
}

#[test]
#[cfg(target_os = "linux")]
fn junit_on_redirected_stdout_keeps_the_log() {
    let project = Project::new();
    let script = "{ echo earlier; \"$0\" test -w echo --builtin echo --sim --no-store -q --ci none \
                  --junit /proc/self/fd/1; echo later; } > log";
    crate::common::plain_command(Path::new("sh"))
        .args(["-c", script, env!("CARGO_BIN_EXE_swelkie")])
        .current_dir(project.root())
        .status()
        .unwrap();

    let log = project.read("log");
    let rest = log.strip_prefix("earlier\n").expect(&log);
    Document::parse(rest.strip_suffix("later\n").expect(&log)).expect(&log);
}

#[test]
fn shard_without_runs_is_a_ci_error() {
    let project = Project::new();
    let line = "test -w echo --builtin echo --sim --seed 1 --stress-count 1 --shard 2/2";
    assert_eq!(start_in_ci(&project, line).wait().unwrap().code(), Some(2));
    let error = ("no runs".to_owned(), Some("error".to_owned()));
    assert_eq!(cases(&project.path("all.xml")), [error]);
}

#[test]
fn summary_that_another_program_has_replaced_is_not_erased() {
    let project = Project::new();
    let line = "test -w echo --builtin echo --sim --no-store --stress-duration 10m --jobs 1";
    let mut child = start_in_ci(&project, line);
    eventually("a run", || {
        fs::read_to_string(project.path("all.xml")).is_ok_and(|xml| xml.contains("· seed"))
    });

    let other = "Another program's summary.\n".repeat(10);
    project.write("summary.md", &other);
    kill_process(Pid::from_child(&child), Signal::TERM).unwrap();
    child.wait().unwrap();
    assert!(project.read("summary.md").starts_with(&other));
}

#[test]
fn suite_that_uses_up_its_time_has_finished_and_names_its_tests() {
    let project = Project::new();
    project.write("ci.toml", "[[test]]\nname = 'my test'\nworkload = 'echo'\n");
    let line = "suite ci.toml --builtin echo --sim --seed 1 --stress-duration 10ms";
    assert!(
        start_in_ci(&project, line).wait().unwrap().success(),
        "{}",
        project.read("log")
    );

    for file in ["all.xml", "summary.md"] {
        let text = project.read(file);
        assert!(text.contains("my test · no faults · seed 1"), "{text}");
        assert!(!text.contains("finish"), "{text}");
    }
}

#[test]
fn startup_failure_is_a_ci_error() {
    let directory = tempfile::tempdir().unwrap();
    let arguments = [
        "-w",
        "echo",
        "--bin",
        "./missing",
        "--seed",
        "4",
        "--junit",
        "all.xml",
    ];
    let output = run(
        directory.path(),
        &[&arguments],
        &[("GITHUB_ACTIONS", "true")],
    );
    assert_eq!(output.status.code(), Some(254), "{}", describe(&output));
    assert_eq!(commands(&output), ["error"], "{}", describe(&output));
    let all = cases(&directory.path().join("all.xml"));
    assert_eq!(all, [("seed 4".to_owned(), Some("error".to_owned()))]);
}

#[test]
fn unwritable_junit_path_is_rejected_early() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("file"), "").unwrap();
    for path in ["file/all.xml", "/", "."] {
        let output = run(directory.path(), &[&SIMULATED, &["--junit", path]], &[]);
        assert_eq!(
            output.status.code(),
            Some(254),
            "{path}: {}",
            describe(&output)
        );
        assert!(
            text(&output.stderr).contains("--junit"),
            "{path}: {}",
            describe(&output)
        );
        assert!(!directory.path().join("store").exists(), "{path}");
    }
}

#[test]
fn job_summary_is_appended_within_size_limit() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("summary.md");
    let variables = [
        ("GITHUB_ACTIONS", "true"),
        ("GITHUB_STEP_SUMMARY", "summary.md"),
    ];
    for (before, is_appended) in [
        ("# Tests\n", true),
        (&"x".repeat((1 << 20) - 100) as &str, false),
    ] {
        fs::write(&file, before).unwrap();
        let output = run(
            directory.path(),
            &[&SIMULATED, &PARTITIONS, &["--seed", "1"]],
            &variables,
        );
        assert_eq!(output.status.code(), Some(1), "{}", describe(&output));
        let summary = fs::read_to_string(&file).unwrap();
        let added = summary
            .strip_prefix(before)
            .expect("the existing summary was overwritten");
        assert_eq!(added.contains("| ❌ | broadcast"), is_appended, "{added}");
        assert!(summary.len() <= 1 << 20);
    }
    // An unwritable summary path is only a warning.
    let variables = [
        ("GITHUB_ACTIONS", "true"),
        ("GITHUB_STEP_SUMMARY", "no/where.md"),
    ];
    let output = run(
        directory.path(),
        &[&SIMULATED, &["--seed", "1"]],
        &variables,
    );
    assert_eq!(output.status.code(), Some(0), "{}", describe(&output));
    assert!(
        text(&output.stderr).contains("no/where.md"),
        "{}",
        describe(&output)
    );
}

#[test]
#[ignore = "slow"]
fn ci_system_is_detected_or_selected() {
    let directory = tempfile::tempdir().unwrap();
    let detect = |flags: &[&str], variables: &[(&str, &str)]| {
        let output = run(
            directory.path(),
            &[&SIMULATED, &["--seed", "1"], flags],
            variables,
        );
        assert_eq!(output.status.code(), Some(0), "{}", describe(&output));
        let out = text(&output.stdout);
        match (
            out.contains("::group::"),
            out.contains("\x1b[0Ksection_start:"),
        ) {
            (true, false) => "github",
            (false, true) => "gitlab",
            (false, false) => "none",
            (true, true) => "both",
        }
    };
    assert_eq!(detect(&[], &[]), "none");
    assert_eq!(detect(&[], &[("CI", "true")]), "none");
    assert_eq!(detect(&[], &[("GITHUB_ACTIONS", "true")]), "github");
    assert_eq!(detect(&[], &[("GITLAB_CI", "true")]), "gitlab");
    assert_eq!(
        detect(&["--ci", "none"], &[("GITHUB_ACTIONS", "true")]),
        "none"
    );
    assert_eq!(
        detect(&["--ci", "gitlab"], &[("GITHUB_ACTIONS", "true")]),
        "gitlab"
    );
    assert_eq!(detect(&["--ci=github"], &[]), "github");
    let output = run(
        directory.path(),
        &[
            &SIMULATED,
            &["--seed", "1", "--ci=github", "--assert=ops.ok<1"],
        ],
        &[],
    );
    let reproduce = text(&output.stdout);
    let reproduce = reproduce
        .lines()
        .find(|line| line.starts_with("reproduce"))
        .expect("missing reproduce command");
    assert!(!reproduce.contains("--ci"), "{reproduce}");
}
