//! The files that `swelkie test` writes when it is invoked as `maelstrom`.
//!
//! `exports/check.py` reads the same files with a third-party EDN parser.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;

use insta::assert_snapshot;
use serde_json::Value;
use tempfile::TempDir;

use crate::common::{binary, nodes_directory, plain_command, split_words, swelkie, text};

/// Runs `maelstrom test` in a new directory, and asserts its exit status.
fn maelstrom(flags: &str, status: i32) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    let alias = directory.path().join("maelstrom");
    symlink(binary(), alias).unwrap();
    symlink(nodes_directory(), directory.path().join("nodes")).unwrap();
    run_again(&directory, flags, status);
    directory
}

/// Runs `maelstrom test` in a directory that [`maelstrom`] has returned. Returns its stdout.
fn run_again(directory: &TempDir, flags: &str, status: i32) -> String {
    run_alias(
        directory,
        &format!("test --no-report --seed 1 {flags}"),
        status,
    )
}

/// Runs any command of `maelstrom` in a directory that [`maelstrom`] has returned. Returns its stdout.
fn run_alias(directory: &TempDir, arguments: &str, status: i32) -> String {
    let output = plain_command(&directory.path().join("maelstrom"))
        .args(split_words(arguments))
        .current_dir(directory)
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(status), "{output:?}");
    text(&output.stdout)
}

fn read(directory: &TempDir, name: &str) -> String {
    let path = directory.path().join("store/current").join(name);
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{name}: {error}"))
}

/// Returns the `results.json` of the latest run.
fn latest_results(directory: &TempDir) -> Value {
    let path = directory.path().join("store/latest/results.json");
    serde_json::from_slice(&fs::read(path).unwrap()).unwrap()
}

/// Returns the names of the nodes of the latest run, with commas between them.
fn latest_nodes(directory: &TempDir) -> String {
    let nodes = latest_results(directory)["spec"]["nodes"].take();
    serde_json::from_value::<Vec<String>>(nodes)
        .unwrap()
        .join(",")
}

/// Runs the command that reproduces the latest run, which must be a command of `maelstrom`. Returns
/// its arguments.
fn reproduce_latest(directory: &TempDir) -> String {
    let results = latest_results(directory);
    let command = results["run"]["command"].as_str().unwrap();
    let (program, flags) = command.split_once(" test -").unwrap();
    assert!(program.contains("maelstrom"), "{command}");

    let arguments = format!("test -{flags}");
    run_alias(directory, &arguments, 0);
    arguments
}

fn existing(store: &Path) -> Vec<&'static str> {
    let names = [
        "current",
        "latest/results.edn",
        "latest/history.edn",
        "latest/node-logs",
    ];
    let exists = |name: &&str| store.join(name).exists();
    names.into_iter().filter(exists).collect()
}

#[test]
fn results_have_maelstrom_layout() {
    let flags = "-w broadcast --builtin flood --sim --time-limit 10 --latency 100";
    let results = read(&maelstrom(flags, 0), "results.edn");
    // Existing scripts rely on both of these positions.
    assert!(results.lines().nth(29).unwrap().contains(":msgs-per-op"));
    assert!(results.ends_with("\n :valid? true}\n"));
    assert_snapshot!(results);
}

#[test]
fn nodes_have_maelstroms_names_unless_a_count_or_names_are_given() {
    let flags = "-w echo --builtin echo --sim --time-limit 1";
    let directory = maelstrom(flags, 0);
    fs::write(directory.path().join("names"), "a\nb\n").unwrap();

    for (more, names) in [
        ("", "n1,n2,n3,n4,n5"),
        ("--test-count 2", "n1,n2,n3,n4,n5"),
        ("--node-count 5", "n0,n1,n2,n3,n4"),
        ("--nodes a,b", "a,b"),
        ("-n a -n b", "a,b"),
        ("--nodes-file names", "a,b"),
    ] {
        run_again(&directory, &format!("{flags} {more}"), 0);
        assert_eq!(latest_nodes(&directory), names, "{more}");
    }
}

#[test]
fn reproduce_command_keeps_maelstroms_names_under_either_name() {
    let directory = maelstrom("-w echo --builtin echo --sim --time-limit 1", 0);
    let arguments = reproduce_latest(&directory);
    assert_eq!(latest_nodes(&directory), "n1,n2,n3,n4,n5");

    let output = swelkie(directory.path(), &split_words(&arguments));
    assert!(output.status.success(), "{output:?}");
    assert_eq!(latest_nodes(&directory), "n1,n2,n3,n4,n5");
}

