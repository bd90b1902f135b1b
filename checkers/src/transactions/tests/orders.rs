//! Small histories against every order of their transactions.

use std::collections::BTreeMap;

use crate::elements::Element;
use crate::history::Outcome;
use crate::transactions::log::{Data, NEVER, TransactionLog};

use super::simulated::{Dice, Isolation, Size, history};
use super::{BOTH, analyse, rules_out, text};

/// What an order must keep beside what reads saw.
#[derive(Clone, Copy, PartialEq)]
enum Keeps {
    Nothing,
    Processes,
    RealTime,
}

pub type State = BTreeMap<Element, Vec<Element>>;

/// Whether the rest can be run one after the other from this state.
fn explains(log: &TransactionLog, keeps: Keeps, rest: &[usize], state: &State) -> bool {
    let answered = |&one: &usize| log.transactions[one].outcome == Outcome::Ok;
    // What was never answered need not have happened.
    if !rest.iter().any(answered) {
        return true;
    }
    (0..rest.len()).any(|place| {
        let next = rest[place];
        let before = |&other: &usize| {
            let (one, next) = (&log.transactions[other], &log.transactions[next]);
            let alike = keeps == Keeps::RealTime || one.process == next.process;
            keeps != Keeps::Nothing
                && alike
                && one.completed != NEVER
                && one.completed < next.invoked
        };
        if rest.iter().any(before) {
            return false;
        }
        let Some(state) = run(log, next, state.clone()) else {
            return false;
        };
        let mut rest = rest.to_vec();
        rest.remove(place);
        explains(log, keeps, &rest, &state)
    })
}

/// The state after a transaction; none if it could not have read what it did.
pub fn run(log: &TransactionLog, transaction: usize, mut state: State) -> Option<State> {
    for step in log.steps_of(transaction) {
        let held = state.entry(log.steps[step].key).or_default();
        if !log.steps[step].writes {
            if held != log.values(step) {
                return None;
            }
            continue;
        }
        if log.data == Data::Registers {
            held.clear();
        }
        held.extend(log.values(step));
    }
    Some(state)
}

/// Changes what one read showed: the last value is missing, or two change places, or another
/// value stands there. False if that changes nothing.
fn mutate(log: &mut TransactionLog, dice: &mut Dice) -> bool {
    let reads: Vec<usize> = (0..log.steps.len())
        .filter(|&step| !log.steps[step].writes && !log.values(step).is_empty())
        .collect();
    if reads.is_empty() {
        return false;
    }
    let step = reads[dice.below(reads.len())];
    let mut values = log.values(step).to_vec();
    let last = values.len() - 1;
    match dice.below(3) {
        0 => drop(values.pop()),
        1 => values.swap(0, last),
        _ => values[last] = log.elements.intern_int(1 + dice.below(4) as u64),
    }
    let changed = values != log.values(step);
    *log = log.with(step, &values);
    changed
}

#[test]
fn a_changed_read_is_caught_if_and_only_if_no_order_explains_it() {
    const SIZE: Size = Size {
        clients: 3,
        transactions: 6,
        keys: 2,
        steps: 3,
    };
    for (data, exact) in [(Data::Lists, true), (Data::Registers, false)] {
        let (mut changed, mut wrong, mut caught) = (0, 0, 0);
        for seed in 0..6_000 {
            let mut log = history(Isolation::Strict, data, SIZE, seed);
            if !mutate(&mut log, &mut Dice(seed)) {
                continue;
            }
            let all: Vec<usize> = (0..log.transactions.len())
                .filter(|&one| log.transactions[one].outcome != Outcome::Fail)
                .collect();
            let explained = explains(&log, Keeps::RealTime, &all, &State::new());
            let ruled_out = rules_out(&analyse(&log), "strict-serializable");
            assert!(!(explained && ruled_out), "wrongly caught:\n{}", text(&log));
            assert!(explained || ruled_out || !exact, "missed:\n{}", text(&log));
            changed += 1;
            wrong += usize::from(!explained);
            caught += usize::from(ruled_out);
        }
        println!("{data:?}: of {changed} changes {wrong} are wrong and {caught} caught");
        assert!(
            wrong > 2_000 && caught * 100 > wrong * 98,
            "{caught} of {wrong}"
        );
    }
}

#[test]
fn a_model_is_ruled_out_if_and_only_if_no_order_explains_a_small_history() {
    const SIZE: Size = Size {
        clients: 3,
        transactions: 5,
        keys: 2,
        steps: 3,
    };
    let models = [
        ("serializable", Keeps::Nothing),
        ("strong-session-serializable", Keeps::Processes),
        ("strict-serializable", Keeps::RealTime),
    ];
    for data in BOTH {
        let (mut impossible, mut missed) = ([0; 3], [0; 3]);
        for isolation in [
            Isolation::StaleReads,
            Isolation::Snapshot,
            Isolation::ReadCommitted,
            Isolation::ReadUncommitted,
            Isolation::Nothing,
        ] {
            for seed in 0..4_000 {
                let log = history(isolation, data, SIZE, seed);
                let analysis = analyse(&log);
                let all: Vec<usize> = (0..log.transactions.len())
                    .filter(|&one| log.transactions[one].outcome != Outcome::Fail)
                    .collect();
                for (index, (model, keeps)) in models.into_iter().enumerate() {
                    let ruled_out = rules_out(&analysis, model);
                    let explained = explains(&log, keeps, &all, &State::new());
                    let story = || {
                        let told = analysis.found.0.values().flat_map(|found| &found.first);
                        let told: Vec<&str> = told.map(|one| &*one.text).collect();
                        format!("{model} {isolation:?} {seed}: {told:#?}\n{}", text(&log))
                    };
                    assert!(!(ruled_out && explained), "wrongly ruled out: {}", story());
                    // Blind writes of registers have no order that anybody saw.
                    let exact = data == Data::Lists;
                    assert!(ruled_out || explained || !exact, "missed: {}", story());
                    impossible[index] += usize::from(!explained);
                    missed[index] += usize::from(!explained && !ruled_out);
                }
            }
        }
        println!("{data:?}: of {impossible:?} impossible ones {missed:?} not found");
        assert!(
            impossible.iter().all(|&count| count > 1_000),
            "{impossible:?}"
        );
    }
}
