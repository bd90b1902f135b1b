//! Compares the check of complete histories with a brute-force search of each key.

use std::collections::BTreeSet;

use proptest::prelude::*;
use swelkie_testing::test_size;

use super::searches::Workload;
use super::{
    access, brute_force, brute_force_from, calls, config, sequence, step, with_unique_values,
};
use crate::counterexample::{Counterexample, Reason};
use crate::history::{Cause, History, NodeRecord, Operation, Outcome, Phase, Value};
use crate::linearizable::keys;
use crate::linearizable::register::{Access, Call};
use crate::linearizable::slots::events;
use crate::testing::assert_verdict;
use crate::verdict::{Anomaly, Validity};

proptest! {
    #![proptest_config(config())]

    #[test]
    fn register_map_matches_brute_force(
        mut accesses in calls(access(4), 9),
        keys in proptest::collection::vec(0..2_u32, 9),
        unique in any::<bool>(),
    ) {
        if unique {
            with_unique_values(&mut accesses);
        }
        for call in accesses.iter_mut().filter(|call| call.end.is_none()) {
            // An indeterminate cas cannot be a rejected one.
            if let Access::FailedCas(from) = call.operation {
                call.operation = Access::Cas(from, 70);
            }
        }
        let mut expected = Vec::new();
        for key in 0..2 {
            let key_calls: Vec<Call> = accesses.iter().zip(&keys)
                .filter_map(|(&call, &call_key)| (call_key == key).then_some(call))
                .collect();
            let rejected = |call: &Call| matches!(call.operation, Access::FailedCas(_));
            let accepted: Vec<_> = key_calls.iter().filter(|call| !rejected(call)).copied().collect();
            if !brute_force(&accepted) {
                expected.push("not-linearizable");
            } else if !brute_force(&key_calls) {
                expected.push("wrongly-rejected");
            }
        }
        let history = history(&accesses, |index| keys[index]);
        let verdict = keys::check(&history);
        let found = verdict.anomalies.iter().map(|anomaly| anomaly.kind.as_str());
        let mut found: Vec<&str> = found.filter(|kind| !["never-succeeded", "no-operations"].contains(kind)).collect();
        found.sort_unstable();
        expected.sort_unstable();
        prop_assert_eq!(found, expected, "{:#?} {:#?}", accesses, verdict);
    }

    #[test]
    fn cas_with_error_20_is_a_read_of_null(calls in Workload::small(Some(3)).corrupted(), from in 1..4_u32) {
        let mut history = history(&calls, |_| 0);
        for (operation, call) in history.operations.iter_mut().zip(&calls) {
            if call.operation == Access::Read(0) && call.end.is_some() {
                operation.f = "cas";
                operation.input = Value::Json(format!("[0,[{from},70]]").into());
                operation.outcome = Outcome::Fail;
                operation.cause = Some(Box::new(Cause {
                    kind: "key-does-not-exist".into(),
                    text: String::new(),
                    affected: false,
                }));
            }
        }
        prop_assert_eq!(keys::check(&history).validity != Validity::Invalid, brute_force(&calls));
    }

    #[test]
    fn evidence_is_a_counterexample(
        calls in prop_oneof![
            Workload::small(Some(3)).corrupted(),
            Workload::small(None).corrupted(),
        ],
        restored in any::<u32>(),
    ) {
        let mut history = history(&calls, |_| 0);
        history.nodes = vec![history.nodes[0].clone(); 3];
        for (index, operation) in history.operations.iter_mut().enumerate() {
            operation.node = index % 3;
        }
        let verdict = keys::check(&history);
        let invalid = !brute_force(&calls);
        prop_assert_eq!(verdict.validity == Validity::Invalid, invalid);
        if invalid {
            assert_counterexample(&calls, &verdict.anomalies[0], |index| restored >> index & 1 == 1);
            assert_timeline(&calls, &verdict.anomalies[0]);
        }
    }
}

