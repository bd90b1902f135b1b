//! Checks histories from a simulated in-memory store with known isolation levels.

use swelkie_testing::test_size;

use crate::history::Outcome;
use crate::transactions::log::{DataType, TransactionLog};
use crate::value_table::ValueId;

use super::{DATA_TYPES, Model, Status, format_log, model, status};

/// The isolation level of the simulated store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Isolation {
    /// Transactions run serially.
    Strict,
    /// Transactions run serially, but read-only transactions may see a stale snapshot.
    StaleReads,
    /// Transactions read from a snapshot. Of two concurrent writers of a key, one aborts.
    Snapshot,
    /// Reads see the latest committed state. Writes take locks.
    ReadCommitted,
    /// Reads see uncommitted writes. Writes take locks, and are rolled back on abort.
    ReadUncommitted,
    /// No isolation: every step takes effect immediately.
    Unisolated,
}

/// A SplitMix64 random number generator.
pub(crate) struct SplitMix64(pub u64);

impl SplitMix64 {
    pub(super) fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        ((mixed ^ (mixed >> 31)) % bound as u64) as usize
    }

    fn one_in(&mut self, times: usize) -> bool {
        self.below(times) == 0
    }
}

/// The dimensions of a generated history.
#[derive(Clone, Copy)]
pub(crate) struct Size {
    pub clients: usize,
    pub transactions: usize,
    pub keys: usize,
    pub steps: usize,
}

/// The values of each key. A register has at most one.
type State = Vec<Vec<u32>>;

struct Running {
    number: usize,
    process: u64,
    invoked: u32,
    /// The index in [`Store::past`] of the state at invocation.
    snapshot_index: usize,
    plan: Vec<(usize, Option<u32>)>,
    results: Vec<Vec<u32>>,
    snapshot: State,
    written: Vec<usize>,
}

struct Store {
    isolation: Isolation,
    data: DataType,
    committed: State,
    /// All committed states so far, for stale reads.
    past: Vec<State>,
    /// The state including uncommitted writes.
    live: State,
    locked: Vec<Option<u64>>,
}

impl Store {
    fn write(data: DataType, value: u32, list: &mut Vec<u32>) {
        if data == DataType::Registers {
            list.clear();
        }
        list.push(value);
    }

    /// Executes the next step of a transaction. Returns `false` if the transaction must abort.
    fn step(&mut self, running: &mut Running, rng: &mut SplitMix64) -> bool {
        let first = running.results.is_empty();
        let (key, value) = running.plan[running.results.len()];
        match self.isolation {
            Isolation::Strict | Isolation::StaleReads if first => {
                running.snapshot.clone_from(&self.committed);
                let reads = running.plan.iter().all(|(_, value)| value.is_none());
                if reads && self.isolation == Isolation::StaleReads {
                    let recent = self.past.len().saturating_sub(8);
                    let stale_index = recent + rng.below(self.past.len() - recent);
                    running.snapshot.clone_from(&self.past[stale_index]);
                }
            }
            Isolation::ReadCommitted if value.is_none() && !running.written.contains(&key) => {
                running.snapshot[key].clone_from(&self.committed[key]);
            }
            Isolation::ReadUncommitted | Isolation::Unisolated if value.is_none() => {
                running.snapshot[key].clone_from(&self.live[key]);
            }
            _ => {}
        }
        let Some(value) = value else {
            running.results.push(running.snapshot[key].clone());
            return true;
        };
        let locks = [Isolation::ReadCommitted, Isolation::ReadUncommitted];
        if locks.contains(&self.isolation) {
            if self.locked[key].is_some_and(|owner| owner != running.process) {
                return false;
            }
            if self.locked[key].replace(running.process).is_none() {
                running.snapshot[key].clone_from(&self.committed[key]);
            }
        }
        Store::write(self.data, value, &mut running.snapshot[key]);
        if [Isolation::ReadUncommitted, Isolation::Unisolated].contains(&self.isolation) {
            Store::write(self.data, value, &mut self.live[key]);
        }
        running.written.push(key);
        running.results.push(vec![value]);
        true
    }

    /// Commits or rolls back a transaction, and releases its locks.
    fn finish(&mut self, running: &Running, commits: bool) {
        for &key in &running.written {
            match (commits, self.isolation) {
                (_, Isolation::Unisolated) => self.committed[key].clone_from(&self.live[key]),
                (true, _) => self.committed[key].clone_from(&running.snapshot[key]),
                (false, _) => self.live[key].clone_from(&self.committed[key]),
            }
        }
        for lock in self
            .locked
            .iter_mut()
            .filter(|lock| **lock == Some(running.process))
        {
            *lock = None;
        }
        self.past.push(self.committed.clone());
    }
}

