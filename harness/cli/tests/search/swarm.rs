//! Tests of the search of `swelkie hunt` and of its findings. Seed counts limit the searches, so
//! the results do not depend on the speed of the machine.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};
use swelkie_store::archive::Archive;

use crate::common::{
    command, printed_arguments, quoted_node, split_words, swelkie, text, with_enough_time,
};

/// Runs a hunt and returns its JSON.
fn hunt(directory: &Path, flags: &str) -> Value {
    let line = format!("hunt --json --seed 1 --budget 10m {flags}");
    let output = swelkie(directory, &split_words(&line));
    serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{}", text(&output.stderr)))
}

/// Returns the only finding of a hunt.
fn only_finding(results: &Value) -> &Value {
    let findings = results["findings"].as_array().expect("a list");
    assert_eq!(findings.len(), 1, "{findings:#?}");
    &findings[0]
}

/// Returns the causes of the findings of a hunt.
fn causes(results: &Value) -> Vec<&str> {
    let findings = results["findings"].as_array().expect("a list");
    findings
        .iter()
        .map(|finding| finding["cause"].as_str().expect("a key"))
        .collect()
}

/// Writes a shell script named `check` to `directory`.
fn write_checker(directory: &Path, body: &str) {
    let path = directory.join("check");
    fs::write(&path, format!("#!/bin/sh\n{body}\n")).unwrap();
    fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
}

/// Runs the reproduce command of a finding on the built-in `node`. Returns the exit status.
fn reproduce(directory: &Path, finding: &Value, node: &str) -> Option<i32> {
    let command = finding["command"].as_str().expect("a command");
    let arguments = printed_arguments(&format!("{command} --builtin {node}"));
    swelkie(directory, &arguments).status.code()
}

#[test]
#[ignore = "slow"]
fn correct_nodes_have_no_findings() {
    let directory = tempfile::tempdir().unwrap();
    for node in [
        "lin-kv --builtin raft",
        "broadcast --builtin flood-retry",
        "broadcast --builtin flood-retry:retry=40s",
    ] {
        let results = hunt(directory.path(), &format!("--stress-count 15 -w {node}"));
        assert_eq!(results["exit_status"], 0, "{:#}", results["findings"]);
        let coverage = &results["coverage"];
        assert_eq!(coverage["runs"], 19);
        assert!(coverage["faults"]["partition"].as_u64() > Some(1));
    }
}

#[test]
#[ignore = "slow"]
fn reproducer_is_a_regression_test() {
    let directory = tempfile::tempdir().unwrap();
    let buggy = "broken-raft-stale-reads";
    let flags = format!("-w lin-kv --stress-count 16 --nemesis partition --builtin {buggy}");
    let results = hunt(directory.path(), &flags);
    let finding = only_finding(&results);
    assert_eq!(reproduce(directory.path(), finding, buggy), Some(1));
    assert_eq!(reproduce(directory.path(), finding, "raft"), Some(0));
}

#[test]
#[ignore = "slow"]
fn lost_update_is_one_finding() {
    let directory = tempfile::tempdir().unwrap();
    let flags = "-w txn-list-append --builtin broken-lost-update --stress-count 2 --time-limit 1 \
                 --recovery 1";
    let results = hunt(directory.path(), flags);
    let related = &only_finding(&results)["run"]["related"];
    assert!(related["G-single-item"].is_string(), "{related}");
}

#[test]
#[ignore = "slow"]
fn explained_and_unexplained_runs_are_one_finding() {
    let directory = tempfile::tempdir().unwrap();
    let flags = "-w g-counter --builtin broken-counter-loses-add --stress-count 2";
    let results = hunt(directory.path(), flags);
    assert_eq!(causes(&results), ["wrong-sum/converged-wrong"]);
    let related = &only_finding(&results)["run"]["related"];
    assert!(related["wrong-sum"].is_string(), "{related}");
}

