//! Structured counterexamples, their headings, and `swelkie check --report`.

use std::fs;
use std::time::Duration;

use serde_json::{Value, json};
use swelkie_analysis::histories;
use swelkie_checkers::Verdict;
use swelkie_report::html::render_history;
use swelkie_workloads::registry::{self, Options};

use crate::common::{Run, swelkie, text};

/// Returns a history of operations that do not overlap. Operation `i` has `f`, a value and a
/// completion type. It runs on node `n{i}`, from second `2i + 1` to second `2i + 2`, and completes
/// on line `2i + 2`.
fn sequence(operations: &[(&str, Value, &str)]) -> String {
    let events = (0_u64..)
        .zip(operations)
        .flat_map(|(i, (f, value, outcome))| {
            [("invoke", 2 * i + 1), (*outcome, 2 * i + 2)].map(|(kind, second)| {
            let node = format!("n{i}");
            let time = second * 1_000_000_000;
            json!({"process": i, "type": kind, "f": f, "value": value, "node": node, "time": time})
        })
        });
    events.map(|event| event.to_string() + "\n").collect()
}

/// Returns a history in which n2 reads an overwritten value from second 5 to second 6.
fn stale_read() -> String {
    sequence(&[
        ("write", json!([7, 1]), "ok"),
        ("write", json!([7, 2]), "ok"),
        ("read", json!([7, 1]), "ok"),
    ])
}

fn check(workload: &str, history: &str) -> Verdict {
    let workload = registry::build(workload, &Options::default()).unwrap();
    histories::check(&mut history.as_bytes(), &*workload).unwrap()
}

fn counterexample(workload: &str, history: &str) -> Value {
    json!(check(workload, history).anomalies[0].counterexample)
}

fn heading(html: &str) -> &str {
    let (_, rest) = html.split_once("<figcaption><h3>").expect("a figure");
    rest.split_once("</h3>").unwrap().0
}

#[test]
fn stale_read_names_its_source() {
    let found = counterexample("lin-kv", &stale_read());
    assert_eq!(
        found["reason"],
        json!({"type": "stale", "source": 2, "newer": 4})
    );
    assert_eq!(
        (&found["order"], &found["offender"]),
        (&json!([2, 4]), &json!(6))
    );
    assert_eq!(found["operations"][2]["node"], "n2");
    assert_eq!(found["operations"][2]["invoked_ns"], 5_000_000_000_u64);
}

#[test]
fn observed_write_can_be_overwritten() {
    let history = sequence(&[
        ("write", json!([7, 1]), "info"),
        ("read", json!([7, 1]), "ok"),
        ("write", json!([7, 2]), "ok"),
        ("read", json!([7, 1]), "ok"),
    ]);
    assert_eq!(
        counterexample("lin-kv", &history)["order"],
        json!([2, 4, 6])
    );
    let html = render_history("lin-kv", "", &check("lin-kv", &history), None);
    assert_eq!(heading(&html), "Stale read on n3");
}

#[test]
fn stale_node_is_blamed_despite_indeterminate_write() {
    // The indeterminate write explains the read on line 8, so the first invalid prefix ends on n1.
    let history = sequence(&[
        ("write", json!([7, 4]), "ok"),
        ("write", json!([7, 4]), "info"),
        ("write", json!([7, 2]), "ok"),
        ("read", json!([7, 4]), "ok"),
        ("read", json!([7, 2]), "ok"),
    ]);
    let verdict = check("lin-kv", &history.replace("n3", "n0").replace("n4", "n1"));
    let anomaly = &verdict.anomalies[0];
    assert_eq!(anomaly.operations[0], 8, "{}", anomaly.text);
    assert_eq!(json!(anomaly.counterexample)["offender"], 8);
    let html = render_history("lin-kv", "", &verdict, None);
    assert_eq!(heading(&html), "Stale read on n0");
    insta::assert_snapshot!(anomaly.text);
}

#[test]
fn prose_has_no_invented_times() {
    let txn = |value| ("txn", value, "ok");
    let cases = [
        ("lin-kv", stale_read()),
        (
            "txn-list-append",
            sequence(&[txn(json!([["append", 1, 1]])), txn(json!([["r", 1, [2]]]))]),
        ),
        (
            "g-set",
            sequence(&[("add", json!(1), "ok"), ("read", json!([2]), "ok")]),
        ),
        (
            "g-counter",
            sequence(&[("add", json!(1), "ok"), ("read", json!(2), "ok")]),
        ),
    ];
    let time = regex_lite::Regex::new(r"\d\.\d+ s|_ns.:\d|latency").unwrap();
    for (workload, history) in cases {
        let has_times = |history: &str| {
            let verdict = check(workload, history);
            assert!(!verdict.anomalies.is_empty(), "{workload}");
            time.is_match(&json!([json!(verdict.anomalies), json!(verdict.metrics)]).to_string())
        };
        assert!(has_times(&history), "{workload}");
        assert!(!has_times(&history.replace("time", "other")), "{workload}");
    }
}

