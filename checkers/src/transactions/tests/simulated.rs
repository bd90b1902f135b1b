//! A store in memory, at several levels of isolation, and clients whose transactions overlap.

use crate::elements::Element;
use crate::history::Outcome;
use crate::transactions::log::{Data, TransactionLog};

use super::{BOTH, Model, Status, model, status, text};

/// How the store isolates transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Isolation {
    /// Each runs alone.
    Strict,
    /// As above, but those that only read may see how everything was a while ago.
    StaleReads,
    /// Each sees what was committed when it began; of two that write a key one fails.
    Snapshot,
    /// Each read sees what is committed by then; who writes a key locks it.
    ReadCommitted,
    /// Each read sees everything; who writes a key locks it, and takes it back if it fails.
    ReadUncommitted,
    /// Everybody does everything at once.
    Nothing,
}

/// Random numbers (SplitMix64).
pub struct Dice(pub u64);

impl Dice {
    pub fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        ((mixed ^ (mixed >> 31)) % bound as u64) as usize
    }

    fn once_in(&mut self, times: usize) -> bool {
        self.below(times) == 0
    }
}

/// How large a history is.
#[derive(Clone, Copy)]
pub struct Size {
    pub clients: usize,
    pub transactions: usize,
    pub keys: usize,
    pub steps: usize,
}

/// What each key holds; a register has one value at most.
type State = Vec<Vec<u32>>;

struct Running {
    number: usize,
    process: u64,
    invoked: u32,
    /// What was committed when it began.
    began: usize,
    plan: Vec<(usize, Option<u32>)>,
    shown: Vec<Vec<u32>>,
    snapshot: State,
    written: Vec<usize>,
}

struct Store {
    isolation: Isolation,
    data: Data,
    committed: State,
    /// What was committed before, for stale reads.
    past: Vec<State>,
    /// With what was not committed yet.
    live: State,
    locked: Vec<Option<u64>>,
}

impl Store {
    fn write(data: Data, value: u32, list: &mut Vec<u32>) {
        if data == Data::Registers {
            list.clear();
        }
        list.push(value);
    }

