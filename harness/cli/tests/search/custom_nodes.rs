//! Tests that the nodes of a user's program work wherever built-in nodes do.
//!
//! The program is `tests/nodes/custom_nodes.rs`.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use swelkie::nodes::strategies::flood::Flood;
use swelkie::search::{self, HuntOptions};
use swelkie::suite::Stress;
use swelkie::{FaultKind, Harness, Registry, RunError, RunSpec, UsageError};
use swelkie_store::archive::Archive;
use tempfile::TempDir;

use crate::common::{example, plain_command, quote, split_words, swelkie, text};

/// A run in which a partition makes `relay` lose values.
const PARTITIONED: &str = "test -w broadcast --builtin relay --sim --seed 1 --node-count 3 \
                           --time-limit 2 --recovery 1s --nemesis partition --nemesis-interval 0.5";

const EXPERIMENT: &str = "trials = 10\n[defaults]\nstrategy = 'relay'\nnodes = 5\n";

/// A directory in which the user's program runs.
struct Project {
    directory: TempDir,
    program: PathBuf,
}

impl Project {
    fn new() -> Project {
        Project {
            directory: tempfile::tempdir().unwrap(),
            program: example("custom_nodes"),
        }
    }

    fn path(&self) -> &Path {
        self.directory.path()
    }

    /// Runs the program, checks its exit status, and returns its stdout followed by its stderr.
    #[track_caller]
    fn run(&self, arguments: &str, status: i32) -> String {
        let output = plain_command(&self.program)
            .args(split_words(arguments))
            .current_dir(self.path())
            .output()
            .unwrap();
        let printed = text(&output.stdout) + &text(&output.stderr);
        assert_eq!(output.status.code(), Some(status), "{printed}");
        printed
    }

    fn latest_run(&self) -> Archive {
        Archive::open(&self.path().join("store/latest")).unwrap()
    }
}

#[track_caller]
fn assert_contains(printed: &str, expected: &str) {
    assert!(printed.contains(expected), "no `{expected}` in:\n{printed}");
}

#[test]
fn strategy_runs_as_processes() {
    Project::new().run(
        "test -w broadcast --builtin relay --node-count 2 --time-limit 0.5 --rate 20 \
         --concurrency 20 --seed 1",
        0,
    );
}

#[test]
fn failure_is_explained_and_commands_name_the_program() {
    let project = Project::new();
    let printed = project.run(PARTITIONED, 1);

    let program = quote(&project.program);
    assert_contains(&printed, &format!("{program} test "));
    assert_contains(&printed, &format!("{program} show "));
    assert!(!printed.contains(" swelkie "), "{printed}");

    // Both analyses must find the values in a field that no built-in node has.
    let report = project.latest_run().report;
    assert_eq!(report.causes[0].key, "lost/not-retried");
    let value = report.anomalies[0].value.as_deref().unwrap();
    assert_contains(
        &project.run(&format!("show --follow-value {value}"), 0),
        "1 message dropped: partition",
    );
}

#[test]
fn stored_run_needs_the_program_that_has_its_node() {
    let project = Project::new();
    project.run(PARTITIONED, 1);

    for arguments in [&["shrink"][..], &["replay", "--node", "n0"]] {
        let output = swelkie(project.path(), arguments);
        assert_eq!(output.status.code(), Some(254));
        let help = format!("registers the node: {}", quote(&project.program));
        assert_contains(&text(&output.stderr), &help);
    }

    assert_contains(&project.run("replay --node n0", 0), "init_ok");
    assert_contains(&project.run("shrink", 1), "2 nodes");
}

#[test]
fn panic_is_a_crash_with_message_and_location() {
    for driver in ["--sim", ""] {
        let project = Project::new();
        // The crash ends the run.
        let test =
            "test -w echo --builtin fragile --node-count 1 --time-limit 60 --rate 50 --seed 1";
        let printed = project.run(&format!("{test} {driver}"), 1);

        assert_contains(&printed, "exited with status 101");
        assert_contains(&printed, "custom_nodes.rs:");
        assert_contains(&printed, "request 3 is too many");
        assert!(!printed.contains("bug in Swelkie"), "{printed}");
    }
}

#[test]
fn lab_reports_a_panic_at_the_strategys_call() {
    let project = Project::new();
    let experiment = EXPERIMENT.replace("relay", "off-by-one");
    fs::write(project.path().join("ring.toml"), experiment).unwrap();

    let printed = project.run("lab ring.toml", 1);
    assert_contains(
        &printed,
        "`off-by-one` panicked at harness/cli/tests/nodes/custom_nodes.rs:",
    );
    assert_contains(
        &printed,
        "cannot send to Peer(5): the peers of this cluster are 0..5",
    );
}

