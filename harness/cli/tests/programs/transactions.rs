//! Command-line tests of the transactional workloads, with correct and buggy stores.

use std::process::Output;

use swelkie_testing::test_size;

use crate::common::{nodes_directory, program, quote, split_words};

const WORKLOADS: [&str; 2] = ["txn-list-append", "txn-rw-register"];

/// Runs a 5 s simulation with concurrent transactions.
fn simulate(workload: &str, node: &str, flags: &str) -> Output {
    let script = nodes_directory().join("transactions.py");
    let node = node.replace("SCRIPT", &quote(script));
    let line = format!(
        "test -w {workload} --sim --run-to-end --no-store --no-messages --seed 1 --time-limit 5 --rate 100 --concurrency 12 --latency 3 {flags} {node}"
    );
    program()
        .args(split_words(&line))
        .output()
        .expect("swelkie should start")
}

/// Returns the exit status and the first line of the summary.
fn verdict(workload: &str, node: &str, flags: &str) -> (Option<i32>, String) {
    let output = simulate(workload, node, flags);
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    let line = text.lines().next().unwrap_or_default().to_owned();
    assert!(
        !line.is_empty(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    (output.status.code(), line)
}

#[test]
#[ignore = "slow"]
fn external_stores_fail_on_lost_updates() {
    for workload in WORKLOADS.into_iter().take(test_size(1, WORKLOADS.len())) {
        for (node, valid) in [
            ("--node-count 1 --bin SCRIPT -- memory", true),
            ("--node-count 3 --bin SCRIPT -- cas", true),
            ("--node-count 3 --bin SCRIPT -- blind-write", false),
            // Each node has its own database.
            ("--node-count 2 --bin SCRIPT -- memory", false),
        ] {
            let (status, verdict) = verdict(workload, node, "");
            assert_eq!(
                status,
                Some(i32::from(!valid)),
                "{workload} {node}: {verdict}"
            );
        }
    }
}

#[test]
#[ignore = "slow"]
fn builtin_stores_satisfy_only_their_models() {
    for workload in WORKLOADS {
        for (node, models, valid) in [
            ("txn", "strict-serializable", true),
            ("txn:isolation=read-committed", "read-committed", true),
            (
                "txn:isolation=read-committed",
                "read-committed,snapshot-isolation",
                false,
            ),
            ("broken-lost-update", "snapshot-isolation", false),
        ] {
            let node = format!("--builtin {node} --consistency-models {models}");
            let faults = "--nemesis kill,pause,partition --nemesis-interval 1";
            let (status, verdict) = verdict(workload, &node, faults);
            assert_eq!(
                status,
                Some(i32::from(!valid)),
                "{workload} {node}: {verdict}"
            );
            assert_eq!(
                verdict.contains("the history satisfies"),
                valid,
                "{verdict}"
            );
        }
    }
}

#[test]
fn lost_update_lists_its_transactions() {
    let output = simulate("txn-rw-register", "--builtin broken-lost-update", "");
    let text = String::from_utf8_lossy(&output.stdout);
    let lines = text
        .lines()
        .skip_while(|line| !line.starts_with("  lost-update: "));
    insta::assert_snapshot!(lines.take(4).collect::<Vec<_>>().join("\n"));
}

#[test]
fn check_uses_requested_models() {
    // Two transactions that each miss the other's write.
    let history = r#"
{"process":0,"type":"invoke","f":"txn","value":[["r",1,null],["w",2,1]]}
{"process":1,"type":"invoke","f":"txn","value":[["r",2],["w",1,1]]}
{"process":2,"type":"invoke","f":"txn","value":[["r",2],["w",3,1]]}
{"process":0,"type":"ok","f":"txn","value":[["r",1,null],["w",2,1]]}
{"process":1,"type":"ok","f":"txn","value":[["r",2,null],["w",1,1]]}
"#;
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("history.jsonl");
    std::fs::write(&file, history).unwrap();
    for (models, status) in [
        ("strict-serializable", 1),
        ("snapshot-isolation", 0),
        ("snapshot-isolation,repeatable-read", 1),
        ("snapshot", 254),
    ] {
        let mut check = program();
        check.args([
            "check",
            "-w",
            "txn-rw-register",
            "--consistency-models",
            models,
        ]);
        let output = check.arg(&file).output().unwrap();
        assert_eq!(output.status.code(), Some(status), "{models}");
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn reply_that_alters_transaction_is_malformed() {
    let node = "--node-count 1 --bin python3 -- -c";
    let script = r#"
import json, sys
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "txn":
        reply["txn"] = [["r", key, 7] for _, key, _ in body["txn"]]
    print(json.dumps({"src": "n0", "dest": message["src"], "body": reply}), flush=True)
"#;
    let line = "test -w txn-list-append --sim --seed 1 --no-store --json --time-limit 1 --rate 20 --recovery 0";
    let output = (program()
        .args(split_words(line))
        .args(split_words(node))
        .arg(script))
    .output();
    let stdout = output.expect("swelkie should start").stdout;
    let report = swelkie_store::report::Report::from_json(&stdout).expect("a report");
    assert_eq!(report.validity, swelkie_checkers::Validity::Invalid);
    let violation = &report.violations[0];
    assert_eq!(violation.kind.as_str(), "malformed-reply");
    insta::assert_snapshot!(violation.description);
}
