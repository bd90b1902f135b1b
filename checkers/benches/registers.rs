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
use swelkie_checkers::{
    Cause, CauseKind, History, NodeRecord, Operation, Outcome, Phase, Validity, Value,
};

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

#[derive(Clone, Copy)]
enum Request {
    Read,
    Write(u64),
    Cas { from: u64, to: u64 },
}

#[derive(Clone, Copy, Default)]
struct Register {
    current: u64,
    previous: u64,
}

/// Formats a value as JSON. 0 represents the initial value, null.
fn json(value: u64) -> String {
    match value {
        0 => "null".to_owned(),
        value => value.to_string(),
    }
}

fn history(scenario: &Scenario) -> History {
    let clients = scenario.keys * scenario.clients;
    let mut simulation = Simulation {
        scenario,
        history: History::default(),
        rng: Xorshift(1),
        registers: vec![Register::default(); scenario.keys],
        last_read: vec![0; clients],
        requests: Vec::new(),
        writes: 0,
    };
    simulation.history.nodes.push(NodeRecord {
        name: "n0".to_owned(),
        checked: true,
        last_served: u64::MAX,
    });

    // The next event of each client, by time.
    let mut queue: BTreeMap<(u64, usize), Event> = (0..clients)
        .map(|client| ((client as u64, client), Event::Invoke))
        .collect();
    while let Some(((now, client), event)) = queue.pop_first() {
        let next = match event {
            Event::Invoke if simulation.requests.len() >= scenario.operations => continue,
            Event::Invoke => Event::Apply(simulation.invoke(client, now)),
            Event::Apply(index) => {
                simulation.deliver(client, index);
                Event::Complete(index)
            }
            Event::Complete(index) => {
                simulation.history.operations[index].completed = Some(now);
                simulation.history.completions.push(index);
                Event::Invoke
            }
        };
        queue.insert((now + 1 + simulation.rng.below(1_000), client), next);
    }
    simulation.history
}

struct Simulation<'a> {
    scenario: &'a Scenario,
    history: History,
    rng: Xorshift,
    registers: Vec<Register>,
    /// The value that each client last read.
    last_read: Vec<u64>,
    /// The request of each operation.
    requests: Vec<Request>,
    writes: u64,
}

impl Simulation<'_> {
    /// Starts a random operation, and returns its index.
    fn invoke(&mut self, client: usize, now: u64) -> usize {
        let request = match self.rng.below(6) {
            0..3 => Request::Read,
            3 => Request::Write(self.next_value()),
            _ => Request::Cas {
                from: self.last_read[client],
                to: self.next_value(),
            },
        };

        let key = client % self.scenario.keys;
        let (f, input) = match request {
            Request::Read => ("read", format!("[{key},null]")),
            Request::Write(to) => ("write", format!("[{key},{to}]")),
            Request::Cas { from, to } => ("cas", format!("[{key},[{},{to}]]", json(from))),
        };

        let operation = operation(&self.history, client, f, input, now);
        self.history.operations.push(operation);
        self.requests.push(request);
        self.requests.len() - 1
    }

    fn next_value(&mut self) -> u64 {
        self.writes += 1;
        match self.scenario.values {
            Some(values) => 1 + self.rng.below(values),
            None => self.writes,
        }
    }

    /// Delivers a request to the store, unless it is lost.
    fn deliver(&mut self, client: usize, index: usize) {
        let timed_out = self.rng.below(self.scenario.timeout_one_in) == 0;
        // Half of the operations that time out never reach the store.
        if !timed_out || self.rng.below(2) == 0 {
            self.apply(client, index);
        }

        if timed_out {
            let operation = &mut self.history.operations[index];
            operation.outcome = match self.requests[index] {
                Request::Read => Outcome::Fail,
                Request::Write(_) | Request::Cas { .. } => Outcome::Info,
            };
            operation.cause = Some(cause(CauseKind::Timeout));
        }
    }

    fn apply(&mut self, client: usize, index: usize) {
        let key = client % self.scenario.keys;
        let Register { current, previous } = self.registers[key];
        let operation = &mut self.history.operations[index];

        match self.requests[index] {
            Request::Read => {
                let is_stale = self
                    .scenario
                    .stale_one_in
                    .is_some_and(|period| self.rng.below(period) == 0);
                let returned = if is_stale { previous } else { current };
                self.last_read[client] = returned;
                operation.output = Value::Json(format!("[{key},{}]", json(returned)).into());
            }
            Request::Cas { from, .. } if from != current => {
                operation.outcome = Outcome::Fail;
                operation.cause = Some(cause(CauseKind::PreconditionFailed));
            }
            Request::Write(to) | Request::Cas { to, .. } => {
                self.registers[key] = Register {
                    current: to,
                    previous: current,
                };
            }
        }
    }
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

fn cause(kind: CauseKind) -> Box<Cause> {
    Box::new(Cause {
        kind,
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
