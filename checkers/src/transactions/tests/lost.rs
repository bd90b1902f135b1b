//! Tests that lost appends are named if, and only if, the history proves them.

use itertools::Itertools as _;

use super::model;
use crate::history::Value;
use crate::kinds::AnomalyKind::{LostAppend, PartialCommit};
use crate::testing::{HistoryBuilder, info, ok};
use crate::transactions::{DataType, check};
use crate::verdict::{Validity, Verdict};

/// Checks transactions that run one after the other, separated by `|`.
///
/// `x+1` appends 1 to x, and `x=1,2` reads that list. A transaction is indeterminate if it contains
/// `?`, concurrent with the previous one if it contains `&`, and by process 0 if it contains `@`.
fn verdict(transactions: &str, name: &str) -> Verdict {
    let mut builder = HistoryBuilder::new(1);
    let mut time = 0;
    for (index, transaction) in transactions.split('|').enumerate() {
        let steps = transaction.split_whitespace().filter_map(|step| {
            let (key, value) = step.split_once(['+', '='])?;
            Some(if step.contains('+') {
                format!(r#"["append",{key:?},{value}]"#)
            } else {
                format!(r#"["r",{key:?},[{value}]]"#)
            })
        });
        let steps = Value::Json(format!("[{}]", steps.format(",")).into());
        if !transaction.contains('&') {
            time += 10;
        }
        let span = if transaction.contains('?') { info } else { ok };
        builder.operation(0, "txn", steps.clone(), span(time, time + 1), steps);
        if transaction.contains('@') {
            builder.operations[index].0.process = 0;
        }
    }
    let mut history = builder.build();
    history.nodes[0].checked = false;
    check(&history, DataType::Lists, &[model(name)])
}

const HALF_A_COMMIT: &str = "x+1 y+1 | y+2 x=1 | x=1 y=2";

#[test]
fn loss_is_the_first_anomaly() {
    for (transactions, name, kind) in [
        (HALF_A_COMMIT, "strict-serializable", PartialCommit),
        (HALF_A_COMMIT, "serializable", PartialCommit),
        (HALF_A_COMMIT, "read-committed", PartialCommit),
        ("x+1 y+1 | x=1 y=", "read-atomic", PartialCommit),
        ("x+1 | x+2 | x=2", "strict-serializable", LostAppend),
        ("x+1 | x+2 | x=2", "strong-read-committed", LostAppend),
        ("x+1 x=1 | x+2 | x=2", "strict-serializable", LostAppend),
        ("x+1 | x+2 | x=1 | x=1", "strict-serializable", LostAppend),
        (
            "x+1 | x=1 | y+1 | x= | x=",
            "strict-serializable",
            LostAppend,
        ),
        ("x+1 | x= | @ x=", "strong-session-serializable", LostAppend),
        (
            "x+1 | x+2 | @ x=2",
            "strong-session-serializable",
            LostAppend,
        ),
    ] {
        let verdict = verdict(transactions, name);
        assert_eq!(verdict.validity, Validity::Invalid, "{transactions} {name}");
        assert_eq!(verdict.anomalies[0].kind, kind, "{transactions} {name}");
    }
}

#[test]
fn partial_commit_cites_both_appends() {
    let verdict = verdict(HALF_A_COMMIT, "strict-serializable");
    let anomaly = &verdict.anomalies[0];
    assert_eq!(
        anomaly.text.lines().next().unwrap(),
        "T0 was applied in part: T2 read its append of 1 to key \"x\", but its append of 1 to key \
         \"y\" is missing. No other transaction read it, although T2 began after T0 had committed, \
         and read the key as [2]"
    );
    assert_eq!(anomaly.operations, [0, 2]);
}

#[test]
fn transaction_that_is_lost_as_a_whole_was_not_applied_in_part() {
    for transactions in [
        "x+1 y+1 | x=1 | x= y=",
        "x+1 y+1 | x=1 | y=",
        "x+1 y+1 | x=1 | x+2 y+2 | y=2 | x=2",
    ] {
        let verdict = verdict(transactions, "strict-serializable");
        assert_eq!(verdict.validity, Validity::Invalid, "{transactions}");
        let mut kinds = verdict.anomalies.iter().map(|anomaly| &anomaly.kind);
        assert!(!kinds.contains(&PartialCommit), "{transactions}");
    }
}

#[test]
fn unproved_loss_is_not_claimed() {
    // Each history is made invalid by an unrelated anomaly.
    for (transactions, name) in [
        // A later read contains the append.
        ("x+1 | x= | x=1", "strict-serializable"),
        // The read may come from a replica that lags behind.
        ("x+1 | x+2 | x=1", "strict-serializable"),
        ("x+1 | @ x=", "strong-session-serializable"),
        ("x+1 | x= | x= | y+1", "strict-serializable"),
        ("x+1 | x= x=", "strict-serializable"),
        // Some node still has the append.
        ("x+1 | x=1 | x= | x=", "strict-serializable"),
        // The append's own process read it while it was there.
        ("x+1 | @ x=1 | y+1 | x= | x=", "strong-session-serializable"),
        ("x+1 y+1 | x=1 y=1 | y+2 | x= | x=", "read-atomic"),
        // No read follows the commit.
        ("x= | x+1", "strict-serializable"),
        ("x+1 y+1 | & x=1 y=", "strict-serializable"),
        // The append was never acknowledged.
        ("? x+1 | x=", "strict-serializable"),
        // The model allows the stale read.
        ("x+1 | x+2 | x=2", "serializable"),
        ("x+1 | x=", "strong-session-serializable"),
        ("x+1 y+1 | x=1 y=", "read-committed"),
        // The cycle is write skew, which does not need the last read.
        ("x= y+1 | & y= x+1 | x= y=", "serializable"),
    ] {
        let verdict = verdict(&format!("{transactions} | z=7"), name);
        assert_eq!(verdict.validity, Validity::Invalid);
        for anomaly in &verdict.anomalies {
            let is_loss = [LostAppend, PartialCommit].contains(&anomaly.kind);
            assert!(!is_loss, "{transactions} {name}: {}", anomaly.text);
        }
    }
}

#[test]
fn loss_that_the_model_allows_is_a_warning() {
    for (transactions, count) in [
        ("x+1 | x+2 | x+3 | x=1 | x=1", Some(2)),
        ("x+1 | x+2 | x+3 | x=1 | x=1,2,3", None),
        ("x+1 | ? x+2 | x=1 | x=1", None),
    ] {
        let verdict = verdict(transactions, "snapshot-isolation");
        assert_eq!(verdict.validity, Validity::Valid, "{transactions}");
        let expected = count.map(|count| {
            format!(
                "lost-append: no final read returned {count} acknowledged appends, such as T1's \
                 append of 2 to key \"x\", whose key was read 2 times; the requested models allow that"
            )
        });
        let warnings = verdict.warnings.iter().map(ToString::to_string);
        assert_eq!(warnings.collect_vec(), Vec::from_iter(expected));
    }
}

#[test]
fn append_that_the_only_final_read_lacks_is_a_warning() {
    for (transactions, is_suspicious) in [
        ("x+1 | y+1 | x+2 | x=2 | y=1", true),
        ("x+1 | x=1 | y+1 | x= | y=1", true),
        // The stale read is not the final one.
        ("x+1 | x= | y+1 | x=1 | y=1", false),
        // The append need not have taken effect, or not before the read.
        ("x+1 | y+1 | ? x+2 | x=1 | y=1", false),
        ("y+1 | x+1 | x+2 | & x=1 y=1", false),
        // The history merely ends with a stale read.
        ("y+1 | z+1 | x+1 | x+2 | x=1", false),
    ] {
        let verdict = verdict(transactions, "snapshot-isolation");
        assert_eq!(verdict.validity, Validity::Valid, "{transactions}");
        let warnings = verdict.warnings.iter().map(|warning| warning.kind.as_str());
        let expected = Vec::from_iter(is_suspicious.then_some("lost-append"));
        assert_eq!(warnings.collect_vec(), expected, "{transactions}");
        if is_suspicious {
            assert!(verdict.warnings[0].text.contains("may just be stale"));
        }
    }
}

#[test]
fn allowed_stale_read_stays_valid() {
    for (transactions, name) in [
        ("x+1 | x+2 | x=2", "serializable"),
        ("x+1 y+1 | x=1 y=", "read-committed"),
    ] {
        assert_eq!(verdict(transactions, name).validity, Validity::Valid);
    }
}