#[test]
#[ignore = "slow"]
fn each_related_anomaly_has_a_stored_run() {
    let directory = tempfile::tempdir().unwrap();
    let flags = "-w txn-list-append --builtin broken-lost-update --node-count 2 --time-limit 1 \
                 --rate 100 --latency 10 --fail-fast";
    let results = hunt(directory.path(), flags);
    assert_eq!(causes(&results), ["overwritten"]);

    let related = only_finding(&results)["run"]["related"]
        .as_object()
        .unwrap();
    assert!(!related.is_empty());
    for (key, run) in related {
        let run = Archive::open(&directory.path().join(run.as_str().unwrap())).unwrap();
        let mut causes = run.report.invalidating_causes();
        assert!(causes.any(|cause| cause.matches(key)), "{key}");
    }
}

#[test]
fn fail_fast_ends_the_search_at_the_same_run_with_any_jobs() {
    let directory = tempfile::tempdir().unwrap();
    for jobs in [1, 4] {
        let flags = format!(
            "-w echo --builtin broken-echo-garbles --stress-count 5 --fail-fast --jobs {jobs}"
        );
        let results = hunt(directory.path(), &flags);
        assert_eq!(results["coverage"]["runs"], 1);
        assert!(only_finding(&results)["shrink_command"].is_null());
    }
}

#[test]
fn unfinished_shrinking_is_labeled() {
    let directory = tempfile::tempdir().unwrap();
    // The checker rejects the first run, and outlasts the budget in all others.
    write_checker(
        directory.path(),
        "[ -e seen ] && sleep 600; touch seen; echo bad; exit 1",
    );
    let attempt = |budget: Duration| {
        let _ = fs::remove_file(directory.path().join("seen"));
        let flags = format!(
            "-w echo --builtin echo --node-count 1 --rate 5 --time-limit 1 --fail-fast \
             --budget {budget:?} --jobs 1 --checker ./check"
        );
        hunt(directory.path(), &flags)
    };
    let results = with_enough_time(Duration::from_secs(1), attempt, |results| {
        !causes(results).is_empty()
    });
    let command = only_finding(&results)["shrink_command"].as_str().unwrap();

    write_checker(directory.path(), "echo bad; exit 1");
    let arguments = printed_arguments(command);
    assert_eq!(swelkie(directory.path(), &arguments).status.code(), Some(1));
}

#[test]
#[ignore = "slow"]
fn drawn_runs_are_accepted_whatever_the_user_has_set() {
    let directory = tempfile::tempdir().unwrap();
    for flags in [
        "-w broadcast --builtin flood-retry --node-count 1",
        "-w kafka --builtin kafka --node-count 2 --time-limit 1",
        "-w echo --builtin echo --time-limit 0 --rate 0",
    ] {
        let results = hunt(directory.path(), &format!("--stress-count 30 {flags}"));
        let status = results["exit_status"].as_u64().unwrap();
        assert!(status <= 2, "{flags}: {results:#}");
    }
}

#[test]
fn hunt_without_time_for_faults_is_undecided() {
    let directory = tempfile::tempdir().unwrap();
    let flags = "-w broadcast --builtin flood --budget 1us --jobs 1";
    assert_eq!(hunt(directory.path(), flags)["exit_status"], 2);
}

#[test]
fn hunt_needs_verdicts_for_half_of_the_runs_with_faults() {
    let directory = tempfile::tempdir().unwrap();
    // After the run without faults, four runs have faults.
    let flags = "-w echo --builtin echo --nemesis kill --stress-count 3 --time-limit 2 --rate 20 \
                 --jobs 1 --checker ./check";
    for (undecided, status) in [(2, 0), (3, 2)] {
        let body = format!(
            "grep -q nemesis \"$1/history.jsonl\" || exit 0\n\
             echo >> count{undecided}\n\
             [ $(wc -l < count{undecided}) -gt {undecided} ] || exit 2"
        );
        write_checker(directory.path(), &body);

        let results = hunt(directory.path(), flags);
        let coverage = &results["coverage"];
        assert_eq!(coverage["runs_with_faults"], 4);
        assert_eq!(coverage["undecided_with_faults"], undecided);
        assert_eq!(results["exit_status"], status);
    }
}