#[test]
#[ignore = "slow"]
fn lab_reuses_only_results_of_the_same_build() {
    let mut project = Project::new();
    fs::write(project.path().join("ring.toml"), EXPERIMENT).unwrap();
    let results = project.path().join("store/lab/ring/cells.jsonl");

    project.run("lab ring.toml", 0);
    project.run("lab ring.toml", 0);
    assert_eq!(fs::read_to_string(&results).unwrap().lines().count(), 1);

    // A child process writes the copy. If this one did, a concurrent test could inherit the
    // descriptor, and executing the copy would fail with ETXTBSY.
    let rebuilt = project.path().join("rebuilt");
    let copied = plain_command(Path::new("sh"))
        .args(["-c", r#"cp "$0" "$1" && echo edited >> "$1""#])
        .args([&project.program, &rebuilt])
        .status();
    assert!(copied.unwrap().success());

    project.program = rebuilt;
    project.run("lab ring.toml", 0);
    assert_eq!(fs::read_to_string(&results).unwrap().lines().count(), 2);
}

#[test]
fn names_work_in_lists_suites_and_comparisons() {
    let project = Project::new();
    assert_contains(
        &project.run("list strategies", 0),
        "# custom\nrelay  [broadcast, g-set]\n",
    );
    assert_contains(&project.run("list nodes", 0), "\nfragile\n");
    assert_contains(
        &project.run("test --builtin rely", 254),
        "did you mean `relay`?",
    );

    let suite = "[[test]]\nname = 'ring'\nworkload = 'broadcast'\nbuiltin = 'relay'\n";
    fs::write(project.path().join("suite.toml"), suite).unwrap();
    project.run("suite suite.toml --sim --seed 1 --time-limit 2", 0);

    let compare = "compare --builtin relay --builtin flood --seed 1 --time-limit 1 --node-count 3";
    assert_contains(&project.run(compare, 0), "relay");
}

#[test]
fn taken_name_is_a_usage_error() {
    let output = plain_command(&example("custom_nodes"))
        .env("EXTRA_NODE", "flood")
        .arg("--help")
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(254));
    assert_contains(
        &text(&output.stderr),
        "cannot register `flood`: a built-in node has this name",
    );
}

/// Returns a harness that knows `relay` by name. Its processes run the program's own `relay`.
fn harness() -> Harness {
    Harness::new(Registry::new().strategy::<Flood>("relay").unwrap())
}

#[test]
#[ignore = "slow"]
fn library_hunts_a_registered_node() {
    let store = tempfile::tempdir().unwrap();
    let spec = RunSpec::builder("broadcast")
        .builtin("relay")
        .node_count(3)
        .time_limit(Duration::from_secs(2))
        .nemesis([FaultKind::Partition])
        .store(store.path())
        .build();
    let options = HuntOptions {
        harness: harness(),
        stress: Stress {
            count: Some(3),
            duration: None,
        },
        ..HuntOptions::default()
    };

    let report = search::hunt(&spec, options).unwrap();
    assert_eq!(report.findings[0].cause(), "lost/not-retried");
}

#[test]
fn library_needs_a_program_for_live_runs() {
    let spec = RunSpec::builder("broadcast")
        .builtin("relay")
        .node_count(2)
        .rate(20.0)
        .time_limit(Duration::from_secs(1))
        .no_store()
        .build();
    let mut harness = harness();
    assert!(matches!(
        harness.run(&spec),
        Err(RunError::Usage(UsageError::NoNodeProgram("relay")))
    ));

    harness.node_program = Some(example("custom_nodes"));
    harness.run(&spec).unwrap().assert_valid();
}

#[test]
fn new_strategy_depends_on_the_given_source() {
    let project = Project::new();
    project.run(
        "new git --strategy --source https://example.com/swelkie.git",
        0,
    );
    let manifest = fs::read_to_string(project.path().join("git/Cargo.toml")).unwrap();
    assert_contains(
        &manifest,
        r#"swelkie-cli = { git = "https://example.com/swelkie.git" }"#,
    );

    let printed = project.run("new missing --strategy --source nowhere", 254);
    assert_contains(&printed, "cannot find the source of Swelkie");
    assert!(!project.path().join("missing").exists());
}
