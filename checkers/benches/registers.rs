//! Time and memory needed to check a map of registers for linearizability.
//!
//!     cargo bench -p swelkie-checkers --bench registers
//!
//! The histories are those of a store that does each operation at one moment, while answers take
//! their time and some get lost.

use std::collections::BTreeMap;
use std::fmt;

use divan::{AllocProfiler, Bencher};
use swelkie_checkers::linearizable::keys;
use swelkie_checkers::{Cause, History, NodeRecord, Operation, Outcome, Phase, Validity, Value};

#[global_allocator]
static ALLOCATOR: AllocProfiler = AllocProfiler::system();

/// What a history is made of.
#[derive(Clone, Copy)]
struct Shape {
    name: &'static str,
    operations: usize,
    keys: usize,
    /// Clients of each key.
    clients: usize,
    /// Values are drawn from so many; all are different if none.
    values: Option<u64>,
    /// One operation in this many is never answered.
    lost: u64,
    /// One read in this many is answered with the value before.
    stale: Option<u64>,
}

impl fmt::Display for Shape {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(self.name)
    }
}

const UNIQUE: Shape = Shape {
    name: "1,000,000 unique values, one key",
    operations: 1_000_000,
    keys: 1,
    clients: 10,
    values: None,
    lost: 20,
    stale: None,
};

const REPEATED: Shape = Shape {
    name: "100,000 repeated values, 100 keys",
    operations: 100_000,
    keys: 100,
    clients: 10,
    values: Some(5),
    lost: 100,
    stale: None,
};

const SHAPES: [Shape; 8] = [
    UNIQUE,
    Shape {
        name: "unique values, no timeouts",
        lost: u64::MAX,
        ..UNIQUE
    },
    Shape {
        name: "unique values, stale reads",
        stale: Some(250_000),
        ..UNIQUE
    },
    REPEATED,
    Shape {
        name: "repeated values, stale reads",
        stale: Some(1_000),
        ..REPEATED
    },
    Shape {
        name: "repeated values, 20 timeouts per key",
        lost: 50,
        ..REPEATED
    },
    Shape {
        name: "repeated values, 20 timeouts per key, stale reads",
        lost: 50,
        stale: Some(1_000),
        ..REPEATED
    },
    Shape {
        name: "repeated values, 50 timeouts per key, stale reads",
        lost: 20,
        stale: Some(1_000),
        ..REPEATED
    },
];

fn main() {
    divan::main();
}

#[divan::bench(args = SHAPES, sample_count = 3, sample_size = 1)]
fn check(bencher: Bencher, shape: Shape) {
    let history = history(&shape);
    let expected = match shape.stale {
        Some(_) => Validity::Invalid,
        None => Validity::Valid,
    };
    bencher
        .counter(history.operations.len())
        .bench_local(|| assert_eq!(keys::check(&history).validity, expected));
}

/// What happens next to a client: it asks, the store serves it, it hears the answer.
enum Step {
    Ask,
    Serve(usize),
    Hear(usize),
}

/// What was asked: a read has neither value, a write no first one.
struct Request {
    from: Option<u64>,
    to: Option<u64>,
}

/// A value as JSON; 0 is the one that nobody has written.
fn json(value: u64) -> String {
    match value {
        0 => "null".to_owned(),
        value => value.to_string(),
    }
}

fn history(shape: &Shape) -> History {
    let mut history = History::default();
    history.nodes.push(NodeRecord {
        name: "n0".to_owned(),
        judged: true,
        served: u64::MAX,
    });
    let mut random = Random(1);
    let mut written = 0;
    // The value now and the one before.
    let mut registers = vec![(0, 0); shape.keys];
    let clients = shape.keys * shape.clients;
    // What each client read last.
    let mut seen = vec![0; clients];
    let mut requests: Vec<Request> = Vec::new();
    let first = |client| ((client as u64, client), Step::Ask);
    let mut agenda: BTreeMap<(u64, usize), Step> = (0..clients).map(first).collect();
    while let Some(((now, client), step)) = agenda.pop_first() {
        let key = client % shape.keys;
        let next = match step {
            Step::Ask if requests.len() >= shape.operations => continue,
            Step::Ask => {
                let kind = random.below(6);
                let mut value = || {
                    written += 1;
                    Some(
                        shape
                            .values
                            .map_or(written, |values| 1 + random.below(values)),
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
                        from: Some(seen[client]),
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
                Step::Serve(requests.len() - 1)
            }
            Step::Serve(index) => {
                let operation = &mut history.operations[index];
                let lost = random.below(shape.lost) == 0;
                if lost {
                    operation.outcome = if operation.f == "read" {
                        Outcome::Fail
                    } else {
                        Outcome::Info
                    };
                    operation.cause = Some(cause("timeout"));
                }
                // Half of what is lost never came.
                if !lost || random.below(2) == 0 {
                    let (value, before) = registers[key];
                    let request = &requests[index];
                    match (request.from, request.to) {
                        (None, None) => {
                            let stale = shape.stale.is_some_and(|stale| random.below(stale) == 0);
                            let shown = if stale { before } else { value };
                            seen[client] = shown;
                            operation.output =
                                Value::Json(format!("[{key},{}]", json(shown)).into());
                        }
                        (Some(from), _) if from != value => {
                            if !lost {
                                operation.outcome = Outcome::Fail;
                                operation.cause = Some(cause("precondition-failed"));
                            }
                        }
                        (_, to) => registers[key] = (to.expect("a value"), value),
                    }
                }
                Step::Hear(index)
            }
            Step::Hear(index) => {
                history.operations[index].completed = Some(now);
                history.completions.push(index);
                Step::Ask
            }
        };
        agenda.insert((now + 1 + random.below(1_000), client), next);
    }
    history
}

fn operation(
    history: &History,
    client: usize,
    f: &'static str,
    input: String,
    at: u64,
) -> Operation {
    Operation {
        process: client as u64,
        client: client as u32,
        node: 0,
        incarnation: 0,
        phase: Phase::Main,
        f,
        input: Value::Json(input.into()),
        invoked: at,
        after: history.completions.len(),
        completed: None,
        outcome: Outcome::Ok,
        output: Value::Nothing,
        cause: None,
    }
}

fn cause(kind: &str) -> Box<Cause> {
    Box::new(Cause {
        kind: kind.to_owned(),
        text: String::new(),
        touched: true,
    })
}

/// Numbers without a pattern that matters here (xorshift).
struct Random(u64);

impl Random {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0 >> 8) % bound
    }
}