#[test]
#[ignore = "slow"]
fn permanent_failure_hides_no_safety_violation() {
    let directory = tempfile::tempdir().unwrap();
    write_checker(directory.path(), "echo rejected; exit 1");
    for (flags, expected) in [
        ("--assert ops.count<0", ["lost/not-retried", "assertion"]),
        ("--checker ./check", ["lost/not-retried", "rejected"]),
    ] {
        let flags = format!(
            "-w broadcast --builtin flood --nemesis partition --node-count 2 --stress-count 1 {flags}"
        );
        let results = hunt(directory.path(), &flags);
        assert_eq!(causes(&results), expected);
    }
}

#[test]
fn hunt_is_incomplete_if_a_named_kind_had_no_effect() {
    let directory = tempfile::tempdir().unwrap();
    let random = "[random]\nkinds = ['slow']\ninterval = '1s'";
    fs::write(directory.path().join("random.toml"), random).unwrap();

    // These nodes send each other no messages, which is how IDs are meant to survive a partition.
    let no_messages = "faults tested nothing: the nodes sent each other no messages";
    for (faults, reason) in [
        ("pause", None),
        ("partition", None),
        ("pause,loss", Some(format!("the `loss` {no_messages}"))),
        (
            "pause --faults random.toml",
            Some(format!("the `slow` {no_messages}")),
        ),
        (
            "pause,operator",
            Some("the nodes list no `actions`".to_owned()),
        ),
    ] {
        let flags = format!(
            "-w unique-ids --builtin unique-ids --time-limit 2 --rate 10 --stress-count 6 \
             --nemesis {faults}"
        );
        let results = hunt(directory.path(), &flags);
        let status = if reason.is_some() { 2 } else { 0 };
        assert_eq!(results["exit_status"], status, "{faults}: {results}");

        let warnings = results["warnings"].to_string();
        assert!(
            reason.is_none_or(|text| warnings.contains(&text)),
            "{warnings}"
        );
        assert_eq!(
            warnings.contains("no fault affected"),
            faults == "partition"
        );
    }
}

#[test]
fn suite_file_supplies_the_system_but_not_its_load_or_faults() {
    let directory = tempfile::tempdir().unwrap();
    let defaults =
        "[defaults]\nworkload = 'echo'\nbuiltin = 'echo'\nnode-count = 2\nkeep = 'all'\n";
    let garbling = "[[test]]\nname = 'a'\nbuiltin = 'broken-echo-garbles'\nrate = 0\n\
                    nemesis = 'loss'\n";
    let plain = "[[test]]\nname = 'b'\n";
    let hunt_file = |tests: &[&str], flags: &str| {
        let text = format!("{defaults}{}", tests.concat());
        fs::write(directory.path().join("suite.toml"), text).unwrap();
        hunt(
            directory.path(),
            &format!("suite.toml --stress-count 1 --fail-fast{flags}"),
        )
    };

    assert_eq!(causes(&hunt_file(&[garbling], "")), ["mismatch"]);
    assert_eq!(hunt_file(&[garbling, plain], "")["exit_status"], 0);

    let overridden = hunt_file(&[garbling], " --builtin echo");
    assert_eq!(overridden["exit_status"], 0);
    assert!(overridden["coverage"]["faults"]["kill"].as_u64() > Some(0));

    let missing = swelkie(directory.path(), &["hunt", "missing.toml"]);
    assert_eq!(missing.status.code(), Some(254));
    assert!(text(&missing.stderr).contains("missing.toml"));
}

#[test]
fn unusable_store_is_reported_before_the_search() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("file"), "").unwrap();
    write_checker(directory.path(), "touch \"$(dirname \"$0\")/checked\"");

    let line = "hunt -w echo --builtin echo --stress-count 1 --checker ./check --store file/store";
    let output = swelkie(directory.path(), &split_words(line));
    let error = text(&output.stderr);
    assert!(
        error.contains("file/store") && error.contains("--store"),
        "{error}"
    );
    assert!(!directory.path().join("checked").exists());
}

