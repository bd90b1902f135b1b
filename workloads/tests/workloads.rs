//! Tests the workloads through the interface that the engine uses: generated operations, encoded
//! requests and accepted replies.

use bytes::Bytes;
use swelkie_checkers::catalog::MetricCatalog;
use swelkie_checkers::{
    AnomalyKind, Cause, History, NodeRecord, Operation, Outcome, Phase, ReadDiff, Validity, Value,
    ValueTable, Verdict, stats,
};
use swelkie_protocol::hierarchy::HierarchyShape;
use swelkie_protocol::{Body, Priority, Rng, Seed, Sensitivity};
use swelkie_workloads::labels::Labels;
use swelkie_workloads::registry::{self, Options};
use swelkie_workloads::{
    GeneratorContext, Invocation, MalformedReply, Reply, ReplyFields, Workload,
};

/// A workload, with the state that the engine passes to it.
struct Fixture {
    workload: Box<dyn Workload>,
    values: ValueTable,
    rng: Rng,
}

impl Fixture {
    fn new(name: &str) -> Fixture {
        Fixture {
            workload: registry::build(name, &Options::default()).unwrap(),
            values: ValueTable::default(),
            rng: Seed(7).fork("workload"),
        }
    }

    fn generate(&mut self) -> Invocation {
        let mut cx = GeneratorContext {
            process: 0,
            slot: 0,
            node: 0,
            frontends: &[0],
            slots: 1,
            values: &mut self.values,
            rng: &mut self.rng,
        };
        self.workload
            .generate(&mut cx)
            .expect("the workload generates an operation")
    }

    fn request(&self, invocation: &Invocation) -> String {
        let body = self.workload.request(invocation, &self.values);
        let body = body.expect("the operation sends a request");
        String::from_utf8(body.as_bytes().to_vec()).unwrap()
    }

    /// Returns the next generated invocation named `f`.
    fn invocation(&mut self, f: &str) -> Invocation {
        std::iter::repeat_with(|| self.generate())
            .find(|invocation| invocation.f == f)
            .unwrap()
    }

    /// Interprets `reply` as node 0's reply to an operation named `f`. Returns the value and its
    /// JSON.
    fn interpret(&mut self, f: &str, reply: &str) -> Result<(Value, String), MalformedReply> {
        let invocation = self.invocation(f);
        let body = body(reply);
        let output = self.workload.interpret(Reply {
            node: 0,
            invocation: &invocation,
            body: &ReplyFields::parse(&body),
            values: &mut self.values,
        })?;
        Ok((output.value, output.json.into_owned()))
    }
}

fn body(text: &str) -> Body {
    Body::from_json(Bytes::copy_from_slice(text.as_bytes()))
}

/// Generates 10,000 invocations of a workload.
fn generated(name: &str) -> (Fixture, Vec<Invocation>) {
    let mut fixture = Fixture::new(name);
    let invocations = (0..10_000).map(|_| fixture.generate()).collect();
    (fixture, invocations)
}

/// Asserts that `count` is within 5 standard deviations of half of 10,000 fair coin flips.
fn assert_half(count: usize) {
    assert!(
        (4750..=5250).contains(&count),
        "{count} of 10000 is not about half"
    );
}

