//! Tests of `swelkie merge` with suites, sweeps, comparisons and hunts.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use crate::common::project::Project;
use crate::common::{command, quote, redact, split_words};

const SUITE: &str = r#"
[defaults]
workload = "broadcast"
builtin = "flood"
sim = true
time-limit = "2s"
node-count = 3

[[test]]
name = "fault-free"
seeds = [9, 3, 5]

[[test]]
name = "partition"
seeds = 2
faults = { fault = [{ kind = "partition", targets = "n0", at = "0s", for = "2s" }] }
"#;

const SWEEP: &str = "test -w echo --builtin echo --sim --time-limit 1 --seed 1 --stress-count 4";

/// Runs `line` as each of `count` shards on machines of their own. Returns a project that has only
/// their stores, in `artifacts/1` and so on.
fn download_shards(line: &str, count: usize) -> Project {
    let merger = Project::new();
    fs::create_dir(merger.path("artifacts")).unwrap();
    for index in 1..=count {
        let machine = Project::new();
        machine.write("ci.toml", SUITE);
        let store = machine.path("results");
        machine.run(&format!(
            "{line} --shard {index}/{count} --store {}",
            quote(&store)
        ));
        fs::rename(store, merger.path(&format!("artifacts/{index}"))).unwrap();
    }
    merger
}

/// Removes the fields that depend on the machine, the store or the number of shards.
fn without_locations(mut value: Value) -> Value {
    match &mut value {
        Value::Object(fields) => {
            for name in ["run", "command", "suite", "regression_test"] {
                fields.remove(name);
            }
            for field in fields.values_mut() {
                *field = without_locations(field.take());
            }
        }
        Value::Array(items) => {
            for item in items {
                *item = without_locations(item.take());
            }
        }
        _ => {}
    }
    value
}

/// Returns the path of the record of a shard of the only command that ran in `store`.
fn record_path(store: &Path, shard: &str) -> PathBuf {
    let mut commands = fs::read_dir(store.join("shards")).unwrap();
    let command = commands.next().unwrap().unwrap();
    command.path().join(shard).join("shard.json")
}

#[test]
fn merged_results_equal_those_without_shards() {
    let compare =
        "compare --builtin flood --builtin hub --node-count 3 --time-limit 1 --rate 5 --seed 1";
    // The comparison has only two runs, so one of its shards is empty.
    for line in ["suite ci.toml --seed 1", SWEEP, compare] {
        let whole = Project::new();
        whole.write("ci.toml", SUITE);
        let expected = whole.run(&format!("{line} --json"));

        let merged = download_shards(line, 3).run("merge artifacts --json");
        assert_eq!(merged.status, expected.status, "{merged}");
        assert_eq!(
            without_locations(merged.json()),
            without_locations(expected.json()),
            "{line}"
        );
    }
}

#[test]
fn merged_failure_refers_to_the_downloaded_files() {
    let project = download_shards("suite ci.toml --seed 1", 2);
    let merged = project.run("merge artifacts --junit junit.xml");
    assert_eq!(merged.status, 1, "{merged}");
    insta::assert_snapshot!(redact(&merged.stdout));

    let copy = Path::new(merged.fact("report")).parent().unwrap();
    let replayed = project.run(&format!("replay {}", quote(copy)));
    assert!(replayed.stdout.starts_with("Identical"), "{replayed}");

    assert!(project.path(merged.fact("report")).is_file(), "{merged}");

    let junit = project.read("junit.xml");
    assert_eq!(junit.matches("<testcase").count(), 5, "{junit}");
    assert_eq!(junit.matches("<failure").count(), 2, "{junit}");

    let page = merged.fact("suite report");
    let html = project.read(page);
    assert!(html.contains("likely cause"), "{html}");
    let links: Vec<&str> = html
        .split("href=\"")
        .filter_map(|rest| rest.split('"').next())
        .filter(|url| url.ends_with("report.html"))
        .collect();
    assert_eq!(links.len(), 2, "{html}");
    for link in links {
        // `swelkie serve` finds only what is inside the store.
        let file = project
            .path(page)
            .with_file_name(link)
            .canonicalize()
            .unwrap();
        assert!(
            file.starts_with(project.path("store").canonicalize().unwrap()),
            "{link}"
        );
    }

    let again = project.run("merge artifacts");
    assert_eq!(again.fact("report"), merged.fact("report"));

    // The copy needs nothing from the shards, and neither do the commands in its files.
    fs::remove_dir_all(project.path("artifacts")).unwrap();
    assert_eq!(project.run_printed(merged.fact("reproduce")).status, 1);
    for file in ["report.html", "junit.xml"] {
        let text = project.read(copy.join(file).to_str().unwrap());
        assert!(text.contains("--faults store/inputs/"), "{file}");
        assert!(!text.contains("results/inputs/"), "{file}");
    }
}

