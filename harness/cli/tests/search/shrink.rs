//! Tests of `swelkie shrink` and `swelkie hunt`.

use std::path::Path;
use std::process::{Output, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use swelkie_store::report::Report;

use crate::common::project::Project;
use crate::common::{
    binary, command, eventually, printed_arguments, quote, redact, split_words, swelkie, text,
    with_enough_time,
};

#[test]
fn shrinks_to_one_fault_on_two_nodes() {
    let temp = tempfile::tempdir().unwrap();
    let flags = "test -w broadcast --builtin flood --sim --time-limit 20 --rate 20 --latency 20 \
                 --nemesis partition,pause --nemesis-interval 3 --seed 3 --shrink";
    let run = swelkie(temp.path(), &split_words(flags));
    let stdout = text(&run.stdout);
    assert_eq!(run.status.code(), Some(1), "{stdout}");
    assert!(stdout.contains("\nlost/not-retried: "), "{stdout}");
    let (_, minimized) = stdout.split_once(" → loss of 1 message n").expect(&stdout);
    assert!(!stdout.contains("may pass by chance"), "{stdout}");

    // The printed command reproduces the minimized run without further arguments.
    let reproduce = minimized
        .lines()
        .find_map(|line| line.strip_prefix("reproduce "));
    let mut reproduce = printed_arguments(reproduce.expect(&stdout));
    reproduce.push("--json".into());
    let run = swelkie(temp.path(), &reproduce);
    let report = Report::from_json(&run.stdout).expect("a report");
    assert_eq!(report.anomalies[0].kind, "lost");
    assert_eq!(report.nodes().len(), 2);
    let [fault] = &report.faults[..] else {
        panic!("expected one fault: {:?}", report.faults);
    };
    assert!(
        fault.summary.starts_with("loss of 1 message n"),
        "{fault:?}"
    );
}

#[test]
fn live_failure_is_shown_although_a_repetition_would_pass() {
    let project = Project::new();
    // The node crashes the first two times that it runs live, which are the original run and its
    // reproduction. A simulated node does not inherit `RACE`.
    let crash = r#"for run in 1 2; do [ -n "$RACE" ] && mkdir "$RACE/$run" 2>&- && exit 1; done"#;
    let swelkie = quote(binary());
    project.write_script("node", &format!("{crash}\nexec {swelkie} node echo"));
    let run = |line: &str| {
        let mut command = command(project.root(), &split_words(line));
        command.env("RACE", project.root()).output().unwrap()
    };
    let test = run("test -w echo --bin ./node --node-count 1 --time-limit 50ms --no-report");
    assert_eq!(test.status.code(), Some(1), "{}", text(&test.stdout));

    let shrink = run("shrink --jobs 1");
    let stdout = text(&shrink.stdout);
    assert_eq!(shrink.status.code(), Some(1), "{}", text(&shrink.stderr));
    assert!(stdout.contains("\nINVALID: "), "{stdout}");
    assert!(stdout.contains("may pass by chance"), "{stdout}");

    let stored = Report::from_json(project.read("store/latest/results.json").as_bytes()).unwrap();
    assert_eq!(stored.exit_status.code(), 1);
    assert!(project.path("store/latest/minimized").exists());
}

#[test]
fn valid_run_cannot_be_shrunk() {
    let temp = tempfile::tempdir().unwrap();
    let flags = "test -w echo --builtin echo --sim --time-limit 1 --seed 1";
    swelkie(temp.path(), &split_words(flags));
    let run = swelkie(temp.path(), &["shrink"]);
    let stderr = text(&run.stderr);
    assert_eq!(run.status.code(), Some(254), "{stderr}");
    insta::assert_snapshot!(redact(&stderr));
}

#[test]
#[ignore = "slow"]
fn hunt_finds_and_reproduces_each_cause() {
    let temp = tempfile::tempdir().unwrap();
    let flags = "hunt -w broadcast --builtin flood --seed 1 --stress-count 2";
    let run = swelkie(temp.path(), &split_words(flags));
    let stdout = text(&run.stdout);
    assert_eq!(run.status.code(), Some(1), "{stdout}");
    let directory = temp.path().join("store/hunt/1-1");
    let html = std::fs::read_to_string(directory.join("hunt.html")).expect(&stdout);
    let links = html.split("href=\"").skip(1);
    let links = links.map(|rest| directory.join(rest.split('"').next().unwrap()));
    assert!(
        links.filter(|report| report.is_file()).count() >= 2,
        "{html}"
    );
    for key in ["lost/lost-on-restart", "lost/not-retried"] {
        let (_, found) = stdout.split_once(&format!("\n{key}\n")).expect(&stdout);
        let reproduce = found
            .lines()
            .find_map(|line| line.strip_prefix("reproduce "));
        let report_path = found.lines().find_map(|line| line.strip_prefix("report "));
        assert!(
            temp.path()
                .join(report_path.expect(&stdout).trim())
                .exists()
        );
        let mut reproduce = printed_arguments(reproduce.expect(&stdout));
        reproduce.push("--json".into());
        let run = swelkie(temp.path(), &reproduce);
        let report = Report::from_json(&run.stdout).expect("a report");
        assert!(
            report.causes.iter().any(|cause| cause.key == key),
            "{stdout}"
        );
    }
}

#[test]
fn hunt_passes_correct_node() {
    let temp = tempfile::tempdir().unwrap();
    let flags = "hunt -w unique-ids --builtin unique-ids --seed 1 --stress-count 3";
    let run = swelkie(temp.path(), &split_words(flags));
    let stdout = text(&run.stdout);
    assert_eq!(run.status.code(), Some(0), "{stdout}");
    assert!(stdout.starts_with("Passed: no failures in "), "{stdout}");
    let coverage = stdout.lines().find(|line| line.starts_with("coverage"));
    assert!(coverage.expect(&stdout).contains(" simulated"), "{stdout}");
}

#[test]
fn hunt_with_only_undecided_runs_is_incomplete() {
    let temp = tempfile::tempdir().unwrap();
    let attempt = |budget: Duration| {
        let flags =
            format!("hunt -w echo --builtin echo --seed 1 --time-limit 0 --budget {budget:?}");
        let run = swelkie(temp.path(), &split_words(&flags));
        let stdout = text(&run.stdout);
        assert_eq!(run.status.code(), Some(2), "{stdout}");
        stdout
    };
    let has_reason = |stdout: &String| stdout.contains("undecided (no-operations)");
    let stdout = with_enough_time(Duration::from_millis(100), attempt, has_reason);
    assert!(has_reason(&stdout), "{stdout}");
}

#[test]
fn undecided_hunt_gives_the_reason_of_its_first_run() {
    let temp = tempfile::tempdir().unwrap();
    let flags = "hunt -w echo --builtin echo --seed 1 --stress-count 1 --node-count 2 \
                 --time-limit 1 --availability majority";
    let run = swelkie(temp.path(), &split_words(flags));
    let stdout = text(&run.stdout)
        .split_whitespace()
        .collect::<Vec<_>>()
        .join(" ");
    assert_eq!(run.status.code(), Some(2), "{stdout}");
    assert!(stdout.contains("three members"), "{stdout}");
}

#[test]
fn hunt_does_not_count_undecided_runs_as_failed() {
    let directory = tempfile::tempdir().unwrap();
    // At this rate, only some runs both write and read.
    let flags = "hunt -w broadcast --builtin flood-retry --sim --seed 1 --rate 0.00001 \
                 --time-limit 1 --stress-count 3";
    let run = swelkie(directory.path(), &split_words(flags));
    let stdout = text(&run.stdout);
    assert_eq!(run.status.code(), Some(2), "{stdout}");
    assert!(stdout.starts_with("INCOMPLETE: no failures"), "{stdout}");
    assert!(stdout.contains(" undecided ("), "{stdout}");
}

#[test]
fn interrupted_shrink_reports_the_signal() {
    // Crashes in the original run. In later runs it creates `shrinking` and never replies.
    let node = "test -e first || { : > first; exit 1; }; : > shrinking; exec sleep 9999";
    let flags = "test -w echo --bin sh --node-count 1 --init-timeout 100 --cwd";
    for (signal, status, combined) in [(Signal::INT, 130, false), (Signal::TERM, 143, true)] {
        let directory = tempfile::tempdir().unwrap();
        let directory = directory.path();
        let mut arguments: Vec<&str> = flags.split(' ').collect();
        arguments.extend([directory.to_str().unwrap(), "--", "-c", node]);
        if combined {
            arguments.insert(1, "--shrink");
        } else {
            assert_eq!(swelkie(directory, &arguments).status.code(), Some(1));
            arguments = vec!["shrink"];
        }
        let mut child = command(directory, &arguments)
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        eventually("shrinking starts", || directory.join("shrinking").exists());
        kill_process(Pid::from_child(&child), signal).unwrap();
        assert_eq!(child.wait().unwrap().code(), Some(status));
    }
}

/// Runs a `subcommand` on four nodes that always crash. As soon as shrinking tries a single node,
/// that node takes away the directory for temporary files.
fn run_until_machine_fails(directory: &Path, subcommand: &str) -> Output {
    let node = r#"read init; case $init in *'["n'?'"]'*) mv tmp gone 2> /dev/null;; esac; exit 1"#;
    let flags = "-w echo --bin sh --node-count 4 --seed 1 --jobs 1 --cwd";
    let mut arguments: Vec<&str> = subcommand.split(' ').chain(flags.split(' ')).collect();
    arguments.extend([directory.to_str().unwrap(), "--", "-c", node]);

    let temporary = directory.join("tmp");
    std::fs::create_dir(&temporary).unwrap();
    let mut command = command(directory, &arguments);
    let output = command.env("TMPDIR", temporary).output().unwrap();

    let stderr = text(&output.stderr);
    assert_eq!(output.status.code(), Some(255), "{stderr}");
    assert_eq!(stderr.matches("error: ").count(), 1, "{stderr}");
    output
}

/// Asserts that `stdout` has the commands for a smaller run and for the original one, which fail.
fn assert_both_runs_are_saved(directory: &Path, stdout: &str) {
    for (label, is_smaller) in [("reproduce ", true), ("regression ", false)] {
        let command = stdout
            .lines()
            .rev()
            .find_map(|line| line.strip_prefix(label));
        let run = swelkie(directory, &printed_arguments(command.expect(stdout)));
        assert_eq!(run.status.code(), Some(1), "{}", text(&run.stderr));

        let results = std::fs::read(directory.join("store/latest/results.json")).unwrap();
        let nodes = Report::from_json(&results).unwrap().nodes().len();
        assert_eq!(nodes < 4, is_smaller, "{stdout}");
    }
}

#[test]
#[ignore = "slow"]
fn failure_of_the_machine_ends_shrinking_and_keeps_the_smallest_run() {
    let temp = tempfile::tempdir().unwrap();
    let stdout = text(&run_until_machine_fails(temp.path(), "test --shrink").stdout);
    assert!(stdout.contains("stopped early"), "{stdout}");
    assert_both_runs_are_saved(temp.path(), &stdout);
}

#[test]
#[ignore = "slow"]
fn failure_of_the_machine_fails_a_hunt_and_keeps_its_finding() {
    let temp = tempfile::tempdir().unwrap();
    let hunt = "hunt --stress-count 1 --budget 10m";
    let stdout = text(&run_until_machine_fails(temp.path(), hunt).stdout);
    assert_both_runs_are_saved(temp.path(), &stdout);
}

#[test]
fn regression_test_that_cannot_be_written_is_printed() {
    let temp = tempfile::tempdir().unwrap();
    let flags = "test -w echo --bin false --node-count 1 --seed 1";
    swelkie(temp.path(), &split_words(flags));
    std::fs::create_dir(temp.path().join("store/latest/regression.toml")).unwrap();

    let run = swelkie(temp.path(), &["shrink"]);
    let stderr = text(&run.stderr);
    assert_eq!(run.status.code(), Some(254), "{stderr}");
    assert!(stderr.contains("[[test]]"), "{stderr}");
}

#[test]
fn exhausted_budget_does_not_blame_the_node() {
    let temp = tempfile::tempdir().unwrap();
    // A canceled run cannot lose a value, because it has no final reads.
    let flags = "test -w broadcast --builtin broken-never-gossip --node-count 2 --time-limit 1 \
                 --rate 50 --concurrency 20 --recovery 200ms --seed 1";
    swelkie(temp.path(), &split_words(flags));
    let run = swelkie(temp.path(), &["shrink", "--budget", "1us"]);
    let stderr = text(&run.stderr);
    assert_eq!(run.status.code(), Some(254), "{stderr}");
    assert!(stderr.contains("larger --budget"), "{stderr}");
}

#[test]
fn run_is_shrunk_after_its_store_was_moved() {
    let project = tempfile::tempdir().unwrap();
    let topology = r#"{"n0":["n1"],"n1":["n0"]}"#;
    std::fs::write(project.path().join("pair.json"), topology).unwrap();
    let flags = "test -w broadcast --builtin broken-never-gossip --sim --node-count 2 \
                 --topology pair.json --time-limit 2 --seed 1";
    let arguments = split_words(flags);
    let run = swelkie(project.path(), &arguments);
    assert_eq!(run.status.code(), Some(1), "{}", text(&run.stderr));

    let elsewhere = tempfile::tempdir().unwrap();
    std::fs::rename(project.path().join("store"), elsewhere.path().join("store")).unwrap();
    let shrunk = swelkie(elsewhere.path(), &["shrink"]);

    assert_eq!(shrunk.status.code(), Some(1), "{}", text(&shrunk.stderr));
    assert!(text(&shrunk.stdout).contains("INVALID: lost"));
}

#[test]
#[ignore = "slow"]
fn run_is_shrunk_and_replayed_from_another_directory() {
    let project = tempfile::tempdir().unwrap();
    let elsewhere = tempfile::tempdir().unwrap();
    // The program, its argument, the topology and the store are all relative paths.
    let script = format!("exec {} node broken-never-gossip", quote(binary()));
    std::fs::write(project.path().join("node.sh"), script).unwrap();
    std::os::unix::fs::symlink("/bin/sh", project.path().join("shell")).unwrap();
    std::fs::write(
        project.path().join("pair.json"),
        r#"{"n0":["n1"],"n1":["n0"]}"#,
    )
    .unwrap();
    let flags = "test -w broadcast --bin shell --node-count 2 --topology pair.json --seed 1 \
                 --time-limit 100ms --rate 100 --recovery 100ms -- node.sh";
    let run = swelkie(project.path(), &split_words(flags));
    assert_eq!(run.status.code(), Some(1), "{}", text(&run.stderr));

    let latest = project.path().join("store/latest");
    let latest = latest.to_str().unwrap();
    let replay = swelkie(elsewhere.path(), &["replay", latest, "--node", "n0"]);
    assert!(
        text(&replay.stdout).contains("init_ok"),
        "{}",
        text(&replay.stderr)
    );

    let shrink = swelkie(elsewhere.path(), &["shrink", latest]);
    assert_eq!(shrink.status.code(), Some(1), "{}", text(&shrink.stderr));
    assert!(text(&shrink.stdout).contains("INVALID: lost"));
    assert!(!elsewhere.path().join("store").exists());
}
