//! What earlier releases have stored, which must open whole in every later one.
//!
//! The script `releases/record` has made the directories beside it. If a test here fails, change the
//! code that reads the files, and never the files.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};
use swelkie::replay::{ChangedInput, changed_rules};
use swelkie_store::archive::{self, Archive};

use crate::common::project::Project;

/// Returns a copy of each project that was recorded whole. Later recordings have only new formats.
pub(super) fn projects() -> Vec<Project> {
    projects_with("ci.toml")
}

/// Returns a copy of each recorded project that has the file or directory `path`.
fn projects_with(path: &str) -> Vec<Project> {
    let releases = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/releases");
    let mut projects = Vec::new();
    for release in entries(&releases) {
        if !release.join(path).exists() {
            continue;
        }
        let project = Project::new();
        let mut copy = Command::new("cp");
        copy.arg("-RP").arg(release.join(".")).arg(project.root());
        assert!(copy.status().unwrap().success());
        projects.push(project);
    }
    assert!(!projects.is_empty());
    projects
}

fn entries(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).unwrap();
    entries.map(|entry| entry.unwrap().path()).collect()
}

/// Returns the name and the stored results of each run.
pub(super) fn runs(project: &Project) -> Vec<(String, Value)> {
    let names = archive::names(&project.path("store")).unwrap();
    assert!(names.len() >= 8, "{names:?}");
    let with_results = |name| {
        let results = read_json(project, &format!("store/{name}/results.json"));
        (name, results)
    };
    names.into_iter().map(with_results).collect()
}

/// Like [`runs`], without the runs of which only the results were kept.
fn runs_with_records(project: &Project) -> Vec<(String, Value)> {
    let mut runs = runs(project);
    runs.retain(|(_, stored)| stored["run"]["records_discarded"] != true);
    runs
}

fn read_json(project: &Project, path: &str) -> Value {
    serde_json::from_str(&project.read(path)).unwrap()
}

/// Asserts that `new` has everything that `old` has. It may have further keys.
#[track_caller]
fn assert_includes(new: &Value, old: &Value, path: &str) {
    match old {
        Value::Object(fields) => {
            for (key, value) in fields {
                assert_includes(&new[key], value, &format!("{path}.{key}"));
            }
        }
        Value::Array(items) => {
            assert_eq!(new.as_array().map(Vec::len), Some(items.len()), "{path}");
            for (index, item) in items.iter().enumerate() {
                assert_includes(&new[index], item, &format!("{path}[{index}]"));
            }
        }
        // Parsing may change the last digit of a fraction, and a mean time is in whole nanoseconds.
        Value::Number(number) if number.is_f64() => {
            let expected = number.as_f64().unwrap();
            let is_close = |found: f64| (found - expected).abs() <= expected.abs() * 1e-7;
            assert!(new.as_f64().is_some_and(is_close), "{path}: {new} != {old}");
        }
        _ => assert_eq!(new, old, "{path}"),
    }
}

#[test]
fn results_of_runs_lose_nothing() {
    for project in projects() {
        for (name, mut stored) in runs(&project) {
            let report = Archive::open(&project.path("store").join(&name))
                .unwrap()
                .report;
            let read = serde_json::from_str(&report.to_json().unwrap()).unwrap();

            // The run has moved since.
            stored["run"]
                .as_object_mut()
                .unwrap()
                .retain(|key, _| key != "directory" && key != "report");
            assert_includes(&read, &stored, &name);
        }
    }
}

