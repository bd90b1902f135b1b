//! Compares the search with brute force, and tests verdicts, evidence and the protocol of programs.
//!
//! The tests of `linearizable` also compare the search with the register checker.

use proptest::prelude::*;
use serde::Deserialize;
use serde_json::{Value as Json, json};
use swelkie_testing::test_size;

use super::program::{self, Connection};
use super::{Completion, Model, check, check_with_budget};
use crate::counterexample::{Action, Counterexample, Reason};
use crate::testing::assert_verdict;
use crate::{CauseKind, History, HistoryBuilder, Operation, Outcome, Validity, Value, Verdict};

/// Queues, by key, that may drop an item when they hold two. A dequeue fails if there is no item.
struct Queues;

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Input {
    Enqueue(u8, u8),
    Dequeue([u8; 1]),
}

const EMPTY: &str = "precondition-failed";

impl Model for Queues {
    type State = Vec<u8>;
    type Input = Input;
    type Output = Option<u8>;

    fn initial(&self) -> Vec<u8> {
        Vec::new()
    }

    fn step(
        &self,
        queue: &Vec<u8>,
        input: &Input,
        completion: &Completion<Option<u8>>,
    ) -> impl IntoIterator<Item = Vec<u8>> {
        match (input, completion, &queue[..]) {
            (_, Completion::Fail(_), []) => vec![Vec::new()],
            (_, Completion::Fail(_), _) => Vec::new(),
            (&Input::Enqueue(_, item), _, [_, _, ..]) => {
                vec![queue.clone(), [queue, &[item][..]].concat()]
            }
            (&Input::Enqueue(_, item), ..) => vec![[queue, &[item][..]].concat()],
            (Input::Dequeue(_), _, [first, rest @ ..]) if completion.allows(&Some(*first)) => {
                vec![rest.to_vec()]
            }
            (Input::Dequeue(_), ..) => Vec::new(),
        }
    }

    fn key(&self, input: &Input) -> Option<String> {
        let (Input::Enqueue(key, _) | Input::Dequeue([key])) = input;
        Some(key.to_string())
    }

    fn checks_error(&self, error: &CauseKind) -> bool {
        *error == EMPTY
    }
}

fn to_json(value: &Value) -> Json {
    match value {
        Value::Json(text) => serde_json::from_str(text).unwrap(),
        _ => Json::Null,
    }
}

/// Returns the states of `Queues` that can follow `operation`.
fn successors(queue: &Vec<u8>, operation: &Operation) -> Vec<Vec<u8>> {
    let input = Input::deserialize(json!({operation.f: to_json(&operation.input)})).unwrap();
    let completion = match operation.outcome {
        Outcome::Ok => Completion::Ok(Option::deserialize(to_json(&operation.output)).unwrap()),
        Outcome::Fail => Completion::Fail(EMPTY.into()),
        Outcome::Info | Outcome::Pending => Completion::Info,
    };
    Queues
        .step(queue, &input, &completion)
        .into_iter()
        .collect()
}

fn is_required(operation: &Operation) -> bool {
    matches!(operation.outcome, Outcome::Ok | Outcome::Fail)
}

fn precedes(first: &Operation, second: &Operation) -> bool {
    is_required(first) && first.end_time() < second.invoked
}

/// Tries every order of `remaining`, without memoization and without separating the keys.
fn brute_force(queues: &[Vec<u8>; 2], remaining: &[&Operation]) -> bool {
    if !remaining.iter().any(|operation| is_required(operation)) {
        return true;
    }
    for (index, operation) in remaining.iter().enumerate() {
        if remaining.iter().any(|other| precedes(other, operation)) {
            continue;
        }
        let key = usize::from(to_json(&operation.input)[0] == 1);
        let rest = [&remaining[..index], &remaining[index + 1..]].concat();
        for queue in successors(&queues[key], operation) {
            let mut next = queues.clone();
            next[key] = queue;
            if brute_force(&next, &rest) {
                return true;
            }
        }
    }
    false
}

/// Generates histories of four processes. The results come from queues that apply an operation at
/// its completion, but some are wrong.
fn histories() -> impl Strategy<Value = History> {
    let event = (0..4_u32, any::<bool>(), 0..5_u8, 0..3_u8, 0..12_u8);
    proptest::collection::vec(event, 0..24).prop_map(|events| {
        let mut history = History::builder();
        let mut queues = [Vec::new(), Vec::new()];
        let mut pending = [None; 4];
        for (process, is_enqueue, key, item, fate) in events {
            let Some((key, enqueued)) = pending[process as usize].take() else {
                let key = usize::from(key == 0);
                if is_enqueue {
                    history.invoke(process, "enqueue", (key, item));
                } else {
                    history.invoke(process, "dequeue", [key]);
                }
                pending[process as usize] = Some((key, is_enqueue.then_some(item)));
                continue;
            };

            let queue = &mut queues[key];
            let mut dequeued = None;
            match (fate, enqueued) {
                (0 | 1, _) => {}
                (_, Some(item)) => queue.push(item),
                (_, None) => dequeued = (!queue.is_empty()).then(|| queue.remove(0)),
            }
            match (fate, enqueued, dequeued) {
                (0, ..) => history.fail(process, "abort"),
                (1..=3, ..) => history.info(process),
                (4 | 5, None, _) => history.ok(process, item),
                (_, None, None) => history.fail(process, EMPTY),
                _ => history.ok(process, dequeued),
            };
        }
        history.build()
    })
}