/// Asserts that the operations of `anomaly` are not linearizable from the stated initial value.
///
/// A read without its write would pass that test, so the operations must also stay a counterexample
/// when the omitted operations that `restore` selects are put back.
fn assert_counterexample(calls: &[Call], anomaly: &Anomaly, restore: impl Fn(usize) -> bool) {
    let any_initial_value = anomaly.text.contains("any initial value");
    assert!(any_initial_value || anomaly.text.contains("the initial value null"));
    let mut initial = BTreeSet::from([0]);
    if any_initial_value {
        initial.extend(calls.iter().filter_map(|call| call.operation.result()));
        initial.insert(u32::MAX);
    }
    for restoring in [false, true] {
        let selected = (0..calls.len())
            .filter(|&index| anomaly.operations.contains(&index) || (restoring && restore(index)));
        let excerpt: Vec<_> = selected.map(|index| calls[index]).collect();
        for &initial in &initial {
            let valid = brute_force_from(initial, &excerpt);
            assert!(!valid, "from {initial}: {anomaly:#?} {calls:#?}");
        }
    }
}

/// Asserts that the order of an anomaly's counterexample is valid, that its operations are not
/// linearizable, and that its reason is true.
fn assert_timeline(calls: &[Call], anomaly: &Anomaly) {
    let Some(Counterexample::Register(timeline)) = anomaly.counterexample.as_deref() else {
        panic!("{anomaly:#?}");
    };
    let context = format!("{timeline:#?} {calls:#?}");
    let precedes = |a: usize, b: usize| calls[a].end.is_some_and(|end| end < calls[b].begin);
    for (position, &later) in timeline.order.iter().enumerate() {
        let mut earlier = timeline.order[..position].iter();
        assert!(
            !earlier.any(|&earlier| precedes(later, earlier)),
            "{context}"
        );
    }
    let mut initial = vec![0];
    if timeline.initial.is_none() {
        initial.extend(calls.iter().filter_map(|call| call.operation.expected()));
    }
    let replay = |&initial: &u32| {
        timeline
            .order
            .iter()
            .try_fold(initial, |value, &index| step(value, calls[index].operation))
    };
    assert!(
        initial.iter().any(|value| replay(value).is_some()),
        "{context}"
    );
    let listed = timeline
        .operations
        .iter()
        .map(|listed| calls[listed.origin.index]);
    let listed: Vec<_> = listed.collect();
    for &initial in &initial {
        assert!(!brute_force_from(initial, &listed), "{context}");
    }

    let offender = timeline.offender;
    let observed = calls[offender].operation.expected();
    let mut writes = (0..calls.len()).filter(|&index| {
        let access = calls[index].operation;
        access.written() == observed && access.expected() != observed && !precedes(offender, index)
    });
    match timeline.reason {
        Reason::Stale { newer, .. } => {
            assert!(precedes(newer, offender), "{context}");
            assert_ne!(calls[newer].operation.result(), observed, "{context}");
            assert!(writes.all(|write| precedes(write, newer)), "{context}");
        }
        Reason::Refused { .. } => panic!("only a model refuses an operation"),
        Reason::Unwritten => assert_eq!(writes.next(), None, "{context}"),
        Reason::WrittenLater { write } => {
            assert_eq!(writes.next(), None, "{context}");
            assert_eq!(calls[write].operation.written(), observed, "{context}");
            assert!(precedes(offender, write), "{context}");
        }
        Reason::Conflict { overwritten, .. } if overwritten => {
            let mut acknowledged = writes.filter(|&write| calls[write].end.is_some());
            assert!(
                acknowledged.all(|write| precedes(write, offender)),
                "{context}"
            );
        }
        Reason::Conflict { .. } => {}
    }
}

/// Returns the history of `calls`, whose keys `key` gives by index.
pub(super) fn history(calls: &[Call], key: impl Fn(usize) -> u32) -> History {
    let json = |value: u32| match value {
        0 => "null".to_owned(),
        value => value.to_string(),
    };
    let mut history = empty_history();
    for event in events(calls).0 {
        let index = event.call as usize;
        let access = calls[index].operation;
        let time = event.position.into();
        let keyed = |value: String| Value::Json(format!("[{},{value}]", key(index)).into());
        if event.is_invocation {
            let (f, input) = match access {
                Access::Read(_) => ("read", json(0)),
                Access::Write(to) => ("write", json(to)),
                Access::Cas(from, to) => ("cas", format!("[{},{}]", json(from), json(to))),
                Access::FailedCas(from) => ("cas", format!("[{},70]", json(from))),
            };
            let invoked = operation(f, keyed(input), time, history.completions.len());
            history.operations.push(invoked);
            continue;
        }
        history.completions.push(index);
        let operation = &mut history.operations[index];
        operation.completed = Some(time);
        operation.outcome = Outcome::Ok;
        match access {
            Access::Read(value) => operation.output = keyed(json(value)),
            Access::FailedCas(_) => {
                operation.outcome = Outcome::Fail;
                operation.cause = Some(Box::new(Cause {
                    kind: "precondition-failed".into(),
                    text: String::new(),
                    affected: true,
                }));
            }
            Access::Write(_) | Access::Cas(..) => {}
        }
    }
    history
}

