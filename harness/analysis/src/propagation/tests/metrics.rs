//! Tests of first arrivals and propagation metrics.

use swelkie_checkers::{Metric, Metrics, Nanos, StaleRead};
use swelkie_engine::{DropReason, Journal, JournalConfig};
use swelkie_protocol::{Body, NodeId, Time};
use swelkie_store::metric_catalog;
use swelkie_workloads::registry::{self, Options};

use super::{Run, ms};

const FLOOD_ON_A_LINE: &str = r#"
    10 send 1 c3 n0 {"type":"broadcast","message":17,"msg_id":1}
    10 deliver 1
    11 send 2 n0 c3 {"type":"broadcast_ok","in_reply_to":1}
    11 send 3 n0 n1 {"type":"broadcast","message":17}
    11 deliver 2
    110 deliver 3
    110 send 4 n1 n2 {"type":"broadcast","message":17}
    210 deliver 4
    300 send 5 c4 n1 {"type":"read","msg_id":1}
    300 deliver 5
    301 send 6 n1 c4 {"type":"read_ok","messages":[17,18],"in_reply_to":1}
    301 deliver 6
"#;

fn flood() -> Run {
    Run::new(3, FLOOD_ON_A_LINE)
        .with_add(0, "17", 10)
        .with_add(2, "18", 400)
}

fn metrics(run: &Run) -> Metrics {
    let mut metrics = Metrics::default();
    run.analyze()
        .set_metrics(&run.all_present(), "broadcast", &mut metrics);
    metrics
}

fn time_to_deliver(run: &Run) -> Option<Nanos> {
    run.analyze()
        .time_to_deliver(run.value("17"), &run.all_present())
}

fn metric(metrics: &Metrics, name: &str) -> f64 {
    metrics
        .get(&format!("broadcast.propagation.{name}"))
        .unwrap_or_else(|| panic!("no {name}"))
        .as_f64()
}

#[test]
fn first_delivery_is_the_arrival() {
    assert_eq!(
        flood().first_arrivals("17"),
        [Some(10), Some(110), Some(210)]
    );
    assert_eq!(
        flood().first_arrivals("18"),
        [None, None, None],
        "a reply to a client does not deliver values to a node"
    );
}

#[test]
fn measures_time_and_hops_from_the_client() {
    let metrics = metrics(&flood());
    assert_eq!(time_to_deliver(&flood()), Some(ms(200)));
    assert_eq!(metric(&metrics, "hops.p50"), 1.0);
    assert_eq!(metric(&metrics, "hops.max"), 2.0);
    assert_eq!(metric(&metrics, "redundant-deliveries"), 0.0);
}

#[test]
fn metric_names_match_reported_metrics() {
    let metrics = metrics(&flood());
    let workload = registry::build("broadcast", &Options::default()).unwrap();
    let catalog = metric_catalog(&*workload);
    for (name, &metric) in &metrics.0 {
        assert_eq!(catalog.find(name), Some(metric.into()), "{name}");
    }
    assert_eq!(metrics.0.len(), 3);
}