/// Asserts that the order of each counterexample is valid, and that the refused operations could
/// follow it in real time but not in the model.
fn assert_evidence(history: &History, verdict: &Verdict) {
    for anomaly in &verdict.anomalies {
        let Some(Counterexample::Register(shown)) = anomaly.counterexample.as_deref() else {
            panic!("{anomaly:?}");
        };
        let Reason::Refused { others } = &shown.reason else {
            panic!("{shown:?}");
        };

        let mut state: Vec<u8> = serde_json::from_str(shown.initial.as_ref().unwrap()).unwrap();
        let mut placed: Vec<&Operation> = Vec::new();
        for &index in &shown.order {
            let listed = shown.operations.iter().find(|it| it.origin.index == index);
            let Action::Step { state: next, .. } = &listed.unwrap().action else {
                panic!("{shown:?}");
            };
            let next = serde_json::from_str(next.as_ref().unwrap()).unwrap();
            let operation = &history.operations[index];
            assert!(successors(&state, operation).contains(&next));
            assert!(!placed.iter().any(|earlier| precedes(operation, earlier)));
            placed.push(operation);
            state = next;
        }

        let offender = &history.operations[shown.offender];
        for &index in others.iter().chain([&shown.offender]) {
            let refused = &history.operations[index];
            assert!(successors(&state, refused).is_empty());
            assert!(!shown.order.contains(&index) && !precedes(offender, refused));
        }
    }
}

/// A program whose answers a function computes.
struct Fake<F> {
    greeting: &'static str,
    answer: F,
    requests: Vec<Json>,
}

impl<F: Fn(&Json) -> Option<String>> Connection for Fake<F> {
    fn exchange(&mut self, request: Option<&str>) -> Option<Vec<u8>> {
        let Some(request) = request else {
            return Some(self.greeting.into());
        };
        self.requests.push(serde_json::from_str(request).unwrap());
        (self.answer)(self.requests.last().unwrap()).map(String::into_bytes)
    }
}

fn fake<F: Fn(&Json) -> Option<String>>(greeting: &'static str, answer: F) -> Fake<F> {
    Fake {
        greeting,
        answer,
        requests: Vec::new(),
    }
}

const QUEUES_GREETING: &str = r#"{"initial": [], "key": 0, "errors": ["precondition-failed"]}"#;

fn answer_as_queues(request: &Json) -> Option<String> {
    let state = Vec::deserialize(&request["state"]).unwrap();
    let input = Input::deserialize(json!({request["f"].as_str()?: request["input"]})).unwrap();
    let completion = match (request["outcome"].as_str()?, request.get("output")) {
        ("ok", Some(output)) => Completion::Ok(Option::deserialize(output).unwrap()),
        ("fail", None) => Completion::Fail(request["error"].as_str()?.into()),
        ("info", None) => Completion::Info,
        _ => return None,
    };
    let states = Vec::from_iter(Queues.step(&state, &input, &completion));
    Some(json!({"id": request["id"], "states": states}).to_string())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(test_size(500, 20_000)))]

    #[test]
    fn search_matches_brute_force(history in histories()) {
        let operations: Vec<&Operation> = history
            .operations
            .iter()
            .filter(|operation| operation.cause_kind().is_none_or(|error| *error == EMPTY))
            .collect();
        let is_linearizable = brute_force(&Default::default(), &operations);

        let verdict = check(&Queues, &history);
        match verdict.validity {
            Validity::Valid => prop_assert!(is_linearizable),
            Validity::Unknown => {
                prop_assert!(is_linearizable && verdict.anomalies[0].kind.is_unexercised());
            }
            Validity::Invalid => {
                prop_assert!(!is_linearizable);
                assert_evidence(&history, &verdict);
            }
        }
    }

    #[test]
    fn program_matches_model_and_answers_each_step_once(history in histories()) {
        let mut connection = fake(QUEUES_GREETING, answer_as_queues);
        let verdict = program::check(&mut connection, &history).unwrap();
        prop_assert_eq!(verdict.validity, check(&Queues, &history).validity);

        let mut questions = std::collections::BTreeSet::new();
        for mut request in connection.requests {
            request["id"].take();
            prop_assert!(questions.insert(request.to_string()), "{}", request);
        }
    }
}

