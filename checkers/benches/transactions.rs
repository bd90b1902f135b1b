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

struct OpenTransaction {
    index: usize,
    /// The snapshot at invocation: each active key with its number of committed writes.
    snapshot: Vec<(usize, usize)>,
    steps: Vec<(usize, bool)>,
}

fn history(count: usize, data: DataType, store: Store) -> History {
    let mut state = 7_u64;
    let mut random_below = move |bound: usize| {
        state = state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        (state >> 33) as usize % bound
    };
    let node = NodeRecord {
        name: "n0".to_owned(),
        checked: true,
        last_served: u64::MAX,
    };
    let mut history = History {
        nodes: vec![node],
        ..History::default()
    };
    // The committed values of each key, in order.
    let mut lists: Vec<Vec<usize>> = vec![Vec::new(); KEYS];
    let mut next_value = vec![0; KEYS];
    let mut keys: Vec<usize> = (0..KEYS).collect();
    let mut open: Vec<Option<OpenTransaction>> = (0..CLIENTS).map(|_| None).collect();
    while history.completions.len() < count {
        let client = random_below(CLIENTS);
        let time = (history.operations.len() + history.completions.len()) as u64 * 1_000;
        let Some(transaction) = open[client].take() else {
            let steps = (0..1 + random_below(4))
                .map(|_| (keys[random_below(KEYS)], random_below(2) == 0))
                .collect();
            open[client] = Some(OpenTransaction {
                index: history.operations.len(),
                snapshot: keys.iter().map(|&key| (key, lists[key].len())).collect(),
                steps,
            });
            history.operations.push(Operation {
                process: client as u64,
                client: client as u32,
                node: 0,
                incarnation: 0,
                phase: Phase::Main,
                f: "txn",
                input: Value::Nothing,
                invoked: time,
                prior_completions: history.completions.len(),
                completed: None,
                outcome: Outcome::Pending,
                output: Value::Nothing,
                cause: None,
            });
            continue;
        };
        let length = |key: usize| {
            let entry = transaction.snapshot.iter().find(|(other, _)| *other == key);
            entry.map_or(0, |&(_, length)| length)
        };
        let mut writes = transaction.steps.iter().filter(|(_, writes)| *writes);
        let conflict = writes.any(|&(key, _)| length(key) != lists[key].len());
        let aborts = store == Store::Snapshot && conflict;
        let mut own_writes: Vec<(usize, usize)> = Vec::new();
        let mut text = String::from("[");
        for &(key, writes) in &transaction.steps {
            if writes {
                next_value[key] += 1;
                own_writes.push((key, next_value[key]));
                text += &format!("[\"{}\",{key},{}],", data.write_name(), next_value[key]);
                continue;
            }
            let mut visible = match store {
                Store::Snapshot => length(key),
                _ => lists[key].len(),
            };
            let one_in = match store {
                Store::Serializable | Store::Snapshot => usize::MAX,
                Store::Stale => 1_000,
                Store::Lagging => 2,
            };
            if random_below(one_in) == 1 {
                visible = visible.saturating_sub(1);
            }
            let own_writes = own_writes
                .iter()
                .filter(|(other, _)| *other == key)
                .map(|(_, value)| value);
            let values: Vec<String> = lists[key][..visible]
                .iter()
                .chain(own_writes)
                .map(usize::to_string)
                .collect();
            text += &match (data, values.last()) {
                (_, None) => format!("[\"r\",{key},null],"),
                (DataType::Lists, _) => format!("[\"r\",{key},[{}]],", values.join(",")),
                (DataType::Registers, Some(last)) => format!("[\"r\",{key},{last}],"),
            };
        }
        text.pop();
        text.push(']');
        for (key, value) in own_writes {
            if !aborts {
                lists[key].push(value);
            }
            if let Some(slot) = keys.iter().position(|&other| other == key)
                && next_value[key] >= WRITES_PER_KEY
            {
                keys[slot] = lists.len();
                lists.push(Vec::new());
                next_value.push(0);
            }
        }
        let operation = &mut history.operations[transaction.index];
        operation.input = Value::Json(text.as_str().into());
        operation.completed = Some(time);
        operation.outcome = if aborts { Outcome::Fail } else { Outcome::Ok };
        if !aborts {
            operation.output = Value::Json(text.into());
        }
        history.completions.push(transaction.index);
    }
    for transaction in open.into_iter().flatten() {
        history.operations[transaction.index].input = Value::Json("[]".into());
    }
    history
}
