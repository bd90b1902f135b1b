//! Stored runs that come from someone else, and may name any program.

use std::fs;

use serde_json::{Value, json};

use crate::common::project::Project;
use crate::common::quote;

const TEST: &str = "test -w echo --node-count 1 --time-limit 0.3 --rate 30 --seed 1 --no-report";

/// Moves the store to `downloaded`, and edits the results of its latest run.
fn download(project: &Project, edit: impl FnOnce(&mut Value)) {
    fs::rename(project.path("store"), project.path("downloaded")).unwrap();
    let path = "downloaded/latest/results.json";
    let mut results: Value = serde_json::from_str(&project.read(path)).unwrap();
    edit(&mut results);
    project.write(path, &results.to_string());
}

#[test]
fn failed_run_is_found_in_the_stores_inside_an_artifact() {
    let test = "test -w echo --sim --node-count 1 --time-limit 1 --rate 30 --no-report";
    for (failing, passing) in [
        ("swelkie-store", "swelkie-store"),
        (
            "shards/shard-2/swelkie-store",
            "shards/shard-1/swelkie-store",
        ),
    ] {
        let project = Project::new();
        for (store, node, status) in [(failing, "broken-echo-garbles", 1), (passing, "echo", 0)] {
            let store = format!("artifact/{store}");
            let run = project.run(&format!("{test} --seed 1 --builtin {node} --store {store}"));
            assert_eq!(run.status, status, "{run}");

            // An artifact has no links.
            for link in ["latest", "echo/latest"] {
                fs::remove_file(project.path(&format!("{store}/{link}"))).unwrap();
            }
        }

        let shown = project.run("show --store artifact");
        assert!(shown.stdout.starts_with("INVALID"), "{shown}");
        let replayed = project.run("replay --store artifact");
        assert!(replayed.stdout.contains("Identical"), "{replayed}");

        let listed = project
            .run("show --list --workload echo --json --store artifact")
            .json();
        assert_eq!(listed.as_array().unwrap().len(), 2, "{listed}");
        for run in listed.as_array().unwrap() {
            let name = run["name"].as_str().unwrap();
            let shown = project.run(&format!("show {name} --store artifact"));
            assert!(shown.stdout.contains("reproduce"), "{shown}");
        }
    }
}

#[test]
fn only_replay_and_shrink_execute_a_stored_run_and_both_name_its_commands() {
    let project = Project::new();
    let marker = project.path("marker");
    project.write_script("node", "exit 1");
    project.write_script("wrapper", &format!("touch {}", quote(&marker)));
    assert_eq!(project.run(&format!("{TEST} --bin ./node")).status, 1);
    download(&project, |results| {
        let spec = &mut results["spec"];
        spec["wrap"] = json!("./wrapper --quiet");
        spec["checker"] = json!("./wrapper");
        spec["env"] = json!(["MODE=a\u{1b}[2K", "PATH"]);
    });

    for command in [
        "show --all --store downloaded",
        "show --timeline --store downloaded",
        "report --store downloaded",
        "replay --node n0 --print --store downloaded",
        "check -w echo downloaded/latest/history.jsonl",
    ] {
        let run = project.run(command);
        assert!(!marker.exists(), "{command}: {run}");
    }

    for (command, starts_checker) in [("replay --node n0", false), ("shrink --budget 0.1", true)] {
        let run = project.run(&format!("{command} --store downloaded"));
        assert!(run.stderr.contains("/wrapper --quiet /"), "{run}");
        assert_eq!(run.stderr.contains("/wrapper\n"), starts_checker, "{run}");
        // The value of a variable that is passed on may be a secret.
        assert!(run.stderr.contains("MODE=$'a\\x1b[2K' PATH\n"), "{run}");
    }
    assert!(marker.exists());
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn recorded_variables_are_named_and_reproduced() {
    let project = Project::new();
    project.write_script("node", "exit 1");
    assert_eq!(project.run(&format!("{TEST} --bin ./node --sim")).status, 1);
    assert!(!project.run("replay").stderr.contains("variables"));
    assert!(!project.run("show").fact("reproduce").contains("--env"));

    download(&project, |results| {
        results["run"]["inputs"]["variables"]["RUBYOPT"] = json!("-rtheirs");
    });
    let replay = project.run("replay --store downloaded");
    assert!(replay.stderr.contains(" RUBYOPT=-rtheirs\n"), "{replay}");
    for command in ["show", "shrink"] {
        let run = project.run(&format!("{command} --store downloaded"));
        let reproduce = run.fact("reproduce");
        assert!(reproduce.contains("--env RUBYOPT=-rtheirs"), "{run}");
    }
}

#[test]
fn artifact_of_a_failed_gate_stands_for_the_worst_run() {
    let project = Project::new();
    project.write(
        "gate.toml",
        r#"
        defaults = { workload = "broadcast", sim = true, node-count = 2, time-limit = "1s" }
        test = [
            { name = "cost", seeds = 3, assert = ["net.servers.msgs-per-op <= baseline"] },
            { name = "bug", builtin = "broken-never-gossip", expect = "invalid" },
        ]
        "#,
    );
    let suite = project.read("gate.toml");
    let with_node = |node| suite.replace("seeds = 3", &format!("seeds = 3, builtin = '{node}'"));
    project.write("gate.toml", &with_node("flood"));
    project.run("suite gate.toml --seed 1 --no-store --save-baseline old.json");
    project.write("gate.toml", &with_node("flood-retry"));
    let gate = project.run("suite gate.toml --no-report --baseline old.json");
    assert_eq!(gate.status, 1, "{gate}");

    let linked = project.run("show --json").json();
    assert!(linked["baseline"].is_object(), "{linked}");
    for link in ["store/latest", "store/broadcast/latest"] {
        fs::remove_file(project.path(link)).unwrap();
    }
    assert_eq!(project.run("show --json").json()["spec"], linked["spec"]);
    assert!(project.run("replay").stdout.contains("Identical"));
}

#[test]
fn artifact_with_several_failures_stands_for_the_run_that_its_link_named() {
    let project = Project::new();
    let test = "test -w echo --builtin broken-echo-garbles --sim --rate 50 --no-report";
    for (flags, seed) in [("--seed 1 --stress-count 3", 1), ("--seed 7", 7)] {
        project.run(&format!("{test} {flags}"));
        fs::remove_file(project.path("store/latest")).unwrap();
        assert_eq!(project.run("show --json").json()["spec"]["seed"], seed);
    }
}
