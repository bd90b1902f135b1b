//! Measures the time and memory needed to check transactions for strict serializability.
//!
//!     cargo bench -p swelkie-checkers --bench transactions
//!
//! Ten clients run transactions of up to 4 steps on 10 active keys. A key is retired after 16
//! writes.

use divan::{AllocProfiler, Bencher};
use swelkie_checkers::transactions::{self, DataType, Model};
use swelkie_checkers::{History, NodeRecord, Operation, Outcome, Phase, Validity, Value};

#[global_allocator]
static ALLOCATOR: AllocProfiler = AllocProfiler::system();

/// The isolation behavior of the simulated store.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Store {
    Serializable,
    /// Transactions read from a snapshot. Of two concurrent writers of a key, one aborts.
    Snapshot,
    /// One in a thousand reads misses the latest write.
    Stale,
    /// Half of the reads miss the latest write.
    Lagging,
}

const STORES: [Store; 4] = [
    Store::Serializable,
    Store::Snapshot,
    Store::Stale,
    Store::Lagging,
];
const COUNTS: [usize; 3] = [10_000, 100_000, 1_000_000];

const CLIENTS: usize = 10;
const KEYS: usize = 10;
const WRITES_PER_KEY: usize = 16;

fn main() {
    divan::main();
}

#[divan::bench(consts = COUNTS, args = STORES, sample_count = 3, sample_size = 1)]
fn lists<const COUNT: usize>(bencher: Bencher, store: Store) {
    check(bencher, COUNT, DataType::Lists, store);
}

#[divan::bench(consts = COUNTS, args = STORES, sample_count = 3, sample_size = 1)]
fn registers<const COUNT: usize>(bencher: Bencher, store: Store) {
    check(bencher, COUNT, DataType::Registers, store);
}

fn check(bencher: Bencher, count: usize, data: DataType, store: Store) {
    let history = history(count, data, store);
    bencher.counter(count).bench_local(|| {
        let verdict = transactions::check(&history, data, &[Model::STRICT_SERIALIZABLE]);
        assert_eq!(
            verdict.validity == Validity::Valid,
            store == Store::Serializable
        );
    });
}

#[derive(Clone, Copy)]
struct Step {
    key: usize,
    is_write: bool,
}

struct OpenTransaction {
    index: usize,
    /// The snapshot at invocation: each active key with its number of committed writes.
    snapshot: Vec<(usize, usize)>,
    steps: Vec<Step>,
}

impl OpenTransaction {
    /// Returns the number of committed writes of `key` in the snapshot.
    fn snapshot_len(&self, key: usize) -> usize {
        let entry = self.snapshot.iter().find(|(other, _)| *other == key);
        entry.map_or(0, |&(_, len)| len)
    }
}

fn history(count: usize, data: DataType, store: Store) -> History {
    let node = NodeRecord {
        name: "n0".to_owned(),
        checked: true,
        last_served: u64::MAX,
    };
    let mut simulation = Simulation {
        data,
        store,
        history: History {
            nodes: vec![node],
            ..History::default()
        },
        random_state: 7,
        lists: vec![Vec::new(); KEYS],
        last_value: vec![0; KEYS],
        active_keys: (0..KEYS).collect(),
    };

    let mut open: Vec<Option<OpenTransaction>> = (0..CLIENTS).map(|_| None).collect();
    while simulation.history.completions.len() < count {
        let client = simulation.random_below(CLIENTS);
        match open[client].take() {
            None => open[client] = Some(simulation.invoke(client)),
            Some(transaction) => simulation.complete(&transaction),
        }
    }

    for transaction in open.into_iter().flatten() {
        simulation.history.operations[transaction.index].input = Value::Json("[]".into());
    }
    simulation.history
}

struct Simulation {
    data: DataType,
    store: Store,
    history: History,
    random_state: u64,
    /// The committed values of each key, in order.
    lists: Vec<Vec<usize>>,
    /// The last value that was written to each key.
    last_value: Vec<usize>,
    active_keys: Vec<usize>,
}