/// Generates a history of concurrent transactions, followed by a final read of every key.
pub(super) fn history(
    isolation: Isolation,
    data: DataType,
    size: Size,
    seed: u64,
) -> TransactionLog {
    let mut rng = SplitMix64(seed);
    let empty = vec![Vec::new(); size.keys];
    let mut store = Store {
        isolation,
        data,
        committed: empty.clone(),
        past: vec![empty.clone()],
        live: empty.clone(),
        locked: vec![None; size.keys],
    };
    let mut next_value = vec![0; size.keys];
    let mut clients: Vec<Option<Running>> = (0..size.clients).map(|_| None).collect();
    let mut processes: Vec<u64> = (0..size.clients as u64).collect();
    let mut finished = Vec::new();
    let mut started = 0;
    let mut clock = 0;
    while finished.len() < size.transactions {
        let client = rng.below(size.clients);
        let Some(running) = &mut clients[client] else {
            if started < size.transactions {
                let steps = 1 + rng.below(size.steps);
                let plan = (0..steps).map(|_| {
                    let key = rng.below(size.keys);
                    let value = rng.one_in(2).then(|| {
                        next_value[key] += 1;
                        next_value[key]
                    });
                    (key, value)
                });
                let plan = plan.collect();
                clients[client] = Some(Running {
                    number: started,
                    process: processes[client],
                    invoked: clock,
                    snapshot_index: store.past.len() - 1,
                    plan,
                    results: Vec::new(),
                    snapshot: store.committed.clone(),
                    written: Vec::new(),
                });
                started += 1;
                clock += 1;
            }
            continue;
        };
        let serial = [Isolation::Strict, Isolation::StaleReads].contains(&isolation);
        let mut fails = !store.step(running, &mut rng);
        while serial && running.results.len() < running.plan.len() {
            fails |= !store.step(running, &mut rng);
        }
        if !fails && running.results.len() < running.plan.len() {
            continue;
        }
        if isolation == Isolation::Snapshot {
            let snapshot = &store.past[running.snapshot_index];
            fails = running
                .written
                .iter()
                .any(|&key| store.committed[key] != snapshot[key]);
        }
        fails |= isolation != Isolation::Unisolated && rng.one_in(10);
        store.finish(running, !fails);
        let timed_out = rng.one_in(20);
        let outcome = match (timed_out, fails) {
            (true, _) => Outcome::Info,
            (_, true) => Outcome::Fail,
            _ => Outcome::Ok,
        };
        if timed_out {
            processes[client] += size.clients as u64;
        }
        let running = clients[client]
            .take()
            .expect("the client has a running transaction");
        finished.push((running, outcome, clock));
        clock += 1;
    }
    let plan = (0..size.keys).map(|key| (key, None)).collect();
    let last = Running {
        number: started,
        process: u64::MAX,
        invoked: clock,
        snapshot_index: 0,
        plan,
        results: store.committed.clone(),
        snapshot: State::new(),
        written: Vec::new(),
    };
    finished.push((last, Outcome::Ok, clock + 1));
    finished.sort_by_key(|(running, _, _)| running.number);
    to_log(data, &finished)
}

fn to_log(data: DataType, finished: &[(Running, Outcome, u32)]) -> TransactionLog {
    let mut log = TransactionLog::new(data);
    log.is_timed = true;
    for (index, (running, outcome, completed)) in finished.iter().enumerate() {
        log.begin(
            index,
            running.process,
            *outcome,
            running.invoked,
            *completed,
        );
        for (step, &(key, value)) in running.plan.iter().enumerate() {
            let key: ValueId = log.interned.intern_int(key as u64);
            let mut intern = |value: u32| log.interned.intern_int(u64::from(value));
            let values: Vec<ValueId> = match value {
                Some(value) => vec![intern(value)],
                None if *outcome != Outcome::Ok => continue,
                None => running.results[step]
                    .iter()
                    .map(|&value| intern(value))
                    .collect(),
            };
            log.push_step(key, value.is_some(), values);
        }
    }
    log
}

const SIZE: Size = Size {
    clients: 5,
    transactions: 60,
    keys: 3,
    steps: 4,
};

/// Returns the strongest model that the store satisfies, and a weak model that it violates.
fn expected_models(isolation: Isolation) -> (&'static str, Option<&'static str>) {
    match isolation {
        Isolation::Strict => ("strict-serializable", None),
        Isolation::StaleReads => ("serializable", Some("strong-session-snapshot-isolation")),
        Isolation::Snapshot => ("strong-snapshot-isolation", Some("repeatable-read")),
        Isolation::ReadCommitted => ("strong-read-committed", Some("cursor-stability")),
        Isolation::ReadUncommitted => ("strong-read-uncommitted", Some("read-committed")),
        Isolation::Unisolated => ("", Some("read-committed")),
    }
}

#[test]
fn verdicts_match_the_isolation_level() {
    for isolation in [
        Isolation::Strict,
        Isolation::StaleReads,
        Isolation::Snapshot,
        Isolation::ReadCommitted,
        Isolation::ReadUncommitted,
        Isolation::Unisolated,
    ] {
        for data in DATA_TYPES {
            let (satisfied, violated) = expected_models(isolation);
            let mut detected = 0;
            let seeds = test_size(25, 400);
            for seed in 0..seeds {
                let log = history(isolation, data, SIZE, seed);
                assert!(
                    satisfied.is_empty() || status(&log, model(satisfied)) == Status::Holds,
                    "{isolation:?} {data:?} {seed}:\n{}",
                    format_log(&log)
                );
                let violates = |name| status(&log, model(name)) == Status::Violated;
                detected += u64::from(violated.is_some_and(violates));
            }
            println!("{isolation:?} {data:?}: {detected} of {seeds}");
            assert!(
                violated.is_none() || detected > test_size(0, 40),
                "{isolation:?} {data:?}: {detected}"
            );
        }
    }
}

#[test]
fn long_histories_are_checked_completely() {
    let size = Size {
        clients: 12,
        transactions: test_size(300, 2_000),
        keys: 8,
        steps: 4,
    };
    for (isolation, strongest) in [
        (Isolation::Strict, "strict-serializable"),
        (Isolation::StaleReads, "serializable"),
        (Isolation::Snapshot, "strong-snapshot-isolation"),
    ] {
        let log = history(isolation, DataType::Registers, size, 1);
        for weaker in Model::all().filter(|&other| model(strongest).implies(other)) {
            let name = weaker.name();
            assert_eq!(status(&log, weaker), Status::Holds, "{isolation:?} {name}");
        }
    }
}
