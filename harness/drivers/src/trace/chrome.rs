//! Merges the nodes' Chrome traces: one process per node, and one thread per incarnation.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use swelkie_nodes::stdio::trace::START;
use swelkie_protocol::NodeId;

use super::Recording;

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Document<'a> {
    display_time_unit: &'static str,
    trace_events: Vec<Event<'a>>,
}

/// An event of the Trace Event Format.
#[derive(Serialize, Deserialize)]
struct Event<'a> {
    name: &'a str,
    /// `B` begins a span, `E` ends a span, and `M` is metadata.
    ph: char,
    /// The timestamp in microseconds.
    #[serde(default)]
    ts: f64,
    pid: usize,
    tid: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    args: Option<Value>,
}

/// Returns one JSON document with the spans of all recordings. Timestamps are relative to `origin`,
/// the monotonic time at the start of the run.
pub(super) fn merge(recordings: &[Recording], names: &[NodeId], origin: Duration) -> Vec<u8> {
    let mut events = Vec::new();
    for (pid, name) in (1..).zip(names) {
        events.push(label("process_name", pid, 0, name.as_str()));
    }
    for recording in recordings {
        let (pid, tid) = (recording.node + 1, recording.incarnation);
        events.push(label(
            "thread_name",
            pid,
            tid,
            &format!("incarnation {tid}"),
        ));
        // A node that was killed during startup has no spans.
        let Some(offset) = clock_offset(recording, origin) else {
            continue;
        };
        let spans = parse(recording).filter(|event| matches!(event.ph, 'B' | 'E'));
        events.extend(spans.map(|event| Event {
            ts: event.ts + offset,
            pid,
            tid,
            ..event
        }));
    }
    let document = Document {
        display_time_unit: "ns",
        trace_events: events,
    };
    serde_json::to_vec(&document).expect("trace events serialize")
}

/// Parses a recording line by line, because a killed node leaves its JSON array unterminated.
fn parse(recording: &Recording) -> impl Iterator<Item = Event<'_>> {
    let lines = recording.text.lines();
    lines.filter_map(|line| serde_json::from_str(line.trim_end_matches(',')).ok())
}

/// Returns the microseconds from `origin` to timestamp zero of a recording.
fn clock_offset(recording: &Recording, origin: Duration) -> Option<f64> {
    let start = parse(recording).find(|event| event.name == START)?;
    let nanos = start.args?["monotonic_ns"].as_str()?.parse().ok()?;
    let since_origin = Duration::from_nanos(nanos).saturating_sub(origin);
    Some(since_origin.as_nanos() as f64 / 1e3 - start.ts)
}

/// Returns a metadata event that names a process or a thread.
fn label(kind: &'static str, pid: usize, tid: u32, name: &str) -> Event<'static> {
    Event {
        name: kind,
        ph: 'M',
        ts: 0.0,
        pid,
        tid,
        args: Some(json!({ "name": name })),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn truncated_recording_is_merged_in_run_time() {
        let text = r#"[
{"args":{"name":"main"},"name":"thread_name","ph":"M","pid":1,"tid":0},
{"args":{"monotonic_ns":"9000"},"name":"start","ph":"i","pid":1,"tid":0,"ts":1.0},
{"name":"read","ph":"B","pid":1,"tid":0,"ts":2.0},
{"name":"read","ph":"E","pid":1,"tid":0,"ts":4.0},
{"name":"par"#;
        let recording = Recording {
            node: 1,
            incarnation: 2,
            text: text.to_owned(),
        };
        let merged = merge(
            &[recording],
            &["n0".into(), "b".into()],
            Duration::from_micros(5),
        );
        let merged: Value = serde_json::from_slice(&merged).expect("JSON");
        let expected = json!([
            {"name": "process_name", "ph": "M", "ts": 0.0, "pid": 1, "tid": 0, "args": {"name": "n0"}},
            {"name": "process_name", "ph": "M", "ts": 0.0, "pid": 2, "tid": 0, "args": {"name": "b"}},
            {"name": "thread_name", "ph": "M", "ts": 0.0, "pid": 2, "tid": 2, "args": {"name": "incarnation 2"}},
            {"name": "read", "ph": "B", "ts": 5.0, "pid": 2, "tid": 2},
            {"name": "read", "ph": "E", "ts": 7.0, "pid": 2, "tid": 2},
        ]);
        assert_eq!(merged["traceEvents"], expected);
    }
}
