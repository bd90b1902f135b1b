//! JSON whitespace, key order and string escapes must not affect verdicts.

use std::fmt::Write as _;

use proptest::prelude::*;
use proptest::test_runner::TestRng;
use serde_json::{Value, json};
use swelkie_checkers::ValueTable;
use swelkie_protocol::{Body, Seed};
use swelkie_testing::test_size;
use swelkie_workloads::registry::{self, Options};
use swelkie_workloads::{GeneratorContext, Reply, ReplyFields};

use super::histories::{BUILTINS, recorded_run, verdict};

/// Serializes a value with random whitespace, key order and escapes.
fn random_json(value: &Value, rng: &mut TestRng) -> String {
    let text = match value {
        Value::String(text) => {
            let mut quoted = String::new();
            for c in text.chars() {
                if matches!(c, '"' | '\\' | ..' ') || rng.next_u32().is_multiple_of(8) {
                    for unit in c.encode_utf16(&mut [0; 2]) {
                        write!(quoted, "\\u{unit:04X}").unwrap();
                    }
                } else {
                    quoted.push(c);
                }
            }
            format!("\"{quoted}\"")
        }
        Value::Array(items) => {
            let items: Vec<_> = items.iter().map(|item| random_json(item, rng)).collect();
            format!("[{}{}]", items.join(","), whitespace(rng))
        }
        Value::Object(fields) => {
            let mut members = Vec::new();
            for (key, value) in fields {
                let field = format!(
                    "{}:{}",
                    random_json(&json!(key), rng),
                    random_json(value, rng)
                );
                members.insert(rng.next_u32() as usize % (members.len() + 1), field);
            }
            format!("{{{}{}}}", members.join(","), whitespace(rng))
        }
        other => other.to_string(),
    };
    format!("{}{text}{}", whitespace(rng), whitespace(rng))
}

fn whitespace(rng: &mut TestRng) -> &'static str {
    ["", "", "", "", " ", " ", "\t", "\r\n"][rng.next_u32() as usize % 8]
}

fn any_rng() -> impl Strategy<Value = TestRng> {
    Just(()).prop_perturb(|(), rng| rng)
}

fn any_json() -> impl Strategy<Value = Value> {
    const TEXT: &str = r#"[a-c ,"\\\[\]é🌊]{0,4}"#;
    let leaf = prop_oneof![
        Just(Value::Null),
        (-9..9).prop_map(Value::from),
        TEXT.prop_map(Value::from)
    ];
    leaf.prop_recursive(3, 12, 3, |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..4).prop_map(Value::from),
            prop::collection::vec((TEXT, inner), 0..4).prop_map(Value::from_iter),
        ]
    })
}

#[test]
#[ignore = "slow"]
fn history_formatting_is_irrelevant() {
    for (workload, builtin) in BUILTINS {
        let run = recorded_run(workload, builtin);
        run.report_unchecked();
        let history = String::from_utf8(run.bytes("history.jsonl")).unwrap();
        let expected = verdict(workload, &history);
        let events: Vec<Value> = history.lines().map(|line| line.parse().unwrap()).collect();
        proptest!(ProptestConfig::with_cases(test_size(1, 4)), |(mut rng in any_rng())| {
            let lines: Vec<_> = events.iter().map(|event| random_json(event, &mut rng)).collect();
            prop_assert_eq!(&verdict(workload, &lines.join("\n")), &expected);
        });
    }
}

/// Returns a well-formed reply with `payload` wherever the protocol allows any value.
fn reply_to(workload: &str, request: &Value, payload: &Value) -> Value {
    let mut steps = request["txn"].clone();
    for step in steps
        .as_array_mut()
        .into_iter()
        .flatten()
        .filter(|step| step[0] == "r")
    {
        step[2] = json!([payload]);
    }
    json!({
        "type": format!("{}_ok", request["type"].as_str().unwrap()),
        "value": if workload.ends_with("counter") { json!(7) } else { json!([payload]) },
        "echo": payload, "id": payload, "messages": [payload], "txn": steps,
        "balances": {"0": 60, "1": 40}, "item": payload,
        "offset": 3, "offsets": {"9": 0}, "msgs": {"8": null, "9": [[3, payload]]},
    })
}

/// Answers a workload's first requests, and returns everything that its checker would see.
fn interpret(
    name: &str,
    payload: &Value,
    mut serialize: impl FnMut(&Value) -> String,
) -> (Vec<swelkie_checkers::Value>, ValueTable) {
    let mut workload = registry::build(name, &Options::default()).unwrap();
    let mut values = ValueTable::default();
    let mut rng = Seed(1).rng();
    let mut context = GeneratorContext {
        process: 0,
        slot: 0,
        node: 0,
        frontends: &[0],
        slots: 1,
        values: &mut values,
        rng: &mut rng,
    };
    let mut invocations: Vec<_> = (0..10)
        .filter_map(|_| workload.generate(&mut context))
        .collect();
    if name == "kafka" {
        // A client generates these only after its first assign has completed.
        for (f, input) in [
            ("send", r#"[["send","9",1]]"#),
            ("poll", r#"[["poll",{"9":0}]]"#),
        ] {
            let input = swelkie_checkers::Value::Json(input.into());
            invocations.push(swelkie_workloads::Invocation { f, input });
        }
    }
    let mut outputs = Vec::new();
    for invocation in &invocations {
        let request: Value = workload
            .request(invocation, &values)
            .unwrap()
            .parse()
            .unwrap();
        let body = Body::concat(&[serialize(&reply_to(name, &request, payload)).trim()]);
        let reply = Reply {
            node: 0,
            invocation,
            body: &ReplyFields::parse(&body),
            values: &mut values,
        };
        outputs.push(workload.interpret(reply).unwrap().value);
    }
    (outputs, values)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    #[ignore = "slow"]
    fn reply_formatting_is_irrelevant(payload in any_json(), mut rng in any_rng()) {
        for workload in registry::checked_names() {
            let reformatted = interpret(workload, &payload, |reply| random_json(reply, &mut rng));
            prop_assert_eq!(reformatted, interpret(workload, &payload, Value::to_string));
        }
    }
}
