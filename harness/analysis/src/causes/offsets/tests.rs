use serde_json::{Value, json};
use swelkie_checkers::logs;
use swelkie_workloads::registry::{self, Options};

use super::*;
use crate::histories;

/// Builds a history in which one client sends to the key `9`, and another one polls it.
struct Script {
    events: Vec<Value>,
}

impl Script {
    fn new() -> Script {
        let mut script = Script { events: Vec::new() };
        script.operation(1, "assign", json!(["9"]), json!({"9": 0}));
        script
    }

    /// Returns a script that starts by sending the messages 100, 101, … at the offsets 0, 1, ….
    fn with_log(length: i64) -> Script {
        let mut script = Script::new();
        for offset in 0..length {
            script.send(100 + offset, offset);
        }
        script
    }

    fn operation(&mut self, process: u64, f: &str, input: Value, output: Value) {
        for (kind, value) in [("invoke", input), ("ok", output)] {
            let time = self.events.len() * 1_000_000;
            self.events.push(json!({
                "process": process, "node": "n0", "time": time,
                "type": kind, "f": f, "value": value,
            }));
        }
    }

    fn send(&mut self, message: i64, offset: i64) {
        let output = json!([["send", "9", [offset, message]]]);
        self.operation(0, "send", json!([["send", "9", message]]), output);
    }

    fn poll(&mut self, start: i64, entries: &[[i64; 2]]) {
        let output = json!([["poll", {"9": entries}]]);
        self.operation(1, "poll", json!([["poll", {"9": start}]]), output);
    }

    /// Makes the consumer start over, so that it may poll any offset next.
    fn seek(&mut self, offset: i64) {
        self.operation(1, "assign", json!({"9": offset}), json!({"9": offset}));
    }

    fn history(&self) -> History {
        let text: String = self.events.iter().map(Value::to_string).collect();
        let workload = registry::build("kafka", &Options::default()).unwrap();
        histories::read(&mut text.as_bytes(), &*workload).unwrap()
    }

    fn keys(&self) -> Vec<String> {
        cause_keys(&self.history())
    }
}

fn cause_keys(history: &History) -> Vec<String> {
    let anomalies = logs::check(history).anomalies;
    assert!(!anomalies.is_empty(), "the history should be invalid");
    let causes = find(&anomalies, history);
    causes.into_iter().map(|cause| cause.key).collect()
}

#[test]
fn shift_must_hold_for_every_message() {
    let mut script = Script::with_log(4);
    script.poll(0, &[[1, 100], [2, 101], [3, 102], [4, 103]]);
    assert_eq!(script.keys(), ["offset-shifted"]);

    let mut script = Script::with_log(4);
    script.poll(0, &[[1, 100], [2, 101], [3, 102], [9, 103]]);
    assert_eq!(script.keys(), [""; 0]);
}

#[test]
fn shift_is_explained_with_a_send_and_a_poll() {
    let mut script = Script::with_log(4);
    script.poll(0, &[[1, 100], [2, 101], [3, 102], [4, 103]]);

    let history = script.history();
    let causes = find(&logs::check(&history).anomalies, &history);
    let lines: Vec<&str> = causes[0].text.as_ref().unwrap().lines().collect();
    assert!(lines[0].contains("1 higher than its send"), "{lines:?}");
    assert!(lines[1].ends_with(r#"send {"key":"9","msg":100} → {"offset":0}"#));
    assert!(lines[2].ends_with(r#"{"msgs":{"9":[[1,100],[2,101],[3,102],…]}}"#));
}

#[test]
fn message_that_was_appended_twice_is_not_blamed_on_offsets() {
    let mut script = Script::with_log(3);
    script.poll(0, &[[0, 100], [1, 101], [2, 102], [3, 102]]);
    assert_eq!(script.keys(), [""; 0]);
}

#[test]
fn one_lost_message_is_not_blamed_on_offsets() {
    let mut script = Script::with_log(4);
    script.poll(0, &[[1, 101], [2, 102], [3, 103]]);
    assert_eq!(script.keys(), [""; 0]);

    let mut script = Script::with_log(2);
    script.poll(0, &[[0, 100]]);
    script.poll(1, &[]);
    assert_eq!(script.keys(), [""; 0]);
}

#[test]
fn late_start_must_hold_for_every_poll() {
    let mut script = Script::with_log(6);
    for start in [0, 2, 4] {
        script.poll(start, &[[start + 1, 101 + start]]);
    }
    assert_eq!(script.keys(), ["poll-starts-late"]);

    script.seek(1);
    script.poll(1, &[[1, 101]]);
    assert_eq!(script.keys(), [""; 0]);
}
