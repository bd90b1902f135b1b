use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use serde_json::{Value as Json, json};

use super::*;
use crate::history::{Outcome, Phase, Value};
use crate::testing::{HistoryBuilder, Span, assert_verdict, fail, info, ok};
use crate::verdict::Validity;

/// An operation and its result.
struct TestOperation {
    process: u64,
    f: &'static str,
    input: Json,
    span: Span,
    output: Json,
}

/// A builder for a sequential history.
#[derive(Default)]
struct Log(Vec<TestOperation>);

impl Log {
    fn push(&mut self, process: u64, f: &'static str, input: Json, outcome: Outcome, output: Json) {
        let time = self.0.len() as u64 * 10;
        let span = match outcome {
            Outcome::Ok => ok(time, time + 5),
            Outcome::Fail => fail(time, time + 5),
            _ => info(time, time + 5),
        };
        self.0.push(TestOperation {
            process,
            f,
            input,
            span,
            output,
        });
    }

    fn send(&mut self, process: u64, key: &str, value: u64, offset: i64) {
        let output = json!([["send", key, [offset, value]]]);
        let input = json!([["send", key, value]]);
        self.push(process, "send", input, Outcome::Ok, output);
    }

    fn poll(&mut self, process: u64, polled: &Json) {
        let output = json!([["poll", polled]]);
        self.push(process, "poll", json!([["poll"]]), Outcome::Ok, output);
    }

    fn assign(&mut self, process: u64, keys: &[&str]) {
        self.push(process, "assign", json!(keys), Outcome::Ok, json!(keys));
    }

    fn kinds(&self) -> BTreeSet<String> {
        self.anomaly_kinds().into_iter().collect()
    }

    /// Returns the kind of each anomaly, including repeats. Asserts that the verdict fits them.
    fn anomaly_kinds(&self) -> Vec<String> {
        let verdict = check(&self.history());
        let kinds: Vec<String> = verdict
            .anomalies
            .iter()
            .map(|each| each.kind.to_string())
            .collect();

        let validities = kinds.iter().map(|kind| match kind.as_str() {
            "not-polled" | "unreadable" => Validity::Unknown,
            _ => Validity::Invalid,
        });
        assert_eq!(
            verdict.validity,
            validities.min().unwrap_or(Validity::Valid)
        );
        kinds
    }

    fn history(&self) -> History {
        let mut builder = HistoryBuilder::new(1);
        for op in &self.0 {
            let [input, output] =
                [&op.input, &op.output].map(|json| Value::Json(json.to_string().into()));
            builder.operation(0, op.f, input, op.span, output);
        }
        let mut history = builder.build();
        for (operation, op) in history.operations.iter_mut().zip(&self.0) {
            operation.process = op.process;
        }
        history
    }
}

fn kinds<const N: usize>(kinds: [&str; N]) -> BTreeSet<String> {
    kinds.into_iter().map(str::to_owned).collect()
}

#[test]
fn node_lags_if_its_successful_final_polls_omit_what_others_return() {
    // Each case has the phase in which n0 returns offsets 0 and 1, and the final polls of n1. `None`
    // is a poll that failed. The result says whether n1 lags persistently, if it lags.
    let cases = [
        (Phase::Recovery, vec![Some(vec![0]), Some(vec![1])], None),
        (Phase::Recovery, vec![Some(vec![]), Some(vec![0, 1])], None),
        (
            Phase::Recovery,
            vec![Some(vec![0]), Some(vec![])],
            Some(true),
        ),
        (Phase::Recovery, vec![Some(vec![1])], Some(true)),
        (Phase::Final, vec![Some(vec![])], Some(false)),
        // The node refuses, or the run ended while it was being read.
        (Phase::Recovery, vec![Some(vec![]), None], None),
        (Phase::Final, vec![Some(vec![0])], None),
    ];
    for (phase, polls, expected) in cases {
        let mut builder = HistoryBuilder::new(2);
        let mut positions = [0, 0];
        let mut all = vec![(0, phase, Some(vec![0, 1]))];
        all.extend(polls.iter().map(|poll| (1, Phase::Final, poll.clone())));
        for (time, (node, phase, offsets)) in (0..).zip(all) {
            let span = if offsets.is_some() { ok } else { fail };
            let offsets = offsets.into_iter().flatten();
            let messages: Vec<[i64; 2]> = offsets.map(|offset| [offset, offset]).collect();
            let output = Value::Json(json!([["poll", {"9": messages}]]).to_string().into());
            let input = Value::Json(json!([["poll", {"9": positions[node]}]]).to_string().into());
            positions[node] += messages.len();
            builder.operation(node, "poll", input, span(time, time), output);
            builder.operations.last_mut().unwrap().0.phase = phase;
        }

        let lagging = lagging_nodes(&builder.build());
        let found = lagging.iter().map(|each| (each.node, each.is_persistent));
        let expected = expected.map(|is_persistent| (1, is_persistent));
        assert_eq!(Vec::from_iter(found), Vec::from_iter(expected), "{polls:?}");
    }
}