#[test]
fn suite_and_its_reproduce_command_keep_swelkies_names() {
    let directory = maelstrom("-w echo --builtin echo --sim --time-limit 1", 0);
    let suite = "[[test]]\nname = 'a'\nworkload = 'echo'\nbuiltin = 'echo'\nsim = true";
    fs::write(directory.path().join("suite.toml"), suite).unwrap();

    run_alias(&directory, "suite suite.toml --keep all --no-report", 0);
    assert_eq!(latest_nodes(&directory), "n0,n1,n2,n3,n4");
    reproduce_latest(&directory);
    assert_eq!(latest_nodes(&directory), "n0,n1,n2,n3,n4");
}

#[test]
fn only_maelstrom_test_turns_on_maelstroms_timing_and_recovery() {
    let switches = |directory: &TempDir| {
        let spec = latest_results(directory)["spec"].take();
        ["maelstrom-timing", "recovery-fixed"].map(|key| spec[key] == true)
    };
    let directory = maelstrom("-w broadcast --builtin flood --sim --time-limit 2", 0);
    assert_eq!(switches(&directory), [true, true]);

    let suite = "[[test]]\nname = 'a'\nworkload = 'broadcast'\nbuiltin = 'flood'\nsim = true\n\
                 time-limit = 2\nrate = 50\nlatency = 50";
    fs::write(directory.path().join("suite.toml"), suite).unwrap();
    run_alias(&directory, "suite suite.toml --keep all --no-report", 0);
    assert_eq!(switches(&directory), [false, false]);
    let metrics = latest_results(&directory)["metrics"].take();

    reproduce_latest(&directory);
    assert_eq!(switches(&directory), [false, false]);
    assert_eq!(latest_results(&directory)["metrics"], metrics);
}

#[test]
fn results_have_the_verdicts_of_workload_and_run() {
    for (flags, status, workload, run) in [
        // Maelstrom's own rule accepts this run, because it pools the final reads.
        ("--builtin broken-skips-n0", 1, "false", "false"),
        ("--builtin flood --assert ops.ok<1", 1, "true", "false"),
        ("--builtin flood --checker false", 2, "true", ":unknown"),
        ("--builtin flood --rate 0", 2, ":unknown", ":unknown"),
        ("--bin false", 1, ":unknown", "false"),
    ] {
        let mode = if flags.contains("--bin") { "" } else { "--sim" };
        let flags = format!("-w broadcast {mode} --time-limit 3 {flags}");
        let results = read(&maelstrom(&flags, status), "results.edn");
        let expected = format!(":workload {{:valid? {workload}");
        assert!(results.contains(&expected), "{flags}: {results}");
        assert!(results.ends_with(&format!("\n :valid? {run}}}\n")));
    }
}

#[test]
fn unsupported_operation_leaves_workload_valid() {
    // No operation has to wait for a free client, so a slow node receives all of them.
    let flags = "-w lin-kv --bin nodes/errors.py --node-count 1 --time-limit 0.3 --rate 100 \
                 --concurrency 40 --rpc-timeout 60 -- cas 10";
    let results = read(&maelstrom(flags, 1), "results.edn");
    assert!(results.contains(":workload {:valid? true}"), "{results}");
}

#[test]
fn output_has_and_names_the_results_file_of_each_run() {
    let flags = "-w echo --builtin echo --sim --time-limit 1";
    let directory = maelstrom(flags, 0);
    for (extra, count) in [
        ("", 1),
        ("--test-count 2", 2),
        ("--no-store", 0),
        ("--json", 0),
    ] {
        let stdout = run_again(&directory, &format!("{flags} {extra}"), 0);
        let paths: Vec<&str> = stdout
            .lines()
            .filter_map(|line| line.strip_prefix("INFO jepsen results - jepsen.store Wrote "))
            .collect();
        assert_eq!(paths.len(), count, "{stdout}");
        let printed = if extra == "--no-store" { 1 } else { count };
        assert_eq!(stdout.matches("{:perf").count(), printed, "{stdout}");
        if let Some(first) = paths.first() {
            assert!(stdout.starts_with(&fs::read_to_string(first).unwrap()));
        }
        for path in paths {
            assert!(
                fs::read_to_string(path)
                    .unwrap()
                    .ends_with(":valid? true}\n")
            );
        }
    }
}

#[test]
fn log_ends_with_results_and_verdict() {
    let directory = maelstrom("-w echo --builtin echo --sim --time-limit 1", 0);
    let expected = read(&directory, "results.edn") + "\nEverything looks good! ヽ(‘ー`)ノ\n";
    assert_eq!(read(&directory, "jepsen.log"), expected);
}

