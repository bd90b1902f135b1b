//! A command that makes several runs tests one build of a program, or stops.

use crate::common::project::Project;
use crate::common::{binary, quote};

const SWEEP: &str = "test -w echo --node-count 1 --time-limit 0.2 --rate 50 --init-timeout 60 \
                     --rpc-timeout 60 --stress-count 3 --jobs 1 --no-report";

const CHANGED: &str = "node was edited or rebuilt";

/// Creates a project whose script `node` runs a `builtin` node. From its `nth` start on, the script
/// first executes the shell command `action` in the project.
fn project(builtin: &str, nth: u32, action: &str) -> Project {
    let project = Project::new();
    let script = format!(
        "(cd {root}; echo >> starts; if [ $(wc -l < starts) -ge {nth} ]; then {action}; fi)\n\
         exec {swelkie} node {builtin}",
        root = quote(project.root()),
        swelkie = quote(binary()),
    );
    project.write_script("node", &script);
    project.write_script("edited", &format!("{script}\n# An edit."));
    project
}

/// Runs a sweep. Returns its exit status and the outcome of each run.
fn sweep(project: &Project, program: &str) -> (i32, Vec<String>) {
    let output = project.run(&format!("{SWEEP} --json --bin {program}"));
    let json = output.json();
    let runs = json["tests"][0]["runs"].as_array().unwrap().iter();
    let outcomes = runs.map(|run| run["outcome"].as_str().unwrap().to_owned());
    (output.status, outcomes.collect())
}

#[test]
fn sweep_keeps_the_runs_before_a_change_and_discards_the_rest() {
    for (nth, action, program) in [
        (2, "mv edited node", "./node"),
        (2, "rm node", "./node"),
        (1, "mv edited node", "sh -- ./node"),
    ] {
        let (status, outcomes) = sweep(&project("echo", nth, action), program);
        assert_eq!(outcomes, ["passed", "skipped", "skipped"], "{action}");
        assert_eq!(status, 2, "{action}");
    }
}

#[test]
fn single_run_keeps_its_verdict_after_a_change() {
    let line = SWEEP.replace("--stress-count 3", "--bin ./node");
    let output = project("echo", 1, "mv edited node").run(&line);
    assert_eq!(output.status, 0, "{output}");
}

#[test]
fn identical_rebuild_and_logs_are_no_change() {
    for action in ["cp node copy; mv copy node", "echo failure >> node.log"] {
        let project = project("echo", 2, action);
        project.write("node.log", "");
        let (status, outcomes) = sweep(&project, "./node -- ./node.log");
        assert_eq!(status, 0, "{action}: {outcomes:?}");
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn node_that_cannot_start_during_an_identical_rebuild_has_not_failed_in_simulation() {
    // A linker makes its output executable only at the end. The second run cannot restart its node.
    let project = project("echo", 3, "cat node > copy; mv copy node");
    project.write(
        "kill.toml",
        "fault = [{ kind = 'kill', targets = 'n0', at = '0.1s', for = '0.1s' }]",
    );
    let output = project.run(
        "test -w echo --sim --node-count 1 --time-limit 1 --rate 20 --faults kill.toml --seed 1 \
         --stress-count 3 --jobs 1 --no-report --bin ./node",
    );
    assert_eq!(output.status, 2, "{output}");
    assert!(output.to_string().contains(CHANGED), "{output}");
}

#[test]
fn launcher_may_build_the_program_only_in_the_first_run() {
    for (nth, expected) in [(1, 0), (2, 2)] {
        let project = project("echo", nth, "cp edited built");
        project.write_script("built", "# An old build.");
        let (status, outcomes) = sweep(&project, "./node -- ./built");
        assert_eq!(status, expected, "{outcomes:?}");
    }
}

#[test]
#[ignore = "slow"]
fn every_command_with_several_runs_names_the_changed_file() {
    let small = "--sim --node-count 2 --time-limit 1 --rate 10 --jobs 1 --seed 1 --bin ./node";
    let failing = "broken-never-gossip";
    for (builtin, nth, command, status) in [
        ("flood", 3, "test -w broadcast --stress-duration 5m", 2),
        (failing, 3, "test -w broadcast --stress-count 3", 1),
        (failing, 3, "test -w broadcast --shrink", 1),
        (failing, 5, "test -w broadcast --shrink", 1),
        ("flood", 3, "suite glomers/3b", 2),
        ("flood", 3, "compare --builtin flood", 2),
        // The first change is during the profiling, and the second during the shrinking.
        ("flood", 3, "hunt -w broadcast", 2),
        (failing, 12, "hunt -w broadcast --fail-fast", 1),
    ] {
        let output = project(builtin, nth, "mv edited node").run(&format!("{command} {small}"));
        assert_eq!(output.status, status, "{command}: {output}");
        assert!(output.to_string().contains(CHANGED), "{command}: {output}");
    }

    let search = "lab threshold --bin ./node --vary p=0..1 --node-count 2 --jobs 1 -- {p}";
    let output = project("flood", 5, "mv edited node").run(search);
    assert_eq!(output.status, 2, "{output}");
    assert!(output.stderr.contains(CHANGED), "{output}");
}
