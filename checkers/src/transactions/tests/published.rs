//! Histories that the literature discusses, and what it says of them.

use crate::history::Outcome;
use crate::transactions::log::{Data, TransactionLog};

use super::{Status, kinds, model, status};

/// Transactions that all overlap, parted by `|`: `x+1` writes 1 to x, `x=1,2` reads it.
/// One that begins with `!` failed.
fn log(data: Data, story: &str) -> TransactionLog {
    let mut log = TransactionLog::new(data);
    for (index, transaction) in story.split('|').enumerate() {
        let (steps, outcome) = match transaction.trim().strip_prefix('!') {
            Some(steps) => (steps, Outcome::Fail),
            None => (transaction, Outcome::Ok),
        };
        log.begin(index, index as u64, outcome, 0, 1);
        for step in steps.split_whitespace() {
            let (key, values) = step.split_once(['+', '=']).expect("a key and values");
            let key = log.elements.intern(&format!("{key:?}")).unwrap();
            let values = values.split(',').filter(|value| !value.is_empty());
            let values = values.map(|value| log.elements.intern(value).unwrap());
            let values: Vec<_> = values.collect();
            log.step(key, step.contains('+'), values);
        }
    }
    log
}

#[test]
fn published_anomalies_get_their_published_names() {
    let lists = [
        // Adya, Liskov and O'Neil: interleaved writes of two objects.
        ("x+1 y+1 | x+2 y+2 | x=1,2 y=2,1", "G0"),
        // Adya: circular information flow.
        ("x+1 y=2 | y+2 x=1", "G1c"),
        // Adya: a sum is read while a transfer is under way.
        ("x+1 y+1 | x= y=1", "G-single-item"),
        // Berenson et al.: write skew.
        ("x= y= x+1 | x= y= y+1", "G2-item"),
        // Elle's example from TiDB: the second misses nothing, the first misses the second.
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
        ("x=7", "phantom"),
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
        ("x=7", "phantom"),
    ];
    for (data, stories) in [(Data::Lists, &lists[..]), (Data::Registers, &registers[..])] {
        for (story, kind) in stories {
            let found = kinds(&log(data, story));
            assert!(found.contains(kind), "{data:?} {story}: {found:?}");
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
        // Nobody reads z, but both transactions write it, so they cannot be concurrent.
        ("x= y+1 z+1 | y= x+1 z+2", "prefix", "snapshot-isolation"),
    ];
    for data in super::BOTH {
        for (history, holds, violated) in anomalies {
            let log = log(data, history);
            assert_eq!(status(&log, model(holds)), Status::Holds, "{history}");
            assert_eq!(status(&log, model(violated)), Status::Violated, "{history}");
        }
    }
}

#[test]
fn a_register_that_was_never_set_may_be_read_as_0() {
    assert!(kinds(&log(Data::Registers, "x=0 x=")).is_empty());
    assert!(kinds(&log(Data::Registers, "x+0 | x=0 | x=")).is_empty());
    assert!(!kinds(&log(Data::Registers, "x=5")).is_empty());
}
