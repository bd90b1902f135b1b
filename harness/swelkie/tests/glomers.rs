//! The challenges of Gossip Glomers, as they come with the program.

use std::path::Path;

use crate::common::{nodes_directory, swelkie, text};

/// The command lines that the challenges give, without node program, and built-in nodes that
/// answer their workloads.
const CHALLENGES: [(&str, &str, &str); 15] = [
    ("1", "echo", "echo --node-count 1 --time-limit 10"),
    (
        "2",
        "unique-ids",
        "unique-ids --time-limit 30 --rate 1000 --node-count 3 --availability total --nemesis partition",
    ),
    (
        "3a",
        "flood",
        "broadcast --node-count 1 --time-limit 20 --rate 10",
    ),
    (
        "3b",
        "flood",
        "broadcast --node-count 5 --time-limit 20 --rate 10",
    ),
    (
        "3c",
        "flood",
        "broadcast --node-count 5 --time-limit 20 --rate 10 --nemesis partition",
    ),
    (
        "3d",
        "flood",
        "broadcast --node-count 25 --time-limit 20 --rate 100 --latency 100",
    ),
    (
        "3e",
        "flood",
        "broadcast --node-count 25 --time-limit 20 --rate 100 --latency 100",
    ),
    (
        "4",
        "g-counter",
        "g-counter --node-count 3 --rate 100 --time-limit 20 --nemesis partition",
    ),
    (
        "5a",
        "kafka",
        "kafka --node-count 1 --concurrency 2n --time-limit 20 --rate 1000",
    ),
    (
        "5b",
        "kafka",
        "kafka --node-count 2 --concurrency 2n --time-limit 20 --rate 1000",
    ),
    (
        "5c",
        "kafka",
        "kafka --node-count 2 --concurrency 2n --time-limit 20 --rate 1000",
    ),
    (
        "6a",
        "txn",
        "txn-rw-register --node-count 1 --time-limit 20 --rate 1000 --concurrency 2n --consistency-models read-uncommitted --availability total",
    ),
    (
        "6b read",
        "txn",
        "txn-rw-register --node-count 2 --concurrency 2n --time-limit 20 --rate 1000 --consistency-models read-uncommitted",
    ),
    (
        "6b under",
        "txn",
        "txn-rw-register --node-count 2 --concurrency 2n --time-limit 20 --rate 1000 --consistency-models read-uncommitted --availability total --nemesis partition",
    ),
    (
        "6c",
        "txn",
        "txn-rw-register --node-count 2 --concurrency 2n --time-limit 20 --rate 1000 --consistency-models read-committed --availability total --nemesis partition",
    ),
];

/// What `swelkie …` prints in a directory where nothing is.
fn printed(arguments: &str) -> String {
    let output = swelkie(Path::new("/"), &arguments.split('|').collect::<Vec<_>>());
    text(&output.stdout) + &text(&output.stderr)
}

#[test]
fn every_rung_is_the_command_line_of_its_challenge() {
    for (rung, node, command) in CHALLENGES {
        let suite = printed(&format!(
            "suite|glomers/{rung}|--builtin|{node}|--seed|7|--dry-run"
        ));
        let command = command.replace(' ', "|");
        let test = printed(&format!(
            "test|-w|{command}|--builtin|{node}|--seed|7|--dry-run"
        ));
        let (title, plan) = suite.split_once('\n').expect(&suite);
        assert!(title.ends_with(": expected valid, seeds 7"), "{suite}");
        let plan: Vec<&str> = plan.lines().map(str::trim).collect();
        let test: Vec<&str> = test.lines().map(str::trim).collect();
        assert!(test.len() > 5, "{test:?}");
        assert_eq!(plan[..test.len()], test[..], "{rung}");
    }
}

#[test]
fn a_name_that_no_suite_has_is_answered_with_those_there_are() {
    for (suite, expected) in [
        (
            "glomers/7",
            "no test name starts with `7`; the tests are:\n  1 echo\n  2 unique ids\n",
        ),
        ("glomer/3d", "did you mean `glomers`?"),
        (
            "ci.toml",
            "or one that comes with Swelkie: glomers, hunt, scoreboard",
        ),
    ] {
        let shown = printed(&format!("suite|{suite}|--builtin|flood"));
        assert!(shown.contains(expected), "{shown}");
    }
}

#[test]
fn what_maelstrom_would_refuse_is_told_of_runs_that_pass() {
    let directory = tempfile::tempdir().unwrap();
    let node = nodes_directory().join("bad.py");
    let node = node.to_str().unwrap();
    for (mistake, refused) in [("text", true), ("none", false)] {
        let arguments = ["suite", "glomers/1", "--sim", "--bin", node, "--", mistake];
        let shown = text(&swelkie(directory.path(), &arguments).stdout);
        assert!(shown.starts_with("Passed"), "{shown}");
        let told = shown.contains("\nMaelstrom would refuse 1 echo: not-json\n");
        assert_eq!(told, refused, "{shown}");
    }
}

#[test]
fn where_races_matter_virtual_time_looks_for_them() {
    let directory = tempfile::tempdir().unwrap();
    // A node that fails at once shows how it was tested.
    for (mode, explored) in [("--sim", true), ("--quiet", false)] {
        let arguments = ["suite", "glomers/6c", "--no-store", mode, "--bin", "false"];
        let shown = text(&swelkie(directory.path(), &arguments).stdout);
        assert!(shown.contains("crashed"), "{shown}");
        assert_eq!(shown.contains(" --explore "), explored, "{shown}");
    }
}
