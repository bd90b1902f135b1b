//! Tests each claim of the evidence against histories in which it is true, and in which it is false.

use crate::counterexample::Counterexample;
use crate::history::Value;
use crate::linearizable::keys;
use crate::testing::{HistoryBuilder, fail, info, ok};
use crate::verdict::Anomaly;

const MONOTONIC_READS: &str = "violates monotonic reads";
const READ_YOUR_WRITES: &str = "violates read-your-writes";

/// Returns the first anomaly of operations that run one after the other, separated by `;`.
///
/// An operation is `<process> <f> <value>`, optionally followed by `fail`, `info`, or `rejected`
/// for a read or cas that reports a missing key.
fn anomaly(operations: &str) -> Anomaly {
    let mut builder = HistoryBuilder::new(1);
    for (index, operation) in (0..).zip(operations.split(';')) {
        let words: Vec<&str> = operation.split_whitespace().collect();
        let f = ["read", "write", "cas"]
            .into_iter()
            .find(|&f| f == words[1]);
        let span = match words.get(3) {
            None => ok,
            Some(&"info") => info,
            Some(_) => fail,
        };
        let value = Value::Json(format!("[0,{}]", words[2]).into());
        let span = span(10 * index, 10 * index + 1);
        builder.operation(0, f.unwrap(), value.clone(), span, value);

        let (added, _) = builder.operations.last_mut().unwrap();
        added.process = words[0].parse().unwrap();
        added.client = words[0].parse().unwrap();
        if words.get(3) == Some(&"rejected") {
            added.cause.as_mut().unwrap().kind = "key-does-not-exist".into();
        }
    }
    keys::check(&builder.build()).anomalies.remove(0)
}

#[test]
fn session_guarantees_need_a_witness() {
    for (operations, expected) in [
        (
            "0 write 1; 0 write 2; 1 read 2; 1 read 1",
            Some(MONOTONIC_READS),
        ),
        ("0 write 1; 1 read 1; 1 read null", Some(MONOTONIC_READS)),
        (
            "0 write 1; 1 cas [1,2]; 2 cas [2,3]; 3 read 3; 3 read 1",
            Some(MONOTONIC_READS),
        ),
        ("0 write 1; 0 write 2; 0 read 1", Some(READ_YOUR_WRITES)),
        ("0 write 1; 1 cas [1,2]; 1 read 1", Some(READ_YOUR_WRITES)),
        // A value that nobody wrote is neither older nor newer.
        ("0 write 1; 1 read 7", None),
        ("0 write 1; 0 read 1; 0 read 7", None),
        // Two cas replace the same value, and nobody reads.
        ("0 write 1; 1 cas [1,2]; 2 cas [1,3]", None),
        // The reader follows the order of the writes. It is the cas that used a stale value.
        (
            "0 write 1; 3 read 1; 1 write 3; 3 read 3; 2 cas [1,2]; 3 read 2",
            None,
        ),
        // The client's write was never acknowledged.
        ("0 write 1 info; 0 read null; 1 read 1; 2 read 7", None),
    ] {
        let text = anomaly(operations).text;
        for claim in [MONOTONIC_READS, READ_YOUR_WRITES] {
            assert_eq!(text.contains(claim), expected == Some(claim), "{text}");
        }
    }
}

#[test]
fn sequential_consistency_is_claimed_for_what_was_checked() {
    let stale = "0 write 1; 1 read null";
    let text = anomaly(stale).text;
    assert!(text.contains("this key is sequentially consistent, so only"));

    // No order explains why the writer does not find its own key.
    let text = anomaly(&format!("{stale}; 0 read null rejected")).text;
    assert!(!text.contains("only real-time order"), "{text}");
}

#[test]
fn failed_write_of_an_observed_value_is_shown() {
    let only = "only an operation that failed had tried to write 2";
    let possible = "would be linearizable if";
    for (operations, claim, failed) in [
        ("0 write 1; 1 cas [1,2] fail; 2 read 2", only, 1),
        ("0 write 2 fail; 1 read 2", only, 0),
        ("0 write 2 fail; 1 read 2; 0 write 2", "began only later", 0),
        ("0 write 2 fail; 1 cas [2,3]", only, 0),
        (
            "0 write 2; 0 write 1; 1 write 2 fail; 2 read 2",
            possible,
            2,
        ),
    ] {
        let anomaly = anomaly(operations);
        assert!(anomaly.text.contains(claim), "{}", anomaly.text);
        assert!(anomaly.text.contains("(failed)"), "{}", anomaly.text);
        assert!(anomaly.operations.contains(&failed), "{anomaly:#?}");

        let Some(Counterexample::Register(register)) = anomaly.counterexample.as_deref() else {
            panic!("{anomaly:#?}");
        };
        assert_eq!(register.failed_write.as_ref().unwrap().origin.index, failed);
    }
}

#[test]
fn later_write_of_an_observed_value_is_named_and_drawn() {
    let anomaly = anomaly("0 write 1; 1 read 2; 0 write 2; 2 write 2");
    for claim in ["began only later: c0's write 2", "c0 (n0) write 2"] {
        assert!(anomaly.text.contains(claim), "{}", anomaly.text);
    }

    let Some(Counterexample::Register(register)) = anomaly.counterexample.as_deref() else {
        panic!("{anomaly:#?}");
    };
    assert_eq!(
        register.reason,
        crate::counterexample::Reason::WrittenLater { write: 2 }
    );
    assert_eq!(register.operations.last().unwrap().origin.index, 2);
}

#[test]
fn unrelated_failed_write_is_not_blamed() {
    for operations in [
        // The write has another value, or comes too late.
        "0 write 3 fail; 1 read 2",
        "1 read 2; 0 write 2 fail",
        // The read would be stale even if the write had succeeded.
        "0 write 2; 1 write 2 fail; 0 write 1; 2 read 2",
        "0 write 2; 0 write 1; 1 cas [3,2] fail; 2 read 2",
    ] {
        let text = anomaly(operations).text;
        assert!(!text.contains("failed"), "{text}");
    }
}

#[test]
fn cas_that_misses_its_key_is_shown_as_a_cas() {
    let anomaly = anomaly("0 write 5; 1 cas [6,7] rejected");
    assert_eq!(anomaly.kind, "wrongly-rejected");
    for claim in [
        "rejected a cas because key 0 does not exist",
        "c1 (n0) cas: not found",
        "Without its rejected operations",
    ] {
        assert!(anomaly.text.contains(claim), "{}", anomaly.text);
    }
}
