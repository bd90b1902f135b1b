//! Tests of the operations that a schedule lists.

use std::fmt::Write as _;

use serde_json::{Value, json};

use crate::common::project::{Finished, Project};
use crate::common::redact;

/// Returns the invocations in the latest history, with their times, nodes and values.
fn invocations(project: &Project) -> Vec<Value> {
    let history = project.read("store/latest/history.jsonl");
    let events = history
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).unwrap());
    events.filter(|event| event["type"] == "invoke").collect()
}

fn run_listed(project: &Project, flags: &str, operations: &str) -> Finished {
    project.write("listed.toml", &format!("operation = [{operations}]"));
    project.run(&format!(
        "test --sim --seed 1 --node-count 2 --time-limit 3 --faults listed.toml {flags}"
    ))
}

#[test]
fn listed_operations_replace_the_generator() {
    let project = Project::new();
    let run = run_listed(
        &project,
        "-w broadcast --builtin flood-retry --client-latency 100",
        "{ at = '1s', node = 'n1', f = 'read' },
         { at = '0s', node = 'n0', f = 'broadcast', value = '7' },
         { at = '1s', node = 'n1', f = 'broadcast', value = ' 9' }",
    );
    assert_eq!(run.status, 0, "{run}");

    let events = invocations(&project);
    let zero = events[0]["time"].as_u64().unwrap();
    let main_phase: Vec<String> = events
        .iter()
        .take_while(|event| event["recovery"] != true)
        .map(|event| {
            let millis = (event["time"].as_u64().unwrap() - zero) / 1_000_000;
            format!(
                "{millis} {} {} {}",
                event["node"], event["f"], event["value"]
            )
        })
        .collect();
    // The last operation waits for the only client of n1.
    let expected = [
        r#"0 "n0" "broadcast" 7"#,
        r#"1000 "n1" "read" null"#,
        r#"1200 "n1" "broadcast" 9"#,
    ];
    assert_eq!(main_phase, expected);

    // The progress phase must not repeat a value.
    let last_write = events.iter().rfind(|event| event["f"] == "broadcast");
    assert!(last_write.unwrap()["value"].as_u64() > Some(9));
}

#[test]
fn operations_that_find_no_client_in_time_are_reported() {
    let project = Project::new();
    let run = run_listed(
        &project,
        "-w broadcast --builtin flood-retry --client-latency 100",
        "{ at = '2.9s', node = 'n0', f = 'broadcast', value = '1' },
         { at = '2.9s', node = 'n0', f = 'broadcast', value = '2' },
         { at = '2.9s', node = 'n1', f = 'broadcast', value = '3' }",
    );
    let expected = "2 listed operations could be invoked, because every client of n0 was busy";
    let results = project.read("store/latest/results.json");
    assert!(results.contains(expected), "{run}");
}

#[test]
fn final_reads_cover_the_keys_of_listed_transactions() {
    let project = Project::new();
    run_listed(
        &project,
        "-w txn-list-append --builtin broken-lost-update",
        r#"{ at = '0s', node = 'n0', f = 'txn', value = '[["append", 500, 1]]' }"#,
    );
    assert_eq!(
        invocations(&project)[1]["value"].to_string(),
        r#"[["r",500,null]]"#
    );
}

#[test]
fn concurrent_transfers_and_enqueues_need_isolation() {
    let transfers = r#"{ at = '0s', node = 'n0', f = 'transfer', value = '{"from":0,"to":1,"amount":2}' },
                       { at = '0s', node = 'n1', f = 'transfer', value = '{"from":0,"to":2,"amount":3}' }"#;
    let enqueues = "{ at = '0s', node = 'n0', f = 'enqueue', value = '3' },
                    { at = '0s', node = 'n1', f = 'enqueue', value = '8' }";

    let project = Project::new();
    for (workload, operations, kind) in [
        ("bank", transfers, "wrong-total"),
        ("queue", enqueues, "lost"),
    ] {
        let flags = format!("--latency 10 -w {workload} --builtin {workload}");
        let run = run_listed(&project, &flags, operations);
        assert_eq!(run.status, 0, "{run}");

        let run = run_listed(
            &project,
            &format!("{flags}:isolation=read-committed"),
            operations,
        );
        assert!(
            run.to_string().contains(&format!("INVALID: {kind}")),
            "{run}"
        );
    }
}

