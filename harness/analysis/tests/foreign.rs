//! Tests how the times of another tool's history order its events, and how evidence refers to them.

use rand::RngExt as _;
use serde_json::{Value, json};
use swelkie_analysis::histories;
use swelkie_checkers::Validity::{Invalid, Unknown, Valid};
use swelkie_checkers::transactions::Model;
use swelkie_checkers::{CaveatKind, Verdict};
use swelkie_protocol::Seed;
use swelkie_workloads::registry::{self, Options};

/// Two operations of a workload, each as `f argument -> result`. In the second one, `$` stands for
/// a result that is correct, or that is wrong because the first operation has completed.
struct Pair {
    workload: &'static str,
    operations: [&'static str; 2],
    correct: &'static str,
    wrong: &'static str,
}

#[rustfmt::skip]
const PAIRS: [Pair; 12] = [
    pair("echo", ["echo 1 -> 1", "echo 2 -> $"], "2", "3"),
    pair("unique-ids", ["generate nil -> 1", "generate nil -> $"], "2", "1"),
    pair("broadcast", ["broadcast 1 -> 1", "read nil -> $ :final? true"], "[1]", "[]"),
    pair("g-set", ["add 1 -> 1", "read nil -> $"], "[1]", "[]"),
    pair("g-counter", ["add 1 -> 1", "read nil -> $"], "1", "0"),
    pair("pn-counter", ["add -1 -> -1", "read nil -> $ :final? true"], "-1", "0"),
    pair("lin-kv", ["write 1 -> 1", "read nil -> $"], "1", "nil"),
    pair("kafka", ["send [[:send 9 1]] -> [[:send 9 [0 1]]]", "poll [[:poll]] -> [[:poll {9 [[$ 1]]}]]"], "0", "1"),
    pair("txn-list-append", ["txn [[:append 1 1]] -> [[:append 1 1]]", "txn [[:r 1 nil]] -> [[:r 1 $]]"], "[1]", "[]"),
    pair("txn-rw-register", ["txn [[:w 1 1]] -> [[:w 1 1]]", "txn [[:r 1 nil]] -> [[:r 1 $]]"], "1", "nil"),
    pair("bank", ["transfer {:from 0 :to 1 :amount 1} -> nil", "read nil -> $ :final? true"], "{0 99 1 1}", "{0 100 1 0}"),
    pair("queue", ["enqueue 1 -> 1", "drain nil -> $"], "[1]", "[]"),
];

const fn pair(
    workload: &'static str,
    operations: [&'static str; 2],
    correct: &'static str,
    wrong: &'static str,
) -> Pair {
    Pair {
        workload,
        operations,
        correct,
        wrong,
    }
}

impl Pair {
    fn of(workload: &str) -> &'static Pair {
        PAIRS.iter().find(|pair| pair.workload == workload).unwrap()
    }

    /// Returns the four events. Each has one of the `times`.
    fn events(&self, result: &str, times: &str) -> Vec<String> {
        let mut times = times.split(' ');
        let mut events = Vec::new();
        for (process, operation) in self.operations.iter().enumerate() {
            let operation = operation.replace('$', result);
            let (invocation, output) = operation.split_once(" -> ").unwrap();
            let (f, input) = invocation.split_once(' ').unwrap();
            for (kind, value) in [("invoke", input), ("ok", output)] {
                let time = times.next().unwrap();
                events.push(format!(
                    "{{:process {process} :type :{kind} :f :{f} :value {value} :time {time}}}"
                ));
            }
        }
        events
    }
}

/// Four ascending times, in the forms that clocks give them.
const CLOCKS: [&str; 11] = [
    "1 2 3 4",
    "1700000001.25 1700000001.5 1700000003.25 1700000003.5",
    "1700000000.000000001 1700000000.000000002 1700000000.000000003 1700000000.000000004",
    "1700000000000000001 1700000000000000002 1700000000000000003 1700000000000000004",
    "9223372036854775806 9223372036854775807 9223372036854775808 18446744073709551616",
    "1e-30 2e-30 3e-30 4e-30",
    "1e300 2e300 3e300 4e400",
    "-4 -3 -2 -1",
    "-1 -0.5 0 0.5",
    "1 2 2.5 3",
    "5000000000 5000000000.5 5000000001 5000000002",
];

fn check(workload: &str, events: &[String]) -> Verdict {
    check_text(workload, &events.join("\n"))
}

fn check_text(workload: &str, text: &str) -> Verdict {
    let initial = (workload == "bank").then(|| "{0 100 1 0}".parse().unwrap());
    let workload = registry::build(workload, &Options::default()).unwrap();
    histories::check_from(&mut text.as_bytes(), &*workload, initial.as_ref())
        .unwrap_or_else(|error| panic!("{error}\n{text}"))
}

/// Puts the log of the second process before that of the first.
fn joined(mut events: Vec<String>) -> Vec<String> {
    events.rotate_left(2);
    events
}

fn without_times(events: &[String]) -> Vec<String> {
    let rename = |event: &String| event.replace(":time", ":other");
    events.iter().map(rename).collect()
}

#[test]
fn verdict_needs_both_orders_to_agree() {
    assert!(registry::checked_names().all(|name| PAIRS.iter().any(|pair| pair.workload == name)));
    let mut disagreements = 0;
    for pair in &PAIRS {
        for (result, by_times) in [(pair.correct, Valid), (pair.wrong, Invalid)] {
            for times in CLOCKS {
                let sorted = pair.events(result, times);
                assert_eq!(
                    check(pair.workload, &sorted).validity,
                    by_times,
                    "{sorted:#?}"
                );

                let events = joined(sorted);
                let by_lines = check(pair.workload, &without_times(&events)).validity;
                let verdict = check(pair.workload, &events);
                if by_lines == by_times {
                    assert_eq!(verdict.validity, by_times, "{events:#?}");
                    let warning = verdict.warnings.last().unwrap();
                    assert_eq!(warning.kind, CaveatKind::UnorderedTimes);
                } else {
                    assert_eq!(verdict.validity, Unknown, "{events:#?}");
                    assert_eq!(verdict.anomalies[0].kind, "unordered-times");
                    assert!(verdict.anomalies[0].text.contains("on line 3"));
                    disagreements += 1;
                }
            }
        }
    }
    assert!(disagreements >= PAIRS.len() * CLOCKS.len());
}

#[test]
fn equal_numbers_tie_in_any_spelling() {
    let pair = Pair::of("lin-kv");
    for times in ["0.5 1.5 1.5 2", "1 2 2.0 3", "-3 -2 -0.2e1 -1", "-1 -0 0 1"] {
        let verdict = check("lin-kv", &pair.events(pair.wrong, times));
        assert_eq!(verdict.validity, Valid, "{times}");
        assert_eq!(verdict.warnings[0].kind, CaveatKind::EqualTimes);
    }

    // Times that never advance are no clock, so the lines decide.
    for times in ["-1 -1 -1 -1", "0 0 0 0", "0.5 0.5 0.5 0.5"] {
        let verdict = check("lin-kv", &pair.events(pair.wrong, times));
        assert_eq!(verdict.validity, Invalid, "{times}");
    }
}

#[test]
fn tie_still_counts_after_sorting() {
    // The lines are valid, and so are the times, but only if the read may precede the write.
    let pair = Pair::of("lin-kv");
    let mut events = pair.events(pair.wrong, "1.5 2.5 2.5 3.5");
    events.swap(1, 3);
    events.swap(1, 2);
    assert_eq!(check("lin-kv", &events).validity, Valid);

    let set = Pair::of("broadcast");
    let events = joined(set.events(set.wrong, "1.5 2.5 2.5 3.5"));
    assert_eq!(check("broadcast", &events).validity, Unknown);
}

#[test]
fn incomplete_times_can_contradict_the_lines() {
    let pair = Pair::of("lin-kv");
    for (result, expected) in [(pair.correct, Valid), (pair.wrong, Invalid)] {
        let events = pair.events(result, "1.5 nil 3.5 nil");
        assert_eq!(check("lin-kv", &events).validity, expected);

        let verdict = check("lin-kv", &joined(events));
        assert_eq!(verdict.validity, Unknown);
        let text = &verdict.anomalies[0].text;
        assert!(text.contains("line 3, and is missing on line 2"), "{text}");
    }
}

#[test]
fn times_of_one_process_can_contradict_its_lines() {
    let pair = Pair::of("lin-kv");
    let one_process = |events: Vec<String>| events.join("\n").replace(":process 1", ":process 0");

    // The client's rotated logs were joined in the wrong order.
    let text = one_process(joined(pair.events(pair.wrong, "1 2 3 4")));
    assert_eq!(check_text("lin-kv", &text).validity, Unknown);

    // The client's clock was set back during an operation.
    for times in ["10 2 11 12", "10 20 30 15", "10 40 20 30"] {
        let text = one_process(pair.events(pair.correct, times));
        assert_eq!(check_text("lin-kv", &text).validity, Valid, "{times}");
    }
}

#[test]
fn time_of_a_fault_can_contradict_its_line() {
    // The value vanishes from its node, which only an earlier fault can excuse.
    let mut text = String::new();
    let operations = [
        ("add", "1"),
        ("read", "[1]"),
        ("read", "[]"),
        ("read", "[1]"),
    ];
    for (index, (f, result)) in operations.into_iter().enumerate() {
        let argument = if f == "add" { "1" } else { "nil" };
        for (step, kind, value) in [(1, "invoke", argument), (2, "ok", result)] {
            let time = 10 * index + step;
            text += &format!(
                "{{:process 0 :node :a :type :{kind} :f :{f} :value {value} :time {time}}}\n"
            );
        }
    }
    for (time, expected) in [("15", Unknown), ("50", Invalid), ("nil", Invalid)] {
        let text = format!("{text}{{:process :nemesis :type :info :f :kill :time {time}}}");
        assert_eq!(check_text("g-set", &text).validity, expected, "{time}");
    }
}

#[test]
fn any_clock_shows_that_a_read_is_premature() {
    let mut options = Options::default();
    options.transactions.models = vec![Model::from_name("serializable").unwrap()];
    let workload = registry::build("txn-rw-register", &options).unwrap();
    let validity = |times: &str| {
        let mut times: Vec<&str> = times.split(' ').collect();
        times.rotate_left(2);
        let events = joined(Pair::of("txn-rw-register").events("1", &times.join(" ")));
        let verdict = histories::check(&mut events.join("\n").as_bytes(), &*workload);
        verdict.unwrap().validity
    };

    for times in CLOCKS {
        assert_eq!(validity(times), Invalid, "{times}");
    }
    assert_eq!(validity("-1 -1 -1 -1"), Valid);
    assert_eq!(validity("nil nil nil nil"), Valid);
}

#[test]
fn times_in_an_unknown_unit_are_not_reported() {
    let pair = Pair::of("lin-kv");
    for (times, has_times) in [("1 2 3 4", true), ("1 2 3 4.5", false), ("-1 2 3 4", false)] {
        let verdict = check("lin-kv", &pair.events(pair.wrong, times));
        assert_eq!(verdict.anomalies[0].time.is_some(), has_times, "{times}");
        assert_eq!(verdict.metrics.get("ops.rate").is_some(), has_times);
        let latency = verdict
            .metrics
            .0
            .keys()
            .any(|name| name.contains("latency"));
        assert_eq!(latency, has_times, "{times}");
    }
}

/// Returns the history of a register as Jepsen records it: each client reads the clock, and appends
/// the event a little later. If `is_broken`, one read returns a value that is long gone.
fn jepsen_register(seed: u64, is_broken: bool) -> Vec<String> {
    let mut rng = Seed(seed).rng();
    let mut events: Vec<(u64, Value)> = Vec::new();
    let mut state = 0;
    for step in 0..60_u64 {
        let (f, input, output) = if step % 3 == 0 {
            state = step;
            ("write", json!(state), json!(state))
        } else if is_broken && step == 50 {
            ("read", Value::Null, json!(0))
        } else {
            ("read", Value::Null, json!(state))
        };

        let effect = 1000 + 100 * step;
        let invoked = effect - rng.random_range(40..200);
        let completed = effect + rng.random_range(1..200);
        for (time, kind, value) in [(invoked, "invoke", input), (completed, "ok", output)] {
            let process = step % 5;
            let event =
                json!({"process": process, "type": kind, "f": f, "value": value, "time": time});
            events.push((time + rng.random_range(0..40), event));
        }
    }
    events.sort_by_key(|(appended, _)| *appended);
    events.iter().map(|(_, event)| event.to_string()).collect()
}

#[test]
fn slightly_decreasing_times_keep_their_verdict() {
    for seed in 0..10 {
        for (is_broken, expected) in [(false, Valid), (true, Invalid)] {
            let verdict = check("lin-kv", &jepsen_register(seed, is_broken));
            assert_eq!(verdict.validity, expected, "seed {seed}");
            let warning = verdict.warnings.last().unwrap();
            assert_eq!(warning.kind, CaveatKind::UnorderedTimes);
        }
    }
}

/// Gives each event one of the `indices`.
fn with_indices(events: &[String], indices: [i32; 4]) -> Vec<String> {
    let indexed = events.iter().zip(indices);
    indexed
        .map(|(event, index)| format!("{{:index {index} {}", &event[1..]))
        .collect()
}

#[test]
fn evidence_names_the_index_or_else_the_line() {
    for pair in &PAIRS {
        let events = pair.events(pair.wrong, "1 2 3 4");
        let indexed = |indices| with_indices(&events, indices).join("\n");
        for (text, noun, numbers) in [
            (indexed([700, 701, 704, 709]), "index", [701, 709]),
            (format!("; note\n\n{}", events.join("\n\n")), "line", [5, 9]),
            (indexed([0, 1, 0, 1]), "line", [2, 4]),
            (indexed([-1; 4]), "line", [2, 4]),
            (format!("[{}]", events.join(" ")), "event", [2, 4]),
        ] {
            let verdict = check_text(pair.workload, &text);
            let anomaly = &verdict.anomalies[0];
            assert!(!anomaly.operations.is_empty(), "{}", anomaly.text);
            for number in &anomaly.operations {
                assert!(numbers.contains(number), "{number}: {}", anomaly.text);
                let place = format!("{noun} {number}");
                assert!(anomaly.text.contains(&place), "{place}: {}", anomaly.text);
            }
            for stale in ["operation 0", "operation 1", "T0", "T1"] {
                assert!(!anomaly.text.contains(stale), "{}", anomaly.text);
            }
        }
    }
}

#[test]
fn operations_keep_their_lines_when_sorted_or_split_by_key() {
    let ids = Pair::of("unique-ids");
    let mut events = joined(ids.events(ids.wrong, "1 2 3 4"));
    events.insert(2, String::new());
    assert_eq!(check("unique-ids", &events).anomalies[0].operations, [5, 2]);

    let set = Pair::of("g-set");
    let mut events = Vec::new();
    for (key, result, times) in [(7, set.correct, "1 2 3 4"), (8, set.wrong, "5 6 7 8")] {
        for event in set.events(result, times) {
            events.push(format!("{{:key {key} {}", &event[1..]));
        }
    }
    assert_eq!(check("g-set", &events).anomalies[0].operations, [6, 8]);
}

#[test]
fn own_history_keeps_the_numbers_of_its_operations() {
    let pair = Pair::of("unique-ids");
    let mut events = pair.events(pair.wrong, "1 2 3 4");
    for (line, event) in events.iter_mut().enumerate() {
        event.insert_str(1, &format!(":op {} :client \"c1\" ", line / 2));
    }
    let anomaly = &check("unique-ids", &events).anomalies[0];
    assert_eq!(anomaly.operations, [0, 1]);
    assert!(anomaly.text.contains("operation 1"), "{}", anomaly.text);
    assert!(!anomaly.text.contains("line"), "{}", anomaly.text);
}