fn enqueue(history: &mut HistoryBuilder, key: u8, item: u8) {
    history.invoke(0, "enqueue", [key, item]).ok(0, ());
}

fn dequeue(history: &mut HistoryBuilder, key: u8, item: u8) {
    history.invoke(0, "dequeue", [key]).ok(0, item);
}

fn kinds(verdict: &Verdict) -> Vec<&str> {
    let anomalies = verdict.anomalies.iter();
    anomalies.map(|anomaly| anomaly.kind.as_str()).collect()
}

#[test]
fn evidence_shows_the_order_and_what_cannot_follow() {
    let mut history = History::builder();
    enqueue(&mut history, 0, 1);
    history.invoke(3, "enqueue", [0, 5]).info(3);
    history.invoke(1, "dequeue", [0]).invoke(2, "dequeue", [0]);
    history.ok(1, 2).fail(2, EMPTY);

    let verdict = check(&Queues, &history.build());
    assert_eq!(verdict.validity, Validity::Invalid);
    assert_eq!(
        verdict.anomalies[0].text,
        r#"process 1 answered dequeue [0] → 2 (operation 2), which no order of the operations on key "0" explains. The longest order that the model allows has 1 operation and ends in the state [1], which the operations marked ✗ cannot follow
  1. c0 (process 0) enqueue [0,1] → null               |--|
   ? c3 (process 3) enqueue [0,5]                            |···········
   ✗ c1 (process 1) dequeue [0] → 2                             |--|
   ✗ c2 (process 2) dequeue [0] → precondition-failed           |-----|"#
    );
}

#[test]
fn history_that_cannot_contradict_the_model_is_unknown() {
    let mut history = History::builder();
    assert_verdict(
        &check(&Queues, &history.build()),
        Validity::Unknown,
        &["no-operations"],
    );

    history.invoke(1, "enqueue", [0, 1]).info(1);
    history.invoke(0, "dequeue", [0]).fail(0, EMPTY);
    assert_verdict(
        &check(&Queues, &history.build()),
        Validity::Unknown,
        &["no-operations"],
    );

    let mut history = History::builder();
    enqueue(&mut history, 0, 1);
    enqueue(&mut history, 1, 1);
    history.invoke(1, "dequeue", [0]).info(1);
    assert_verdict(
        &check(&Queues, &history.build()),
        Validity::Unknown,
        &["nothing-checked"],
    );

    dequeue(&mut history, 1, 1);
    let verdict = check(&Queues, &history.build());
    assert_eq!(verdict.validity, Validity::Valid);
    assert_eq!(
        verdict.remark.unwrap(),
        "3 operations on 2 keys are linearizable"
    );
}

#[test]
fn unreadable_operation_is_unknown() {
    let mut history = History::builder();
    history.invoke(1, "push", [0, 1]).info(1);
    dequeue(&mut history, 0, 1);

    let verdict = check(&Queues, &history.build());
    assert_eq!(verdict.validity, Validity::Unknown);
    assert!(verdict.anomalies[0].text.contains("unknown variant `push`"));
}

/// A register whose `clear` has no key.
struct Registers;

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Access {
    Write(u32),
    Read,
    Clear,
}

impl Model for Registers {
    type State = u32;
    type Input = Access;
    type Output = Option<u32>;

    fn initial(&self) -> u32 {
        0
    }

    fn step(
        &self,
        &value: &u32,
        input: &Access,
        completion: &Completion<Option<u32>>,
    ) -> impl IntoIterator<Item = u32> {
        match *input {
            Access::Write(new) => Some(new),
            Access::Read => completion.allows(&Some(value)).then_some(value),
            Access::Clear => Some(0),
        }
    }

    fn key(&self, input: &Access) -> Option<String> {
        (!matches!(input, Access::Clear)).then(String::new)
    }
}

#[test]
fn operation_without_a_key_is_not_checked_apart() {
    let mut history = History::builder();
    history.invoke(0, "write", 1).ok(0, ());
    history.invoke(0, "clear", ()).ok(0, ());
    history.invoke(0, "read", ()).ok(0, 1);
    assert_eq!(kinds(&check(&Registers, &history.build())), ["unreadable"]);
}

#[test]
fn ignored_claims_about_the_state_get_a_warning() {
    let mut history = History::builder();
    history.invoke(0, "write", 1).ok(0, ());
    history.invoke(0, "read", ()).ok(0, 1);
    history.invoke(0, "read", ()).fail(0, "abort");
    assert_eq!(check(&Registers, &history.build()).warnings, []);

    history.invoke(0, "read", ()).fail(0, "key-does-not-exist");
    let verdict = check(&Registers, &history.build());
    assert_eq!(verdict.warnings[0].kind, "unchecked-errors");
}