#[test]
fn polls_of_each_key_are_judged_separately() {
    // n0 has offset 1 of keys 8 and 9. A poll of n1 has a key, a start, and whether it returned that
    // message, unless it failed.
    let complete = [("8", 0, Some(true)), ("9", 0, Some(true))];
    let hidden = ("8", 1, Some(false));
    for (earlier, later, is_persistent) in [
        (
            &[][..],
            &[("8", 0, Some(false)), ("9", 0, None)][..],
            Some(false),
        ),
        (&[], &[("8", 0, Some(true)), ("9", 0, None)], None),
        (&complete, &[hidden; 20], Some(true)),
        (
            &complete,
            &[hidden, hidden, ("9", 1, Some(true))],
            Some(false),
        ),
        (&complete, &[("8", 1, Some(true)), hidden], None),
    ] {
        let mut builder = HistoryBuilder::new(2);
        let polls = [&complete, earlier, later].concat();
        for (time, (key, start, has_message)) in (0..).zip(polls) {
            let span = if has_message.is_some() { ok } else { fail };
            let messages = (has_message == Some(true)).then_some([[1, 1]]);
            let [input, output] = [json!({key: start}), json!({key: messages})]
                .map(|logs| Value::Json(json!([["poll", logs]]).to_string().into()));
            builder.operation(
                usize::from(time >= 2),
                "poll",
                input,
                span(time, time),
                output,
            );
            builder.operations.last_mut().unwrap().0.phase = Phase::Final;
        }
        let lagging = lagging_nodes(&builder.build());
        let found = lagging.first().map(|node| node.is_persistent);
        assert_eq!(found, is_persistent, "{later:?}");
    }
}

#[test]
fn poll_without_offsets_starts_after_the_commit() {
    for (committed, kind) in [(4, "unseen"), (5, "not-polled")] {
        let mut log = Log::default();
        log.send(0, "9", 1, 5);
        log.push(
            1,
            "assign",
            json!(["9"]),
            Outcome::Ok,
            json!({"9": committed}),
        );
        log.poll(1, &json!({}));
        assert_eq!(log.kinds(), kinds([kind]));
    }
}

#[test]
fn first_poll_begins_at_the_first_message_from_the_requested_offset() {
    let messages = [[0, 1], [4, 2], [5, 3]];
    for requested in 0..=6 {
        for first in 0..messages.len() {
            let mut log = Log::default();
            for [offset, value] in messages {
                log.send(0, "9", value as u64, offset);
            }
            log.poll(1, &json!({"9": messages}));
            let input = json!([["poll", {"9": requested}]]);
            let output = json!([["poll", {"9": messages[first..]}]]);
            log.push(2, "poll", input, Outcome::Ok, output);

            let correct = messages.partition_point(|[offset, _]| *offset < requested);
            let expected = match first.cmp(&correct) {
                Ordering::Less => kinds(["nonmonotonic-poll"]),
                Ordering::Equal => kinds([]),
                Ordering::Greater => kinds(["poll-skip"]),
            };
            assert_eq!(log.kinds(), expected, "{requested}, {first}");
        }
    }
}

#[test]
fn ordered_log_with_gaps_is_valid() {
    let mut log = Log::default();
    log.assign(1, &["9"]);
    for (value, offset) in [(1, 0), (2, 4), (3, 5)] {
        log.send(0, "9", value, offset);
    }
    log.poll(1, &json!({"9": [[0, 1], [4, 2]]}));
    log.poll(1, &json!({}));
    log.poll(1, &json!({"9": [[5, 3]]}));
    assert_eq!(log.kinds(), kinds([]));
}

