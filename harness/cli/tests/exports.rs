//! The Perfetto trace matches the run. `tests/exports/check.py` opens it with Perfetto itself.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use serde_json::Value;
use swelkie_report::export::{ExportSource, perfetto};
use swelkie_store::archive::{Archive, MessageOutcome};

use crate::common::Run;

const ALL: Range<u64> = 0..u64::MAX;

/// Runs a simulation that produces every kind of exported event.
fn faulty_run() -> Run {
    let run = Run::sim("broadcast", "flood-retry").with(|options| {
        options.time_limit = Duration::from_secs(20);
        options.latency = swelkie_network::Latency::constant(Duration::from_millis(20));
        options.nemesis = ["partition", "loss", "duplicate", "kill", "pause"]
            .map(str::to_owned)
            .into();
        options.nemesis_interval = Duration::from_secs(2);
        options.seed = swelkie_protocol::Seed(4);
    });
    run.report_unchecked();
    run
}

fn archive(run: &Run) -> Archive {
    Archive::open(&run.options.store.join("latest")).unwrap()
}

fn trace(source: &ExportSource) -> Vec<Value> {
    let mut json = Vec::new();
    perfetto::write(source, &mut json).unwrap();
    let document: Value = serde_json::from_slice(&json).unwrap();
    document["traceEvents"].as_array().unwrap().clone()
}

/// Converts a trace timestamp from microseconds to nanoseconds.
fn nanos(value: &Value) -> u64 {
    (value.as_f64().unwrap() * 1e3).round() as u64
}

/// Returns each thread's slices as (start, end, event), sorted by start.
fn slices(events: &[Value]) -> BTreeMap<u64, Vec<(u64, u64, &Value)>> {
    let mut threads: BTreeMap<u64, Vec<(u64, u64, &Value)>> = BTreeMap::new();
    for event in events.iter().filter(|event| event["ph"] == "X") {
        let start = nanos(&event["ts"]);
        let thread = threads.entry(event["tid"].as_u64().unwrap()).or_default();
        thread.push((start, start + nanos(&event["dur"]), event));
    }
    for slices in threads.values_mut() {
        slices.sort_by_key(|slice| slice.0);
    }
    threads
}

#[test]
fn messages_are_flows_between_disjoint_slices() {
    let run = faulty_run();
    let archive = archive(&run);
    let source = ExportSource::read(&archive, ALL).unwrap();
    let events = trace(&source);
    let threads = slices(&events);
    for (thread, slices) in &threads {
        for pair in slices.windows(2) {
            assert!(pair[0].1 <= pair[1].0, "thread {thread}: {pair:?}");
        }
    }
    let slice_at = |event: &Value| {
        let time = nanos(&event["ts"]);
        let slices = &threads[&event["tid"].as_u64().unwrap()];
        let found = slices
            .iter()
            .find(|(start, end, _)| (*start..*end).contains(&time));
        found.unwrap_or_else(|| panic!("no slice around {event}")).2
    };
    let flow_events = |ph: &str| -> BTreeMap<u64, &Value> {
        let matching = events.iter().filter(|event| event["ph"] == ph);
        matching
            .map(|event| (event["id"].as_u64().unwrap(), event))
            .collect()
    };
    let (flow_starts, flow_ends) = (flow_events("s"), flow_events("f"));
    assert!(
        flow_starts.keys().eq(flow_ends.keys()),
        "unmatched flow events"
    );
    let rows = &source.messages.rows;
    let completed = rows
        .iter()
        .filter(|row| row.outcome != MessageOutcome::InFlight)
        .count();
    assert_eq!(flow_ends.len(), completed);
    for (id, end) in &flow_ends {
        let (row, start) = (&rows[*id as usize], flow_starts[id]);
        assert_eq!(end["bp"], "e");
        assert!(nanos(&start["ts"]) < nanos(&end["ts"]), "{start} {end}");
        let (sent, arrival) = (slice_at(start), slice_at(end));
        assert_eq!(
            (&sent["cat"], &sent["args"]["id"]),
            (&"send".into(), &row.id.into())
        );
        assert_eq!(arrival["args"]["id"], row.id);
        assert_eq!(arrival["args"]["at_ns"], row.completed.unwrap());
        let category = if row.outcome == MessageOutcome::Delivered {
            "receive"
        } else {
            "drop"
        };
        assert_eq!(arrival["cat"], category);
        assert_eq!(
            arrival["args"].get("reason").is_some(),
            category == "drop",
            "{arrival}"
        );
    }
}