#[test]
fn inconclusive_anomaly_is_no_finding() {
    let directory = tempfile::tempdir().unwrap();
    write_checker(directory.path(), "echo unsure; exit 2");
    let flags = "-w echo --builtin broken-echo-garbles --nemesis pause --stress-count 1 \
                 --checker ./check";
    assert_eq!(causes(&hunt(directory.path(), flags)), ["mismatch"]);
}

#[test]
#[ignore = "slow"]
fn diskless_node_is_crashed_only_once() {
    let directory = tempfile::tempdir().unwrap();
    let node = quoted_node("local_set.py");
    let flags = format!("-w g-set --node-count 1 --rate 5 --jobs 1 --stress-count 12 --bin {node}");
    let results = hunt(directory.path(), &flags);
    let finding = only_finding(&results);
    assert_eq!(finding["runs"], 1);
    let note = finding["notes"][0].as_str().unwrap();
    assert!(note.contains("data directory"), "{note}");
    assert!(finding["notes"].to_string().contains("--nemesis"));
    assert!(results["coverage"]["runs"].as_u64() > Some(2));
}

#[test]
#[ignore = "slow"]
fn node_that_resets_its_state_in_a_service_is_not_told_that_it_stores_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let node = quoted_node("service_counter.py");
    let flags = format!(
        "-w g-counter --node-count 1 --concurrency 1 --rate 5 --nemesis kill --fail-fast \
         --bin {node} -- reset"
    );
    let results = hunt(directory.path(), &flags);
    assert_eq!(causes(&results), ["wrong-sum"]);
    assert_eq!(only_finding(&results)["notes"], json!([]));
}

#[test]
fn partition_of_nodes_that_use_only_services_warns_only_if_it_was_named() {
    let directory = tempfile::tempdir().unwrap();
    for (nemesis, has_warning) in [("", false), (" --nemesis partition", true)] {
        let flags = format!("-w lin-kv --builtin lin-kv-proxy --stress-count 1 --rate 20{nemesis}");
        let warnings = hunt(directory.path(), &flags)["warnings"].to_string();
        assert_eq!(
            warnings.contains("the `partition` faults tested nothing"),
            has_warning,
            "{flags}"
        );
    }
}

#[test]
fn drawn_faults_cause_no_warnings() {
    let directory = tempfile::tempdir().unwrap();
    let results = hunt(
        directory.path(),
        "-w echo --builtin echo --stress-count 5 --rate 0.5",
    );
    assert_eq!(results["warnings"].to_string(), "[]");
}

#[test]
#[ignore = "slow"]
fn live_hunt_reports_how_often_a_finding_reproduces() {
    let directory = tempfile::tempdir().unwrap();
    // Every read of this node is wrong, so the final read fails however slow the machine is.
    let flags = "-w broadcast --builtin broken-invents-value --live --node-count 1 \
                 --time-limit 100ms --recovery 200ms --rpc-timeout 60 --nemesis pause --stress-count 1";
    let results = hunt(directory.path(), flags);
    let finding = only_finding(&results);
    assert_eq!(finding["reproduced"], json!({"failed": 5, "runs": 5}));
    assert!(!finding["command"].as_str().unwrap().contains("--sim"));
}

#[test]
fn hunt_without_a_tracer_runs_live() {
    let directory = tempfile::tempdir().unwrap();
    let hunt = |flag: &str| {
        let flags = ["hunt", "-w", "echo", "--bin", "cat", "--dry-run", flag];
        let mut command = command(directory.path(), &flags);
        let output = command.env("SWELKIE_PORTABLE", "1").output().unwrap();
        (output.status.code(), text(&output.stderr))
    };
    let (status, stderr) = hunt("--seed=1");
    assert!(
        status == Some(0) && stderr.contains("runs them live"),
        "{stderr}"
    );
    let (status, stderr) = hunt("--sim");
    assert_eq!(status, Some(254), "{stderr}");
    assert!(
        stderr.contains("=unconfined swelkie hunt -w echo"),
        "{stderr}"
    );
}