#[test]
fn listed_polls_continue_from_the_position_of_their_client() {
    let project = Project::new();
    let run = run_listed(
        &project,
        "-w kafka --builtin kafka",
        r#"{ at = '0s', node = 'n0', f = 'send', value = '[["send", "9", 1]]' },
           { at = '1s', node = 'n1', f = 'poll', value = '[["poll", {"9": 50}]]' },
           { at = '2s', node = 'n1', f = 'poll', value = '[["poll", {"3": 50}]]' }"#,
    );
    assert_eq!(run.status, 0, "{run}");

    let events = invocations(&project);
    assert_eq!(events[1]["value"][0][1], json!({"9": 0}));
    let offsets = &events[2]["value"][0][1];
    assert!(offsets["3"] == 0 && offsets["9"].as_u64() > Some(0));

    // The progress phase must not repeat a message.
    let last_send = events.iter().rfind(|event| event["f"] == "send");
    assert_eq!(last_send.unwrap()["value"], json!([["send", "9", 2]]));
}

#[test]
fn list_that_tests_nothing_gets_no_advice_on_the_rate() {
    let project = Project::new();
    let read = "{ at = '0s', node = 'n0', f = 'read' }";
    let run = run_listed(&project, "-w broadcast --builtin flood", read);
    assert_eq!(run.status, 2, "{run}");

    let results = project.read("store/latest/results.json");
    assert!(results.contains("list more operations"), "{run}");
}

#[test]
fn invalid_operations_are_rejected() {
    let project = Project::new();
    let mut errors = String::new();
    for (flags, fields) in [
        ("-w broadcast --builtin flood", "node = 'n2', f = 'read'"),
        (
            "-w broadcast --builtin flood --concurrency 1",
            "node = 'n1', f = 'read'",
        ),
        ("-w broadcast --builtin flood", "node = 'n0', f = 'add'"),
        (
            "-w broadcast --builtin flood",
            "node = 'n0', f = 'broadcast', value = '1'",
        ),
        (
            "-w lin-kv --builtin raft",
            "node = 'n0', f = 'write', value = '[0,'",
        ),
        (
            "-w lin-kv --builtin raft",
            "node = 'n0', f = 'cas', value = '[0, 1]'",
        ),
        (
            "-w g-counter --builtin broken-counter-loses-add",
            "node = 'n0', f = 'add', value = '-1'",
        ),
        (
            "-w txn-list-append --builtin broken-lost-update",
            r#"node = 'n0', f = 'txn', value = '[["append", 1, 1]]'"#,
        ),
        (
            "-w kafka --builtin broken-kafka-reuses-offsets",
            "node = 'n0', f = 'poll'",
        ),
        (
            "-w kafka --builtin kafka",
            r#"node = 'n0', f = 'send', value = '[["send", "1", 1]]'"#,
        ),
        (
            "-w kafka --builtin kafka",
            r#"node = 'n0', f = 'assign', value = '{"1": 5}'"#,
        ),
    ] {
        // Some operations are invalid only if they are repeated.
        let operation = format!("{{ at = '1s', {fields} }},\n");
        let run = run_listed(&project, flags, &operation.repeat(2));
        assert_eq!(run.status, 254, "{run}");
        writeln!(errors, "{}", run.stderr).unwrap();
    }
    insta::assert_snapshot!(redact(&errors));
}

#[test]
fn operations_can_end_before_the_faults() {
    let project = Project::new();
    // The hold keeps all clients busy at the end of the operations, so one operation is overdue.
    project.write(
        "early.toml",
        "operations-until = '1s'
         fault = [
           { kind = 'hold', from = 'clients', to = 'nodes', at = '500ms', for = '1s' },
           { kind = 'partition', targets = ['n0'] },
         ]",
    );
    let run = project.run(
        "test -w broadcast --builtin flood-retry --sim --seed 1 --rate 50 --time-limit 5 \
         --faults early.toml --assert time.longest-outage<1s",
    );
    assert_eq!(run.status, 0, "{run}");

    let events = invocations(&project);
    let millis = |event: &Value| event["time"].as_u64().unwrap() / 1_000_000;
    let first_final = events
        .iter()
        .position(|event| event["recovery"] == true)
        .unwrap();
    assert!((500..1000).contains(&millis(&events[first_final - 1])));
    assert!(millis(&events[first_final]) >= 5000);

    // The stable latency covers the five seconds for which n0 lacked values without being read.
    let results: Value = serde_json::from_str(&project.read("store/latest/results.json")).unwrap();
    let latency = &results["metrics"]["broadcast.stable-latency.max.at-most"];
    assert!(latency.as_f64().unwrap() > 5000.0, "{results}");
}

#[test]
fn listed_operations_have_no_separate_end() {
    let project = Project::new();
    let schedule = "operations-until = '1s'\noperation = [{ at = '0s', node = 'n0', f = 'read' }]";
    project.write("both.toml", schedule);
    let run = project.run("test -w broadcast --builtin flood --sim --faults both.toml");
    assert_eq!(run.status, 254, "{run}");
    assert!(run.stderr.contains("both.toml:1:20"), "{run}");
}