#[test]
fn many_indeterminate_writes_take_few_steps_and_apply_once() {
    let mut history = History::builder();
    for value in 1..=150 {
        history.invoke(1, "write", value).info(1);
    }
    for value in [140, 3, 70] {
        history.invoke(0, "read", ()).ok(0, value);
    }
    let validity = |history: History| check_with_budget(&Registers, &history, 500_000).validity;
    assert_eq!(validity(history.build()), Validity::Valid);

    history.invoke(0, "read", ()).ok(0, 140);
    assert_eq!(validity(history.build()), Validity::Invalid);
}

#[test]
fn concurrency_is_not_limited_to_a_word() {
    // The write is invoked last and completes last, but must precede all the reads.
    for (value, expected) in [(1, Validity::Valid), (2, Validity::Invalid)] {
        let mut history = History::builder();
        for process in 1..=150 {
            history.invoke(process, "read", ());
        }
        history.invoke(0, "write", value);
        for process in 1..=150 {
            history.ok(process, 1);
        }
        history.ok(0, ());
        assert_eq!(check(&Registers, &history.build()).validity, expected);
    }
}

#[test]
fn hard_key_is_unknown_and_hides_no_violation() {
    let mut history = History::builder();
    for process in 1..=20 {
        history.invoke(process, "enqueue", [0, process]);
    }
    for process in 1..=20 {
        history.ok(process, ());
    }
    dequeue(&mut history, 0, 99);
    let verdict = check_with_budget(&Queues, &history.build(), 10_000);
    assert_eq!(verdict.validity, Validity::Unknown);
    assert_eq!(kinds(&verdict), ["undecided"]);
    assert!(verdict.is_out_of_budget);

    dequeue(&mut history, 1, 99);
    let verdict = check_with_budget(&Queues, &history.build(), 10_000);
    assert_eq!(kinds(&verdict), ["not-linearizable"]);
}

#[test]
fn model_that_overlooks_indeterminate_operations_is_told_so() {
    let mut history = History::builder();
    history.invoke(1, "enqueue", [0, 1]).info(1);
    dequeue(&mut history, 0, 1);

    let mut connection = fake(QUEUES_GREETING, |request| match request.get("output") {
        Some(_) => answer_as_queues(request),
        None => Some(json!({"id": request["id"], "states": []}).to_string()),
    });
    let verdict = program::check(&mut connection, &history.build()).unwrap();
    assert!(
        verdict.anomalies[0]
            .text
            .contains("allowed no indeterminate")
    );
}

#[test]
fn program_can_raise_its_budget_as_the_anomaly_suggests() {
    let mut history = History::builder();
    for item in 1..=5 {
        enqueue(&mut history, 0, item);
        dequeue(&mut history, 0, item);
    }
    let history = history.build();
    let verdict = |greeting| {
        program::check_with_budget(&mut fake(greeting, answer_as_queues), &history, 1_500).unwrap()
    };

    let exhausted = verdict(r#"{"initial": []}"#);
    assert_eq!(kinds(&exhausted), ["undecided"]);
    assert!(exhausted.anomalies[0].text.contains(r#"set "budget": 4 "#));
    let raised = verdict(r#"{"initial": [], "budget": 4}"#);
    assert_eq!(raised.validity, Validity::Valid);
}

#[test]
fn program_must_follow_the_protocol() {
    let mut history = History::builder();
    enqueue(&mut history, 0, 1);
    dequeue(&mut history, 0, 1);
    let history = history.build();

    for greeting in ["", "[[], 0]", "{}", r#"{"initial": [], "keys": 0}"#] {
        let error = program::check(&mut fake(greeting, answer_as_queues), &history).unwrap_err();
        assert!(
            error.request.is_none() && error.malformed.is_some(),
            "{greeting}"
        );
    }
    for answer in [
        "[1, []]",
        r#"{"id": 1}"#,
        r#"{"id": 1, "states": null}"#,
        r#"{"states": []}"#,
        // The second request gets the same answer.
        r#"{"id": 1, "states": [[1]]}"#,
    ] {
        let mut connection = fake(QUEUES_GREETING, |_| Some(answer.to_owned()));
        let error = program::check(&mut connection, &history).unwrap_err();
        assert!(
            error.request.is_some() && error.malformed.is_some(),
            "{answer}"
        );
    }

    let mut connection = fake(r#"{"initial": [], "key": "name"}"#, answer_as_queues);
    let verdict = program::check(&mut connection, &history).unwrap();
    assert_eq!(kinds(&verdict), ["unreadable"]);
}