#[test]
fn skip_does_not_call_values_adjacent_that_have_a_duplicate_between_them() {
    let mut log = Log::default();
    for (value, offset) in [(1, 0), (2, 1), (3, 3), (4, 4)] {
        log.send(0, "9", value, offset);
    }
    log.poll(1, &json!({"9": [[0, 1], [1, 2], [2, 2], [4, 4]]}));

    let verdict = check(&log.history());
    let mut anomalies = verdict.anomalies.iter();
    let skip = anomalies.find(|each| each.kind == "int-poll-skip").unwrap();
    assert!(
        skip.text.contains("9 after 1, and skipped 3"),
        "{}",
        skip.text
    );
}

#[test]
fn lost_write_cites_the_poll_that_skipped_it() {
    let mut log = Log::default();
    for offset in 0..4 {
        log.send(0, "9", offset as u64 + 1, offset);
    }
    log.poll(1, &json!({"9": [[0, 1], [2, 3]]}));
    log.poll(2, &json!({"9": [[3, 4]]}));

    let verdict = check(&log.history());
    assert_verdict(
        &verdict,
        Validity::Invalid,
        &["lost-write", "int-poll-skip"],
    );
    for anomaly in verdict.anomalies {
        assert_eq!(anomaly.operations, [1, 4], "{}", anomaly.text);
    }
}

#[test]
fn value_at_three_offsets_is_one_duplicate() {
    let mut log = Log::default();
    log.send(0, "9", 1, 0);
    log.poll(1, &json!({"9": [[0, 1], [1, 1], [2, 1]]}));
    let duplicates = log
        .anomaly_kinds()
        .into_iter()
        .filter(|kind| kind == "duplicate");
    assert_eq!(duplicates.count(), 1);
}

#[test]
fn unseen_requires_an_empty_poll() {
    let mut log = Log::default();
    log.assign(1, &["9"]);
    log.send(0, "9", 1, 0);
    assert_eq!(log.kinds(), kinds(["not-polled"]));
    log.poll(2, &json!({}));
    assert_eq!(log.kinds(), kinds(["not-polled"]), "process 2 has no keys");
    let other_key = json!([["poll", {"8": 0}]]);
    log.push(1, "poll", other_key, Outcome::Ok, json!([["poll", {}]]));
    assert_eq!(
        log.kinds(),
        kinds(["not-polled"]),
        "key 9 was not asked for"
    );
    log.poll(1, &json!({"9": []}));
    assert_eq!(log.kinds(), kinds(["unseen"]));
}

#[test]
fn detects_failed_and_unsent_values() {
    let mut log = Log::default();
    let send = |value: u64| json!([["send", "9", value]]);
    log.push(0, "send", send(1), Outcome::Fail, Json::Null);
    log.push(0, "send", send(2), Outcome::Info, Json::Null);
    log.poll(1, &json!({"9": [[0, 1], [1, 2], [2, 3]]}));
    assert_eq!(log.kinds(), kinds(["G1a", "unexpected"]));
}

#[test]
fn poll_may_overlap_the_send_of_its_value_but_not_precede_it() {
    let mut log = Log::default();
    log.poll(1, &json!({"9": [[0, 1]]}));
    log.poll(2, &json!({"9": [[0, 1]]}));
    log.send(0, "9", 1, 0);
    assert_eq!(log.anomaly_kinds(), ["unexpected"]);

    // The poll that was invoked first need not be the first to complete.
    log.0[0].span = ok(0, 21);
    assert_eq!(log.anomaly_kinds(), ["unexpected"]);

    log.0[1].span = ok(10, 21);
    assert_eq!(log.kinds(), kinds([]));
}

#[test]
fn rereading_requires_a_seek() {
    let mut log = Log::default();
    for (value, offset) in [(1, 0), (2, 1)] {
        log.send(0, "9", value, offset);
    }
    let all = json!({"9": [[0, 1], [1, 2]]});
    log.assign(1, &["9"]);
    log.poll(1, &all);
    log.push(1, "assign", json!({"9": 0}), Outcome::Ok, Json::Null);
    log.poll(1, &all);
    assert_eq!(log.kinds(), kinds([]));
    log.assign(1, &["9", "8"]);
    log.poll(1, &all);
    assert_eq!(log.kinds(), kinds(["nonmonotonic-poll"]));
}