#[test]
fn evidence_has_only_the_needed_rejections() {
    let calls = sequence(&[
        (Access::Write(2), true),
        (Access::Write(4), true),
        (Access::Cas(4, 1), false),
        (Access::FailedCas(4), true),
        (Access::FailedCas(3), true),
        (Access::FailedCas(1), true),
        (Access::Write(3), true),
    ]);
    let anomaly = &keys::check(&history(&calls, |_| 0)).anomalies[0];
    assert_eq!(anomaly.kind, "wrongly-rejected");
    assert_eq!(anomaly.operations, [5, 1, 2, 3]);
    assert!(anomaly.text.contains("could only be 1,"));
}

/// Returns workloads that stall a search: many timeouts, many clients, or both.
fn hard_workloads() -> impl Iterator<Item = Workload> {
    let shapes = [(10, 30), (10, 10), (5, 5), (25, 2), (50, 0), (50, 30)];
    shapes.into_iter().flat_map(|(clients, timeouts)| {
        [Some(5), None].map(|values| Workload {
            operations: test_size(200, 1_000),
            clients,
            values,
            timeouts,
        })
    })
}

/// About a hundredth of the real budget.
const SMALL_BUDGET: u64 = 10_000_000;

#[test]
fn hard_valid_histories_need_few_steps() {
    for (workload, seed) in
        hard_workloads().flat_map(|workload| [1, 2, 3].map(|seed| (workload, seed)))
    {
        let verdict =
            keys::check_with_budget(&history(&workload.run(seed), |_| 0), "null", SMALL_BUDGET);
        assert_eq!(verdict.validity, Validity::Valid, "{workload:?} {seed}");
    }
}

#[test]
fn hard_invalid_histories_have_short_evidence() {
    let first = 5_000;
    let second = 5_001;
    let unwritten = [(Access::Read(first), true)];
    let stale = [
        (Access::Write(first), true),
        (Access::Write(second), true),
        (Access::Read(first), true),
    ];
    // The scan for stale reads misses this: an indeterminate write seems to take effect twice.
    let repeated = [
        (Access::Write(first), false),
        (Access::Read(first), true),
        (Access::Write(second), true),
        (Access::Read(first), true),
    ];
    for workload in hard_workloads() {
        for ending in [&unwritten[..], &stale, &repeated] {
            let mut calls = workload.run(1);
            let offset = 2 * calls.len() as u32;
            calls.extend(sequence(ending).into_iter().map(|call| Call {
                begin: call.begin + offset,
                end: call.end.map(|end| end + offset),
                ..call
            }));
            let verdict = keys::check_with_budget(&history(&calls, |_| 0), "null", SMALL_BUDGET);
            assert_eq!(
                verdict.validity,
                Validity::Invalid,
                "{workload:?} {ending:?}"
            );
            let anomaly = &verdict.anomalies[0];
            assert_eq!(anomaly.kind, "not-linearizable");
            assert!(anomaly.operations.len() <= 5, "{workload:?} {anomaly:#?}");
            assert_counterexample(&calls, anomaly, |_| false);
        }
    }
}

#[test]
fn exhausted_budget_is_unknown() {
    let calls = hard_workloads().next().unwrap().run(1);
    let verdict = keys::check_with_budget(&history(&calls, |_| 0), "null", 1_000);
    assert_eq!(verdict.validity, Validity::Unknown);
    assert_eq!(verdict.anomalies[0].kind, "undecided");
}

#[test]
fn every_undecided_key_is_counted() {
    let mut history = History::builder();
    for key in 0..20 {
        // A value that is written twice makes a search necessary.
        for value in [1, 2, 1] {
            history.invoke(0, "write", (key, value));
            history.invoke(1, "read", (key, ())).ok(1, (key, value));
            history.ok(0, (key, value));
        }
    }

    let verdict = keys::check_with_budget(&history.build(), "null", 0);
    assert_verdict(&verdict, Validity::Unknown, &["undecided"; 9]);
    assert_eq!(
        verdict.anomalies.iter().map(Anomaly::count).sum::<u64>(),
        20
    );
    assert!(verdict.is_out_of_budget);
}

