//! Stores of transactions, right and wrong ones, through the command line. All in virtual time:
//! what is found is found every time.

use std::process::Output;

use crate::common::{nodes_directory, program};

const WORKLOADS: [&str; 2] = ["txn-list-append", "txn-rw-register"];

/// Five virtual seconds in which transactions overlap.
fn test(workload: &str, node: &str, more: &str) -> Output {
    let script = nodes_directory().join("transactions.py");
    let node = node.replace("SCRIPT", script.to_str().expect("text"));
    let line = format!(
        "test -w {workload} --sim --no-store --seed 1 --time-limit 5 --rate 100 --concurrency 12 --latency 3 {more} {node}"
    );
    program()
        .args(line.split_whitespace())
        .output()
        .expect("it starts")
}

/// The exit status and the verdict.
fn verdict(workload: &str, node: &str, more: &str) -> (Option<i32>, String) {
    let output = test(workload, node, more);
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
fn strangers_stores_are_valid_if_and_only_if_no_update_gets_lost() {
    for workload in WORKLOADS {
        for (node, valid) in [
            ("--node-count 1 --bin SCRIPT memory", true),
            ("--node-count 3 --bin SCRIPT cas", true),
            ("--node-count 3 --bin SCRIPT careless", false),
            // Each node has a database of its own.
            ("--node-count 2 --bin SCRIPT memory", false),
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
fn a_store_keeps_the_models_that_it_claims_under_faults_and_no_stronger_one() {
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
            assert_eq!(verdict.contains("(complete check)"), valid, "{verdict}");
        }
    }
}

#[test]
fn a_lost_update_is_told_with_the_transactions_that_show_it() {
    let output = test("txn-rw-register", "--builtin broken-lost-update", "");
    let text = String::from_utf8_lossy(&output.stdout);
    let mut lines = text
        .lines()
        .skip_while(|line| !line.starts_with("  lost-update: T"));
    let story = lines.next().unwrap_or_else(|| panic!("{text}"));
    assert!(story.contains("and then wrote the key"), "{story}");
    let (one, other) = (lines.next().unwrap(), lines.next().unwrap());
    assert!(
        one.contains("[\"w\",") && other.contains("[\"w\","),
        "{one}\n{other}"
    );
}

#[test]
fn a_recorded_history_is_judged_by_the_models_that_are_asked_for() {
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
fn a_reply_that_changes_the_transaction_is_malformed_and_says_where() {
    let node = "--node-count 1 --bin python3 -- -c";
    let script = r#"
import json, sys
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    answer = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "txn":
        answer["txn"] = [["r", key, 7] for _, key, _ in body["txn"]]
    print(json.dumps({"src": "n0", "dest": message["src"], "body": answer}), flush=True)
"#;
    let line = "test -w txn-list-append --no-store --time-limit 1 --rate 20 --recovery 0";
    let output = (program()
        .args(line.split(' '))
        .args(node.split(' '))
        .arg(script))
    .output();
    let text = String::from_utf8(output.expect("it starts").stdout).expect("text");
    assert!(text.starts_with("INVALID"), "{text}");
    assert!(text.contains("came back as [\"r\","), "{text}");
}