#[test]
fn links_of_failed_sweep_lead_to_failing_run() {
    let flags = "-w broadcast --builtin flood --sim --time-limit 2 --nemesis partition \
                 --nemesis-interval 8 --seed";
    maelstrom(&format!("{flags} 52"), 0);
    let directory = maelstrom(&format!("{flags} 51 --stress-count 2"), 1);
    for link in ["latest", "broadcast/latest", "current"] {
        let path = directory.path().join(format!("store/{link}/results.edn"));
        let results = fs::read_to_string(path).unwrap();
        assert!(results.ends_with(":valid? false}\n"), "{link}");
    }
}

#[test]
fn failure_to_start_hides_earlier_verdict() {
    let directory = maelstrom("-w echo --builtin echo --sim --time-limit 1", 0);
    let replay = "-w echo --builtin echo --sim --faults store/latest/faults.toml";
    run_again(&directory, replay, 0);
    run_again(&directory, "-w echo --bin ./missing", 254);
    let store = directory.path().join("store");
    assert!(existing(&store).is_empty() && !store.join("echo/latest").exists());
}

#[test]
fn history_has_jepsen_events() {
    let flags = "-w txn-list-append --builtin txn --sim --node-count 2 --time-limit 3 --rate 2 \
                 --key-count 1 --max-txn-length 2 --nemesis partition,kill --nemesis-interval 1";
    assert_snapshot!(read(&maelstrom(flags, 0), "history.edn"));
}

#[test]
fn only_last_reads_are_final() {
    let flags = "-w broadcast --builtin flood --sim --time-limit 2 --node-count 3";
    let read_once = read(&maelstrom(flags, 0), "history.edn");
    assert_eq!(read_once.matches(":recovery true").count(), 6);

    let flags = format!("{flags} --agreement 2");
    let history = read(&maelstrom(&flags, 0), "history.edn");
    let is_final = |line: &&str| line.contains(":final? true");
    assert!(history.matches(":recovery true").count() > 6);
    assert_eq!(history.lines().filter(is_final).count(), 6);

    let before_progress_phase = history
        .lines()
        .filter(|line| !line.contains(":progress true"));
    assert_eq!(before_progress_phase.rev().take_while(is_final).count(), 6);
}

#[test]
#[ignore = "slow"]
fn history_rechecks_like_jsonl() {
    for (workload, node, status) in [
        ("broadcast", "broken-forgets-on-kill", 1),
        ("pn-counter", "pn-counter", 0),
        ("lin-kv", "lin-kv-proxy", 0),
        ("kafka", "kafka", 0),
        ("txn-list-append", "broken-lost-update", 1),
    ] {
        let flags = format!(
            "-w {workload} --builtin {node} --sim --time-limit 5 --rate 20 --latency 50 \
             --nemesis kill --nemesis-interval 1"
        );
        let directory = maelstrom(&flags, status);

        // Evidence names the operations of the EDN file by their index, so number the others alike.
        let indexed: Vec<String> = read(&directory, "history.jsonl")
            .replace("\"op\":", "\"other\":")
            .lines()
            .enumerate()
            .map(|(index, event)| format!("{{\"index\":{index},{}", &event[1..]))
            .collect();
        fs::write(directory.path().join("indexed.jsonl"), indexed.join("\n")).unwrap();

        let [edn, jsonl] = ["store/latest/history.edn", "indexed.jsonl"]
            .map(|file| swelkie(directory.path(), &["check", "-w", workload, file]));
        assert_eq!(edn.status.code(), Some(status), "{edn:?}");
        assert_eq!(text(&edn.stdout), text(&jsonl.stdout));
    }
}

#[test]
fn node_logs_are_regular_files() {
    let flags = "-w unique-ids --bin nodes/odd_ids.py --node-count 1 --time-limit 0.5 --rate 20";
    let directory = maelstrom(flags, 0);
    assert!(read(&directory, "node-logs/n0.log").starts_with("received init\nreceived generate\n"));
    let log = directory
        .path()
        .join("store/unique-ids/latest/node-logs/n0.log");
    assert!(log.symlink_metadata().unwrap().is_file());
}

#[test]
fn files_follow_name_and_retention() {
    let flags = "-w echo --builtin echo --sim --time-limit 1";
    let files = |more: &str| {
        existing(
            &maelstrom(&format!("{flags} {more}"), 0)
                .path()
                .join("store"),
        )
    };
    assert_eq!(files("--test-count 2").len(), 4);
    assert_eq!(files("--keep none"), ["current", "latest/results.edn"]);
    assert!(files("--no-store").is_empty());

    let directory = tempfile::tempdir().unwrap();
    let arguments: Vec<&str> = ["test"].into_iter().chain(flags.split(' ')).collect();
    assert!(swelkie(directory.path(), &arguments).status.success());
    assert!(existing(&directory.path().join("store")).is_empty());
}