#[test]
fn store_of_a_merge_may_be_the_current_directory() {
    let project = download_shards("suite ci.toml --seed 1", 1);
    let merged = project.run("merge artifacts --store .");
    assert_eq!(project.run_printed(merged.fact("reproduce")).status, 1);
}

#[test]
fn unconfirmed_failure_refers_to_the_downloaded_files() {
    let line = "hunt -w echo --builtin echo --node-count 1 --time-limit 1 --rate 5 --seed 1 \
                --stress-count 1";
    let project = download_shards(line, 1);
    project.write("artifacts/1/inputs/faults.toml", "");

    // Edit the record, because a real hunt leaves a failure unconfirmed only if its time runs out.
    let path = record_path(&project.path("artifacts/1"), "shard-1-of-1");
    let mut record: Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
    let faults = format!("{}/inputs/faults.toml", record["store"].as_str().unwrap());
    record["results"]["hunt"]["report"]["unconfirmed"]["lost"] = serde_json::json!({
        "spec": {"workload": "echo", "builtin": "echo", "sim": true, "faults": faults},
        "command": format!("swelkie test -w echo --builtin echo --sim --faults {faults}"),
    });
    fs::write(path, record.to_string()).unwrap();

    let merged = project.run("merge artifacts --json").json();
    let repeated = project.run_printed(merged["unconfirmed"]["lost"].as_str().unwrap());
    assert_eq!(repeated.status, 0, "{repeated}");
}

#[test]
#[ignore = "slow"]
fn equal_findings_are_combined() {
    let line = "hunt -w broadcast --builtin broken-never-gossip --node-count 2 --time-limit 1 \
                --rate 5 --nemesis pause --seed 1 --stress-count 2";
    let expected = Project::new().run(&format!("{line} --json")).json();

    let project = download_shards(line, 2);
    for index in [1, 2] {
        assert!(
            project
                .path(&format!(
                    "artifacts/{index}/hunt/1-1/1-lost-never-sent.toml"
                ))
                .is_file()
        );
    }
    let merged = project.run("merge artifacts --json");
    assert_eq!(merged.status, 1, "{merged}");

    let json = merged.json();

    // The commands of a finding need nothing from the shards.
    std::fs::remove_dir_all(project.path("artifacts")).unwrap();
    let finding = &json["findings"][0];
    let regression_test = finding["regression_test"].as_str().unwrap();
    assert_eq!(project.run(&format!("suite {regression_test}")).status, 1);
    assert_eq!(
        project
            .run_printed(finding["command"].as_str().unwrap())
            .status,
        1
    );
    assert!(project.path("store/hunt/1-1/hunt.html").is_file());
    assert_eq!(without_locations(json), without_locations(expected));
}

#[test]
fn named_kind_must_have_an_effect_in_some_shard() {
    let line = "hunt -w echo --builtin echo --time-limit 2 --rate 10 --seed 1";

    // Only one of the shards has the run with the pauses.
    let project = download_shards(&format!("{line} --nemesis pause --stress-count 1"), 2);
    let merged = project.run("merge artifacts");
    assert_eq!(merged.status, 0, "{merged}");

    let project = download_shards(&format!("{line} --nemesis pause,loss --stress-count 6"), 2);
    assert_incomplete(
        &project,
        "artifacts",
        "the nodes sent each other no messages",
    );
}

