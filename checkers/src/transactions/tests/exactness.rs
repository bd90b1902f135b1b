//! Compares every model's verdict with the brute-force oracle on random small histories.

use rand::seq::{IndexedRandom as _, SliceRandom as _};
use rand::{RngExt as _, SeedableRng as _};
use rand_xoshiro::Xoshiro256PlusPlus;
use swelkie_testing::test_size;

use crate::history::Outcome;
use crate::kinds::AnomalyKind;
use crate::transactions::decide::{BUDGET, Decider, Status};
use crate::transactions::log::{DataType, TransactionLog};
use crate::transactions::models::{Method, Model};
use crate::transactions::{Analysis, is_forbidden};
use crate::value_table::ValueId;

use super::oracle::Axiom::{
    self, Atomic, Monotonic, NoConflict, Prefix, RealTime, Session, Total, Transitive,
};
use super::oracle::satisfies;
use super::{format_log, model, status};

const FULL_HISTORIES: u64 = 10_000;

fn history_count() -> u64 {
    test_size(150, FULL_HISTORIES)
}

#[rustfmt::skip]
const DEFINITIONS: [(&str, &[Axiom]); 18] = [
    ("read-committed", &[]),
    ("strong-session-read-committed", &[Session]),
    ("strong-read-committed", &[RealTime]),
    ("monotonic-atomic-view", &[Monotonic]),
    ("read-atomic", &[Atomic]),
    ("causal-cerone", &[Atomic, Transitive]),
    ("causal", &[Atomic, Transitive, Session]),
    ("update-atomic", &[Atomic, NoConflict]),
    ("parallel-snapshot-isolation", &[Atomic, Transitive, NoConflict]),
    ("consistent-view", &[Atomic, Transitive, NoConflict]),
    ("prefix", &[Atomic, Prefix]),
    ("snapshot-isolation", &[Atomic, Prefix, NoConflict]),
    ("strong-session-snapshot-isolation", &[Atomic, Prefix, NoConflict, Session]),
    ("strong-snapshot-isolation", &[Atomic, Prefix, NoConflict, RealTime]),
    ("repeatable-read", &[Atomic, Total]),
    ("serializable", &[Atomic, Total]),
    ("strong-session-serializable", &[Atomic, Total, Session]),
    ("strict-serializable", &[Atomic, Total, RealTime]),
];

/// A key, `true` for a write, and the values written or read.
type Step = (u64, bool, Vec<u64>);

/// Returns the keys of a transaction's steps, and whether each is written.
fn random_steps(keys: u64, regular: bool, rng: &mut Xoshiro256PlusPlus) -> Vec<(u64, bool)> {
    if !regular {
        let step = |_| (rng.random_range(0..keys), rng.random_bool(0.5));
        return (0..4).map(step).collect();
    }
    // The anomalies that separate the stronger models consist of these shapes.
    let shape = ["w", "w", "ww", "rw", "rw", "rww", "rr", "rr", "rrr"]
        .choose(rng)
        .unwrap();
    let first = rng.random_range(0..keys);
    let steps = (first..).zip(shape.chars());
    steps.map(|(key, step)| (key % keys, step == 'w')).collect()
}