#[test]
fn unreadable_operation_is_unknown() {
    let send = json!([["send", "9", 2]]);
    for (f, input, output) in [
        ("send", json!(2), json!(2)),
        ("send", send.clone(), json!("done")),
        ("send", send, json!([["send", "9", [1, 3]]])),
        (
            "send",
            json!([["send", "9", 1]]),
            json!([["send", "9", [2, 1]]]),
        ),
        ("poll", json!([["poll"]]), json!("done")),
        ("assign", json!(9), json!(9)),
    ] {
        // Without the unreadable operation, 1 would be lost and 2 would be unexpected.
        let mut log = Log::default();
        log.send(0, "9", 1, 0);
        log.push(0, f, input, Outcome::Ok, output);
        log.poll(1, &json!({"9": [[1, 2]]}));
        assert_eq!(log.anomaly_kinds(), ["unreadable"], "{f}");
    }
}

#[test]
fn timeout_of_the_final_poll_is_one_anomaly() {
    let mut log = Log::default();
    log.send(0, "9", 1, 0);
    log.send(0, "9", 2, 1);
    log.push(1, "poll", json!([["poll"]]), Outcome::Info, Json::Null);
    let mut history = log.history();
    history.operations[2].phase = Phase::Final;

    // Keep the liveness check from reporting the timeout too.
    history.nodes[0].checked = false;
    assert_verdict(&check(&history), Validity::Unknown, &["not-polled"]);
}

/// A request to a simulated server, with flags for the bugs that it triggers.
#[derive(Clone, Debug)]
enum Step {
    Send {
        process: u64,
        key: u8,
        duplicate: bool,
        reuse_offset: bool,
    },
    Poll {
        process: u64,
        skip_offset: u8,
        rewind: bool,
        /// Return the value of the next step from the end of this key.
        guess: Option<u8>,
    },
}

fn step() -> impl Strategy<Value = Step> {
    let rarely = || prop::bool::weighted(0.2);
    let send = (0..3_u64, 0..2_u8, rarely(), rarely());
    let send = send.prop_map(|(process, key, duplicate, reuse_offset)| Step::Send {
        process,
        key,
        duplicate,
        reuse_offset,
    });
    let poll = (
        0..3_u64,
        0..12_u8,
        rarely(),
        prop::option::weighted(0.1, 0..2_u8),
    );
    let poll = poll.prop_map(|(process, skip_offset, rewind, guess)| Step::Poll {
        process,
        skip_offset,
        rewind,
        guess,
    });
    prop_oneof![send, poll]
}

fn simulate(steps: &[Step]) -> Log {
    let mut log = Log::default();
    let mut stored: [Vec<(i64, u64)>; 2] = Default::default();
    for process in 0..3 {
        log.assign(process, &["0", "1"]);
    }
    let mut next = [[0_i64; 2]; 3];
    for (value, step) in (1..).zip(steps) {
        match *step {
            Step::Send {
                process,
                key,
                duplicate,
                reuse_offset,
            } => {
                let entries = &mut stored[key as usize];
                let end = entries.len() as i64;
                let offset = if reuse_offset { end / 2 } else { end };
                entries.push((offset, value));
                entries.extend(duplicate.then_some((end + 1, value)));
                log.send(process, &key.to_string(), value, offset);
            }
            Step::Poll {
                process,
                skip_offset,
                rewind,
                guess,
            } => {
                let mut polled = serde_json::Map::new();
                for (key, entries) in stored.iter().enumerate() {
                    let next = &mut next[process as usize][key];
                    let start = if rewind { 0 } else { *next };
                    let is_returned =
                        |entry: &&(i64, u64)| entry.0 >= start && entry.0 != i64::from(skip_offset);
                    let mut list: Vec<_> = entries.iter().filter(is_returned).copied().collect();
                    if guess == Some(key as u8) {
                        list.push((entries.len() as i64, value + 1));
                    }
                    let end = list.iter().map(|entry| entry.0 + 1).max();
                    *next = end.unwrap_or(0).max(*next);
                    polled.insert(key.to_string(), json!(list));
                }
                log.poll(process, &polled.into());
            }
        }
    }
    log
}

/// A key, an offset and a value.
type Observation = (String, i64, u64);

