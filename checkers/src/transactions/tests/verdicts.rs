//! Tests the verdicts, metrics, warnings and evidence of complete checks.

use itertools::Itertools as _;

use crate::history::{History, Outcome, Value};
use crate::testing::{HistoryBuilder, assert_verdict, fail, ok};
use crate::transactions::{DataType, Model, check, check_with_budget};
use crate::{Metric, Validity, Verdict};

use super::model;

/// Builds a history of concurrent register transactions, separated by `|`.
/// `x+1` writes 1 to x, `x=1` reads it, and `x=null` reads the initial value.
fn history(transactions: &str) -> History {
    let mut builder = HistoryBuilder::new(1);
    for transaction in transactions.split('|') {
        let steps = transaction.split_whitespace().map(|step| {
            let (key, value) = step.split_once(['+', '=']).unwrap();
            let name = if step.contains('+') { "w" } else { "r" };
            format!(r#"["{name}","{key}",{value}]"#)
        });
        let steps = Value::Json(format!("[{}]", steps.format(",")).into());
        builder.operation(0, "txn", steps.clone(), ok(0, 1), steps);
    }
    builder.build()
}

fn verdict(transactions: &str, name: &str) -> Verdict {
    check(&history(transactions), DataType::Registers, &[model(name)])
}

fn is_complete(verdict: &Verdict) -> bool {
    verdict.metrics.get("txn.complete") == Some(Metric::Count(1))
}

fn warnings(verdict: &Verdict) -> Vec<&str> {
    verdict
        .warnings
        .iter()
        .map(|warning| warning.kind.as_str())
        .collect()
}

const WRITE_SKEW: &str = "x+1 y+1 | x=1 y+2 | y=1 x+2";

#[test]
fn evidence_covers_every_write_order() {
    let verdict = verdict(WRITE_SKEW, "serializable");
    assert_eq!(verdict.validity, Validity::Invalid);
    assert_eq!(verdict.anomalies[0].kind, "G2-item");
    assert_eq!(verdict.anomalies[0].operations, [0, 1, 2]);
    assert_eq!(
        verdict.anomalies[0].text.lines().take(4).collect_vec(),
        [
            r#"every order of the writes to keys "x" and "y" leads to a forbidden cycle:"#,
            r#"if T2 wrote key "x" before T0: T0 ─wr("y")→ T2 ─ww("x")→ T0"#,
            r#"if T1 wrote key "y" before T0: T0 ─wr("x")→ T1 ─ww("y")→ T0"#,
            r#"if T0 wrote key "x" before T2 and T0 wrote key "y" before T1: T1 ─rw("x")→ T2 ─rw("y")→ T1"#,
        ]
    );
}

#[test]
fn sentence_about_a_long_list_keeps_the_part_that_matters() {
    let list = |end: u32| (100..end).join(",");
    let appends = (100..400).map(|value| format!(r#"["append",7,{value}]"#));
    let appends = Value::Json(format!("[{}]", appends.format(",")).into());

    for (reads, kind, expected) in [
        (
            format!(r#"[["r",7,[{}]],["r",7,[{}]]]"#, list(300), list(400)),
            "non-repeatable-read",
            "as [100,101,…,299] and then as [100,101,…,399]",
        ),
        (
            format!(r#"[["r",7,[{},250]]]"#, list(400)),
            "duplicate-elements",
            "as [100,101,…,250,…,250], which",
        ),
        (
            format!(r#"[["r",7,[{}]],["r",7,[{},301]]]"#, list(302), list(300)),
            "incompatible-order",
            "300,301]",
        ),
    ] {
        let mut builder = HistoryBuilder::new(1);
        builder.operation(0, "txn", appends.clone(), ok(0, 1), appends.clone());
        let reads = Value::Json(reads.into());
        builder.operation(0, "txn", reads.clone(), ok(2, 3), reads);

        let verdict = check(&builder.build(), DataType::Lists, &[model("read-atomic")]);
        let mut anomalies = verdict.anomalies.iter();
        let anomaly = anomalies.find(|each| each.kind == kind).expect(kind);
        let sentence = anomaly.text.lines().next().unwrap();
        assert!(sentence.contains(expected), "{sentence}");
        assert!(anomaly.operations.iter().all_unique(), "{}", anomaly.text);
    }
}

#[test]
fn reports_the_weakest_violated_model() {
    let fractured = "x+1 y+1 | x+2 y+2 | x=1 y=2";
    for name in ["read-atomic", "causal", "consistent-view", "serializable"] {
        let verdict = verdict(fractured, name);
        assert_verdict(&verdict, Validity::Invalid, &["fractured-read"]);
    }
}

#[test]
fn read_before_the_invocation_of_its_write_is_unexpected_in_every_model() {
    let steps = |text: &str| Value::Json(text.into());
    for (data, read, write) in [
        (DataType::Registers, r#"[["r",1,7]]"#, r#"[["w",1,7]]"#),
        // The premature element is not the last one.
        (
            DataType::Lists,
            r#"[["append",1,8],["r",1,[7,8]]]"#,
            r#"[["append",1,7]]"#,
        ),
    ] {
        let history = |invoked| {
            let mut builder = HistoryBuilder::new(1);
            builder.operation(0, "txn", steps(read), ok(0, 2), steps(read));
            builder.operation(0, "txn", steps(write), ok(invoked, 4), steps(write));
            builder.build()
        };
        for model in Model::all() {
            assert_eq!(check(&history(1), data, &[model]).validity, Validity::Valid);

            let verdict = check(&history(3), data, &[model]);
            assert_eq!(verdict.validity, Validity::Invalid, "{}", model.name());
            assert_eq!(verdict.anomalies[0].kind, "unexpected");
            assert_eq!(
                verdict.anomalies[0].text.lines().next().unwrap(),
                "T0 read key 1 and observed 7, but completed before its writer T1 was invoked"
            );
        }

        let untimed = History {
            is_order_unconfirmed: true,
            ..history(3)
        };
        let validity = |name| check(&untimed, data, &[model(name)]).validity;
        assert_eq!(validity("serializable"), Validity::Valid);
        assert_eq!(validity("strict-serializable"), Validity::Invalid);
    }
}

#[test]
fn early_read_may_have_another_source_than_the_later_write() {
    // The sources are a failed attempt of the same write, and the default of an unset register.
    for (attempted, value) in [(7, 7), (7, 0)] {
        let write = |value| Value::Json(format!(r#"[["w",1,{value}]]"#).into());
        let read = Value::Json(format!(r#"[["r",1,{value}]]"#).into());
        let mut builder = HistoryBuilder::new(1);
        builder.operation(0, "txn", write(attempted), fail(0, 3), Value::Nothing);
        builder.operation(0, "txn", read.clone(), ok(1, 2), read);
        builder.operation(0, "txn", write(value), ok(4, 5), write(value));

        let models = [model("read-uncommitted")];
        let verdict = check(&builder.build(), DataType::Registers, &models);
        assert_eq!(verdict.validity, Validity::Valid, "{value}");
    }
}

#[test]
fn exhausted_budget_is_valid_but_incomplete() {
    for name in ["serializable", "update-serializable", "causal"] {
        let verdict =
            check_with_budget(&history(WRITE_SKEW), DataType::Registers, &[model(name)], 0);
        assert_eq!(verdict.validity, Validity::Valid, "{name}");
        assert_eq!(warnings(&verdict), ["incomplete-check"]);
        assert!(!is_complete(&verdict));
    }
    let verdict = verdict(WRITE_SKEW, "snapshot-isolation");
    assert_eq!(verdict.validity, Validity::Valid);
    assert!(is_complete(&verdict) && verdict.warnings.is_empty());
}

#[test]
fn inexact_models_are_bracketed() {
    for (transactions, expected) in [
        (WRITE_SKEW, Validity::Valid),
        ("x+1 | y+1 | x=1 y=null | x=null y=1", Validity::Unknown),
        ("x+1 | x=1 x+2 y+1 | y=1 z+1 | z=1 x=1", Validity::Invalid),
    ] {
        let verdict = verdict(transactions, "parallel-snapshot-isolation");
        assert_eq!(verdict.validity, expected, "{transactions}");
        assert_eq!(is_complete(&verdict), expected != Validity::Unknown);
    }
}

#[test]
fn warns_without_read_dependencies() {
    let stores_nothing = verdict("x+1 x=1 | x=null | x=0", "read-committed");
    assert_eq!(warnings(&stores_nothing), ["no-read-dependencies"]);
    assert!(verdict("x+1 | x=1", "read-committed").warnings.is_empty());
}

#[test]
fn warns_about_missed_own_writes_that_no_overwrite_explains() {
    // Each key is written with 1 by one transaction, and then with 2 by one that reads it back.
    let warns = |writer_node, writer_end, result| {
        let mut builder = HistoryBuilder::new(2);
        for key in 0..5 {
            let write = Value::Json(format!(r#"[["w",{key},1]]"#).into());
            builder.operation(writer_node, "txn", write.clone(), ok(0, writer_end), write);
            let steps = Value::Json(format!(r#"[["w",{key},2],["r",{key},{result}]]"#).into());
            builder.operation(0, "txn", steps.clone(), ok(5, 6), steps);
        }
        let models = [model("read-uncommitted")];
        let verdict = check(&builder.build(), DataType::Registers, &models);
        assert_ne!(verdict.validity, Validity::Invalid);
        warnings(&verdict).contains(&"internal")
    };
    assert!(warns(0, 1, "1") && warns(1, 1, "null"));
    assert!(!warns(0, 1, "2"));

    // The other write is concurrent, or may have been replicated between the two steps.
    assert!(!warns(0, 9, "1") && !warns(1, 1, "1"));
}

#[test]
fn finds_violations_between_distant_transactions() {
    // The padding puts consecutive transactions further apart than the first window reaches.
    let padding = |key: char| (1..=3_000).map(|value| format!("{key}+{value}")).join("|");
    let [p, q, r] = ['p', 'q', 'r'].map(padding);
    let causality = format!("x+1 y+1 |{p}| y=1 x+2 z+1 |{q}| z=1 w+1 |{r}| w=1 x=1");
    let skew = format!("x+1 y+1 |{p}| x=1 y+2 |{q}| y=1 x+2");
    for (transactions, holds, violated) in [
        (causality, "read-atomic", "causal-cerone"),
        (skew, "snapshot-isolation", "serializable"),
    ] {
        let valid = verdict(&transactions, holds);
        assert!(valid.validity == Validity::Valid && is_complete(&valid));
        assert_eq!(verdict(&transactions, violated).validity, Validity::Invalid);
    }
}

#[test]
fn many_reads_need_linear_work() {
    let writes = (1..=2_000).map(|value| format!("x+{value}")).join("|");
    let reads = (1..=2_000).map(|value| format!("x={value}")).join(" ");
    let models = [model("monotonic-atomic-view")];
    let check = |last| {
        let history = history(&format!("{writes} | {reads} x={last}"));
        check_with_budget(&history, DataType::Registers, &models, 2_000_000)
    };
    assert!(check(2_000).validity == Validity::Valid && is_complete(&check(2_000)));
    assert_eq!(check(1_000).validity, Validity::Invalid);
}

/// Like [`history`], but one process runs the transactions one after another.
fn session(transactions: &str) -> History {
    let mut history = history(transactions);
    for (index, operation) in history.operations.iter_mut().enumerate() {
        operation.process = 0;
        operation.prior_completions = index;
        operation.invoked = 2 * index as u64;
        operation.completed = Some(operation.invoked + 1);
    }
    history
}

#[test]
fn violation_of_one_of_two_models_is_invalid() {
    let models = [model("read-committed"), model("serializable")];
    let verdict = check(&history(WRITE_SKEW), DataType::Registers, &models);
    assert_verdict(&verdict, Validity::Invalid, &["G2-item"]);
}

#[test]
fn anomalies_are_counted_whether_or_not_they_are_allowed() {
    for (name, validity) in [
        ("read-uncommitted", Validity::Valid),
        ("read-committed", Validity::Invalid),
    ] {
        let verdict = verdict("x+1 x+2 | x=1", name);
        assert_eq!(verdict.validity, validity);
        assert_eq!(
            verdict.metrics.get("txn.anomalies.G1b"),
            Some(Metric::Count(1))
        );
    }
}

#[test]
fn only_definite_aborts_count_as_aborted_reads() {
    // The read of z is a violation, so the checker tries again as if the write of y had aborted.
    let mut history = history("x+1 | y+1 | x=1 | y=1 | z=9");
    history.operations[0].outcome = Outcome::Fail;
    history.operations[1].outcome = Outcome::Info;

    let verdict = check(&history, DataType::Registers, &[model("read-uncommitted")]);
    assert_verdict(&verdict, Validity::Invalid, &["unexpected"]);
    assert_eq!(
        verdict.metrics.get("txn.anomalies.G1a"),
        Some(Metric::Count(1))
    );
}

#[test]
fn stale_read_of_own_write_is_found_without_an_exact_check() {
    let models = [model("strong-session-serializable")];
    let verdict = check_with_budget(&session("x+1 | x+2 | x=1"), DataType::Registers, &models, 0);
    assert_eq!(verdict.validity, Validity::Invalid);
}

#[test]
fn causal_check_reports_a_violation_that_it_reached_before_its_budget_ran_out() {
    let later_reads = ["w=1 x=3"; 20].join("|");
    let check = |value, budget| {
        let chain = "x+1 y+1 | y=1 x+2 z+1 | z=1 w+1";
        let history = history(&format!("{chain} | w=1 x={value} | x+3 | {later_reads}"));
        check_with_budget(
            &history,
            DataType::Registers,
            &[model("causal-cerone")],
            budget,
        )
    };

    // Find a budget that is just too small even for the history in which the read is correct.
    let budgets = (0..100_000).collect_vec();
    let too_small = budgets.partition_point(|&budget| check(2, budget).is_out_of_budget) - 1;
    assert_verdict(
        &check(1, too_small),
        Validity::Invalid,
        &["causality-violation"],
    );
}

#[test]
fn unreadable_transaction_may_explain_any_read() {
    let verdict = verdict("x+1 y+null | x=1", "serializable");
    assert_verdict(&verdict, Validity::Unknown, &["unreadable"]);
    assert_eq!(verdict.anomalies[0].operations, [0]);
}

#[test]
fn value_that_is_written_twice_is_unknown() {
    let verdict = verdict("x+1 | x+1 | x=1", "serializable");
    assert_verdict(&verdict, Validity::Unknown, &["ambiguous-write"]);
}

#[test]
fn store_that_keeps_nothing_is_unknown() {
    let history = session("x+1 | x=null | x=null | x=null | x=null | x=null");
    let verdict = check(&history, DataType::Registers, &[model("read-committed")]);
    assert_verdict(&verdict, Validity::Unknown, &["no-operations"]);
}

#[test]
fn unlisted_cycles_are_counted() {
    let cycles = (0..10)
        .map(|key| format!("x{key}+1 y{key}=1 | y{key}+1 x{key}=1"))
        .join("|");
    let verdict = verdict(&cycles, "read-committed");
    assert_verdict(&verdict, Validity::Invalid, &["G1c"; 9]);
    assert_eq!(verdict.anomalies[8].omitted, Some(2));
}

#[test]
fn long_fork_violates_prefix_consistency() {
    let verdict = verdict("x+1 | y+1 | x=1 y=null | x=null y=1", "prefix");
    assert_verdict(&verdict, Validity::Invalid, &["long-fork"]);
}

#[test]
fn session_that_misses_its_own_write_violates_causality() {
    let verdict = check(
        &session("x+1 | x=null"),
        DataType::Registers,
        &[model("causal")],
    );
    assert_verdict(
        &verdict,
        Validity::Invalid,
        &["causality-violation-process"],
    );
}
