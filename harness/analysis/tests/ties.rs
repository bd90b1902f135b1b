//! Tests that equal times in an imported history excuse only the operations that have them.

use rand::RngExt as _;
use rand::seq::SliceRandom as _;
use serde_json::{Value, json};
use swelkie_analysis::histories;
use swelkie_checkers::{Validity, Verdict};
use swelkie_protocol::{Rng, Seed};
use swelkie_workloads::registry::{self, Options};

const PROCESSES: usize = 3;

/// The verdicts that a correct history may get.
const NOT_INVALID: [Validity; 2] = [Validity::Valid, Validity::Unknown];

/// The workloads whose final reads show their whole state.
const FINAL_STATES: [&str; 6] = [
    "broadcast",
    "g-set",
    "g-counter",
    "pn-counter",
    "bank",
    "queue",
];

/// The function, the argument and the result of an operation.
type Call = (&'static str, Value, Value);

/// A linearizable implementation of each workload, and its history.
struct Store {
    workload: &'static str,
    /// The writes that a read returns. They are numbered from 0.
    writes: Vec<u32>,
    write_count: u32,
    events: Vec<Value>,
}

impl Store {
    fn new(workload: &'static str) -> Store {
        Store {
            workload,
            writes: Vec::new(),
            write_count: 0,
            events: Vec::new(),
        }
    }

    /// Returns the amount of a write. Only the first is odd, so no others can stand in for it.
    fn amount(&self, write: u32) -> i64 {
        match write {
            0 => 1,
            _ if self.workload == "pn-counter" && write % 2 == 1 => -4,
            _ => 2,
        }
    }

    fn write(&mut self) -> Call {
        let id = self.write_count;
        self.write_count += 1;
        self.writes.push(id);
        let (f, value) = match self.workload {
            "broadcast" => ("broadcast", json!(id)),
            "g-set" => ("add", json!(id)),
            "queue" => ("enqueue", json!(id)),
            "bank" => (
                "transfer",
                json!({"from": 1 + id % 4, "to": 0, "amount": self.amount(id)}),
            ),
            "txn-list-append" => ("txn", json!([["append", 0, id]])),
            "kafka" => {
                return (
                    "send",
                    json!([["send", "k", id]]),
                    json!([["send", "k", [id, id]]]),
                );
            }
            _ => ("add", json!(self.amount(id))),
        };
        (f, value.clone(), value)
    }

    fn read(&mut self) -> Call {
        let sum: i64 = self.writes.iter().map(|&write| self.amount(write)).sum();
        match self.workload {
            "broadcast" | "g-set" => ("read", Value::Null, json!(self.writes)),
            "queue" => ("drain", Value::Null, self.writes.drain(..).collect()),
            "bank" => {
                let mut balances = [20 + sum, 20, 20, 20, 20];
                for &write in &self.writes {
                    balances[1 + write as usize % 4] -= self.amount(write);
                }
                let accounts = ["0", "1", "2", "3", "4"].into_iter();
                ("read", Value::Null, accounts.zip(balances).collect())
            }
            "txn-list-append" => (
                "txn",
                json!([["r", 0, null]]),
                json!([["r", 0, self.writes]]),
            ),
            "kafka" => {
                let log: Value = self.writes.iter().map(|id| json!([id, id])).collect();
                ("poll", json!([["poll"]]), json!([["poll", {"k": log}]]))
            }
            _ => ("read", Value::Null, json!(sum)),
        }
    }

    /// Records an operation with the times of its two events, which both get the `mark`.
    fn record(
        &mut self,
        process: usize,
        times: [u64; 2],
        (f, input, output): Call,
        mark: Option<&str>,
    ) {
        for (time, kind, value) in [(times[0], "invoke", input), (times[1], "ok", output)] {
            let mut event =
                json!({"time": time, "process": process, "type": kind, "f": f, "value": value});
            if let Some(mark) = mark {
                event[mark] = true.into();
            }
            self.events.push(event);
        }
    }

    /// Rounds the times down, and shuffles the ties. Each process keeps its order.
    fn blur(&mut self, resolution: u64, rng: &mut Rng) {
        for event in &mut self.events {
            event["time"] = json!(event["time"].as_u64().unwrap() / resolution);
        }
        self.events.sort_by_key(|event| event["time"].as_u64());
        for tie in self.events.chunk_by_mut(|a, b| a["time"] == b["time"]) {
            let mut remaining = tie.to_vec();
            tie.shuffle(rng);
            for slot in tie {
                let next = remaining
                    .iter()
                    .position(|event| event["process"] == slot["process"]);
                *slot = remaining.remove(next.unwrap());
            }
        }
    }

    /// Returns the verdict and the history.
    fn check(&self) -> (Verdict, String) {
        let lines: Vec<String> = self.events.iter().map(Value::to_string).collect();
        let text = lines.join("\n");
        let workload = registry::build(self.workload, &Options::default()).unwrap();
        (
            histories::check(&mut text.as_bytes(), &*workload).unwrap(),
            text,
        )
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Scenario {
    Correct,
    /// The store is correct, but the final reads do not wait for the last writes.
    EarlyReads,
    /// Some final reads lack the first write.
    Loss,
}

/// Generates an early write, a burst of concurrent operations much later, and the final reads.
fn generate(workload: &'static str, scenario: Scenario, rng: &mut Rng) -> Store {
    let mut store = Store::new(workload);
    let mark = (workload == "bank" || rng.random()).then_some("final");
    let is_local_loss = mark.is_some() && workload != "kafka" && rng.random();

    // Without the initial balances, a bank's final reads can only be compared with each other.
    if workload == "bank" && (!is_local_loss || rng.random()) {
        let read = store.read();
        store.record(0, [0, 1], read, None);
    }
    let first = store.write();
    store.record(0, [2, 3], first, None);
    let second = store.write();
    store.record(1, [2, 4], second, None);

    // Each operation takes effect at its invocation.
    let mut now = 1000;
    let mut ends = [0; PROCESSES + 1];
    let mut next_span = |process: usize, waits_for_all: bool, rng: &mut Rng| {
        let ready = if waits_for_all {
            *ends.iter().max().unwrap()
        } else {
            ends[process]
        };
        now = ready.max(now) + 1;
        ends[process] = now + rng.random_range(1..6);
        [now, ends[process]]
    };
    for _ in 0..rng.random_range(1..8) {
        let process = rng.random_range(0..PROCESSES);
        let call = match workload {
            _ if rng.random_bool(0.7) => store.write(),
            "queue" if store.writes.len() > 1 => {
                ("dequeue", Value::Null, json!(store.writes.pop()))
            }
            "queue" | "kafka" => store.write(),
            _ => store.read(),
        };
        // Without marks, an intact read in the last tie could be the last: see the test below.
        if mark.is_some() || scenario != Scenario::Loss || call.0 != "read" {
            store.record(process, next_span(process, false, rng), call, None);
        }
    }

    if scenario == Scenario::Loss {
        store.writes.remove(0);
    }
    for process in 0..PROCESSES {
        let waits = process == 0 && scenario != Scenario::EarlyReads;
        let read = store.read();
        store.record(process, next_span(process, waits, rng), read, mark);

        if scenario == Scenario::EarlyReads && rng.random() {
            let write = store.write();
            store.record(PROCESSES, next_span(PROCESSES, false, rng), write, None);
        }
        if scenario == Scenario::Loss && process == 0 && is_local_loss && workload != "queue" {
            store.writes.insert(0, 0);
        }
    }
    if rng.random() {
        let probe = store.write();
        store.record(
            PROCESSES,
            next_span(PROCESSES, true, rng),
            probe,
            Some("progress"),
        );
    }

    if rng.random() {
        for event in &mut store.events {
            event["node"] = format!("n{}", event["process"].as_u64().unwrap() % 2).into();
        }
    }
    store
}

/// The largest number of histories to check for a workload.
const SEEDS: u64 = 50;

/// Checks `seeds` histories of each workload, and more if under a tenth of them get a verdict.
fn assert_rounded_verdicts(scenario: Scenario, allowed: &[Validity], seeds: u64) {
    let required = seeds / 10;
    for workload in FINAL_STATES.into_iter().chain(["kafka", "txn-list-append"]) {
        let mut decided = 0;
        for seed in 0..SEEDS {
            if seed >= seeds && decided >= required {
                break;
            }

            let mut rng = Seed(seed).rng();
            let mut store = generate(workload, scenario, &mut rng);
            store.blur(rng.random_range(1..40), &mut rng);
            let (verdict, text) = store.check();
            assert!(
                allowed.contains(&verdict.validity),
                "{workload}, seed {seed}: {:?}\n{text}",
                verdict.anomalies
            );
            decided += u64::from(verdict.validity != Validity::Unknown);
        }
        assert!(decided >= required, "{workload}: only {decided} verdicts");
    }
}

#[test]
fn correct_history_is_never_invalid() {
    assert_rounded_verdicts(Scenario::Correct, &NOT_INVALID, SEEDS);
}

#[test]
#[ignore = "slow"]
fn correct_history_with_early_final_reads_is_never_invalid() {
    assert_rounded_verdicts(Scenario::EarlyReads, &NOT_INVALID, 10);
}

#[test]
#[ignore = "nightly"]
fn nightly_correct_history_with_early_final_reads_is_never_invalid_with_more_seeds() {
    assert_rounded_verdicts(Scenario::EarlyReads, &NOT_INVALID, SEEDS);
}

#[test]
fn loss_of_a_much_earlier_write_stays_invalid() {
    assert_rounded_verdicts(Scenario::Loss, &[Validity::Invalid], SEEDS);
}

#[test]
fn last_write_is_excused_only_for_another_process_in_its_tie() {
    for workload in FINAL_STATES {
        for (is_lost, reader, time, expected) in [
            (false, 1, 5, Validity::Valid),
            (true, 1, 5, Validity::Unknown),
            (true, 0, 5, Validity::Invalid),
            (true, 1, 6, Validity::Invalid),
        ] {
            for seed in 0..6 {
                let mut store = Store::new(workload);
                for (times, call) in [
                    ([0, 1], store.read()),
                    ([2, 3], store.write()),
                    ([4, 5], store.write()),
                ] {
                    store.record(0, times, call, None);
                }
                if is_lost {
                    store.writes.pop();
                }
                for (process, time) in [(2, 5), (reader, time)] {
                    let read = store.read();
                    store.record(process, [time, 7], read, Some("final"));
                }

                store.blur(1, &mut Seed(seed).rng());
                let (verdict, text) = store.check();
                assert_eq!(verdict.validity, expected, "{workload}\n{text}");
            }
        }
    }
}

#[test]
fn unmarked_reads_that_tie_for_last_and_disagree_are_undecided() {
    for workload in ["g-set", "g-counter"] {
        for seed in 0..6 {
            let mut store = Store::new(workload);
            let stale = store.read();
            let write = store.write();
            let fresh = store.read();
            store.record(0, [0, 1], write, None);
            store.record(1, [5, 6], stale, None);
            store.record(2, [5, 6], fresh, None);

            store.blur(1, &mut Seed(seed).rng());
            let (verdict, text) = store.check();
            assert_eq!(verdict.validity, Validity::Unknown, "{workload}\n{text}");
        }
    }
}

#[test]
fn read_before_a_write_of_its_own_process_is_not_final() {
    for workload in ["g-set", "g-counter"] {
        let mut store = Store::new(workload);
        for (process, times, call, mark) in [
            (0, [0, 1], store.write(), None),
            (1, [5, 5], store.read(), None),
            (0, [5, 5], store.read(), Some("final")),
            (0, [5, 5], store.write(), None),
            (0, [8, 9], store.read(), Some("final")),
        ] {
            store.record(process, times, call, mark);
        }
        let (verdict, text) = store.check();
        assert_eq!(verdict.validity, Validity::Valid, "{workload}\n{text}");
    }
}

#[test]
fn unmarked_read_before_a_write_of_its_own_process_shows_no_final_state() {
    for workload in ["g-counter", "queue"] {
        let mut store = Store::new(workload);
        let stale = store.read();
        for (process, times, call) in [
            (0, [0, 1], store.write()),
            (1, [1, 2], store.write()),
            (1, [5, 5], stale),
            (1, [5, 5], store.write()),
        ] {
            store.record(process, times, call, None);
        }
        let (verdict, text) = store.check();
        assert_eq!(verdict.validity, Validity::Unknown, "{workload}\n{text}");
    }
}
