//! Measures the time and memory needed to check a map of registers for linearizability.
//!
//!     cargo bench -p swelkie-checkers --bench registers
//!
//! The histories come from a simulated store that applies each operation atomically. Requests and
//! replies are delayed, and some are lost.

use std::collections::BTreeMap;
use std::fmt;

use divan::{AllocProfiler, Bencher};
use swelkie_checkers::linearizable::keys;
use swelkie_checkers::{Cause, History, NodeRecord, Operation, Outcome, Phase, Validity, Value};

#[global_allocator]
static ALLOCATOR: AllocProfiler = AllocProfiler::system();

/// Parameters of a generated history.
#[derive(Clone, Copy)]
struct Scenario {
    name: &'static str,
    operations: usize,
    keys: usize,
    /// Number of clients per key.
    clients: usize,
    /// Number of distinct values, or `None` if every write has a unique value.
    values: Option<u64>,
    /// One in this many operations times out.
    timeout_one_in: u64,
    /// One in this many reads returns the previous value.
    stale_one_in: Option<u64>,
}

impl fmt::Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(self.name)
    }
}

const UNIQUE: Scenario = Scenario {
    name: "1,000,000 unique values, one key",
    operations: 1_000_000,
    keys: 1,
    clients: 10,
    values: None,
    timeout_one_in: 20,
    stale_one_in: None,
};

const REPEATED: Scenario = Scenario {
    name: "100,000 repeated values, 100 keys",
    operations: 100_000,
    keys: 100,
    clients: 10,
    values: Some(5),
    timeout_one_in: 100,
    stale_one_in: None,
};

const SCENARIOS: [Scenario; 8] = [
    UNIQUE,
    Scenario {
        name: "unique values, no timeouts",
        timeout_one_in: u64::MAX,
        ..UNIQUE
    },
    Scenario {
        name: "unique values, stale reads",
        stale_one_in: Some(250_000),
        ..UNIQUE
    },
    REPEATED,
    Scenario {
        name: "repeated values, stale reads",
        stale_one_in: Some(1_000),
        ..REPEATED
    },
    Scenario {
        name: "repeated values, 20 timeouts per key",
        timeout_one_in: 50,
        ..REPEATED
    },
    Scenario {
        name: "repeated values, 20 timeouts per key, stale reads",
        timeout_one_in: 50,
        stale_one_in: Some(1_000),
        ..REPEATED
    },
    Scenario {
        name: "repeated values, 50 timeouts per key, stale reads",
        timeout_one_in: 20,
        stale_one_in: Some(1_000),
        ..REPEATED
    },
];

fn main() {
    divan::main();
}

#[divan::bench(args = SCENARIOS, sample_count = 3, sample_size = 1)]
fn check(bencher: Bencher, scenario: Scenario) {
    let history = history(&scenario);
    let expected = match scenario.stale_one_in {
        Some(_) => Validity::Invalid,
        None => Validity::Valid,
    };
    bencher
        .counter(history.operations.len())
        .bench_local(|| assert_eq!(keys::check(&history).validity, expected));
}

/// The next event of a client. The payload is the index of the client's open operation.
enum Event {
    Invoke,
    Apply(usize),
    Complete(usize),
}

/// The arguments of an operation. A read has neither value, a write only `to`, and a cas both.
struct Request {
    from: Option<u64>,
    to: Option<u64>,
}

/// Formats a value as JSON. 0 represents the initial value, null.
fn json(value: u64) -> String {
    match value {
        0 => "null".to_owned(),
        value => value.to_string(),
    }
}

fn history(scenario: &Scenario) -> History {
    let mut history = History::default();
    history.nodes.push(NodeRecord {
        name: "n0".to_owned(),
        checked: true,
        last_served: u64::MAX,
    });
    let mut rng = Xorshift(1);
    let mut written = 0;
    // The current and the previous value of each register.
    let mut registers = vec![(0, 0); scenario.keys];
    let clients = scenario.keys * scenario.clients;
    // The value that each client last read.
    let mut last_read = vec![0; clients];
    let mut requests: Vec<Request> = Vec::new();
    let first_event = |client| ((client as u64, client), Event::Invoke);
    let mut queue: BTreeMap<(u64, usize), Event> = (0..clients).map(first_event).collect();
    while let Some(((now, client), event)) = queue.pop_first() {
        let key = client % scenario.keys;
        let next = match event {
            Event::Invoke if requests.len() >= scenario.operations => continue,
            Event::Invoke => {
                let kind = rng.below(6);
                let mut value = || {
                    written += 1;
                    Some(
                        scenario
                            .values
                            .map_or(written, |values| 1 + rng.below(values)),
                    )
                };
                let request = match kind {
                    0..3 => Request {
                        from: None,
                        to: None,
                    },
                    3 => Request {
                        from: None,
                        to: value(),
                    },
                    _ => Request {
                        from: Some(last_read[client]),
                        to: value(),
                    },
                };
                let (f, input) = match (request.from, request.to) {
                    (None, None) => ("read", format!("[{key},null]")),
                    (Some(from), Some(to)) => ("cas", format!("[{key},[{},{to}]]", json(from))),
                    (_, to) => ("write", format!("[{key},{}]", to.expect("a value"))),
                };
                requests.push(request);
                history
                    .operations
                    .push(operation(&history, client, f, input, now));
                Event::Apply(requests.len() - 1)
            }
            Event::Apply(index) => {
                let operation = &mut history.operations[index];
                let timed_out = rng.below(scenario.timeout_one_in) == 0;
                if timed_out {
                    operation.outcome = if operation.f == "read" {
                        Outcome::Fail
                    } else {
                        Outcome::Info
                    };
                    operation.cause = Some(cause("timeout"));
                }
                // Half of the operations that time out never reach the store.
                if !timed_out || rng.below(2) == 0 {
                    let (value, previous) = registers[key];
                    let request = &requests[index];
                    match (request.from, request.to) {
                        (None, None) => {
                            let stale = scenario
                                .stale_one_in
                                .is_some_and(|stale| rng.below(stale) == 0);
                            let returned = if stale { previous } else { value };
                            last_read[client] = returned;
                            operation.output =
                                Value::Json(format!("[{key},{}]", json(returned)).into());
                        }
                        (Some(from), _) if from != value => {
                            if !timed_out {
                                operation.outcome = Outcome::Fail;
                                operation.cause = Some(cause("precondition-failed"));
                            }
                        }
                        (_, to) => registers[key] = (to.expect("a value"), value),
                    }
                }
                Event::Complete(index)
            }
            Event::Complete(index) => {
                history.operations[index].completed = Some(now);
                history.completions.push(index);
                Event::Invoke
            }
        };
        queue.insert((now + 1 + rng.below(1_000), client), next);
    }
    history
}

fn operation(
    history: &History,
    client: usize,
    f: &'static str,
    input: String,
    time: u64,
) -> Operation {
    Operation {
        process: client as u64,
        client: client as u32,
        node: 0,
        incarnation: 0,
        phase: Phase::Main,
        f,
        input: Value::Json(input.into()),
        invoked: time,
        prior_completions: history.completions.len(),
        completed: None,
        outcome: Outcome::Ok,
        output: Value::Nothing,
        cause: None,
    }
}

fn cause(kind: &str) -> Box<Cause> {
    Box::new(Cause {
        kind: kind.into(),
        text: String::new(),
        affected: true,
    })
}

/// A xorshift random number generator.
struct Xorshift(u64);

impl Xorshift {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0 >> 8) % bound
    }
}