/// Runs up to six transactions on a store in which each read misses some commits.
fn random_history(data: DataType, seed: u64) -> TransactionLog {
    let rng = &mut Xoshiro256PlusPlus::seed_from_u64(seed);
    let regular = rng.random_bool(0.75);
    let count = if regular { 6 } else { rng.random_range(2..=5) };
    let keys = rng.random_range(2..=3);
    let miss = *[0.25, 0.5].choose(rng).unwrap();
    let [resample, corrupt] = [0.5, 0.1].map(|p| if !regular && rng.random() { p } else { 0.0 });
    let closure = *[None, Some(Transitive), Some(Prefix)].choose(rng).unwrap();
    let mut transactions: Vec<(Outcome, Vec<Step>)> = Vec::new();
    let (mut snapshots, mut next_value): (Vec<u32>, u64) = (Vec::new(), 0);
    for index in 0..count {
        let (mut seen, mut steps): (u32, Vec<Step>) = (0, Vec::new());
        for (position, (key, writes)) in random_steps(keys, regular, rng).into_iter().enumerate() {
            if position == 0 || rng.random_bool(resample) {
                let visible = (0..index).filter(|_| !rng.random_bool(miss));
                seen = visible.fold(0, |seen, other| match closure {
                    Some(Prefix) => seen << 1 | 1,
                    Some(_) => seen | 1 << other | snapshots[other],
                    None => seen | 1 << other,
                });
            }
            if writes {
                next_value += 1;
                steps.push((key, true, vec![next_value]));
                continue;
            }
            // A list shows every append up to the last visible one.
            let mut values = Vec::new();
            let mut length = 0;
            let committed = (transactions.iter().map(|(_, steps)| steps).enumerate())
                .filter(|&(other, _)| transactions[other].0 != Outcome::Fail);
            for (other, steps) in committed.chain([(index, &steps)]) {
                for (_, _, written) in steps.iter().filter(|step| step.0 == key && step.1) {
                    values.push(written[0]);
                    if other == index || seen >> other & 1 == 1 {
                        length = values.len();
                    }
                }
            }
            values.truncate(length);
            if rng.random_bool(corrupt) {
                match rng.random_range(0..3) {
                    0 => drop(values.pop()),
                    1 => values.shuffle(rng),
                    _ => values.push(rng.random_range(1..=next_value + 2)),
                }
            }
            if data == DataType::Registers {
                values = values.pop().into_iter().collect();
            }
            steps.push((key, false, values));
        }
        snapshots.push(seen);
        let outcome = match rng.random_range(0..20) {
            0 => Outcome::Fail,
            1 | 2 => Outcome::Info,
            _ => Outcome::Ok,
        };
        transactions.push((outcome, steps));
    }
    schedule(data, &transactions, rng)
}

/// Assigns times that roughly follow the commit order, and processes.
fn schedule(
    data: DataType,
    transactions: &[(Outcome, Vec<Step>)],
    rng: &mut Xoshiro256PlusPlus,
) -> TransactionLog {
    let jitter = *[1, 30, 60].choose(rng).unwrap();
    let mut invocations: Vec<(u32, usize)> = (0..transactions.len())
        .map(|index| (10 * index as u32 + rng.random_range(0..jitter), index))
        .collect();
    invocations.sort_unstable();
    let mut log = TransactionLog::new(data);
    let mut idle_from = [0; 6];
    for (operation, (time, index)) in invocations.into_iter().enumerate() {
        let invoked = 2 * time + 2;
        let completed = 2 * (time + rng.random_range(0..40)) + 3;
        let process = idle_from.iter().position(|&idle| idle < invoked).unwrap();
        idle_from[process] = completed;
        let (outcome, steps) = &transactions[index];
        log.begin(operation, process as u64, *outcome, invoked, completed);
        for (key, writes, values) in steps
            .iter()
            .filter(|step| step.1 || *outcome == Outcome::Ok)
        {
            let key = log.interned.intern_int(*key);
            let values: Vec<ValueId> = values
                .iter()
                .map(|&value| log.interned.intern_int(value))
                .collect();
            log.push_step(key, *writes, values);
        }
    }
    log
}

