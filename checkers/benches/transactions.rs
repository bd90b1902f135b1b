//! Time and memory needed to check transactions for strict serializability.
//!
//!     cargo bench -p swelkie-checkers --bench transactions
//!
//! Ten clients run transactions of up to 4 steps on 10 keys at a time, each written 16 times.

use divan::{AllocProfiler, Bencher};
use swelkie_checkers::transactions::{self, Data, Model};
use swelkie_checkers::{History, NodeRecord, Operation, Outcome, Phase, Validity, Value};

#[global_allocator]
static ALLOCATOR: AllocProfiler = AllocProfiler::system();

/// What transactions see of each other.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Store {
    Serializable,
    /// What was committed when they began; of two that write a key one fails.
    Snapshot,
    /// One read in a thousand lacks the last write.
    Stale,
    /// Every second one does.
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
const WRITES: usize = 16;

fn main() {
    divan::main();
}

#[divan::bench(consts = COUNTS, args = STORES, sample_count = 3, sample_size = 1)]
fn lists<const COUNT: usize>(bencher: Bencher, store: Store) {
    check(bencher, COUNT, Data::Lists, store);
}

#[divan::bench(consts = COUNTS, args = STORES, sample_count = 3, sample_size = 1)]
fn registers<const COUNT: usize>(bencher: Bencher, store: Store) {
    check(bencher, COUNT, Data::Registers, store);
}

fn check(bencher: Bencher, count: usize, data: Data, store: Store) {
    let history = history(count, data, store);
    bencher.counter(count).bench_local(|| {
        let verdict = transactions::check(&history, data, &[Model::STRICT_SERIALIZABLE]);
        assert_eq!(
            verdict.validity == Validity::Valid,
            store == Store::Serializable
        );
    });
}

struct Open {
    index: usize,
    /// How many writes each key had: key and length.
    began: Vec<(usize, usize)>,
    steps: Vec<(usize, bool)>,
}

fn history(count: usize, data: Data, store: Store) -> History {
    let mut state = 7_u64;
    let mut dice = move |bound: usize| {
        state = state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        (state >> 33) as usize % bound
    };
    let node = NodeRecord {
        name: "n0".to_owned(),
        judged: true,
        served: u64::MAX,
    };
    let mut history = History {
        nodes: vec![node],
        ..History::default()
    };
    // Every value that was written to a key, in order.
    let mut lists: Vec<Vec<usize>> = vec![Vec::new(); KEYS];
    let mut next_value = vec![0; KEYS];
    let mut keys: Vec<usize> = (0..KEYS).collect();
    let mut open: Vec<Option<Open>> = (0..CLIENTS).map(|_| None).collect();
    while history.completions.len() < count {
        let client = dice(CLIENTS);
        let at = (history.operations.len() + history.completions.len()) as u64 * 1_000;
        let Some(transaction) = open[client].take() else {
            let steps = (0..1 + dice(4))
                .map(|_| (keys[dice(KEYS)], dice(2) == 0))
                .collect();
            open[client] = Some(Open {
                index: history.operations.len(),
                began: keys.iter().map(|&key| (key, lists[key].len())).collect(),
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
                invoked: at,
                after: history.completions.len(),
                completed: None,
                outcome: Outcome::Pending,
                output: Value::Nothing,
                cause: None,
            });
            continue;
        };
        let length = |key: usize| {
            let began = transaction.began.iter().find(|(one, _)| *one == key);
            began.map_or(0, |&(_, length)| length)
        };
        let mut writes = transaction.steps.iter().filter(|(_, writes)| *writes);
        let conflict = writes.any(|&(key, _)| length(key) != lists[key].len());
        let fails = store == Store::Snapshot && conflict;
        let mut own: Vec<(usize, usize)> = Vec::new();
        let mut text = String::from("[");
        for &(key, writes) in &transaction.steps {
            if writes {
                next_value[key] += 1;
                own.push((key, next_value[key]));
                text += &format!("[\"{}\",{key},{}],", data.write(), next_value[key]);
                continue;
            }
            let mut seen = match store {
                Store::Snapshot => length(key),
                _ => lists[key].len(),
            };
            let one_in = match store {
                Store::Serializable | Store::Snapshot => usize::MAX,
                Store::Stale => 1_000,
                Store::Lagging => 2,
            };
            if dice(one_in) == 1 {
                seen = seen.saturating_sub(1);
            }
            let own = own
                .iter()
                .filter(|(one, _)| *one == key)
                .map(|(_, value)| value);
            let all: Vec<String> = lists[key][..seen]
                .iter()
                .chain(own)
                .map(usize::to_string)
                .collect();
            text += &match (data, all.last()) {
                (_, None) => format!("[\"r\",{key},null],"),
                (Data::Lists, _) => format!("[\"r\",{key},[{}]],", all.join(",")),
                (Data::Registers, Some(last)) => format!("[\"r\",{key},{last}],"),
            };
        }
        text.pop();
        text.push(']');
        for (key, value) in own {
            if !fails {
                lists[key].push(value);
            }
            if let Some(place) = keys.iter().position(|&one| one == key)
                && next_value[key] >= WRITES
            {
                keys[place] = lists.len();
                lists.push(Vec::new());
                next_value.push(0);
            }
        }
        let operation = &mut history.operations[transaction.index];
        operation.input = Value::Json(text.as_str().into());
        operation.completed = Some(at);
        operation.outcome = if fails { Outcome::Fail } else { Outcome::Ok };
        if !fails {
            operation.output = Value::Json(text.into());
        }
        history.completions.push(transaction.index);
    }
    for transaction in open.into_iter().flatten() {
        history.operations[transaction.index].input = Value::Json("[]".into());
    }
    history
}