/// Asserts that merging `paths` is inconclusive in every output, with a problem that contains `text`.
#[track_caller]
fn assert_incomplete(project: &Project, paths: &str, text: &str) {
    let merged = project.run(&format!("merge {paths} --junit junit.xml"));
    assert_eq!(merged.status, 2, "{merged}");
    assert!(merged.stdout.starts_with("INCOMPLETE: "), "{merged}");
    assert!(merged.stdout.contains(text), "{merged}");

    let junit = project.read("junit.xml");
    assert!(junit.contains("<error") && junit.contains(text), "{junit}");

    let page = merged.stdout.split_whitespace().last().unwrap();
    assert!(project.read(page).contains(text));
}

#[test]
fn missing_shard_is_reported() {
    let hunt = "hunt -w echo --builtin echo --node-count 2 --time-limit 1 --rate 5 --seed 1 --stress-count 2";
    for line in [SWEEP, hunt] {
        let project = download_shards(line, 2);
        // Overlapping paths do not make duplicates.
        assert_eq!(project.run("merge artifacts artifacts/1").status, 0);
        assert_incomplete(&project, "artifacts/2", "shard 1/2 is missing");
    }
}

#[test]
fn duplicate_shard_is_reported() {
    let project = download_shards(SWEEP, 2);
    project.run(&format!("{SWEEP} --shard 2/2 --store artifacts/2"));
    assert_eq!(
        project.run("merge artifacts").status,
        0,
        "a rerun replaces its record"
    );

    project.run(&format!("{SWEEP} --shard 2/2 --store artifacts/retry"));
    assert_incomplete(&project, "artifacts", "shard 2/2 has a duplicate");
}

#[test]
fn shard_with_other_options_is_reported() {
    let project = download_shards(SWEEP, 3);
    project.run(&format!("{SWEEP} --shard 1/3 --seed 2 --store a"));
    assert_incomplete(&project, "a artifacts/2 artifacts/3", "is 2 instead of 1");

    project.run(&format!("{SWEEP} --shard 1/2 --store b"));
    assert_incomplete(
        &project,
        "artifacts b",
        "the number of shards is 2 instead of 3",
    );
}

#[test]
fn shard_with_another_program_is_reported() {
    let project = Project::new();
    let line = "test -w echo --bin ./node --node-count 1 --time-limit 200ms --rate 50 --seed 1 \
                --stress-count 2";
    project.write_node("node", "echo");
    project.run(&format!("{line} --shard 1/2"));
    project.write_node("node", "echo # rebuilt");
    project.run(&format!("{line} --shard 2/2"));
    assert_incomplete(&project, "store", "the digest of the program ./node");
}

#[test]
fn stopped_shard_is_reported() {
    for (signal, problem) in [
        (Signal::TERM, "was interrupted"),
        (Signal::KILL, "did not finish"),
    ] {
        let project = Project::new();
        let line = "test -w echo --builtin echo --sim --time-limit 1 --seed 1 --stress-duration 1h \
                    --jobs 1 --shard 1/1";
        let arguments = split_words(line);
        let mut child = command(project.root(), &arguments)
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();

        let mut lines = BufReader::new(child.stderr.take().unwrap())
            .lines()
            .map_while(Result::ok);
        assert!(lines.any(|line| line.starts_with("passed ")));
        kill_process(Pid::from_child(&child), signal).unwrap();
        lines.for_each(drop);
        child.wait().unwrap();

        assert_incomplete(&project, "store", &format!("shard 1/1 {problem}"));
    }
}

#[test]
fn damaged_record_is_reported() {
    let project = download_shards(SWEEP, 2);
    let path = record_path(&project.path("artifacts/2"), "shard-2-of-2");
    let record = fs::read_to_string(&path).unwrap();

    for damaged in [
        record[..record.len() / 2].to_owned(),
        record.replace(r#""shard":"2/2""#, r#""shard":"2/99999999999999""#),
        record.replace(r#""test":0"#, r#""test":7"#),
    ] {
        fs::write(&path, damaged).unwrap();
        assert_incomplete(&project, "artifacts", "cannot read the shard artifacts/2/");
    }
}

#[test]
fn merge_without_shards_is_an_error() {
    let project = Project::new();
    project.write("junit.xml", "<testsuites name='an earlier result'/>");
    let merged = project.run("merge . --junit junit.xml");
    assert_eq!(merged.status, 254, "{merged}");
    assert!(merged.stderr.contains("no shards found in ."), "{merged}");
    assert!(project.read("junit.xml").contains("<error"));
}
