//! The Perfetto trace matches the run. `tests/exports/check.py` opens it with Perfetto itself.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use serde_json::Value;
use swelkie_report::export::{ExportSource, perfetto};
use swelkie_store::archive::{Archive, MessageOutcome};

use crate::common::Run;

const ALL: Range<u64> = 0..u64::MAX;

/// A simulation in which everything happens that exports show.
fn troubled() -> Run {
    let run = Run::sim("broadcast", "flood-retry").with(|options| {
        options.time_limit = Duration::from_secs(20);
        options.latency = swelkie_network::Latency::constant(Duration::from_millis(20));
        options.nemesis = ["partition", "loss", "duplicate", "kill", "pause"]
            .map(str::to_owned)
            .into();
        options.nemesis_interval = Duration::from_secs(2);
        options.seed = swelkie_protocol::Seed(4);
    });
    run.unchecked();
    run
}

fn archive(run: &Run) -> Archive {
    Archive::open(&run.options.store.join("latest")).expect("a run")
}

fn trace(source: &ExportSource) -> Vec<Value> {
    let mut json = Vec::new();
    perfetto::write(source, &mut json).unwrap();
    let document: Value = serde_json::from_slice(&json).expect("one JSON document");
    document["traceEvents"].as_array().expect("a list").clone()
}

/// Nanoseconds of a trace's microseconds.
fn nanos(value: &Value) -> u64 {
    (value.as_f64().expect("a number") * 1e3).round() as u64
}

/// By thread: its slices.
fn slices(events: &[Value]) -> BTreeMap<u64, Vec<(u64, u64, &Value)>> {
    let mut threads: BTreeMap<u64, Vec<(u64, u64, &Value)>> = BTreeMap::new();
    for event in events.iter().filter(|event| event["ph"] == "X") {
        let begin = nanos(&event["ts"]);
        let thread = threads.entry(event["tid"].as_u64().unwrap()).or_default();
        thread.push((begin, begin + nanos(&event["dur"]), event));
    }
    for slices in threads.values_mut() {
        slices.sort_by_key(|slice| slice.0);
    }
    threads
}

#[test]
fn every_message_is_an_arrow_between_two_slices_and_no_slices_touch() {
    let run = troubled();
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
        let at = nanos(&event["ts"]);
        let slices = &threads[&event["tid"].as_u64().unwrap()];
        let found = slices
            .iter()
            .find(|(begin, end, _)| (*begin..*end).contains(&at));
        found.unwrap_or_else(|| panic!("no slice around {event}")).2
    };
    let ends = |ph: &str| -> BTreeMap<u64, &Value> {
        let of = events.iter().filter(|event| event["ph"] == ph);
        of.map(|event| (event["id"].as_u64().unwrap(), event))
            .collect()
    };
    let (begins, arrows) = (ends("s"), ends("f"));
    assert!(begins.keys().eq(arrows.keys()), "each arrow has two ends");
    let rows = &source.messages.rows;
    let ended = rows
        .iter()
        .filter(|row| row.outcome != MessageOutcome::InFlight)
        .count();
    assert_eq!(arrows.len(), ended);
    for (id, end) in &arrows {
        let (row, begin) = (&rows[*id as usize], begins[id]);
        assert_eq!(end["bp"], "e");
        assert!(nanos(&begin["ts"]) < nanos(&end["ts"]), "{begin} {end}");
        let (sent, came) = (slice_at(begin), slice_at(end));
        assert_eq!(
            (&sent["cat"], &sent["args"]["id"]),
            (&"send".into(), &row.id.into())
        );
        assert_eq!(came["args"]["id"], row.id);
        assert_eq!(came["args"]["at_ns"], row.completed.unwrap());
        let category = if row.outcome == MessageOutcome::Delivered {
            "receive"
        } else {
            "drop"
        };
        assert_eq!(came["cat"], category);
        assert_eq!(
            came["args"].get("reason").is_some(),
            category == "drop",
            "{came}"
        );
    }
}

#[test]
fn what_is_asked_and_answered_in_one_moment_is_drawn_in_that_order() {
    let run = troubled();
    let archive = archive(&run);
    let source = ExportSource::read(&archive, ALL).unwrap();
    let events = trace(&source);
    let of = |category: &'static str| events.iter().filter(move |event| event["cat"] == category);
    let id = |event: &Value, name: &str| event["args"][name].as_u64();
    let mut asked: BTreeMap<Option<u64>, &Value> = BTreeMap::new();
    for event in of("receive") {
        asked.entry(id(event, "id")).or_insert(event);
    }
    let to_client = |event: &&Value| event["args"]["to"].as_str().unwrap().starts_with('c');
    let mut moments = 0;
    for answer in of("send").filter(to_client) {
        let question = asked[&id(answer, "in_reply_to")];
        assert_eq!(question["tid"], answer["tid"], "{question} {answer}");
        assert!(
            nanos(&question["ts"]) < nanos(&answer["ts"]),
            "{question} {answer}"
        );
        moments += u64::from(id(question, "at_ns") == id(answer, "at_ns"));
    }
    assert!(moments > 0, "simulated nodes answer at once");
}

