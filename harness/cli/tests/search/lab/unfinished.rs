//! Experiments that have only a part of their results, and files that the lab must not replace.

use std::fs;
use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process};

use super::{results, wait_for_cell};
use crate::common::project::Project;
use crate::common::{command, text};

/// An experiment whose first strategy is unreliable, and whose second is reliable.
const TWO: &str = r#"
conclusion = "Flooding wins."
trials = 20
cells = [{ strategy = "sample:fanout=1", nodes = 9 }, { strategy = "flood", nodes = 9 }]
"#;

/// An experiment whose second cell takes hours.
const ENDLESS: &str = r#"
conclusion = "Flooding wins."
trials = 5000
cells = [{ strategy = "flood", nodes = 2 }, { strategy = "flood", nodes = 300, broadcasts = 100 }]
"#;

/// Interrupts [`ENDLESS`] after its first cell. Returns stdout.
fn interrupt(project: &Project, seed: &str) -> String {
    project.write("idea.toml", ENDLESS);
    let cells = project.path("store/lab/idea/cells.jsonl");
    let before = fs::read(&cells).unwrap_or_default();

    let mut lab = command(
        project.root(),
        &["lab", "idea.toml", "-j", "1", "--seed", seed],
    );
    let mut child = lab
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    wait_for_cell(&cells, &before, &mut child);
    kill_process(Pid::from_child(&child), Signal::INT).unwrap();

    let output = child.wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(130), "{output:?}");
    text(&output.stdout)
}

#[track_caller]
fn assert_no_conclusion(text: &str) {
    for claim in ["Flooding wins", "No strategy", "All nodes were reached"] {
        assert!(!text.contains(claim), "{text}");
    }
    assert!(text.contains("conclusion"), "{text}");
}

#[test]
#[ignore = "slow"]
fn interrupted_experiment_concludes_nothing_and_replaces_only_unfinished_files() {
    let project = Project::new();
    let directory = project.path("store/lab/idea");

    let mut pages = Vec::new();
    for seed in ["1", "2"] {
        assert_no_conclusion(&interrupt(&project, seed));
        pages.push(project.read("store/lab/idea/report.html"));
        assert!(directory.join("unfinished").exists());
    }
    assert_no_conclusion(&pages[0]);
    assert_ne!(pages[0], pages[1]);

    project.write("idea.toml", TWO);
    assert!(
        project
            .run("lab idea.toml")
            .stdout
            .contains("Flooding wins")
    );
    assert!(!directory.join("unfinished").exists());
    let [_, finished @ ..] = results(&directory);

    let stdout = interrupt(&project, "3");
    assert_no_conclusion(&stdout);
    assert!(!stdout.contains("Charts and details"), "{stdout}");
    assert!(results(&directory)[1..] == finished);
    assert!(!directory.join("unfinished").exists());
}

#[test]
fn single_shard_concludes_nothing_and_replaces_no_finished_files() {
    let project = Project::new();
    project.write("idea.toml", TWO);
    project.run("lab idea.toml");
    let finished = results(&project.path("store/lab/idea"));

    assert_no_conclusion(&project.run("lab idea.toml --shard 1/2").stdout);
    assert_no_conclusion(&project.read("store/lab/idea/shard-1-of-2/report.html"));

    let merged = project.run("merge");
    assert_eq!(merged.status, 2, "{merged}");
    assert_no_conclusion(&merged.stdout);
    assert_eq!(project.run("merge --json").status, 2);
    assert!(results(&project.path("store/lab/idea")) == finished);
}

#[test]
fn files_of_the_user_are_refused_before_the_work_starts() {
    for name in [
        "report.html",
        "page.json",
        "metrics.csv",
        "thresholds.csv",
        "unfinished",
        "cells.jsonl",
    ] {
        let project = Project::new();
        project.write("idea.toml", TWO);
        let path = format!("idea/{name}");
        project.write(&path, "mine\n");

        let run = project.run("lab idea.toml --out . --from-scratch");
        assert!(run.status == 254 && run.stderr.contains(&path), "{run}");
        assert_eq!(project.read(&path), "mine\n");
        assert_eq!(fs::read_dir(project.path("idea")).unwrap().count(), 1);
    }
}

#[test]
fn label_is_not_a_formula_in_csv() {
    let project = Project::new();
    project.write(
        "=A1.toml",
        "[[fault]]\nkind = 'pause'\ntargets = 'n1'\nat = '0s'\nfor = '1ms'",
    );
    project.write(
        "idea.toml",
        "trials = 5\ndefaults = { strategy = 'flood', nodes = 3, faults = ['none', '=A1.toml'] }",
    );
    let run = project.run("lab idea.toml");
    assert_eq!(run.status, 0, "{run}");

    let csv = project.read("store/lab/idea/metrics.csv");
    assert!(csv.contains("'=A1") && !csv.contains(",=A1"), "{csv}");
}