#[test]
fn simultaneous_request_precedes_its_reply() {
    let run = faulty_run();
    let archive = archive(&run);
    let source = ExportSource::read(&archive, ALL).unwrap();
    let events = trace(&source);
    let in_category =
        |category: &'static str| events.iter().filter(move |event| event["cat"] == category);
    let id = |event: &Value, name: &str| event["args"][name].as_u64();
    let mut requests: BTreeMap<Option<u64>, &Value> = BTreeMap::new();
    for event in in_category("receive") {
        requests.entry(id(event, "id")).or_insert(event);
    }
    let to_client = |event: &&Value| event["args"]["to"].as_str().unwrap().starts_with('c');
    let mut simultaneous = 0;
    for reply in in_category("send").filter(to_client) {
        let request = requests[&id(reply, "in_reply_to")];
        assert_eq!(request["tid"], reply["tid"], "{request} {reply}");
        assert!(
            nanos(&request["ts"]) < nanos(&reply["ts"]),
            "{request} {reply}"
        );
        simultaneous += u64::from(id(request, "at_ns") == id(reply, "at_ns"));
    }
    assert!(
        simultaneous > 0,
        "expected replies with the timestamp of their request"
    );
}

#[test]
fn events_are_on_the_right_tracks() {
    let run = faulty_run();
    let archive = archive(&run);
    let source = ExportSource::read(&archive, ALL).unwrap();
    let events = trace(&source);
    let name = |metadata: &str, id_field: &str, number: &Value| {
        let mut labels = events.iter().filter(|event| event["name"] == metadata);
        let label = labels.find(|event| event[id_field] == *number).unwrap();
        label["args"]["name"].as_str().unwrap().to_owned()
    };
    let track = |event: &Value| {
        (
            name("process_name", "pid", &event["pid"]),
            name("thread_name", "tid", &event["tid"]),
        )
    };
    let in_category = |category: &str| -> Vec<&Value> {
        events
            .iter()
            .filter(|event| event["cat"] == category)
            .collect()
    };
    let operations = in_category("operation");
    assert_eq!(operations.len(), source.operations.all.len());
    for (event, operation) in operations.iter().zip(&source.operations.all) {
        let (process, thread) = track(event);
        assert_eq!(process, "clients");
        assert!(thread.starts_with(&operation.client), "{thread}");
        assert_eq!(event["args"]["op"], operation.op);
    }
    let mut faults = BTreeSet::new();
    for event in in_category("fault") {
        let (process, _) = track(event);
        let name = event["name"].as_str().unwrap();
        let fault = archive
            .report
            .faults
            .iter()
            .find(|fault| fault.name == name)
            .unwrap();
        let expected = match fault.scope.nodes.is_empty() {
            true => process == "faults",
            false => fault.scope.nodes.contains(&process),
        };
        assert!(expected, "{name} is on {process}");
        faults.insert(name);
    }
    assert_eq!(
        faults.len(),
        archive
            .report
            .faults
            .iter()
            .filter(|fault| fault.start.is_some())
            .count()
    );
    // Each incarnation of a node has its own thread.
    let mut starts: BTreeMap<String, usize> = BTreeMap::new();
    let messages = &source.messages;
    for row in &messages.rows {
        if messages.kinds[row.kind as usize] == "init" && row.outcome == MessageOutcome::Delivered {
            *starts
                .entry(messages.endpoint_name(row.dest).to_owned())
                .or_default() += 1;
        }
    }
    assert!(
        starts.values().any(|&incarnations| incarnations > 1),
        "expected a node to restart"
    );
    for (node, incarnations) in starts {
        let tracks: BTreeSet<_> = in_category("receive").into_iter().map(track).collect();
        let threads = tracks
            .iter()
            .filter(|(process, thread)| *process == node && thread.starts_with("incarnation"));
        assert_eq!(threads.count(), incarnations, "{node}");
    }
}