#[test]
fn set_workloads_add_consecutive_integers() {
    for (name, f, request) in [
        (
            "broadcast",
            "broadcast",
            r#"{"type":"broadcast","message":41}"#,
        ),
        ("g-set", "add", r#"{"type":"add","element":41}"#),
    ] {
        let (fixture, invocations) = generated(name);
        let adds: Vec<_> = invocations
            .iter()
            .filter(|invocation| invocation.f == f)
            .collect();
        assert_half(adds.len());
        for (index, add) in adds.iter().enumerate() {
            assert_eq!(add.json(&fixture.values), index.to_string());
        }
        assert_eq!(fixture.request(adds[41]), request);
        let read = invocations
            .iter()
            .find(|invocation| invocation.f == "read")
            .unwrap();
        assert_eq!(fixture.request(read), r#"{"type":"read"}"#);
        assert_eq!(fixture.workload.final_invocation(0, 0).as_ref(), Some(read));
        let reads = invocations
            .iter()
            .filter(|&invocation| invocation == read)
            .count();
        assert_eq!(adds.len() + reads, 10_000);
    }
}

#[test]
fn counter_deltas_are_uniform() {
    for (name, deltas) in [("g-counter", 0..=4), ("pn-counter", -5..=4)] {
        let (fixture, invocations) = generated(name);
        let add = |invocation: &Invocation| match invocation.input {
            Value::Int(delta) => Some(delta),
            _ => None,
        };
        let adds: Vec<i64> = invocations.iter().filter_map(add).collect();
        assert_half(adds.len());
        assert!(adds.iter().all(|delta| deltas.contains(delta)));
        let fair = adds.len() / deltas.clone().count();
        for delta in deltas {
            let count = adds.iter().filter(|&&found| found == delta).count();
            assert!(
                count.abs_diff(fair) < 150,
                "{name}: {delta} occurred {count} times, expected about {fair}"
            );
        }

        let decrement = Invocation {
            f: "add",
            input: Value::Int(-3),
        };
        assert_eq!(fixture.request(&decrement), r#"{"type":"add","delta":-3}"#);
        assert!(fixture.workload.final_invocation(0, 0).is_some());
    }
}

#[test]
fn echo_and_unique_ids_encode_requests() {
    let (fixture, invocations) = generated("echo");
    let mut requests: Vec<String> = invocations
        .iter()
        .map(|echo| fixture.request(echo))
        .collect();
    requests.sort_unstable();
    requests.dedup();
    assert_eq!(requests.len(), 128);
    assert!(requests.contains(&r#"{"type":"echo","echo":"Please echo 42"}"#.to_owned()));
    assert_eq!(fixture.workload.final_invocation(0, 0), None);

    let mut fixture = Fixture::new("unique-ids");
    let generate = fixture.generate();
    assert_eq!(fixture.request(&generate), r#"{"type":"generate"}"#);
    assert_eq!(fixture.workload.final_invocation(0, 0), None);
}

#[test]
fn reports_read_only_operations_and_topology() {
    for (name, reads, changes) in [
        ("echo", Some("echo"), None),
        ("unique-ids", None, Some("generate")),
        ("broadcast", Some("read"), Some("broadcast")),
        ("g-set", Some("read"), Some("add")),
        ("g-counter", Some("read"), Some("add")),
        ("pn-counter", Some("read"), Some("add")),
    ] {
        let workload = Fixture::new(name).workload;
        let is_read_only = |f| {
            workload.is_read_only(&Invocation {
                f,
                input: Value::Nothing,
            })
        };
        assert!(reads.is_none_or(is_read_only), "{name}");
        assert!(changes.is_none_or(|f| !is_read_only(f)), "{name}");
        assert_eq!(workload.properties().uses_topology, name == "broadcast");
    }
}

#[test]
fn transaction_without_writes_is_read_only() {
    for (name, write) in [("txn-list-append", "append"), ("txn-rw-register", "w")] {
        let (fixture, invocations) = generated(name);
        let reads = |invocation: &&Invocation| fixture.workload.is_read_only(invocation);
        let (reading, writing): (Vec<_>, Vec<_>) = invocations.iter().partition(reads);
        assert!(reading.len() > 10 && writing.len() > 10, "{name}");
        let writes = |invocation: &&Invocation| {
            fixture
                .request(invocation)
                .contains(&format!("[\"{write}\","))
        };
        assert!(
            writing.iter().all(writes) && !reading.iter().any(writes),
            "{name}"
        );
    }
}

/// Returns the keys that a transaction reads or writes.
fn keys(invocation: &Invocation) -> Vec<u64> {
    let Value::Json(text) = &invocation.input else {
        panic!("{invocation:?}")
    };
    let steps: Vec<(String, u64, Option<u64>)> = serde_json::from_str(text).unwrap();
    steps.into_iter().map(|(_, key, _)| key).collect()
}

#[test]
fn final_transactions_read_every_key_once() {
    let (fixture, invocations) = generated("txn-list-append");
    assert!(
        invocations
            .iter()
            .all(|invocation| (1..=4).contains(&keys(invocation).len()))
    );
    let steps = (0..).map_while(|step| fixture.workload.final_invocation(0, step));
    let mut read: Vec<u64> = steps.flat_map(|invocation| keys(&invocation)).collect();
    let count = read.len();
    read.sort_unstable();
    read.dedup();
    assert_eq!(read.len(), count, "a key is read twice");
    let used = invocations.iter().flat_map(keys);
    assert!(used.clone().all(|key| read.binary_search(&key).is_ok()));
    // Most keys are retired, but the two long-lived keys are used throughout.
    let used: Vec<u64> = used.collect();
    let (early, late) = used.split_at(used.len() / 2);
    let long_lived: Vec<&u64> = read
        .iter()
        .filter(|key| early.contains(key) && late.contains(key))
        .collect();
    assert!(
        count > 20 && long_lived.contains(&&1) && long_lived.contains(&&3),
        "{long_lived:?}"
    );
}

#[test]
fn accepts_well_formed_replies() {
    let number = Value::Int;
    let json = |text: &str| Value::Json(text.into());
    for (name, f, reply, value, text) in [
        (
            "broadcast",
            "broadcast",
            r#"{"type":"broadcast_ok"}"#,
            Value::Nothing,
            "null",
        ),
        (
            "broadcast",
            "broadcast",
            r#"{"x":{},"type":"broadcast_ok","msg_id":"u"}"#,
            Value::Nothing,
            "null",
        ),
        (
            "g-set",
            "add",
            r#"{"type":"add_ok","value":"ignored"}"#,
            Value::Nothing,
            "null",
        ),
        (
            "g-counter",
            "add",
            r#"{"type":"add_ok"}"#,
            Value::Nothing,
            "null",
        ),
        (
            "g-counter",
            "read",
            r#"{"type":"read_ok","value":12}"#,
            number(12),
            "12",
        ),
        (
            "pn-counter",
            "read",
            r#"{"value": -7 ,"type":"read_ok"}"#,
            number(-7),
            "-7",
        ),
        (
            "pn-counter",
            "read",
            r#"{"type":"read_ok","value":-9223372036854775808}"#,
            number(i64::MIN),
            "-9223372036854775808",
        ),
        (
            "echo",
            "echo",
            r#"{"type":"echo_ok","echo":"Please echo 42"}"#,
            json("\"Please echo 42\""),
            "\"Please echo 42\"",
        ),
        (
            "echo",
            "echo",
            r#"{"type":"echo_ok","echo":null}"#,
            json("null"),
            "null",
        ),
    ] {
        let output = Fixture::new(name).interpret(f, reply);
        assert_eq!(output, Ok((value, text.to_owned())), "{name}: {reply}");
    }
}

#[test]
fn ids_are_compared_as_json() {
    let mut fixture = Fixture::new("unique-ids");
    let mut id = |text: &str| {
        let reply = format!(r#"{{"type":"generate_ok","id":{text}}}"#);
        fixture.interpret("generate", &reply).unwrap().0
    };
    let distinct = [
        r#""8f-1""#,
        "7",
        "-7",
        "7.5",
        "null",
        "[7]",
        r#"{"n":1,"s":"x"}"#,
    ]
    .map(&mut id);
    for (index, value) in distinct.iter().enumerate() {
        assert!(
            distinct[..index].iter().all(|other| other != value),
            "{value:?}"
        );
    }
    assert_eq!(id(r#"{ "s": "\u0078", "n": 1 }"#), distinct[6]);
}

#[test]
fn set_reads_are_stored_as_diffs() {
    for (name, field) in [("broadcast", "messages"), ("g-set", "value")] {
        let mut fixture = Fixture::new(name);
        fixture.values.intern_int(0);
        fixture.values.intern_int(1);
        fixture.values.intern_int(2);
        let mut read = |list: &str| {
            let reply = format!(r#"{{"type":"read_ok","{field}":{list}}}"#);
            let (value, json) = fixture.interpret("read", &reply).unwrap();
            assert_eq!(json, list);
            match value {
                Value::ReadDiff(diff) => *diff,
                other => panic!("{other:?}"),
            }
        };
        let diff = |len, added: &[u32], removed: &[u32], repeated: &[u32]| ReadDiff {
            len,
            added: added.to_vec(),
            removed: removed.to_vec(),
            repeated: repeated.to_vec(),
        };
        assert_eq!(read("[1, 0]"), diff(2, &[1, 0], &[], &[]), "{name}");
        assert_eq!(read("[0,2,1,2]"), diff(4, &[2], &[], &[2]), "{name}");
        assert_eq!(read("null"), diff(0, &[], &[0, 1, 2], &[]), "{name}");
        assert_eq!(read("[]"), diff(0, &[], &[], &[]), "{name}");
    }
}

/// Replies that a workload must reject: the workload, the operation, the reply and the error.
const MALFORMED_REPLIES: &[(&str, &str, &str, &str)] = &[
    (
        "broadcast",
        "broadcast",
        r#"{"type":"read_ok","messages":[]}"#,
        r#"expected a `broadcast_ok`, but `type` is "read_ok""#,
    ),
    (
        "broadcast",
        "broadcast",
        r"{}",
        "expected a `broadcast_ok`, but `type` is missing",
    ),
    (
        "broadcast",
        "broadcast",
        r#"{"type":7}"#,
        "expected a `broadcast_ok`, but `type` is 7",
    ),
    (
        "broadcast",
        "read",
        r#"{"type":"read_ok"}"#,
        "expected a `read_ok` with a list in `messages`, but `messages` is missing",
    ),
    (
        "broadcast",
        "read",
        r#"{"type":"read_ok","messages":3}"#,
        "expected a `read_ok` with a list in `messages`, but `messages` is 3",
    ),
    (
        "broadcast",
        "read",
        r#"{"type":"read_ok","messages":{"0":1}}"#,
        r#"expected a `read_ok` with a list in `messages`, but `messages` is {"0":1}"#,
    ),
    (
        "broadcast",
        "read",
        r#"{"type":"read_ok","value":[1]}"#,
        "expected a `read_ok` with a list in `messages`, but `messages` is missing",
    ),
    (
        "g-set",
        "add",
        r#"{"type":"broadcast_ok"}"#,
        r#"expected an `add_ok`, but `type` is "broadcast_ok""#,
    ),
    (
        "g-set",
        "read",
        r#"{"type":"read_ok","value":"[1]"}"#,
        r#"expected a `read_ok` with a list in `value`, but `value` is "[1]""#,
    ),
    (
        "g-counter",
        "read",
        r#"{"type":"read_ok","value":null}"#,
        "expected a `read_ok` with an integer in `value`, but `value` is null",
    ),
    (
        "g-counter",
        "read",
        r#"{"type":"read_ok","value":1.5}"#,
        "expected a `read_ok` with an integer in `value`, but `value` is 1.5",
    ),
    (
        "g-counter",
        "read",
        r#"{"type":"read_ok","value":"5"}"#,
        r#"expected a `read_ok` with an integer in `value`, but `value` is "5""#,
    ),
    (
        "pn-counter",
        "read",
        r#"{"type":"read_ok","value":9223372036854775808}"#,
        "expected a `read_ok` with an integer in `value`, but `value` is 9223372036854775808, which does not fit in 64 bits",
    ),
    (
        "unique-ids",
        "generate",
        r#"{"type":"generate_ok","ID":5}"#,
        "expected a `generate_ok` with `id`, but `id` is missing",
    ),
    (
        "echo",
        "echo",
        r#"{"type":"echo","echo":"x"}"#,
        r#"expected an `echo_ok` with `echo`, but `type` is "echo""#,
    ),
    (
        "echo",
        "echo",
        "{\"type\":\"\u{9b}2Jx\"}",
        "expected an `echo_ok` with `echo`, but `type` is \"\\u{9b}2Jx\"",
    ),
];

#[test]
fn describes_malformed_replies() {
    for &(name, f, reply, message) in MALFORMED_REPLIES {
        let error = Fixture::new(name).interpret(f, reply).unwrap_err();
        assert_eq!(error.to_string(), message, "{name}: {reply}");
    }
}

/// Builds and checks the history of one client from pairs of an operation name and a reply. The
/// last operation is in the final phase.
fn check_replies(name: &str, replies: &[(&str, &str)]) -> (Verdict, History, Fixture) {
    let mut fixture = Fixture::new(name);
    let mut history = History {
        nodes: vec![NodeRecord {
            name: "n0".to_owned(),
            checked: true,
            last_served: u64::MAX,
        }],
        ..History::default()
    };
    for (index, (f, reply)) in replies.iter().enumerate() {
        let invocation = fixture.invocation(f);
        let text = body(reply);
        let reply = Reply {
            node: 0,
            invocation: &invocation,
            body: &ReplyFields::parse(&text),
            values: &mut fixture.values,
        };
        let output = fixture.workload.interpret(reply).unwrap().value;
        let last = index + 1 == replies.len();
        history.operations.push(Operation {
            process: 0,
            client: 0,
            node: 0,
            incarnation: 0,
            phase: if last { Phase::Final } else { Phase::Main },
            f: invocation.f,
            input: invocation.input,
            invoked: index as u64 * 10,
            prior_completions: index,
            completed: Some(index as u64 * 10 + 5),
            outcome: Outcome::Ok,
            output,
            cause: None,
        });
        history.completions.push(index);
    }
    history.values = fixture.values.clone();
    (fixture.workload.check(&history), history, fixture)
}

/// Asserts the verdict of [`check_replies`], and that its metrics are registered. Returns `true` if
/// the workload considers the cluster recovered.
#[track_caller]
fn assert_verdict(name: &str, replies: &[(&str, &str)], expected: Validity) -> bool {
    let (verdict, history, fixture) = check_replies(name, replies);
    assert_eq!(verdict.validity, expected, "{verdict:?}");

    let mut catalog = MetricCatalog::default();
    fixture.workload.register_metrics(&mut catalog);
    let statistics = stats::metrics(&history);
    for metric in verdict.metrics.0.keys().chain(statistics.0.keys()) {
        assert!(
            catalog.find(metric).is_some(),
            "{metric} is not in the catalog"
        );
    }

    fixture.workload.recovered(&history)
}

#[test]
fn workloads_check_validity_and_recovery_of_reads() {
    // With seed 7, the first delta of a g-counter is 1.
    for (name, write, result, validity, recovered) in [
        ("broadcast", "broadcast", "[0]", Validity::Valid, true),
        ("broadcast", "broadcast", "[]", Validity::Invalid, false),
        ("broadcast", "broadcast", "[0,0]", Validity::Invalid, true),
        ("g-set", "add", "[0]", Validity::Valid, true),
        ("g-set", "add", "[]", Validity::Invalid, false),
        ("g-counter", "add", "1", Validity::Valid, true),
        ("g-counter", "add", "5000", Validity::Invalid, false),
        ("pn-counter", "add", "5000", Validity::Invalid, false),
    ] {
        println!("{name} reads {result}");
        let field = if name == "broadcast" {
            "messages"
        } else {
            "value"
        };
        let write_ok = format!(r#"{{"type":"{write}_ok"}}"#);
        let read_ok = format!(r#"{{"type":"read_ok","{field}":{result}}}"#);

        let replies = [(write, write_ok.as_str()), ("read", read_ok.as_str())];
        assert_eq!(assert_verdict(name, &replies, validity), recovered);
    }
}

#[test]
fn workloads_without_reads_are_checked_and_always_recovered() {
    let id = ("generate", r#"{"type":"generate_ok","id":"a"}"#);
    let other_id = ("generate", r#"{"type":"generate_ok","id":"b"}"#);
    assert!(assert_verdict(
        "unique-ids",
        &[id, other_id],
        Validity::Valid
    ));
    assert!(assert_verdict("unique-ids", &[id, id], Validity::Invalid));

    let wrong_echo = ("echo", r#"{"type":"echo_ok","echo":"no"}"#);
    assert!(assert_verdict("echo", &[wrong_echo], Validity::Invalid));
}

/// Generates labeled broadcasts on 25 nodes, in teams of 3 and departments of 9. Returns the
/// origin, JSON and audience of each value.
fn labeled_values(configure: impl FnOnce(&mut Labels)) -> Vec<(usize, String, Option<Vec<usize>>)> {
    let mut config = Labels {
        priorities: Vec::new(),
        sensitivities: Vec::new(),
        shape: HierarchyShape::default(),
        members: (0..25).map(|node| format!("n{node}").into()).collect(),
    };
    configure(&mut config);
    let options = Options {
        labels: Some(config),
        ..Options::default()
    };
    let mut fixture = Fixture {
        workload: registry::build("broadcast", &options).unwrap(),
        values: ValueTable::default(),
        rng: Seed(7).fork("workload"),
    };
    let mut added = Vec::new();
    for round in 0..2_000 {
        let node = round % 25;
        let mut cx = GeneratorContext {
            process: 0,
            slot: 0,
            node,
            frontends: &Vec::from_iter(0..25),
            slots: 25,
            values: &mut fixture.values,
            rng: &mut fixture.rng,
        };
        let invocation = fixture.workload.generate(&mut cx).unwrap();
        if invocation.f == "broadcast" {
            let text = invocation.json(&fixture.values).into_owned();
            let value: serde_json::Value = serde_json::from_str(&text).unwrap();
            assert_eq!(value["id"], added.len());
            let audience = value["audience"].as_array().map(|names| {
                let name = |name: &serde_json::Value| name.as_str().unwrap()[1..].parse().unwrap();
                names.iter().map(name).collect()
            });
            added.push((node, text, audience));
        }
    }
    added
}

#[test]
fn labels_are_uniform_and_match_the_hierarchy() {
    let added = labeled_values(|labels| {
        labels.priorities = vec![Priority::Urgent, Priority::Bulk, Priority::Bulk];
        labels.sensitivities = vec![
            Sensitivity::Team,
            Sensitivity::Department,
            Sensitivity::Level(3),
        ];
    });
    let fraction = |needle: &str| {
        let matching = added.iter().filter(|(_, text, _)| text.contains(needle));
        matching.count() as f64 / added.len() as f64
    };
    for (needle, expected) in [
        ("\"priority\":\"urgent\"", 1.0 / 3.0),
        ("\"priority\":\"bulk\"", 2.0 / 3.0),
        ("\"priority\":\"normal\"", 0.0),
        ("\"sensitivity\":\"team\"", 1.0 / 3.0),
        ("\"sensitivity\":3", 1.0 / 3.0),
    ] {
        assert!((fraction(needle) - expected).abs() < 0.08, "{needle}");
    }
    for (node, text, audience) in added {
        let expected = if text.contains("team") {
            Some(node / 3 * 3..(node / 3 * 3 + 3).min(25))
        } else if text.contains("department") {
            Some(node / 9 * 9..(node / 9 * 9 + 9).min(25))
        } else {
            None
        };
        assert_eq!(
            audience,
            expected.map(Iterator::collect),
            "{text} at n{node}"
        );
    }
}

#[test]
fn unconfigured_labels_are_omitted() {
    let added = labeled_values(|labels| labels.priorities = vec![Priority::Normal]);
    assert_eq!(added[3].1, r#"{"id":3,"priority":"normal"}"#);
    let added = labeled_values(|labels| labels.sensitivities = vec![Sensitivity::Everyone]);
    assert_eq!(added[3].1, r#"{"id":3,"sensitivity":"everyone"}"#);
}

#[test]
fn every_workload_detects_unresponsive_nodes() {
    for name in registry::checked_names() {
        let mut fixture = Fixture::new(name);
        let mut history = History {
            nodes: vec![NodeRecord {
                name: "n0".to_owned(),
                checked: true,
                last_served: 0,
            }],
            ..History::default()
        };
        for index in 0..3 {
            let invocation = fixture.generate();
            let reads = fixture.workload.is_read_only(&invocation);
            history.operations.push(Operation {
                process: index,
                client: 0,
                node: 0,
                incarnation: 0,
                phase: Phase::Main,
                f: invocation.f,
                input: invocation.input,
                invoked: 1 + index * 5,
                prior_completions: index as usize,
                completed: Some(6 + index * 5),
                outcome: if reads { Outcome::Fail } else { Outcome::Info },
                output: Value::Nothing,
                cause: Some(Box::new(Cause {
                    kind: "timeout".into(),
                    text: String::new(),
                    affected: false,
                })),
            });
            history.completions.push(index as usize);
        }
        history.values = fixture.values.clone();
        let verdict = fixture.workload.check(&history);
        let unresponsive = verdict
            .anomalies
            .iter()
            .any(|anomaly| anomaly.kind == AnomalyKind::Unresponsive);
        assert!(
            unresponsive && verdict.validity == Validity::Invalid,
            "{name}: {verdict:?}"
        );
    }
}
