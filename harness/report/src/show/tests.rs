//! Snapshot tests of the terminal views, on a fixed run.
//!
//! ```text
//!   1.0 s  c1 broadcasts 7 via n0      n0 ─► n1 at 1.1 s    n0 ─x n2 twice (partition-1)
//!                                      n1 ─► n0 at 1.2 s (redundant)
//!   2.0 s  n1 restarts after kill-1    4.0 s  final reads: only n0 returns 7
//! ```

use std::fs;

use swelkie_checkers::set::{NodeValues, Presence};
use swelkie_engine::FaultRecord;
use swelkie_faults::{FaultKind, Scope};
use swelkie_protocol::Time;
use swelkie_store::archive::Archive;
use swelkie_store::report::{Report, RunInfo};

use super::follow::{Error, ValueTrace};
use super::{Terminal, follow, progress};
use crate::summary::Detail;

const TERMINAL: Terminal = Terminal {
    width: 80,
    color: false,
    ascii: false,
};

const HISTORY: &str = r#"{"time":1000000000,"process":0,"type":"invoke","f":"broadcast","value":7,"op":0,"node":"n0","client":"c1"}
{"time":1010000000,"process":0,"type":"ok","f":"broadcast","value":7,"op":0,"node":"n0","client":"c1"}
{"time":1050000000,"process":"nemesis","type":"info","f":"begin","value":"partition n2 | n0 n1","fault":"partition-1"}
{"time":1500000000,"process":1,"type":"invoke","f":"read","value":null,"op":1,"node":"n1","client":"c2"}
{"time":1540000000,"process":1,"type":"ok","f":"read","value":[7],"op":1,"node":"n1","client":"c2"}
{"time":2500000000,"process":1,"type":"invoke","f":"read","value":null,"op":2,"node":"n2","client":"c2"}
{"time":3000000000,"process":"nemesis","type":"info","f":"end","value":"partition n2 | n0 n1","fault":"partition-1"}
{"time":3500000000,"process":1,"type":"fail","f":"read","value":null,"op":2,"node":"n2","client":"c2","error":["timeout","no \u001b[31mreply"]}
{"time":4000000000,"process":2,"type":"invoke","f":"read","value":null,"op":3,"node":"n0","client":"c3","recovery":true}
{"time":4010000000,"process":2,"type":"ok","f":"read","value":[7],"op":3,"node":"n0","client":"c3","recovery":true}
{"time":4000000000,"process":3,"type":"invoke","f":"read","value":null,"op":4,"node":"n1","client":"c4","recovery":true}
{"time":4010000000,"process":3,"type":"ok","f":"read","value":[],"op":4,"node":"n1","client":"c4","recovery":true}
"#;