#[test]
fn trace_without_messages_has_operations() {
    let run = Run::sim("broadcast", "flood").with(|options| options.journal_messages = false);
    run.report_unchecked();
    let archive = archive(&run);
    let source = ExportSource::read(&archive, ALL).unwrap();
    assert!(!source.has_messages());
    let events = trace(&source);
    let operations = events.iter().filter(|event| event["cat"] == "operation");
    assert_eq!(operations.count(), source.operations.all.len());
}

#[test]
fn window_includes_messages_sent_within_it() {
    let run = faulty_run();
    let archive = archive(&run);
    let second = 1_000_000_000;
    let source = ExportSource::read(&archive, 10 * second..12 * second).unwrap();
    let events = trace(&source);
    let count_category = |category: &str| {
        events
            .iter()
            .filter(|event| event["cat"] == category)
            .count()
    };
    let rows: Vec<_> = source.rows().collect();
    assert!(!rows.is_empty() && rows.len() < source.messages.rows.len());
    assert_eq!(
        count_category("send"),
        rows.iter().filter(|row| !row.is_duplicate).count()
    );
    let flow_starts = events.iter().filter(|event| event["ph"] == "s").count();
    assert_eq!(
        flow_starts,
        rows.iter()
            .filter(|row| row.outcome != MessageOutcome::InFlight)
            .count()
    );
}

#[test]
fn hostile_messages_produce_valid_json() {
    let run = Run::script("broadcast", "hostile_messages.py", &[]);
    run.report_unchecked();
    let archive = archive(&run);
    let source = ExportSource::read(&archive, ALL).unwrap();
    let is_hostile = |text: &&String| text.contains("</script>") || text.contains('\u{202e}');
    assert!(
        source.messages.kinds.iter().filter(is_hostile).count() > 1,
        "{:?}",
        source.messages.kinds
    );
    let events = trace(&source);
    let longest = events.iter().map(|event| event.to_string().len()).max();
    assert!(longest < Some(20_000), "bodies should be truncated");
}

#[test]
fn hostile_values_and_names_are_escaped() {
    let run = Run::sim("broadcast", "flood").with(|options| {
        options.time_limit = Duration::from_secs(3);
    });
    run.report_unchecked();
    let payload = "</script>\"];n0 -- n9 [label=\"\\n\u{202e}<&>\u{2028}{\u{7}";
    let encoded = serde_json::to_string(payload).unwrap();
    let history = String::from_utf8(run.bytes("history.jsonl")).unwrap();
    let truncated =
        history.replacen("\"value\":0", &format!("\"value\":{encoded}"), 2) + "{\"time\":12,\"pro";
    std::fs::write(run.file("history.jsonl"), truncated).unwrap();
    let journal = String::from_utf8(run.bytes("messages.jsonl")).unwrap();
    let renamed = journal.replace("\"n0\"", &encoded);
    std::fs::write(run.file("messages.jsonl"), renamed).unwrap();
    let results: Value = serde_json::from_slice(&run.bytes("results.json")).unwrap();
    let mut results = results;
    results["plan"]["nodes"][0] = payload.into();
    std::fs::write(run.file("results.json"), results.to_string()).unwrap();
    let archive = archive(&run);
    let source = ExportSource::read(&archive, ALL).unwrap();
    assert_eq!(
        source.operations.malformed_lines, 1,
        "the truncated line should be counted"
    );
    let events = trace(&source);
    let process_names = events
        .iter()
        .filter(|event| event["name"] == "process_name");
    let hostile = process_names.filter_map(|event| event["args"]["name"].as_str());
    assert_eq!(
        hostile.filter(|name| name.starts_with("</script>")).count(),
        1
    );
}