#[test]
fn heading_states_only_proved_faults() {
    let run = Run::sim("echo", "echo").nodes(5);
    let mut report = run
        .with(|options| options.time_limit = Some(Duration::from_secs(1)))
        .report();
    let verdict = check("lin-kv", &stale_read());
    let partition = |sides: Value| json!({"action": "partition", "sides": sides});
    let minority = partition(json!([["n2", "n3"], ["n0", "n1", "n4"]]));
    let majority = partition(json!([["n0", "n1"], ["n2", "n3", "n4"]]));
    let bridge = partition(json!([["n2", "n3"], ["n0", "n1"]]));
    let kill = |node: &str| json!({"action": "kill", "nodes": [node]});
    let cases = [
        (
            vec![(&minority, 2.5, 7.0)],
            " while it was in the minority partition",
        ),
        (
            vec![(&majority, 2.5, 7.0)],
            " while it was in the majority partition",
        ),
        (
            vec![(&majority, 2.5, 7.0), (&minority, 5.5, 7.0)],
            " during a partition",
        ),
        (vec![(&bridge, 2.5, 7.0)], " during a partition"),
        (vec![(&minority, 2.5, 5.5)], ""),
        (vec![(&minority, 5.5, 7.0)], ""),
    ];
    let own = kill("n2");
    let other = kill("n1");
    let restarts = [
        (vec![(&own, 4.2, 4.8)], " after it restarted"),
        (vec![(&own, 0.2, 0.8)], ""),
        (vec![(&other, 4.2, 4.8)], ""),
    ];
    for (faults, expected) in cases.into_iter().chain(restarts) {
        let records = faults.iter().map(|&(scope, start, end)| {
            let mut record = json!({
                "name": "fault", "summary": "", "affected": 1, "on_links": true, "notes": [],
                "start_ns": (start * 1e9_f64) as u64, "end_ns": (end * 1e9_f64) as u64,
            });
            record
                .as_object_mut()
                .unwrap()
                .extend(scope.as_object().unwrap().clone());
            serde_json::from_str(&record.to_string()).unwrap()
        });
        report.faults = records.collect();
        let html = render_history("lin-kv", "", &verdict, Some(&report));
        assert_eq!(
            heading(&html),
            format!("Stale read on n2{expected}"),
            "{faults:?}"
        );
    }
}

#[test]
fn missing_nodes_and_times_are_not_invented() {
    let history = r#"{"process": 0, "type": "invoke", "f": "read", "value": null}
                     {"process": 0, "type": "ok", "f": "read", "value": 3}"#;
    let found = counterexample("lin-kv", history);
    assert_eq!(found["reason"]["type"], "unwritten");
    for key in ["node", "invoked_ns", "completed_ns"] {
        assert_eq!(found["operations"][0].get(key), Some(&Value::Null), "{key}");
    }
}

#[test]
fn edges_connect_the_steps_that_cause_them() {
    let history = r#"
        {"process": 0, "type": "invoke", "value": [["append", 5, 3], ["append", 6, 1]]}
        {"process": 1, "type": "invoke", "value": [["r", 6, null], ["r", 5, null]]}
        {"process": 0, "type": "ok", "value": [["append", 5, 3], ["append", 6, 1]]}
        {"process": 1, "type": "ok", "value": [["r", 6, []], ["r", 5, [3]]]}"#;
    let found = counterexample("txn-list-append", history);
    let keys = ["from", "from_step", "kind", "to", "to_step", "key", "value"];
    let edges = found["cycles"][0]["edges"].as_array().unwrap().iter();
    let mut edges: Vec<Value> = edges
        .map(|edge| json!(keys.map(|key| &edge[key])))
        .collect();
    edges.sort_by_key(|edge| edge[0].as_u64());
    assert_eq!(
        edges,
        [
            json!([4, 0, "wr", 5, 1, "5", "3"]),
            json!([5, 0, "rw", 4, 1, "6", "1"])
        ]
    );
}

#[test]
fn check_writes_a_report() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("history"), stale_read()).unwrap();
    let check = |file| {
        swelkie(
            directory.path(),
            &["check", "-w", "lin-kv", "history", "--report", file],
        )
    };
    let output = check("out.html");
    assert_eq!(output.status.code(), Some(1));
    let html = fs::read_to_string(directory.path().join("out.html")).unwrap();
    assert_eq!(heading(&html), "Stale read on n2");
    let summary = text(&output.stdout);
    let first_item = summary.lines().nth(2);
    assert_eq!(first_item, Some("  not-linearizable: Stale read on n2"));

    let output = check("missing/out.html");
    assert_eq!(output.status.code(), Some(254));
    assert!(text(&output.stderr).contains("cannot write missing/out.html"));
}

#[test]
fn stale_read_is_drawn_with_the_replacing_write_and_the_nodes() {
    let history = sequence(&[
        ("write", json!([0, 5]), "ok"),
        ("cas", json!([0, [5, 10]]), "ok"),
        ("read", json!([0, 10]), "ok"),
        ("read", json!([0, 5]), "ok"),
    ]);
    let text = &check("lin-kv", &history).anomalies[0].text;
    assert!(text.contains("(n1) cas 5 to 10"), "{text}");
}

#[test]
fn diagram_marks_a_hidden_write_that_a_cas_depends_on() {
    let history = sequence(&[
        ("write", json!([7, 0]), "ok"),
        ("write", json!([7, 2]), "ok"),
        ("cas", json!([7, [2, 4]]), "ok"),
        ("read", json!([7, 4]), "ok"),
        ("read", json!([7, 0]), "ok"),
    ]);
    let text = &check("lin-kv", &history).anomalies[0].text;
    assert!(text.contains("(a write of 2 is not shown)"), "{text}");
}

#[test]
fn heading_names_no_arrow_that_the_cycle_lacks() {
    let mut history = String::new();
    for (process, f, value) in [(0, "w", 1), (1, "w", 2), (0, "r", 2), (1, "r", 1)] {
        for kind in ["invoke", "ok"] {
            let event =
                json!({"process": process, "type": kind, "f": "txn", "value": [[f, 1, value]]});
            history += &format!("{event}\n");
        }
    }
    let html = render_history(
        "txn-rw-register",
        "test",
        &check("txn-rw-register", &history),
        None,
    );
    assert_eq!(heading(&html), "Dependency cycle between T2 and T4");
}