#[test]
fn unreadable_operation_excuses_a_read_only_if_it_may_have_written() {
    let unknown = (Validity::Unknown, &["unreadable"][..]);
    let invalid = (Validity::Invalid, &["not-linearizable", "unreadable"][..]);
    for (f, outcome, (validity, kinds)) in [
        ("write", Outcome::Ok, unknown),
        ("cas", Outcome::Info, unknown),
        ("put", Outcome::Ok, unknown),
        ("write", Outcome::Fail, invalid),
        ("read", Outcome::Ok, invalid),
    ] {
        let mut builder = History::builder();
        builder.invoke(0, f, ()).ok(0, ());
        builder.invoke(1, "read", ("x", ())).ok(1, ("x", 1));
        let mut history = builder.build();
        history.operations[0].input = Value::Nothing;
        history.operations[0].outcome = outcome;
        assert_verdict(&keys::check(&history), validity, kinds);
    }
}

fn operation(f: &'static str, input: Value, time: u64, after: usize) -> Operation {
    Operation {
        process: 0,
        client: 0,
        node: 0,
        incarnation: 0,
        phase: Phase::Main,
        f,
        input,
        invoked: time,
        prior_completions: after,
        completed: None,
        outcome: Outcome::Pending,
        output: Value::Nothing,
        cause: None,
    }
}

/// Returns an empty history with one node.
fn empty_history() -> History {
    let mut history = History::default();
    history.nodes.push(NodeRecord {
        name: "n0".to_owned(),
        checked: true,
        last_served: u64::MAX,
    });
    history
}

#[test]
fn event_order_breaks_timestamp_ties() {
    // A single register without a key is checked like a register in a map.
    for (after, keyed, kinds) in [
        (0, true, vec![]),
        (1, true, vec!["not-linearizable"]),
        (0, false, vec![]),
        (1, false, vec!["not-linearizable"]),
    ] {
        let json = |text: &str| {
            let bare = text
                .strip_prefix("[0,")
                .and_then(|text| text.strip_suffix(']'));
            let text = if keyed { text } else { bare.unwrap_or(text) };
            Value::Json(text.into())
        };
        let mut history = empty_history();
        for (f, input, output, time, after) in [
            ("write", "[0,1]", "[0,1]", 0, 0),
            ("read", "[0,null]", "[0,null]", 5, after),
            ("cas", "[0,[1,2]]", "[0,[1,2]]", 10, 2),
        ] {
            let index = history.operations.len();
            let mut operation = operation(f, json(input), time, after);
            operation.completed = Some(time + 5);
            operation.outcome = Outcome::Ok;
            operation.output = json(output);
            history.operations.push(operation);
            history.completions.push(index);
        }
        let verdict = keys::check(&history);
        let found: Vec<&str> = verdict
            .anomalies
            .iter()
            .map(|anomaly| anomaly.kind.as_str())
            .collect();
        assert_eq!(found, kinds, "{verdict:#?}");
    }
}

#[test]
fn evidence_reports_weaker_guarantees() {
    let sequential = "is sequentially consistent, so only real-time order is violated";
    let non_monotonic = "not sequentially consistent either; c0 read 2 and then the older value 1";
    // Process 2 reads 2. Then either another process or process 2 itself reads the stale 1.
    for (reader, expected) in [(1, sequential), (2, non_monotonic)] {
        let mut history = empty_history();
        for (index, (process, f, value)) in [
            (0, "write", 1),
            (0, "write", 2),
            (2, "read", 2),
            (reader, "read", 1),
        ]
        .into_iter()
        .enumerate()
        {
            let time = 10 * index as u64;
            let value = Value::Json(format!("[0,{value}]").into());
            let mut operation = operation(f, value.clone(), time, index);
            operation.process = process;
            operation.completed = Some(time + 5);
            operation.outcome = Outcome::Ok;
            operation.output = value;
            history.operations.push(operation);
            history.completions.push(index);
        }
        let text = &keys::check(&history).anomalies[0].text;
        assert!(text.contains(expected), "{text}");
    }
}