const MESSAGES: &str = r#"{"time":0,"event":"send","id":1,"src":"c0","dest":"n1","body":{"type":"init","node_id":"n1","node_ids":["n0","n1","n2"],"msg_id":1}}
{"time":0,"event":"deliver","id":1}
{"time":1000000000,"event":"send","id":2,"src":"c1","dest":"n0","body":{"type":"broadcast","message":7,"msg_id":1}}
{"time":1000000000,"event":"deliver","id":2}
{"time":1000000000,"event":"send","id":3,"src":"n0","dest":"n1","body":{"type":"gossip","messages":[7]}}
{"time":1000000000,"event":"send","id":4,"src":"n0","dest":"n2","body":{"type":"gossip","messages":[7]}}
{"time":1010000000,"event":"send","id":5,"src":"n0","dest":"c1","body":{"type":"broadcast_ok","in_reply_to":1}}
{"time":1010000000,"event":"deliver","id":5}
{"time":1100000000,"event":"drop","id":4,"reason":"partition","fault":"partition-1"}
{"time":1100000000,"event":"deliver","id":3}
{"time":1100000000,"event":"send","id":6,"src":"n1","dest":"n0","body":{"type":"gossip","messages":[7],"note":"\u001b[2J\u202e"}}
{"time":1200000000,"event":"deliver","id":6}
{"time":1400000000,"event":"send","id":7,"src":"n0","dest":"n2","body":{"type":"gossip","messages":[7]}}
{"time":1500000000,"event":"drop","id":7,"reason":"partition","fault":"partition-1"}
{"time":2000000000,"event":"send","id":8,"src":"c0","dest":"n1","body":{"type":"init","node_id":"n1","node_ids":["n0","n1","n2"],"msg_id":2}}
{"time":2000000000,"event":"deliver","id":8}
{"time":2000000000,"event":"se"#;

fn fault(name: &str, summary: &str, kind: FaultKind, span: (u64, u64)) -> FaultRecord {
    let scope = Scope {
        nodes: vec!["n1".to_owned()],
        ..Scope::new(kind)
    };
    FaultRecord {
        start: Some(Time(span.0 * 1_000_000)),
        end: Some(Time(span.1 * 1_000_000)),
        affected: 2,
        ..FaultRecord::new(name, summary, scope)
    }
}

/// Stores the sample run, finished or unfinished, with `messages` as its journal.
fn store_run(finished: bool, messages: &str) -> (tempfile::TempDir, Archive) {
    let mut spec = swelkie_spec::RunSpec::builder("broadcast")
        .builtin("flood")
        .sim(true)
        .seed(7)
        .time_limit(std::time::Duration::from_secs(4))
        .build();
    spec.nodes = Some(["n0", "n1", "n2"].map(str::to_owned).into());
    let mut report = Report::in_progress(spec, RunInfo::default());
    if finished {
        report.in_progress = false;
        let nodes = [
            (true, Presence::Present),
            (true, Presence::Missing),
            (false, Presence::NotChecked),
        ];
        for (checked, state) in nodes {
            let states = vec![state];
            report.values.nodes.push(NodeValues { checked, states });
        }
        report.milestones.end = Time(5_000_000_000);
        report.faults = vec![
            fault(
                "partition-1",
                "partition n2 | n0 n1",
                FaultKind::Partition,
                (1050, 3000),
            ),
            fault("kill-1", "kill n1", FaultKind::Kill, (1800, 2000)),
        ];
    }
    // Write the raw character instead of its JSON escape.
    let messages = messages.replace("\\u202e", "\u{202e}");
    let directory = tempfile::tempdir().expect("a temporary directory");
    let json = serde_json::to_vec(&report).expect("the report serializes");
    for (name, content) in [
        ("results.json", json.as_slice()),
        ("history.jsonl", HISTORY.as_bytes()),
        ("messages.jsonl", messages.as_bytes()),
    ] {
        fs::write(directory.path().join(name), content).expect("written");
    }
    let archive = Archive::open(directory.path()).expect("a run");
    (directory, archive)
}

/// Trims trailing spaces, which a color code at the end of a line can preserve.
fn trimmed(text: &str) -> String {
    text.lines()
        .map(|line| format!("{}\n", line.trim_end()))
        .collect()
}

/// Asserts that two texts have the same lines, and prints both if they differ.
fn assert_lines_eq(text: &str, expected: &str) {
    let text: Vec<&str> = text.lines().map(str::trim_end).collect();
    let expected: Vec<&str> = expected.trim_start_matches('\n').lines().collect();
    assert!(
        text == expected,
        "\n{}\n----\n{}",
        text.join("\n"),
        expected.join("\n")
    );
}

#[test]
fn progress_is_counted_from_recorded_files() {
    let (_directory, archive) = store_run(false, MESSAGES);
    assert_lines_eq(
        &progress::render(&archive, &TERMINAL, Detail::Abridged).expect("read"),
        "
recorded      up to 4.010 s
operations    5 invoked, 4 ok
messages      8
faults        1
              partition-1: partition n2 | n0 n1, 1.050 s to 3.000 s
",
    );
}

#[test]
fn trace_shows_where_a_value_was_lost() {
    let (_directory, archive) = store_run(true, MESSAGES);
    let trace = ValueTrace::read(&archive, "7", None).expect("the value exists");
    assert_lines_eq(
        &follow::render(&trace, &TERMINAL, Detail::Abridged),
        "
7
invoked       1.000 s by c1 on n0 (operation 0)
acknowledged  1.010 s, after 10.0 ms

c1 → n0        1.000 s            message 2
└─ n0 → n1     1.100 s   +100 ms  message 3  incarnation 1 of 2

present on    n0
missing on    n1
not checked   n2
redundant     1 delivery to nodes that already had the value: n0 1
to n2         2 messages dropped: partition by partition-1, the first from n0,
              1.100 s to 1.500 s

n1 received value 7 at 1.100 s, was killed by kill-1 at 1.800 s, and restarted
at 2.000 s without it.
",
    );
}

#[test]
fn trace_can_be_restricted_to_one_node() {
    let (_directory, archive) = store_run(true, MESSAGES);
    let trace = ValueTrace::read(&archive, "7", Some("n2")).expect("the value exists");
    assert_lines_eq(
        &follow::render(&trace, &TERMINAL, Detail::Abridged),
        "
7 (path to n2)
invoked       1.000 s by c1 on n0 (operation 0)
acknowledged  1.010 s, after 10.0 ms

No message delivered the value to n2.

not checked   n2
to n2         2 messages dropped: partition by partition-1, the first from n0,
              1.100 s to 1.500 s
",
    );
    let unknown = ValueTrace::read(&archive, "7", Some("n9"));
    assert!(
        matches!(unknown, Err(Error::UnknownNode { nodes, .. }) if nodes == ["n0", "n1", "n2"])
    );
}

#[test]
fn trace_without_journal_shows_requests_and_reads() {
    let (_directory, archive) = store_run(true, "");
    let trace = ValueTrace::read(&archive, "7", None).expect("the value exists");
    assert_lines_eq(
        &follow::render(&trace, &TERMINAL, Detail::Abridged),
        "
7
invoked       1.000 s by c1 on n0 (operation 0)
acknowledged  1.010 s, after 10.0 ms

present on    n0
missing on    n1
not checked   n2

the propagation path is unknown: the run recorded no messages
",
    );
}

#[test]
fn color_and_ascii_modes_preserve_the_text() {
    let (_directory, archive) = store_run(true, MESSAGES);
    let trace = ValueTrace::read(&archive, "7", None).expect("the value exists");
    let render_all = |terminal: &Terminal| {
        [
            progress::render(&archive, terminal, Detail::Abridged).expect("read"),
            follow::render(&trace, terminal, Detail::Abridged),
        ]
    };
    let colored = render_all(&Terminal {
        color: true,
        ..TERMINAL
    });
    for (colored, plain) in colored.iter().zip(render_all(&TERMINAL)) {
        assert!(colored.contains("\u{1b}["));
        let stripped = anstream::adapter::strip_str(colored).to_string();
        assert_lines_eq(&stripped, &trimmed(&plain));
        assert!(
            !plain.contains('\u{1b}') && !plain.contains('\u{202e}'),
            "{plain}"
        );
    }
    for text in render_all(&Terminal {
        ascii: true,
        ..TERMINAL
    }) {
        assert!(text.is_ascii(), "{text}");
    }
}

#[test]
fn only_what_the_checker_found_missing_is_explained() {
    let (_directory, mut archive) = store_run(true, MESSAGES);
    archive.report.values.nodes[1].states = vec![Presence::NotChecked];
    let trace = ValueTrace::read(&archive, "7", Some("n1")).expect("the value exists");
    assert_eq!(trace.explanation, [""; 0]);
}

#[test]
fn path_that_contradicts_a_read_is_withheld() {
    // n0 returns the value, but no recorded message contains it.
    let messages = MESSAGES
        .replace(r#""message":7"#, r#""payload":"Nw==""#)
        .replace(r#""messages":[7]"#, r#""payload":"Nw==""#);
    let (_directory, archive) = store_run(true, &messages);
    let trace = ValueTrace::read(&archive, "7", None).expect("the value exists");
    let text = follow::render(&trace, &TERMINAL, Detail::Abridged);
    assert!(text.contains("could not tell which messages"), "{text}");
    assert!(!text.contains("without it"), "{text}");
}
