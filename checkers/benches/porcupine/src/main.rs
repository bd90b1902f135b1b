//! Compares `model::check` with the `porcupine-rs` crate, on the histories of a key-value store that
//! come with that crate.
//!
//!     cargo run --release --manifest-path checkers/benches/porcupine/Cargo.toml
//!
//! The checkers take turns, so that both see the same load on the machine. Porcupine has a thread
//! for each key. Swelkie has one thread, and its time includes deserializing the operations.
//!
//! # Results
//! The table shows Swelkie's time divided by that of `porcupine-rs` 0.3, so a number below 1 means
//! that Swelkie was faster. Each range covers six runs on two busy AMD EPYC cores.
//!
//! | clients | valid history | invalid history |
//! |---|---|---|
//! | 10 | 0.1 to 0.4 | 0.2 to 1.0 |
//! | 50 | 0.7 to 1.2 | 0.4 to 1.0 |

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use serde::Deserialize;
use swelkie_checkers::model::{self, Completion, Model};
use swelkie_checkers::{History, Validity};

const ROUNDS: usize = 21;

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Input {
    Get(String),
    Put(String, String),
    Append(String, String),
}

impl Input {
    fn key(&self) -> &String {
        let (Input::Get(key) | Input::Put(key, _) | Input::Append(key, _)) = self;
        key
    }
}

#[derive(Clone)]
struct Store;

impl Model for Store {
    type State = String;
    type Input = Input;
    type Output = String;

    fn initial(&self) -> String {
        String::new()
    }

    fn step(
        &self,
        state: &String,
        input: &Input,
        completion: &Completion<String>,
    ) -> impl IntoIterator<Item = String> {
        match input {
            Input::Get(_) => completion.allows(state).then(|| state.clone()),
            Input::Put(_, value) => Some(value.clone()),
            Input::Append(_, value) => Some(state.clone() + value),
        }
    }

    fn key(&self, input: &Input) -> Option<String> {
        Some(input.key().clone())
    }
}

type PorcupineOperation = porcupine_rs::Operation<Store>;

impl porcupine_rs::Model for Store {
    type State = String;
    type Op = (Input, String);
    type Metadata = ();

    fn init() -> String {
        String::new()
    }

    fn step(state: &String, (input, output): &Self::Op) -> (bool, String) {
        match input {
            Input::Get(_) if output == state => (true, state.clone()),
            Input::Get(_) => (false, String::new()),
            Input::Put(_, value) => (true, value.clone()),
            Input::Append(_, value) => (true, state.clone() + value),
        }
    }

    fn partition_operations(history: &[PorcupineOperation]) -> Vec<Vec<PorcupineOperation>> {
        let mut keys: BTreeMap<&String, Vec<PorcupineOperation>> = BTreeMap::new();
        for operation in history {
            let operations = keys.entry(operation.op.0.key()).or_default();
            operations.push(operation.clone());
        }
        keys.into_values().collect()
    }
}

fn main() {
    let directory = porcupine_directory().join("test_data/kv");
    println!("history  operations    swelkie  porcupine  ratio");
    for name in ["c10-ok", "c10-bad", "c50-ok", "c50-bad"] {
        let (history, operations) = load(&directory.join(format!("{name}.txt")));
        let is_valid = name.ends_with("ok");
        let expected = if is_valid {
            Validity::Valid
        } else {
            Validity::Invalid
        };

        let mut own_times = Vec::new();
        let mut other_times = Vec::new();
        for _ in 0..ROUNDS {
            let start = Instant::now();
            assert_eq!(model::check(&Store, &history).validity, expected);
            own_times.push(start.elapsed());

            let start = Instant::now();
            assert_eq!(porcupine_rs::check_operations(&operations), is_valid);
            other_times.push(start.elapsed());
        }

        let (own, other) = (median(own_times), median(other_times));
        let ratio = own.div_duration_f64(other);
        let count = operations.len();
        println!("{name:8} {count:10} {own:10.2?} {other:10.2?} {ratio:6.2}");
    }
}

fn median(mut times: Vec<Duration>) -> Duration {
    times.sort_unstable();
    times[times.len() / 2]
}

/// Returns the directory into which Cargo has unpacked `porcupine-rs`.
fn porcupine_directory() -> PathBuf {
    let output = Command::new(env!("CARGO"))
        .args(["metadata", "--format-version=1"])
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .output()
        .unwrap();
    let metadata: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    let mut packages = metadata["packages"].as_array().unwrap().iter();
    let package = packages.find(|package| package["name"] == "porcupine-rs");
    let manifest = package.unwrap()["manifest_path"].as_str().unwrap();
    Path::new(manifest).parent().unwrap().to_owned()
}

/// Reads lines such as `{:process 0, :type :ok, :f :get, :key "4", :value "x"}`, for both checkers.
fn load(path: &Path) -> (History, Vec<PorcupineOperation>) {
    let mut history = History::builder();
    let mut operations = Vec::new();
    let mut invocations = BTreeMap::new();

    for (time, line) in (0..).zip(std::fs::read_to_string(path).unwrap().lines()) {
        let fields: Vec<&str> = line
            .trim_matches(['{', '}'])
            .split(", ")
            .map(|field| field.split_once(' ').unwrap().1.trim_matches([':', '"']))
            .collect();
        let [process, kind, f, key, value] = fields[..] else {
            panic!("unexpected line: {line}");
        };
        let process = process.parse().unwrap();

        if kind == "invoke" {
            let (input, _) = match f {
                "get" => (Input::Get(key.into()), history.invoke(process, "get", key)),
                "put" => (
                    Input::Put(key.into(), value.into()),
                    history.invoke(process, "put", (key, value)),
                ),
                _ => (
                    Input::Append(key.into(), value.into()),
                    history.invoke(process, "append", (key, value)),
                ),
            };
            invocations.insert(process, (time, input));
            continue;
        }

        history.ok(process, value);
        let (call_time, input) = invocations.remove(&process).unwrap();
        operations.push(PorcupineOperation {
            client_id: Some(process),
            call_time,
            return_time: time,
            op: (input, value.to_owned()),
            metadata: None,
        });
    }
    (history.build(), operations)
}