#[test]
fn show_has_the_verdict_and_every_record() {
    for project in projects() {
        let list = project.run("show --list");
        for (name, stored) in runs_with_records(&project) {
            assert!(list.stdout.contains(&name), "{name}: {list}");

            let summary = project.run(&format!("show {name}"));
            let validity = stored["validity"].as_str().unwrap();
            assert!(
                summary.stdout.to_lowercase().starts_with(validity),
                "{summary}"
            );

            let timeline = project.run(&format!("show {name} --timeline --all --json"));
            assert_eq!(timeline.stderr, "", "{name}");
            let timeline = timeline.json();
            let shown = |kind| {
                let events = timeline.as_array().unwrap().iter();
                events.filter(|event| event["event"] == kind).count()
            };
            let journal = project.read(&format!("store/{name}/messages.jsonl"));
            let sent = journal.matches(r#""event":"send""#).count();
            assert_eq!(shown("message"), sent, "{name}: {timeline}");
            let events = project.read(&format!("store/{name}/events.jsonl"));
            let logged = events.matches(r#""event":"log""#).count();
            assert_eq!(shown("log"), logged, "{name}: {timeline}");
        }
    }
}

#[test]
fn report_omits_nothing() {
    for project in projects() {
        for (name, _) in runs_with_records(&project) {
            let run = project.run(&format!("report {name}"));
            assert_eq!((run.status, &*run.stderr), (0, ""), "{name}");

            let journal = project.read(&format!("store/{name}/messages.jsonl"));
            let sent = journal.matches(r#""event":"send""#).count();
            assert!(run.stdout.contains(&format!(" {sent} messages")), "{run}");
        }

        for directory in ["store/suite/ci-1", "store/lab/cells"] {
            let page = project.run(&format!("report {directory}"));
            assert_eq!(page.stdout, format!("{directory}/report.html\n"), "{page}");
        }
    }
}

#[test]
fn show_prints_a_stored_comparison_again() {
    for project in projects_with("store/suite/compare-1") {
        let printed = project.read("store/suite/compare-1/printed.txt");
        let (_heading, output) = printed.split_once('\n').unwrap();
        assert_eq!(project.run("show store/suite/compare-1").stdout, output);
    }
}

#[test]
fn files_beside_a_page_still_open() {
    for project in projects_with("store/suite/compare-1/runs.txt") {
        assert_eq!(
            project.run("show suite/compare-1 --json").json(),
            read_json(&project, "store/suite/compare-1/output.json")
        );

        let list = project.run("show --list").stdout;
        assert!(list.contains("suite/compare-1"), "{list}");
        assert!(!list.contains("broadcast/"), "{list}");

        // The page has no time of its own, so it takes that of its first run.
        let runs = project.read("store/suite/compare-1/runs.txt");
        let first = read_json(
            &project,
            &format!("store/{}/results.json", runs.lines().min().unwrap()),
        );
        let started = first["run"]["started"].as_str().unwrap();
        assert!(
            list.contains(&started.replace('T', " ").replace('Z', "")),
            "{list}"
        );
    }
}

#[test]
fn shards_merge_as_they_did() {
    for project in projects_with("shards") {
        // No recording has every kind of shard.
        let kinds = ["suite", "hunt", "lab", "cost", "compare", "tuning", "sweep"].into_iter();
        for kind in kinds.filter(|kind| project.path("shards").join(kind).exists()) {
            let merged = project.run(&format!("merge shards/{kind} --store merged --json"));
            let mut expected = read_json(&project, &format!("merged-{kind}.json"));
            // This names the release that has merged the shards.
            expected.as_object_mut().unwrap().remove("run");
            // Shards that have left out a suite's other tests are incomplete.
            if kind == "tuning" {
                expected["exit_status"] = 2.into();
            }
            if matches!(kind, "tuning" | "sweep") {
                assert!(!merged.stdout.contains("winner"), "{merged}");
            }
            // A merge copies the finding of a hunt, and names the copies.
            if let Some(finding) = expected.pointer_mut("/findings/0") {
                for (field, file) in [
                    ("/regression_test", ""),
                    ("/run/directory", "/results.json"),
                ] {
                    let path = finding.pointer_mut(field).unwrap();
                    let original = path.as_str().unwrap();
                    let copy = original.replace("shards/hunt/", "merged/");
                    assert_eq!(
                        project.read(&format!("{copy}{file}")),
                        project.read(&format!("{original}{file}"))
                    );
                    *path = copy.into();
                }

                finding.as_object_mut().unwrap().remove("command");
                let command = &merged.json()["findings"][0]["command"];
                let repeated = project.run_printed(command.as_str().unwrap());
                assert!(
                    repeated.stdout.starts_with("INVALID: mismatch"),
                    "{repeated}"
                );
            }
            assert_includes(&merged.json(), &expected, kind);

            if kind == "lab" {
                assert_eq!(
                    project.read("merged/lab/cells/cells.jsonl").lines().count(),
                    project.read("store/lab/cells/cells.jsonl").lines().count()
                );
            }
        }
    }
}

#[test]
fn baselines_still_judge_a_node() {
    for project in projects_with("baseline.json") {
        // The stable latency has had another upper end since version 2 of the metrics, so that limit
        // needs a new baseline if the stored one is older.
        let command = "suite cost.toml --no-store --baseline baseline.json";
        let is_outdated = !project
            .read("baseline.json")
            .contains(r#""metrics_version": 2"#);
        let run = project.run(command);
        assert_eq!(run.status, if is_outdated { 2 } else { 0 }, "{run}");
        assert_eq!(run.stdout.contains("--save-baseline"), is_outdated, "{run}");

        let suite = project.read("cost.toml");
        let limit = r#""broadcast.stable-latency.max <= baseline + 100ms","#;
        project.write("cost.toml", &suite.replace(limit, ""));
        let recovery = if is_outdated {
            "--recovery-frequent"
        } else {
            ""
        };
        let command = &format!("{command} {recovery}");
        let unchanged = project.run(command);
        assert_eq!(unchanged.status, 0, "{unchanged}");

        let costly = project.run(&format!("{command} --builtin flood-retry:retry=20ms"));
        assert_eq!(costly.status, 1, "{costly}");
    }
}

#[test]
fn saved_baselines_still_judge_a_node() {
    for project in projects_with("saved.json") {
        let command = "suite spread.toml --no-store --baseline saved.json";
        let unchanged = project.run(command);
        assert_eq!(unchanged.status, 0, "{unchanged}");

        for node in ["flood-retry:retry=20ms", "g-set"] {
            let worse = project.run(&format!("{command} --builtin {node}"));
            assert_eq!(worse.status, 1, "{worse}");
        }
    }
}

#[test]
fn replay_is_identical_or_names_the_rule_that_has_changed() {
    let mut explained = 0;
    for project in projects() {
        for (name, stored) in runs_with_records(&project) {
            let spec = &stored["spec"];
            if spec["sim"] != true || spec["builtin"].is_null() {
                continue;
            }

            let replay = project.run(&format!("replay {name}"));
            let may_differ = spec["maelstrom-timing"] == true || !spec["assert"].is_null();
            let is_explained = replay
                .stdout
                .contains("an earlier Swelkie made the stored run");
            assert!(
                replay.status == 0 || (may_differ && is_explained),
                "{name}: {replay}"
            );
            explained += usize::from(is_explained);
        }
    }
    assert!(explained > 0);
}

#[test]
fn run_with_a_limit_on_the_recovery_opens_with_a_range_and_a_changed_rule() {
    let mut checked = 0;
    for project in projects() {
        for (name, stored) in runs(&project) {
            let has_ranges = !stored["metrics_version"].is_null();
            if has_ranges || stored["spec"]["assert"] != json!(["time.recovery < 5s"]) {
                continue;
            }
            let report = Archive::open(&project.path("store").join(&name))
                .unwrap()
                .report;
            assert_eq!(changed_rules(&report), [ChangedInput::RecoveryReads]);
            let recovery = report.metrics.get("time.recovery").unwrap();
            assert_eq!(recovery.to_string(), "at most 155 ms");

            // That figure had another definition, so it cannot be the basis of a limit.
            let relative = project.run(
                "test -w broadcast --builtin flood-retry --sim --loss 50% --node-count 2 \
                 --time-limit 1 --rate 5 --recovery 1 --no-store --baseline run-baseline.json \
                 --assert time.recovery<=baseline",
            );
            assert_eq!(relative.status, 2, "{relative}");
            assert!(relative.stdout.contains("the figure: time.recovery"));
            checked += 1;
        }
    }
    assert!(checked > 0);
}

#[test]
fn regression_tests_still_find_their_bugs() {
    for project in projects() {
        let shrunk = runs(&project)
            .into_iter()
            .map(|(name, _)| format!("store/{name}/regression.toml"));
        let of_shrink = shrunk
            .into_iter()
            .find(|path| project.path(path).exists())
            .unwrap();
        let of_hunt = "shards/hunt/hunt/7-1/1-mismatch.toml";

        for (file, anomaly) in [(&*of_shrink, "lost"), (of_hunt, "mismatch")] {
            let run = project.run(&format!("suite {file} --no-store --json"));
            assert_eq!(run.status, 1, "{run}");
            assert_eq!(
                run.json()["tests"][0]["anomalies"][0]["kind"],
                anomaly,
                "{run}"
            );
        }
    }
}

#[test]
fn earlier_outputs_can_be_replaced() {
    for project in projects() {
        for (command, status) in [
            ("suite ci.toml --no-store --junit junit.xml", 1),
            (
                "compare --builtin hub --node-count 2 --time-limit 1 --no-store --csv compare.csv",
                0,
            ),
            ("report store/latest --out store/suite/ci-1/report.html", 0),
            ("lab cells.toml --shard 1/2 --out shards/lab", 0),
        ] {
            let run = project.run(command);
            assert_eq!(run.status, status, "{command}: {run}");
        }
    }
}

#[test]
fn lab_reuses_its_results() {
    for project in projects() {
        for (name, raw, table) in [
            ("cells", "cells.jsonl", "metrics.csv"),
            ("search", "thresholds.jsonl", "thresholds.csv"),
        ] {
            let read = |file| project.read(&format!("store/lab/{name}/{file}"));
            let before = [read(raw), read(table)];

            let run = project.run(&format!("lab {name}.toml -q"));
            assert_eq!((run.status, &*run.stderr), (0, ""));
            assert_eq!([read(raw), read(table)], before);
        }
    }
}

#[test]
fn lab_keeps_results_that_it_cannot_reuse() {
    let project = projects().remove(0);
    let read = |file| project.read(&format!("store/lab/cells/{file}"));
    let current = format!(r#"{{"version":{},"#, swelkie_lab::result::VERSION);
    let outdated = read("cells.jsonl").replace(&current, r#"{"version":15,"#);
    project.write("store/lab/cells/cells.jsonl", &outdated);
    let derived = [read("report.html"), read("metrics.csv")];

    let run = project.run("lab cells.toml -q --seed 9");
    assert_eq!(run.status, 0, "{run}");
    assert_eq!(run.stderr.lines().count(), 1, "{run}");
    assert!(run.stderr.contains("kept but not reused"), "{run}");

    let cells = read("cells.jsonl");
    assert_eq!(cells.strip_prefix(&outdated).unwrap().lines().count(), 2);
    assert_eq!([read("report-v15.html"), read("metrics-v15.csv")], derived);
    assert_ne!(read("metrics.csv"), derived[1]);

    // There is nothing to say once the experiment has current results.
    assert_eq!(project.run("lab cells.toml -q --seed 9").stderr, "");
}
