//! Checks example histories from the literature against their published classification.

use crate::history::Outcome;
use crate::transactions::log::{DataType, TransactionLog};

use super::{Status, kinds, model, status};

/// Parses concurrent transactions separated by `|`. `x+1` writes 1 to x, and `x=1,2` reads x as
/// `[1,2]`. A transaction that starts with `!` failed.
fn log(data: DataType, notation: &str) -> TransactionLog {
    let mut log = TransactionLog::new(data);
    for (index, transaction) in notation.split('|').enumerate() {
        let (steps, outcome) = match transaction.trim().strip_prefix('!') {
            Some(steps) => (steps, Outcome::Fail),
            None => (transaction, Outcome::Ok),
        };
        log.begin(index, index as u64, outcome, 0, 1);
        for step in steps.split_whitespace() {
            let (key, values) = step.split_once(['+', '=']).expect("a key and values");
            let key = log.interned.intern(&format!("{key:?}")).unwrap();
            let values = values.split(',').filter(|value| !value.is_empty());
            let values = values.map(|value| log.interned.intern(value).unwrap());
            let values: Vec<_> = values.collect();
            log.push_step(key, step.contains('+'), values);
        }
    }
    log
}

#[test]
fn published_anomalies_are_classified() {
    let lists = [
        // Adya, Liskov and O'Neil: interleaved writes of two objects.
        ("x+1 y+1 | x+2 y+2 | x=1,2 y=2,1", "G0"),
        // Adya: circular information flow.
        ("x+1 y=2 | y+2 x=1", "G1c"),
        // Adya: a sum is read during a transfer.
        ("x+1 y+1 | x= y=1", "G-single-item"),
        // Berenson et al.: write skew.
        ("x= y= x+1 | x= y= y+1", "G2-item"),
        // Elle's example from TiDB: T0 misses an append of T2, but appends after it.
        (
            "a+10 b=1,3,4 c=2,3,4,5 d+3 | c+8 b=1,3,4 | d+4 c=2,3,4,5,8 d=1,2,4 b=1,3,4 \
             | b+1 b+3 b+4 c+2 c+3 c+4 c+5 d+1 d+2 | d=1,2,4,3",
            "G-single-item",
        ),
        // Elle's example from FaunaDB: a transaction does not see its own append.
        ("x+6 x=", "internal"),
        ("x= x=1 | x+1", "non-repeatable-read"),
        // Sovran et al.: a long fork, which parallel snapshot isolation allows.
        ("x+1 | y+1 | x=1 y= | x= y=1", "G-nonadjacent-item"),
        ("! x+1 | x=1", "G1a"),
        ("x+1 x+2 | x=1", "G1b"),
        ("! x+1 | x+2 | x=1,2", "dirty-update"),
        ("x+1 | x=1,1", "duplicate-elements"),
        ("x+1 | x+2 | x=1 | x=2", "incompatible-order"),
        ("x= x+1 | x= x+2 | x=1,2", "lost-update"),
        ("x=1 x+1", "future-read"),
        ("x=7", "unexpected"),
    ];
    let registers = [
        ("x+1 y=2 | y+2 x=1", "G1c"),
        ("x+1 y+1 | x= y=1", "G-single-item"),
        ("x= y= x+1 | x= y= y+1", "G2-item"),
        ("x+1 | y+1 | x=1 y= | x= y=1", "G-nonadjacent-item"),
        // Berenson et al.: both withdraw from the same balance.
        ("x+1 | x=1 x+2 | x=1 x+3", "lost-update"),
        ("x= x=1 | x+1", "non-repeatable-read"),
        ("x+2 x=1 | x+1", "internal"),
        ("! x+1 | x=1", "G1a"),
        ("x+1 x+2 | x=1", "G1b"),
        ("x=2 x+1 | x=1 x+2", "cyclic-versions"),
        ("x=1 x+1", "future-read"),
        ("x=2 x+1 x+2", "future-read"),
        ("x=7", "unexpected"),
    ];
    for (data, cases) in [
        (DataType::Lists, &lists[..]),
        (DataType::Registers, &registers[..]),
    ] {
        for (notation, kind) in cases {
            let found = kinds(&log(data, notation));
            assert!(
                found.contains(&(*kind).into()),
                "{data:?} {notation}: {found:?}"
            );
        }
    }
}

#[test]
fn published_anomalies_separate_their_models() {
    #[rustfmt::skip]
    let anomalies = [
        // Bailis et al.: an observed transaction vanishes.
        ("x+1 y+1 | x=1 y=", "strong-read-committed", "monotonic-atomic-view"),
        // Cerone et al., figure 3: fractured reads, causality violation, lost update, long fork
        // and write skew.
        ("x+1 y+1 | y= x=1", "monotonic-atomic-view", "read-atomic"),
        ("x+1 | x=1 y+1 | y=1 x=", "read-atomic", "causal-cerone"),
        ("x= x+1 | x= x+2", "prefix", "update-atomic"),
        ("x+1 | y+1 | x=1 y= | x= y=1", "causal", "prefix"),
        ("x= y= x+1 | x= y= y+1", "strong-snapshot-isolation", "serializable"),
        // No transaction reads z, but both write it, so they cannot be concurrent.
        ("x= y+1 z+1 | y= x+1 z+2", "prefix", "snapshot-isolation"),
    ];
    for data in super::DATA_TYPES {
        for (history, holds, violated) in anomalies {
            let log = log(data, history);
            assert_eq!(status(&log, model(holds)), Status::Holds, "{history}");
            assert_eq!(status(&log, model(violated)), Status::Violated, "{history}");
        }
    }
}

#[test]
fn unset_register_may_read_as_zero() {
    assert!(kinds(&log(DataType::Registers, "x=0 x=")).is_empty());
    assert!(kinds(&log(DataType::Registers, "x+0 | x=0 | x=")).is_empty());
    assert!(!kinds(&log(DataType::Registers, "x=5")).is_empty());
}