#[test]
fn a_trace_has_nodes_lives_operations_and_faults_where_they_belong() {
    let run = troubled();
    let archive = archive(&run);
    let source = ExportSource::read(&archive, ALL).unwrap();
    let events = trace(&source);
    let name = |what: &str, of: &str, number: &Value| {
        let mut labels = events.iter().filter(|event| event["name"] == what);
        let label = labels.find(|event| event[of] == *number).expect("a name");
        label["args"]["name"].as_str().unwrap().to_owned()
    };
    let place = |event: &Value| {
        (
            name("process_name", "pid", &event["pid"]),
            name("thread_name", "tid", &event["tid"]),
        )
    };
    let of = |category: &str| -> Vec<&Value> {
        events
            .iter()
            .filter(|event| event["cat"] == category)
            .collect()
    };
    let operations = of("operation");
    assert_eq!(operations.len(), source.operations.all.len());
    for (event, one) in operations.iter().zip(&source.operations.all) {
        let (process, thread) = place(event);
        assert_eq!(process, "clients");
        assert!(thread.starts_with(&one.client), "{thread}");
        assert_eq!(event["args"]["op"], one.op);
    }
    let mut faults = BTreeSet::new();
    for event in of("fault") {
        let (process, _) = place(event);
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
    // A thread per life: as many as a node was started.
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
        starts.values().any(|&lives| lives > 1),
        "somebody was killed"
    );
    for (node, lives) in starts {
        let places: BTreeSet<_> = of("receive").into_iter().map(place).collect();
        let threads = places
            .iter()
            .filter(|(process, thread)| *process == node && thread.starts_with("incarnation"));
        assert_eq!(threads.count(), lives, "{node}");
    }
}

#[test]
fn a_trace_without_messages_still_has_operations() {
    let run = Run::sim("broadcast", "flood").with(|options| options.journal_messages = false);
    run.unchecked();
    let archive = archive(&run);
    let source = ExportSource::read(&archive, ALL).unwrap();
    assert!(!source.has_messages());
    let events = trace(&source);
    let operations = events.iter().filter(|event| event["cat"] == "operation");
    assert_eq!(operations.count(), source.operations.all.len());
}

#[test]
fn a_window_has_what_was_sent_in_it_with_how_that_ended_and_lives_keep_their_numbers() {
    let run = troubled();
    let archive = archive(&run);
    let second = 1_000_000_000;
    let source = ExportSource::read(&archive, 10 * second..12 * second).unwrap();
    let events = trace(&source);
    let of = |category: &str| {
        events
            .iter()
            .filter(|event| event["cat"] == category)
            .count()
    };
    let rows: Vec<_> = source.rows().collect();
    assert!(!rows.is_empty() && rows.len() < source.messages.rows.len());
    assert_eq!(
        of("send"),
        rows.iter().filter(|row| !row.is_duplicate).count()
    );
    let begins = events.iter().filter(|event| event["ph"] == "s").count();
    assert_eq!(
        begins,
        rows.iter()
            .filter(|row| row.outcome != MessageOutcome::InFlight)
            .count()
    );
}

#[test]
fn text_that_breaks_parsers_breaks_none_of_ours() {
    let run = Run::script("broadcast", "ugly.py", &[]);
    run.unchecked();
    let archive = archive(&run);
    let source = ExportSource::read(&archive, ALL).unwrap();
    let ugly = |text: &&String| text.contains("</script>") || text.contains('\u{202e}');
    assert!(
        source.messages.kinds.iter().filter(ugly).count() > 1,
        "{:?}",
        source.messages.kinds
    );
    let events = trace(&source);
    let longest = events.iter().map(|event| event.to_string().len()).max();
    assert!(longest < Some(20_000), "bodies are bounded");
}

#[test]
fn hostile_elements_and_names_in_the_files_of_a_run_are_text_everywhere() {
    let run = Run::sim("broadcast", "flood").with(|options| {
        options.time_limit = Duration::from_secs(3);
    });
    run.unchecked();
    let ugly = "</script>\"];n0 -- n9 [label=\"\\n\u{202e}<&>\u{2028}{\u{7}";
    let element = serde_json::to_string(ugly).unwrap();
    let history = String::from_utf8(run.bytes("history.jsonl")).unwrap();
    let torn =
        history.replacen("\"value\":0", &format!("\"value\":{element}"), 2) + "{\"time\":12,\"pro";
    std::fs::write(run.file("history.jsonl"), torn).unwrap();
    let journal = String::from_utf8(run.bytes("messages.jsonl")).unwrap();
    let renamed = journal.replace("\"n0\"", &element);
    std::fs::write(run.file("messages.jsonl"), renamed).unwrap();
    let results: Value = serde_json::from_slice(&run.bytes("results.json")).unwrap();
    let mut results = results;
    results["plan"]["nodes"][0] = ugly.into();
    std::fs::write(run.file("results.json"), results.to_string()).unwrap();
    let archive = archive(&run);
    let source = ExportSource::read(&archive, ALL).unwrap();
    assert_eq!(source.operations.malformed_lines, 1, "the torn line");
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