    /// Takes one step of a transaction; false if it must fail.
    fn step(&mut self, running: &mut Running, dice: &mut Dice) -> bool {
        let first = running.shown.is_empty();
        let (key, value) = running.plan[running.shown.len()];
        match self.isolation {
            Isolation::Strict | Isolation::StaleReads if first => {
                running.snapshot.clone_from(&self.committed);
                let reads = running.plan.iter().all(|(_, value)| value.is_none());
                if reads && self.isolation == Isolation::StaleReads {
                    let recent = self.past.len().saturating_sub(8);
                    let ago = recent + dice.below(self.past.len() - recent);
                    running.snapshot.clone_from(&self.past[ago]);
                }
            }
            Isolation::ReadCommitted if value.is_none() && !running.written.contains(&key) => {
                running.snapshot[key].clone_from(&self.committed[key]);
            }
            Isolation::ReadUncommitted | Isolation::Nothing if value.is_none() => {
                running.snapshot[key].clone_from(&self.live[key]);
            }
            _ => {}
        }
        let Some(value) = value else {
            running.shown.push(running.snapshot[key].clone());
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
        if [Isolation::ReadUncommitted, Isolation::Nothing].contains(&self.isolation) {
            Store::write(self.data, value, &mut self.live[key]);
        }
        running.written.push(key);
        running.shown.push(vec![value]);
        true
    }

    /// Makes what a transaction wrote visible, or takes it back.
    fn finish(&mut self, running: &Running, commits: bool) {
        for &key in &running.written {
            match (commits, self.isolation) {
                (_, Isolation::Nothing) => self.committed[key].clone_from(&self.live[key]),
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

/// A history of transactions on a store, and at its end one that reads every key.
pub fn history(isolation: Isolation, data: Data, size: Size, seed: u64) -> TransactionLog {
    let mut dice = Dice(seed);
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
    let mut ended = Vec::new();
    let (mut begun, mut clock) = (0, 0);
    while ended.len() < size.transactions {
        let client = dice.below(size.clients);
        let Some(running) = &mut clients[client] else {
            if begun < size.transactions {
                let steps = 1 + dice.below(size.steps);
                let plan = (0..steps).map(|_| {
                    let key = dice.below(size.keys);
                    let value = dice.once_in(2).then(|| {
                        next_value[key] += 1;
                        next_value[key]
                    });
                    (key, value)
                });
                let plan = plan.collect();
                clients[client] = Some(Running {
                    number: begun,
                    process: processes[client],
                    invoked: clock,
                    began: store.past.len() - 1,
                    plan,
                    shown: Vec::new(),
                    snapshot: store.committed.clone(),
                    written: Vec::new(),
                });
                begun += 1;
                clock += 1;
            }
            continue;
        };
        let alone = [Isolation::Strict, Isolation::StaleReads].contains(&isolation);
        let mut fails = !store.step(running, &mut dice);
        while alone && running.shown.len() < running.plan.len() {
            fails |= !store.step(running, &mut dice);
        }
        if !fails && running.shown.len() < running.plan.len() {
            continue;
        }
        if isolation == Isolation::Snapshot {
            let began = &store.past[running.began];
            fails = running
                .written
                .iter()
                .any(|&key| store.committed[key] != began[key]);
        }
        fails |= isolation != Isolation::Nothing && dice.once_in(10);
        store.finish(running, !fails);
        let unanswered = dice.once_in(20);
        let outcome = match (unanswered, fails) {
            (true, _) => Outcome::Info,
            (_, true) => Outcome::Fail,
            _ => Outcome::Ok,
        };
        if unanswered {
            processes[client] += size.clients as u64;
        }
        let running = clients[client].take().expect("it is running");
        ended.push((running, outcome, clock));
        clock += 1;
    }
    let plan = (0..size.keys).map(|key| (key, None)).collect();
    let last = Running {
        number: begun,
        process: u64::MAX,
        invoked: clock,
        began: 0,
        plan,
        shown: store.committed.clone(),
        snapshot: State::new(),
        written: Vec::new(),
    };
    ended.push((last, Outcome::Ok, clock + 1));
    ended.sort_by_key(|(running, _, _)| running.number);
    write_down(data, &ended)
}

fn write_down(data: Data, ended: &[(Running, Outcome, u32)]) -> TransactionLog {
    let mut log = TransactionLog::new(data);
    for (index, (running, outcome, completed)) in ended.iter().enumerate() {
        log.begin(
            index,
            running.process,
            *outcome,
            running.invoked,
            *completed,
        );
        for (place, &(key, value)) in running.plan.iter().enumerate() {
            let key: Element = log.elements.intern_int(key as u64);
            let mut element = |value: u32| log.elements.intern_int(u64::from(value));
            let values: Vec<Element> = match value {
                Some(value) => vec![element(value)],
                None if *outcome != Outcome::Ok => continue,
                None => running.shown[place]
                    .iter()
                    .map(|&value| element(value))
                    .collect(),
            };
            log.step(key, value.is_some(), values);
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

/// The strongest model that a store keeps, and the weakest that it does not.
fn promises(isolation: Isolation) -> (&'static str, Option<&'static str>) {
    match isolation {
        Isolation::Strict => ("strict-serializable", None),
        Isolation::StaleReads => ("serializable", Some("strong-session-snapshot-isolation")),
        Isolation::Snapshot => ("strong-snapshot-isolation", Some("repeatable-read")),
        Isolation::ReadCommitted => ("strong-read-committed", Some("cursor-stability")),
        Isolation::ReadUncommitted => ("strong-read-uncommitted", Some("read-committed")),
        Isolation::Nothing => ("", Some("read-committed")),
    }
}

#[test]
fn a_store_is_never_said_to_break_what_it_keeps_and_soon_caught_at_what_it_breaks() {
    for isolation in [
        Isolation::Strict,
        Isolation::StaleReads,
        Isolation::Snapshot,
        Isolation::ReadCommitted,
        Isolation::ReadUncommitted,
        Isolation::Nothing,
    ] {
        for data in BOTH {
            let (kept, broken) = promises(isolation);
            let mut caught = 0;
            for seed in 0..400 {
                let log = history(isolation, data, SIZE, seed);
                assert!(
                    kept.is_empty() || status(&log, model(kept)) == Status::Holds,
                    "{isolation:?} {data:?} {seed}:\n{}",
                    text(&log)
                );
                let violates = |name| status(&log, model(name)) == Status::Violated;
                caught += usize::from(broken.is_some_and(violates));
            }
            println!("{isolation:?} {data:?}: {caught} of 400");
            assert!(
                broken.is_none() || caught > 40,
                "{isolation:?} {data:?}: {caught}"
            );
        }
    }
}

#[test]
fn long_histories_are_checked_completely() {
    const LONG: Size = Size {
        clients: 12,
        transactions: 2_000,
        keys: 8,
        steps: 4,
    };
    for (isolation, strongest) in [
        (Isolation::Strict, "strict-serializable"),
        (Isolation::StaleReads, "serializable"),
        (Isolation::Snapshot, "strong-snapshot-isolation"),
    ] {
        let log = history(isolation, Data::Registers, LONG, 1);
        for weaker in Model::all().filter(|&other| model(strongest).implies(other)) {
            let name = weaker.name();
            assert_eq!(status(&log, weaker), Status::Holds, "{isolation:?} {name}");
        }
    }
}
