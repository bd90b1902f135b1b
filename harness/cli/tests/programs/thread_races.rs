//! Bugs that show only if a thread is preempted at a lock, which the `contention` tests must catch.

use std::process::Command;

use crate::common::project::{Finished, Project};
use crate::common::{nodes_directory, quote, quoted_node, text};

const RUST_DEBUG: &str = "rustc --edition 2024 -o node \"$NODES\"/locks.rs";
#[cfg(target_arch = "x86_64")]
const RUST_RELEASE: &str = "rustc --edition 2024 -O -o node \"$NODES\"/locks.rs";
const GO: &str = "go build -o node \"$NODES\"/locks.go";

/// Runs a shell command that builds `./node` from the sources in `$NODES`.
fn build(command: &str) -> Project {
    let project = Project::new();
    let output = Command::new("sh")
        .args(["-c", command])
        .env("NODES", nodes_directory().join("racing"))
        .current_dir(project.root())
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", text(&output.stderr));
    project
}

/// Simulates the tests of the challenges whose names start with `test`. `node` is a program and
/// its arguments.
fn simulate(project: &Project, test: &str, seed: u64, node: &str) -> Finished {
    // Without `--strict`, mixed lines are only a warning.
    let flags = format!("--sim --seed {seed} --strict --no-report");
    project.run(&format!("suite 'glomers/{test}' {flags} --bin {node}"))
}

/// Asserts that one of a few seeds makes `node` fail `test`, with `evidence` in the output.
fn assert_caught(project: &Project, test: &str, node: &str, evidence: &str) {
    let failure = (1..=4)
        .map(|seed| simulate(project, test, seed, node))
        .find(|run| run.status != 0)
        .unwrap_or_else(|| panic!("`{node}` passes {test}"));
    assert_eq!(failure.status, 1, "{node}: {failure}");
    assert!(failure.stdout.contains(evidence), "{node}: {failure}");
    assert!(!failure.stdout.contains("No fault affected"), "{failure}");
}

/// Asserts that `./node` fails with each of its `bugs`, and passes without them.
fn assert_only_bugs_fail(project: &Project, bugs: &[(&str, &str)]) {
    for (bug, evidence) in bugs {
        assert_caught(project, "3a cont", &format!("./node -- {bug}"), evidence);
    }

    let correct = simulate(project, "3a cont", 1, "./node");
    assert_eq!(correct.status, 0, "{correct}");
    assert!(!correct.stdout.contains("warning"), "{correct}");
}

#[test]
#[ignore = "slow"]
fn race_behind_a_script_is_found_and_repeats() {
    let project = build(RUST_DEBUG);
    // The node is a child of the script, which starts another program later.
    let script = format!(
        "(sleep 0.01; exec sleep 9) &\n{} copies\nexit",
        quote(project.path("node"))
    );
    project.write_script("start", &script);
    assert_caught(&project, "3a cont", "./start", "INVALID: lost");

    let replay = project.run("replay");
    assert!(replay.to_string().contains("Identical: "), "{replay}");
}

#[test]
#[ignore = "slow"]
fn bugs_in_rust_are_found() {
    let bugs = [
        ("clears", "INVALID: lost"),
        ("nests", "INVALID"),
        ("mixes", "several threads"),
    ];
    assert_only_bugs_fail(&build(RUST_DEBUG), &bugs);
}

#[test]
#[ignore = "slow"]
#[cfg(target_arch = "x86_64")]
fn bugs_in_a_release_build_of_rust_are_found() {
    assert_only_bugs_fail(&build(RUST_RELEASE), &[("copies", "INVALID: lost")]);
}

#[test]
#[ignore = "needs Go"]
fn bugs_in_go_are_found() {
    let bugs = [
        ("copies", "INVALID: lost"),
        ("upgrades", "INVALID: lost"),
        ("rereads", "INVALID: lost"),
        ("clears", "INVALID: lost"),
        ("nests", "INVALID"),
        ("mixes", "several threads"),
    ];
    assert_only_bugs_fail(&build(GO), &bugs);
}

#[test]
#[ignore = "slow"]
fn mistakes_in_python_are_found() {
    let project = Project::new();
    let node = nodes_directory().join("racing/batches.py");
    let node = quote(node);

    for (test, mistake, evidence) in [
        ("3b contention", "clears", "INVALID: lost"),
        ("3b burst", "reads-chunks", "Extra data"),
    ] {
        assert_caught(&project, test, &format!("{node} -- {mistake}"), evidence);
        let correct = simulate(&project, test, 1, &node.to_string());
        assert_eq!(correct.status, 0, "{correct}");
    }
}

#[test]
#[ignore = "slow"]
fn split_counter_is_found_in_a_crate_with_the_name_of_a_library() {
    let project = build(&format!("{RUST_DEBUG} --crate-name log"));
    assert_caught(
        &project,
        "2 cont",
        "./node -- splits",
        "INVALID: duplicate-id",
    );

    let correct = simulate(&project, "2 cont", 1, "./node");
    assert_eq!(correct.status, 0, "{correct}");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn pauses_are_mentioned_only_if_a_node_has_several_threads() {
    let project = Project::new();
    for (script, has_threads) in [("duplicate_values.py", true), ("local_set.py", false)] {
        let run = project.run(&format!(
            "test -w broadcast --node-count 2 --rate 50 --time-limit 1 --recovery 1 --sim --explore \
             --seed 1 --assert ops.ok<1 --no-report --bin {}",
            quoted_node(script)
        ));
        assert_eq!(run.status, 1, "{run}");
        for text in ["paused at random moments", "swelkie shrink"] {
            assert_eq!(run.stdout.contains(text), has_threads, "{run}");
        }
    }
}