fn compare_with_oracle(data: DataType) {
    // For each model, how often it holds, and how often only its exact check finds a violation.
    let mut counts = [(0, 0); DEFINITIONS.len()];
    for seed in 0..history_count() {
        let mut log = random_history(data, seed);
        log.is_timed = seed % 2 == 0;
        let first_stage = Analysis::new(&log);
        let statuses: Vec<Status> = Model::all().map(|model| status(&log, model)).collect();
        let status_of = |wanted| statuses[Model::all().position(|model| model == wanted).unwrap()];
        for (&(name, axioms), (valid, subtle)) in DEFINITIONS.iter().zip(&mut counts) {
            // Like Elle, the read committed check ignores a transaction's reads of its own writes.
            let method = model(name).method();
            if method == Method::Adya
                && first_stage
                    .anomalies
                    .by_kind
                    .contains_key(&AnomalyKind::Internal)
            {
                continue;
            }
            let holds = satisfies(&log, axioms);
            let status = status_of(model(name));
            let expected = if holds {
                Status::Holds
            } else {
                Status::Violated
            };
            assert!(
                status == expected || (status == Status::Undecided && method == Method::Bracket),
                "{name}, seed {seed}: {status:?}\n{}",
                format_log(&log)
            );
            *valid += u64::from(holds);
            *subtle += u64::from(!holds && !first_stage.rules_out(model(name)));
        }
        for stronger in Model::all().filter(|&model| status_of(model) == Status::Holds) {
            for weaker in Model::all().filter(|&model| stronger.implies(model)) {
                assert_eq!(status_of(weaker), Status::Holds, "{}", format_log(&log));
            }
        }
    }

    let total = history_count();
    for ((name, _), (valid, subtle)) in DEFINITIONS.iter().zip(counts) {
        println!("{name}: {valid} valid, {subtle} violations beyond the cycle search");
        let min_violations = test_size(1, total / 50 + 1);
        assert!(
            (total / 10..=total - min_violations).contains(&valid),
            "{name}: {valid}"
        );

        // Only the full sample has every rare kind of violation.
        let has_exact_check = !matches!(model(name).method(), Method::Adya | Method::Bracket);
        if total == FULL_HISTORIES && has_exact_check && data != DataType::Lists {
            assert!(subtle > 0, "{name}");
        }
    }
}

#[test]
fn registers_agree_with_oracle() {
    compare_with_oracle(DataType::Registers);
}

#[test]
fn lists_agree_with_oracle() {
    compare_with_oracle(DataType::Lists);
}

/// Keeps the `cited` transactions, and the writes of those from which they read.
fn excerpt(log: &TransactionLog, cited: &[u32]) -> TransactionLog {
    let is_cited = |step: usize| cited.contains(&log.transaction_of(step));
    let is_read = |write: usize| {
        let mut reads = (0..log.steps.len()).filter(|&step| !log.steps[step].is_write);
        reads.any(|read| is_cited(read) && log.values(read) == log.values(write))
    };
    let mut excerpt = TransactionLog::new(log.data);
    excerpt.interned.clone_from(&log.interned);
    for (index, transaction) in log.transactions.iter().enumerate() {
        let kept = |&step: &usize| is_cited(step) || (log.steps[step].is_write && is_read(step));
        let process = transaction.process;
        let outcome = transaction.outcome;
        excerpt.begin(
            index,
            process,
            outcome,
            transaction.invoked,
            transaction.completed,
        );
        for step in log.steps_of(index as u32).filter(kept) {
            let values = log.values(step).iter().copied();
            excerpt.push_step(log.steps[step].key, log.steps[step].is_write, values);
        }
    }
    excerpt
}

#[test]
fn cited_transactions_are_a_counterexample() {
    let mut proofs = 0;
    for seed in 0..history_count() {
        let log = random_history(DataType::Registers, seed);
        // The read of an indeterminate write shows that it committed, and may not be cited.
        if log
            .transactions
            .iter()
            .any(|transaction| transaction.outcome == Outcome::Info)
        {
            continue;
        }
        for (name, axioms) in DEFINITIONS {
            let mut analysis = Analysis::new(&log);
            if analysis.rules_out(model(name)) {
                continue;
            }
            Decider::new(&mut analysis).decide(model(name), BUDGET);
            for (kind, findings) in &analysis.anomalies.by_kind {
                if is_forbidden(&[model(name)], kind) {
                    let evidence = &findings.examples[0];
                    let excerpt = excerpt(&log, &evidence.transactions);
                    assert!(
                        !satisfies(&excerpt, axioms),
                        "{name}: {}\n{}",
                        evidence.text,
                        format_log(&log)
                    );
                    proofs += 1;
                }
            }
        }
    }
    assert!(proofs > test_size(10, 1_000), "{proofs}");
}
