//! Tests of value paths and their descriptions.

use swelkie_checkers::{Operation, Phase, Value};
use swelkie_engine::{FaultNote, FaultRecord, NoEffectReason};
use swelkie_faults::{FaultKind, Scope};
use swelkie_protocol::Time;

use super::{Run, lost, ms};

/// The value 17 reaches n0, n1 and n3. Of the three messages to n4, a partition drops two and one
/// is still in flight.
const PARTITIONED: &str = r#"
    1 send 1 c0 n0 {"type":"topology","topology":{"n0":["n1"],"n1":["n0","n3","n4"],"n3":["n1","n4"],"n4":["n1","n3"],"n2":null},"msg_id":1}
    1 deliver 1
    1200 send 2 c3 n0 {"type":"broadcast","message":17,"msg_id":1}
    1200 deliver 2
    1201 send 3 n0 n1 {"type":"broadcast","message":17}
    1301 deliver 3
    1302 send 4 n1 n3 {"type":"broadcast","message":17}
    1302 send 5 n1 n4 {"type":"broadcast","message":17}
    1310 drop 5 partition partition-1
    1402 deliver 4
    1403 send 6 n3 n4 {"type":"broadcast","message":17}
    1404 send 7 n3 n4 {"type":"gossip","messages":[17]}
    1412 drop 6 partition partition-1
"#;

fn partitioned() -> Run {
    Run::new(5, PARTITIONED).with_add(0, "17", 1200)
}

#[test]
fn message_in_flight_may_still_arrive() {
    assert_eq!(partitioned().route("17", 3), "c3 → n0 → n1 → n3");
    assert_eq!(
        partitioned().explain("17", 4, &[]),
        "value 17 had not yet reached n4 when the final reads were invoked."
    );
}

/// Explains why the final read of n2, at `read_ms`, lacks the value 17 that n0 got at the start.
fn explain_final_read_of_n2(events: &str, read_ms: u64) -> String {
    let mut run = Run::new(3, events).with_add(0, "17", 0);
    let final_read = Operation {
        node: 2,
        phase: Phase::Final,
        f: "read",
        input: Value::Nothing,
        invoked: ms(read_ms),
        completed: Some(ms(read_ms)),
        output: Value::ReadDiff(Box::default()),
        ..run.history.operations[0].clone()
    };
    run.history.operations.push(final_read);
    run.history.completions.push(1);

    run.explain("17", 2, &[])
}

#[test]
fn value_is_still_spreading_until_its_next_hop_is_overdue() {
    let events = r#"
        0 send 1 c1 n0 {"type":"broadcast","message":17,"msg_id":1}
        0 deliver 1
        900 send 2 n0 n1 {"type":"broadcast","message":17}
        1000 deliver 2
    "#;
    for (read_ms, expected) in [
        (1500, "was still spreading, and reached n1 only at 1.000 s"),
        (10_000, "no message containing it was sent there"),
    ] {
        let text = explain_final_read_of_n2(events, read_ms);
        assert!(text.contains(expected), "{text}");
    }
}

#[test]
fn sender_whose_wait_grows_may_still_retry() {
    // The last wait of n0 was 3 s. n1 tried later, but only once.
    let events = r#"
        0 send 1 c1 n0 {"type":"broadcast","message":17,"msg_id":1}
        0 deliver 1
        1 send 2 n0 n1 {"type":"broadcast","message":17}
        2 deliver 2
        1000 send 3 n0 n2 {"type":"broadcast","message":17}
        1000 drop 3 loss
        4000 send 4 n0 n2 {"type":"broadcast","message":17}
        4000 drop 4 loss
        5000 send 5 n1 n2 {"type":"broadcast","message":17}
        5000 drop 5 loss
    "#;
    for (read_ms, expected) in [(13_000, "had not yet reached"), (30_000, "never reached")] {
        let text = explain_final_read_of_n2(events, read_ms);
        assert!(text.contains(expected), "{text}");
    }
}