#[test]
fn unchecked_nodes_need_not_be_reached() {
    let mut run = flood();
    run.journal.truncate(run.journal.find(r#""id":4"#).unwrap());
    assert_eq!(time_to_deliver(&run), None);
    run.history.nodes[2].checked = false;
    assert_eq!(time_to_deliver(&run), Some(ms(100)));
}

#[test]
fn counts_redundant_deliveries() {
    let run = Run::new(
        2,
        r#"
        10 send 1 c3 n0 {"type":"broadcast","message":17,"msg_id":1}
        10 deliver 1
        11 send 2 n0 n1 {"type":"broadcast","message":17}
        11 duplicate 2 dup-1
        20 deliver 2
        25 send 3 n1 n0 {"type":"broadcast","message":17}
        29 deliver 2
        30 deliver 3
        31 deliver 2
        40 send 4 c4 n1 {"type":"broadcast","message":17,"msg_id":1}
        40 deliver 4
    "#,
    )
    .with_add(0, "17", 10);
    assert_eq!(run.first_arrivals("17"), [Some(10), Some(20)]);
    assert_eq!(
        metric(&metrics(&run), "redundant-deliveries"),
        2.0,
        "neither a client request nor a third delivery of message 2 counts"
    );
}

#[test]
fn reply_of_a_program_is_redundant_only_if_replies_deliver_values() {
    // n1 gets the value in a message of the given type, and then repeats it in a reply.
    for (kind, redundant) in [("gossip", 0.0), ("pull_ok", 1.0)] {
        let events = format!(
            r#"
            10 send 1 c3 n0 {{"type":"broadcast","message":17,"msg_id":1}}
            10 deliver 1
            11 send 2 n0 n1 {{"type":"{kind}","values":[17]}}
            20 deliver 2
            21 send 3 n1 n0 {{"type":"{}_ok","values":[17]}}
            30 deliver 3
            "#,
            kind.trim_end_matches("_ok")
        );
        let run = Run::new(2, &events).external().with_add(0, "17", 10);
        assert_eq!(run.first_arrivals("17"), [Some(10), Some(20)]);
        assert_eq!(metric(&metrics(&run), "redundant-deliveries"), redundant);
    }
}

#[test]
fn batches_deliver_values_but_acks_do_not() {
    let run = Run::new(
        3,
        r#"
        10 send 1 c3 n0 {"type":"add","element":1,"msg_id":1}
        10 deliver 1
        11 send 2 c3 n0 {"type":"add","element":2,"msg_id":2}
        11 deliver 2
        20 send 3 n0 n1 {"type":"gossip","messages":[1,2,99,1]}
        30 deliver 3
        31 send 4 n1 n2 {"type":"gossip_ok","messages":[1,2]}
        32 deliver 4
        33 send 5 n1 n2 {"messages": [ 2, "x" ], "type":"gossip"}
        34 deliver 5
        35 send 6 n1 n2 {"messages": null, "type":"gossip"}
        36 deliver 6
    "#,
    )
    .with_add(0, "1", 10)
    .with_add(0, "2", 11);
    assert_eq!(run.first_arrivals("1"), [Some(10), Some(30), None]);
    assert_eq!(run.first_arrivals("2"), [Some(11), Some(30), Some(34)]);
    assert!(run.analyze().warnings().is_empty());
}

#[test]
fn finds_values_in_any_json_formatting() {
    let run = Run::new(
        2,
        r#"
        10 send 1 c3 n0 {"type":"broadcast","message":{"a": 1,"b":[null]},"msg_id":1}
        10 deliver 1
        11 send 2 n0 n1 {"type":"broadcast","message":{ "b":[ null ], "a":1 }}
        20 deliver 2
        21 send 3 n0 n1 {"type":"gossip","messages":[null,"\u0061"]}
        22 deliver 3
    "#,
    )
    .with_add(0, r#"{"a":1,"b":[null]}"#, 10)
    .with_add(0, "null", 10)
    .with_add(0, r#""a""#, 10);
    assert_eq!(
        run.first_arrivals(r#"{"a":1,"b":[null]}"#),
        [Some(10), Some(20)]
    );
    assert_eq!(run.first_arrivals("null"), [None, Some(22)]);
    assert_eq!(run.first_arrivals(r#""a""#), [None, Some(22)]);
}

#[test]
fn ignores_truncated_line_and_counts_malformed() {
    let mut run = flood();
    let complete = run.journal.clone();
    run.journal = complete.trim_end().to_owned();
    assert_eq!(
        run.first_arrivals("17")[2],
        Some(210),
        "the last line may lack its newline"
    );
    let last_delivery = complete.find(r#""deliver","id":4"#).unwrap();
    for length in [last_delivery + 5, last_delivery + 15, last_delivery + 16] {
        run.journal = complete[..length].to_owned();
        assert_eq!(run.first_arrivals("17"), [Some(10), Some(110), None]);
        assert!(run.analyze().warnings().is_empty());
    }
    run.journal = format!("half a li\n{complete}");
    assert_eq!(run.first_arrivals("17")[2], Some(210));
    assert_eq!(
        run.analyze().warnings(),
        ["ignored 1 malformed line of messages.jsonl"]
    );
}

#[test]
fn skips_bodiless_journal() {
    let run = Run::new(2, "10 send 1 n0 n1 \"bytes\":40\n").with_add(0, "17", 10);
    assert!(run.analyze().is_skipped());
    assert!(
        run.analyze().warnings()[0].contains("omits message bodies"),
        "{:?}",
        run.analyze().warnings()
    );
}

#[test]
fn reads_journal_written_by_engine() {
    let config = JournalConfig {
        messages: true,
        events: false,
        body_limit: 1 << 20,
        reply_limit: u64::MAX,
    };
    let mut journal = Journal::new(config);
    let client = NodeId::from("c3");
    let node = NodeId::from("n0");
    let b = NodeId::from("n1");
    let body = |json: &'static str| Body::from_json(json.as_bytes().into());
    let request = body(r#"{"type":"broadcast","message":17,"msg_id":1}"#);
    journal.record_send(Time(ms(10)), 1, (&client, "n0"), None, &request);
    journal.record_delivery(Time(ms(10)), 1);
    let gossip = body(r#"{"type":"broadcast","message":17}"#);
    journal.record_send(Time(ms(11)), 2, (&node, "n1"), Some(&b), &gossip);
    journal.record_duplicate(Time(ms(11)), 2, Some("dup-1"));
    journal.record_fault_drop(
        Time(ms(12)),
        2,
        (&node, &b),
        DropReason::Partition,
        Some("partition-1"),
    );
    journal.record_send(Time(ms(12)), 3, (&node, "what\" ?"), None, &gossip);
    journal.record_drop(Time(ms(12)), 3, DropReason::UnknownDestination);
    journal.record_delivery(Time(ms(13)), 2);
    let mut run = Run::new(2, "").with_add(0, "17", 10);
    run.journal = String::from_utf8(journal.take().messages).unwrap();
    assert_eq!(run.first_arrivals("17"), [Some(10), Some(13)]);
    assert!(run.analyze().warnings().is_empty());
}

/// Explains why a read on `node` at `time_ms` lacks the value 17.
fn delay(mut run: Run, node: usize, time_ms: u64) -> String {
    let propagation = run.analyze();
    let mut read = run.history.operations[0].clone();
    read.node = node;
    read.invoked = ms(time_ms);
    run.history.operations.push(read);

    let stale = StaleRead {
        value: run.history.values.intern("17").unwrap(),
        read: run.history.operations.len() - 1,
        was_acknowledged: true,
    };
    propagation.describe_delay(&run.history, &stale).unwrap()
}

#[test]
fn breaks_down_message_count() {
    let run = Run::new(
        3,
        r#"
        10 send 1 c3 n0 {"type":"broadcast","message":17,"msg_id":1}
        10 deliver 1
        10 send 2 n0 n1 {"type":"gossip","message":17}
        10 send 3 n0 n2 {"type":"gossip","message":17}
        60 deliver 2
        60 deliver 3
        60 send 4 n1 n2 {"type":"gossip","message":17}
        60 send 5 n2 n1 {"type":"gossip","message":17}
        60 send 6 n1 n0 {"type":"gossip_ok"}
        110 deliver 4
        110 deliver 5
        110 deliver 6
    "#,
    )
    .with_add(0, "17", 10);
    let mut metrics = metrics(&run);
    metrics.set("net.servers.msgs", Metric::Count(5));
    assert_eq!(
        run.analyze().describe_messages(&metrics).unwrap(),
        "Of the messages between nodes, 40% brought their recipient a new value, 40% only values \
         that it had and 20% no value at all, like an acknowledgment"
    );
}

#[test]
fn breaks_down_latency() {
    assert_eq!(
        delay(flood(), 2, 900),
        "A message had already delivered it there"
    );
    let batch = Run::new(
        2,
        r#"
        10 send 1 c3 n0 {"type":"broadcast","message":17,"msg_id":1}
        10 deliver 1
        310 send 2 n0 n1 {"type":"gossip","messages":[17]}
        410 deliver 2
    "#,
    )
    .with_add(0, "17", 10);
    assert_eq!(
        delay(batch, 1, 400),
        "It took 1 hop to get there, and waited on nodes for 75% of the time"
    );
}