/// Returns the process and the observed entries of each operation named `f`.
fn observations(log: &Log, f: &str) -> Vec<(u64, Vec<Observation>)> {
    let entries = |output: &Json| -> Vec<Observation> {
        let step = &output[0];
        let mut seen = Vec::new();
        let mut add = |key: &str, pair: &Json| {
            let offset = pair[0].as_i64().unwrap();
            let value = pair[1].as_u64().unwrap();
            seen.push((key.to_owned(), offset, value));
        };
        match step[1].as_object() {
            None => add(step[1].as_str().unwrap(), &step[2]),
            Some(keys) => {
                for (key, list) in keys {
                    list.as_array()
                        .unwrap()
                        .iter()
                        .for_each(|pair| add(key, pair));
                }
            }
        }
        seen
    };
    let op = log.0.iter().filter(|op| op.f == f);
    op.map(|op| (op.process, entries(&op.output))).collect()
}

/// Finds anomalies by applying their definitions to every pair of entries.
fn naive_anomalies(log: &Log) -> BTreeSet<String> {
    let sends = observations(log, "send");
    let polls = observations(log, "poll");
    let polled: BTreeSet<&Observation> = polls.iter().flat_map(|poll| &poll.1).collect();
    let sent = || sends.iter().flat_map(|send| &send.1);
    let all: BTreeSet<&Observation> = sent().chain(polled.iter().copied()).collect();
    let mut found = BTreeSet::new();
    for entry in &all {
        for other in all
            .iter()
            .filter(|other| other.0 == entry.0 && *other != entry)
        {
            if entry.1 == other.1 {
                found.insert("inconsistent-offsets");
            }
            if entry.2 == other.2 {
                found.insert("duplicate");
            }
        }
    }
    let same_value =
        |entry: &Observation, other: &Observation| (&entry.0, entry.2) == (&other.0, other.2);
    for sent in sent().filter(|sent| !polled.iter().any(|entry| same_value(entry, sent))) {
        if polled
            .iter()
            .any(|entry| entry.0 == sent.0 && entry.1 >= sent.1)
        {
            found.insert("lost-write");
        }
    }
    // The history is sequential, so a value must be among those of the earlier sends.
    let mut earlier_sends = 0;
    let mut remaining_polls = polls.iter();
    for op in &log.0 {
        earlier_sends += usize::from(op.f == "send");
        if op.f == "poll" {
            let is_sent = |entry| {
                sent()
                    .take(earlier_sends)
                    .any(|sent| same_value(entry, sent))
            };
            if !remaining_polls.next().unwrap().1.iter().all(is_sent) {
                found.insert("unexpected");
            }
        }
    }
    // Only a value with a single offset has a place in the order.
    let is_unique =
        |target: &Observation| all.iter().filter(|entry| same_value(entry, target)).count() == 1;
    let skips = |from: &Observation, to: &Observation| {
        all.iter()
            .any(|entry| entry.0 == to.0 && from.1 < entry.1 && entry.1 < to.1 && is_unique(entry))
    };
    let mut last: BTreeMap<(u64, &str), &Observation> = BTreeMap::new();
    for (process, list) in &polls {
        let mut before: Option<&Observation> = None;
        for entry in list.iter().filter(|entry| is_unique(entry)) {
            let within = before.filter(|before| before.0 == entry.0);
            let earlier = last.insert((*process, &entry.0), entry);
            let (from, kinds) = match within {
                Some(from) => (Some(from), ["int-nonmonotonic-poll", "int-poll-skip"]),
                None => (earlier, ["nonmonotonic-poll", "poll-skip"]),
            };
            match from {
                Some(from) if entry.1 <= from.1 => found.insert(kinds[0]),
                Some(from) if skips(from, entry) => found.insert(kinds[1]),
                _ => false,
            };
            before = Some(entry);
        }
    }
    let mut last: BTreeMap<(u64, &str), &Observation> = BTreeMap::new();
    for (process, list) in sends.iter().filter(|(_, list)| is_unique(&list[0])) {
        let earlier = last.insert((*process, &list[0].0), &list[0]);
        if earlier.is_some_and(|earlier| list[0].1 <= earlier.1) {
            found.insert("nonmonotonic-send");
        }
    }
    found.into_iter().map(str::to_owned).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn matches_naive_checker_on_buggy_servers(
        steps in prop::collection::vec(step(), 1..14)
    ) {
        let log = simulate(&steps);
        let mut found = log.kinds();
        found.retain(|kind| kind != "unseen" && kind != "not-polled");
        prop_assert_eq!(found, naive_anomalies(&log));
    }
}