#[test]
fn groups_drops_by_reason() {
    let mut events = PARTITIONED.to_owned();
    for at in 2000..2010 {
        events += &format!(
            "{at} send {at} n1 n4 {{\"type\":\"broadcast\",\"message\":17}}\n{at} drop {at} loss\n"
        );
    }
    events += "3000 drop 7 node-down\n";
    let path = Run::new(5, &events).with_add(0, "17", 1200).path("17");
    let groups: Vec<_> = path.endpoints[4]
        .dropped
        .iter()
        .map(|drops| (drops.reason.as_str(), drops.count, drops.last_ns / ms(1)))
        .collect();
    assert_eq!(
        groups,
        [
            ("partition", 2, 1412),
            ("loss", 10, 2009),
            ("node-down", 1, 3000)
        ]
    );
}

#[test]
fn describes_value_never_sent() {
    let run = Run::new(3, r#"
        1 send 1 c0 n0 {"type":"topology","topology":{"n0":["n1"],"n1":["n0","n2"],"n2":["n1"]},"msg_id":1}
        10 send 2 c3 n1 {"type":"broadcast","message":17,"msg_id":1}
        10 deliver 2
        11 send 3 n1 n2 {"type":"broadcast","message":17}
        12 deliver 3
    "#)
    .with_add(1, "17", 10);
    assert_eq!(
        run.explain("17", 0, &[]),
        "value 17 never reached n0, and no message containing it was sent there."
    );
}

#[test]
fn describes_dropped_client_request() {
    let run = Run::new(
        2,
        r#"
        10 send 1 c3 n1 {"type":"broadcast","message":17,"msg_id":1}
        12 drop 1 node-down
    "#,
    )
    .with_add(1, "17", 10)
    .with_add(1, "18", 20);
    let text = run.explain("17", 1, &[]);
    assert!(
        text.contains("c3 sent value 17 to n1 once, at 0.010 s"),
        "{text}"
    );
    assert!(
        run.explain("18", 0, &[])
            .contains("no message containing it was sent")
    );
}

#[test]
fn ignores_forged_source() {
    let run = Run::new(
        3,
        r#"
        10 send 1 c3 n0 {"type":"broadcast","message":17,"msg_id":1}
        10 deliver 1
        11 send 2 n0 n1 "claimed_src":"n2","body":{"type":"broadcast","message":17}
        20 deliver 2
    "#,
    )
    .with_add(0, "17", 10);
    assert_eq!(run.route("17", 1), "c3 → n0 → n1");
    assert_eq!(run.first_arrivals("17"), [Some(10), Some(20), None]);
}

#[test]
fn duplicate_stays_in_flight_after_drop() {
    let run = Run::new(
        2,
        r#"
        10 send 1 c3 n0 {"type":"broadcast","message":17,"msg_id":1}
        10 deliver 1
        11 send 2 n0 n1 {"type":"broadcast","message":17}
        11 duplicate 2 dup-1
        20 drop 2 partition partition-1
    "#,
    )
    .with_add(0, "17", 10);
    let n1 = &run.path("17").endpoints[1];
    assert_eq!((n1.dropped[0].count, n1.in_flight), (1, 1));
}

/// n1 receives 17, forwards it to n2, and restarts without it.
const RESTARTED: &str = r#"
    1 send 1 c0 n1 {"type":"init","msg_id":1,"node_id":"n1","node_ids":["n0","n1","n2","n3"]}
    1 deliver 1
    10 send 2 c3 n0 {"type":"broadcast","message":17,"msg_id":1}
    10 deliver 2
    11 send 3 n0 n1 {"type":"broadcast","message":17}
    12 send 9 n0 n1 {"type":"broadcast","message":17}
    13 drop 9 loss network
    20 deliver 3
    21 send 4 n1 n2 {"type":"broadcast","message":17}
    30 deliver 4
    40 send 5 n0 n1 {"type":"broadcast","message":17}
    41 drop 5 node-down
    50 send 6 c0 n1 {"type":"init","msg_id":2,"node_id":"n1","node_ids":["n0","n1","n2","n3"]}
    50 deliver 6
"#;

#[test]
fn describes_value_lost_on_restart() {
    let run = Run::new(4, RESTARTED).with_add(0, "17", 10);
    let text = run.explain("17", 1, &[]);
    assert!(
        text.contains("n0 resent value 17 to n1 once, at 0.040 s"),
        "{text}"
    );

    let not_resent = RESTARTED.replace(
        "40 send 5 n0 n1 {\"type\":\"broadcast\"",
        "40 send 5 n0 n1 {\"type\":\"other_ok\"",
    );
    assert_eq!(
        Run::new(4, &not_resent)
            .with_add(0, "17", 10)
            .explain("17", 1, &[]),
        "n1 received value 17 at 0.020 s, exited, and restarted at 0.050 s without it."
    );
}

#[test]
fn path_follows_the_sending_incarnation() {
    let events = RESTARTED.to_owned()
        + r#"
        60 send 7 n2 n1 {"type":"broadcast","message":17}
        70 deliver 7
        71 send 8 n1 n3 {"type":"broadcast","message":17}
        80 deliver 8
    "#;
    let run = Run::new(4, &events).with_add(0, "17", 10);
    assert_eq!(run.route("17", 3), "c3 → n0 → n1 → n2 → n1 → n3");
    assert_eq!(
        run.first_arrivals("17"),
        [Some(10), Some(20), Some(30), Some(80)]
    );
}

fn fault(name: &str, span: (u64, u64), affected: u64) -> FaultRecord {
    FaultRecord {
        start: Some(Time(ms(span.0))),
        end: Some(Time(ms(span.1))),
        affected,
        ..FaultRecord::new(
            name,
            format!("summary of {name}"),
            Scope::new(FaultKind::Partition),
        )
    }
}

#[test]
fn explanation_names_dropping_faults() {
    let events = PARTITIONED.to_owned() + "1500 drop 7 partition partition-1";
    let run = Run::new(5, &events).with_add(0, "17", 1200);
    let faults = [
        fault("loss-1", (0, 9000), 12),
        fault("before", (0, 1000), 5),
        fault("idle", (1000, 5000), 0),
        fault("partition-1", (1250, 3000), 40),
        fault("after", (9500, 9900), 5),
    ];
    let explanation = run.explain("17", 4, &faults);
    let expected = "dropped by partition-1 (summary of partition-1, 1.250 s to 3.000 s, affected 40 \
                    messages). n1 and n3 sent";
    assert!(explanation.contains(expected), "{explanation}");
}

#[test]
fn explanation_names_responsible_kill() {
    let run = Run::new(4, RESTARTED).with_add(0, "17", 10);
    let kill = |name, nodes: &str, span| FaultRecord {
        summary: format!("kill {nodes}"),
        scope: Scope {
            nodes: nodes.split(' ').map(str::to_owned).collect(),
            ..Scope::new(FaultKind::Kill)
        },
        on_links: false,
        ..fault(name, span, 1)
    };
    let faults = [
        kill("kill-1", "n0 n2", (30, 45)),
        kill("kill-2", "n0 n1", (35, 49)),
        kill("kill-3", "n1", (60, 65)),
        fault("partition-1", (0, 90), 3),
    ];
    let explanation = run.explain("17", 1, &faults);
    let expected = "dropped by kill-2 (kill n0 n1, 0.035 s to 0.049 s, affected 1 node).";
    assert!(explanation.contains(expected), "{explanation}");
}

#[test]
fn explanation_names_upstream_drop() {
    let events = r#"
        1 send 1 c0 n0 {"type":"topology","topology":{"n0":["n1"],"n1":["n0","n2"],"n2":["n1"]},"msg_id":1}
        10 send 2 c3 n0 {"type":"broadcast","message":17,"msg_id":1}
        10 deliver 2
        11 send 3 n0 n1 {"type":"broadcast","message":17}
        15 drop 3 partition partition-1
    "#;
    let run = Run::new(3, events).with_add(0, "17", 10);
    let faults = [
        fault("loss-1", (0, 90), 3),
        fault("partition-1", (0, 90), 3),
    ];
    let explanation = run.explain("17", 2, &faults);
    assert!(
        explanation.contains("dropped by partition-1"),
        "{explanation}"
    );
    assert!(
        explanation.contains("n0 sent value 17 to n1 once"),
        "{explanation}"
    );
    assert!(!explanation.contains("loss-1"), "{explanation}");
}

#[test]
fn explanation_notes_successful_delivery() {
    let explanation = partitioned().explain("17", 3, &[]);
    assert!(
        explanation.ends_with("n3 received value 17 from n1 at 1.402 s."),
        "{explanation}"
    );
}

#[test]
fn path_records_incarnations_duplicates_and_drops() {
    let run = Run::new(
        2,
        r#"
        0 send 1 c0 n1 {"type":"init"}
        0 deliver 1
        10 send 2 c1 n0 {"type":"broadcast","message":17}
        10 deliver 2
        11 send 3 n0 n1 {"type":"gossip","message":17}
        20 drop 3 partition partition-1
        30 send 4 n0 n1 {"type":"gossip","message":17}
        30 duplicate 4 dup-1
        40 deliver 4
        41 deliver 4
        50 send 5 c0 n1 {"type":"init"}
        50 deliver 5
        60 send 6 n0 n1 {"type":"gossip","message":17}
        "#,
    );
    let run = run.with_add(0, "17", 10);
    let path = run.analyze_for(&[lost("17", 1)]).path(run.value("17"));
    let path = path.expect("the value is traced");
    let arrivals: Vec<(&str, &str, u64, usize, Option<usize>)> = (path.arrivals.iter())
        .map(|arrival| {
            (
                arrival.from.as_str(),
                arrival.to.as_str(),
                arrival.at_ns / ms(1),
                arrival.incarnation,
                arrival.parent,
            )
        })
        .collect();
    assert_eq!(
        arrivals,
        [("c1", "n0", 10, 0, None), ("n0", "n1", 40, 1, Some(0))]
    );
    let before = &path.arrivals[1].dropped_before[0];
    assert_eq!((before.reason.as_str(), before.count), ("partition", 1));
    let n1 = &path.endpoints[1];
    assert_eq!((n1.redundant_deliveries, n1.in_flight), (1, 1));
    assert_eq!(n1.restarts_ns, [ms(50)]);
    assert!(path.endpoints[0].restarts_ns.is_empty() && n1.dropped.is_empty());
}

#[test]
fn explanation_omits_kill_that_had_no_effect() {
    let run = Run::new(4, RESTARTED).with_add(0, "17", 10);
    let spared = FaultRecord {
        scope: Scope {
            nodes: vec!["n1".to_owned()],
            ..Scope::new(FaultKind::Kill)
        },
        on_links: false,
        notes: vec![FaultNote::NoEffect {
            node: "n1".to_owned(),
            reason: NoEffectReason::AlreadyDown,
        }],
        ..fault("kill-1", (35, 49), 0)
    };
    let explanation = run.explain("17", 1, &[spared]);
    assert!(
        explanation.contains("dropped") && !explanation.contains("kill-1"),
        "{explanation}"
    );
}

#[test]
fn value_that_travels_unrecognized_is_not_explained() {
    let events = r#"
        10 send 1 c3 n0 {"type":"broadcast","message":17,"msg_id":1}
        10 deliver 1
    "#;
    let mut run = Run::new(3, events).with_add(0, "17", 10);
    assert_ne!(run.explain("17", 2, &[]), "");

    // n1 returns the value, so "no message containing it was sent" is unfounded.
    let mut read = run.history.operations[0].clone();
    read.node = 1;
    read.input = swelkie_checkers::Value::Nothing;
    let diff = swelkie_checkers::ReadTracker::default().observe(1, &[run.value("17")]);
    read.output = swelkie_checkers::Value::ReadDiff(diff);
    run.history.completions.push(run.history.operations.len());
    run.history.operations.push(read);
    assert_eq!(run.explain("17", 2, &[]), "");
}