impl Simulation {
    /// Draws from a linear congruential generator.
    fn random_below(&mut self, bound: usize) -> usize {
        self.random_state = self
            .random_state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        (self.random_state >> 33) as usize % bound
    }

    fn now(&self) -> u64 {
        (self.history.operations.len() + self.history.completions.len()) as u64 * 1_000
    }

    fn invoke(&mut self, client: usize) -> OpenTransaction {
        let mut steps = Vec::new();
        for _ in 0..1 + self.random_below(4) {
            let slot = self.random_below(KEYS);
            steps.push(Step {
                key: self.active_keys[slot],
                is_write: self.random_below(2) == 0,
            });
        }

        let index = self.history.operations.len();
        self.history.operations.push(Operation {
            process: client as u64,
            client: client as u32,
            node: 0,
            incarnation: 0,
            phase: Phase::Main,
            f: "txn",
            input: Value::Nothing,
            invoked: self.now(),
            prior_completions: self.history.completions.len(),
            completed: None,
            outcome: Outcome::Pending,
            output: Value::Nothing,
            cause: None,
        });

        let snapshot = self
            .active_keys
            .iter()
            .map(|&key| (key, self.lists[key].len()))
            .collect();
        OpenTransaction {
            index,
            snapshot,
            steps,
        }
    }

    fn complete(&mut self, transaction: &OpenTransaction) {
        let has_conflict = transaction.steps.iter().any(|step| {
            step.is_write && transaction.snapshot_len(step.key) != self.lists[step.key].len()
        });
        let aborts = self.store == Store::Snapshot && has_conflict;

        let mut writes: Vec<(usize, usize)> = Vec::new();
        let mut steps = Vec::new();
        for &Step { key, is_write } in &transaction.steps {
            if is_write {
                self.last_value[key] += 1;
                let value = self.last_value[key];
                writes.push((key, value));
                steps.push(format!(r#"["{}",{key},{value}]"#, self.data.write_name()));
            } else {
                let result = self.read(transaction, key, &writes);
                steps.push(format!(r#"["r",{key},{result}]"#));
            }
        }

        for (key, value) in writes {
            if !aborts {
                self.lists[key].push(value);
            }
            self.retire_if_full(key);
        }

        let now = self.now();
        let operation = &mut self.history.operations[transaction.index];
        operation.input = Value::Json(format!("[{}]", steps.join(",")).into());
        operation.completed = Some(now);
        operation.outcome = if aborts { Outcome::Fail } else { Outcome::Ok };
        if !aborts {
            operation.output = operation.input.clone();
        }
        self.history.completions.push(transaction.index);
    }

    /// Returns the JSON result of a read that follows `own_writes`, which are keys and values.
    fn read(
        &mut self,
        transaction: &OpenTransaction,
        key: usize,
        own_writes: &[(usize, usize)],
    ) -> String {
        let (mut visible, stale_one_in) = match self.store {
            Store::Serializable => (self.lists[key].len(), usize::MAX),
            Store::Snapshot => (transaction.snapshot_len(key), usize::MAX),
            Store::Stale => (self.lists[key].len(), 1_000),
            Store::Lagging => (self.lists[key].len(), 2),
        };
        if self.random_below(stale_one_in) == 1 {
            visible = visible.saturating_sub(1);
        }

        let own_values = own_writes
            .iter()
            .filter(|(other, _)| *other == key)
            .map(|(_, value)| value);
        let values: Vec<String> = self.lists[key][..visible]
            .iter()
            .chain(own_values)
            .map(usize::to_string)
            .collect();
        match (self.data, values.last()) {
            (_, None) => "null".to_owned(),
            (DataType::Lists, _) => format!("[{}]", values.join(",")),
            (DataType::Registers, Some(last)) => last.clone(),
        }
    }

    fn retire_if_full(&mut self, key: usize) {
        if self.last_value[key] >= WRITES_PER_KEY
            && let Some(slot) = self.active_keys.iter().position(|&other| other == key)
        {
            self.active_keys[slot] = self.lists.len();
            self.lists.push(Vec::new());
            self.last_value.push(0);
        }
    }
}
