//! Small histories that satisfy or violate each property.

use std::collections::BTreeSet;

use rand::{RngExt as _, SeedableRng as _};
use rand_xoshiro::Xoshiro256PlusPlus;
use swelkie_testing::test_size;

use super::*;
use crate::Validity;
use crate::history::Phase::{Final, Main, Recovery};
use crate::testing::{HistoryBuilder, assert_verdict, fail, info, ok, pending};
use crate::{Anomaly, Metric, Outcome};

const RULES: Rules = Rules::G_SET;

fn verdict(builder: &HistoryBuilder) -> Verdict {
    check(&builder.build(), &RULES)
}

fn kinds(verdict: &Verdict) -> Vec<&str> {
    verdict
        .anomalies
        .iter()
        .map(|anomaly| anomaly.kind.as_str())
        .collect()
}

fn only_anomaly(builder: &HistoryBuilder, kind: &str) -> Anomaly {
    let verdict = verdict(builder);
    assert_verdict(&verdict, Validity::Invalid, &[kind]);
    verdict.anomalies.into_iter().next().unwrap()
}

#[track_caller]
fn assert_valid(builder: &HistoryBuilder) {
    let verdict = verdict(builder);
    assert_eq!(
        verdict.validity,
        Validity::Valid,
        "{:#?}",
        verdict.anomalies
    );
    assert!(has_converged(&builder.build(), &RULES));
}

/// Starts a history in which n0 acknowledges value 0 at 2 ms and then returns it in a read.
fn base_history(nodes: usize) -> HistoryBuilder {
    let mut builder = HistoryBuilder::new(nodes);
    builder.add(0, 0, ok(1, 2));
    builder.read(0, Main, ok(10, 11), &[0]);
    builder
}

fn add_final_reads(builder: &mut HistoryBuilder, lists: &[&[ValueId]]) {
    for (node, list) in lists.iter().enumerate() {
        builder.read(node, Final, ok(1000, 1001), list);
    }
}

#[test]
fn all_values_on_all_nodes_is_valid() {
    let mut builder = base_history(3);
    builder.add(1, 1, info(5, 500));
    builder.add(1, 2, fail(5, 6));
    builder.add(1, 3, pending(7));
    add_final_reads(&mut builder, &[&[0], &[0], &[0]]);
    assert_valid(&builder);
}

#[test]
fn value_missing_from_one_node_is_lost() {
    let mut builder = base_history(3);
    add_final_reads(&mut builder, &[&[0], &[], &[0]]);
    let anomaly = only_anomaly(&builder, "lost");
    assert_eq!(
        (anomaly.node_name.as_deref(), anomaly.value.as_deref()),
        (Some("n1"), Some("0"))
    );
    assert_eq!(
        anomaly.text,
        "value 0 was acknowledged by n0 at 0.002 s (c0), but is missing from the final read of \
         n1; it was never read there, but n0 has it"
    );
    // The add, the last read that returned the value, and the final read that omits it.
    assert_eq!(anomaly.operations, [0, 4, 3]);
    assert!(!has_converged(&builder.build(), &RULES));
}

#[test]
fn value_lost_everywhere_is_one_anomaly() {
    let mut builder = base_history(2);
    builder.incarnations = vec![1, 1];
    add_final_reads(&mut builder, &[&[], &[]]);
    let anomaly = only_anomaly(&builder, "lost");
    assert!(
        anomaly
            .text
            .contains("final reads of n0 and n1; n0 last returned it at 0.011 s"),
        "{}",
        anomaly.text
    );
    let mut builder = HistoryBuilder::new(1);
    builder.add(0, 0, ok(1, 2));
    add_final_reads(&mut builder, &[&[]]);
    assert!(
        only_anomaly(&builder, "lost")
            .text
            .contains("no read ever returned it")
    );
}

#[test]
fn checks_every_final_read() {
    let mut builder = base_history(1);
    builder.read(0, Final, ok(1000, 1002), &[]);
    builder.read(0, Final, ok(1000, 1001), &[0]);
    assert!(kinds(&verdict(&builder)).contains(&"lost"));
    assert!(!has_converged(&builder.build(), &RULES));
}

#[test]
fn recovery_read_makes_a_value_known() {
    let mut builder = base_history(2);
    builder.add(0, 1, info(20, 500));
    builder.incarnations = vec![1, 1];
    builder.read(0, Recovery, ok(800, 801), &[0, 1]);
    builder.incarnations = vec![2, 2];
    add_final_reads(&mut builder, &[&[0], &[0]]);
    let anomaly = only_anomaly(&builder, "lost");
    assert!(
        anomaly
            .text
            .contains("never acknowledged, then read from n0 at 0.801 s"),
        "{}",
        anomaly.text
    );
}

#[test]
fn indeterminate_value_on_some_nodes_is_partial() {
    let mut builder = base_history(2);
    builder.add(0, 1, info(20, 500));
    add_final_reads(&mut builder, &[&[0, 1], &[0]]);
    let anomaly = only_anomaly(&builder, "partial");
    assert_eq!(anomaly.node_name.as_deref(), Some("n1"));
    assert!(!has_converged(&builder.build(), &RULES));
    let mut builder = base_history(2);
    builder.add(0, 1, info(20, 500));
    add_final_reads(&mut builder, &[&[0, 1], &[1, 0]]);
    assert_valid(&builder);
}

#[test]
fn reads_are_monotonic_within_an_incarnation() {
    let mut builder = base_history(1);
    builder.read(0, Main, ok(12, 13), &[]);
    add_final_reads(&mut builder, &[&[0]]);
    let anomaly = only_anomaly(&builder, "vanished");
    assert_eq!(
        (anomaly.node, &anomaly.operations[..]),
        (Some(0), &[1, 2][..])
    );
    assert!(
        anomaly.text.contains(
            "at 0.011 s (c1), but is missing from the same node's later read invoked at 0.012 s"
        ),
        "{}",
        anomaly.text
    );
    // A value may disappear across a restart, as long as it is in the final read.
    let mut builder = base_history(1);
    builder.incarnations[0] = 1;
    builder.read(0, Main, ok(12, 13), &[]);
    add_final_reads(&mut builder, &[&[0]]);
    assert_valid(&builder);
}

#[test]
fn concurrent_reads_may_complete_in_any_order() {
    let mut builder = HistoryBuilder::new(1);
    builder.add(0, 0, ok(1, 2));
    builder.read(0, Main, ok(10, 30), &[]);
    builder.read(0, Main, ok(12, 20), &[0]);
    builder.read(0, Main, ok(20, 31), &[]);
    add_final_reads(&mut builder, &[&[0]]);
    assert_valid(&builder);
    // A read invoked after 20 ms must have the value, even if concurrent reads omitted it.
    builder.read(0, Main, ok(21, 40), &[]);
    only_anomaly(&builder, "vanished");
}

#[test]
fn value_can_vanish_after_surviving_a_restart() {
    let mut builder = base_history(1);
    builder.incarnations[0] = 1;
    builder.read(0, Main, ok(20, 21), &[0]);
    builder.read(0, Main, ok(22, 23), &[]);
    add_final_reads(&mut builder, &[&[0]]);
    let anomaly = only_anomaly(&builder, "vanished");
    assert_eq!(
        anomaly.operations,
        [2, 3],
        "the evidence should cite the first read of the new incarnation"
    );
}

#[test]
fn order_of_events_decides_if_a_read_ends_when_its_value_is_sent() {
    let mut builder = base_history(1);
    builder.read(0, Main, ok(20, 30), &[0, 1]);
    builder.add(0, 1, ok(30, 32));
    add_final_reads(&mut builder, &[&[0, 1]]);
    let mut history = builder.build();
    let validity = |history: &History| check(history, &RULES).validity;
    assert_eq!(validity(&history), Validity::Valid);

    let add = history.operations.iter_mut().rfind(|each| each.f == "add");
    add.unwrap().prior_completions += 1;
    assert_eq!(validity(&history), Validity::Invalid);
}

#[test]
fn value_read_before_being_sent_is_unexpected() {
    let mut builder = base_history(1);
    add_final_reads(&mut builder, &[&[0, 9]]);
    assert!(
        only_anomaly(&builder, "unexpected")
            .text
            .contains("it was never sent")
    );
    let mut builder = base_history(1);
    builder.read(0, Main, ok(20, 30), &[0, 1]);
    builder.add(0, 1, ok(31, 32));
    add_final_reads(&mut builder, &[&[0, 1]]);
    assert!(only_anomaly(&builder, "unexpected").text.contains(
        "it was sent later at 0.031 s\nthat read returned 0 and 1, when clients had sent 0"
    ));
    let mut builder = base_history(1);
    builder.read(0, Main, ok(20, 30), &[0, 1]);
    builder.add(0, 1, ok(29, 32));
    add_final_reads(&mut builder, &[&[0, 1]]);
    assert_valid(&builder);
}

#[test]
fn failed_add_must_not_be_visible() {
    let mut builder = base_history(2);
    builder.add(1, 1, fail(20, 21));
    add_final_reads(&mut builder, &[&[0, 1], &[0]]);
    let anomaly = only_anomaly(&builder, "failed-but-visible");
    assert!(
        anomaly
            .text
            .contains("n1 at 0.021 s (c2) with a definite error (abort), but was read from n0"),
        "{}",
        anomaly.text
    );
    assert!(
        !has_converged(&builder.build(), &RULES),
        "n0 has a value that n1 lacks"
    );
}

#[test]
fn repeated_value_is_duplicate_unless_allowed() {
    let mut builder = base_history(1);
    builder.read(0, Main, ok(20, 21), &[0, 0, 0]);
    builder.read(0, Main, ok(22, 23), &[0, 0]);
    add_final_reads(&mut builder, &[&[0]]);
    let anomaly = only_anomaly(&builder, "duplicate");
    assert_eq!(anomaly.operations, [2]);
    let allowed = check(&builder.build(), &RULES.with_duplicates(Duplicates::Allow));
    assert_eq!(allowed.validity, Validity::Valid);
    assert_eq!(
        allowed.metrics.get("g-set.duplicated-count"),
        Some(Metric::Count(1))
    );
}

#[test]
fn padding_is_suggested_if_no_node_repeats_another_value_than_zero() {
    let cases: [(&[ValueId], &[ValueId], bool); 4] = [
        (&[0, 0, 0, 1], &[0, 0, 0, 1], true),
        (&[0, 0, 1, 1], &[0, 1], false),
        (&[0, 0, 1], &[0, 1, 1], false),
        (&[0, 1, 1], &[0, 1], false),
    ];
    for (on_n0, on_n1, is_suggested) in cases {
        let mut builder = base_history(2);
        builder.add(0, 1, ok(20, 21));
        add_final_reads(&mut builder, &[on_n0, on_n1]);

        let first = &verdict(&builder).anomalies[0];
        assert_eq!(first.kind, "duplicate");
        assert_eq!(
            first.text.contains("make([]int, 0, n)"),
            is_suggested,
            "{on_n0:?}, {on_n1:?}"
        );
    }
}

#[test]
fn missing_final_read_is_unknown() {
    let mut builder = base_history(2);
    builder.read(0, Final, ok(1000, 1001), &[0]);
    builder.read(1, Final, fail(1000, 1001), &[]);
    let result = verdict(&builder);
    assert_eq!(
        (result.validity, kinds(&result)),
        (Validity::Unknown, vec!["no-final-read"])
    );
    assert!(
        result.anomalies[0]
            .text
            .contains("n1 has no successful final read (invoked at 1.000 s: abort)")
    );
    assert!(!has_converged(&builder.build(), &RULES));
    builder.nodes[1].checked = false;
    assert_valid(&builder);
    builder.nodes[0].checked = false;
    assert_eq!(
        verdict(&builder).validity,
        Validity::Unknown,
        "no node is left to check"
    );
}

#[test]
fn unreadable_operation_is_unknown() {
    let mut builder = base_history(1);
    add_final_reads(&mut builder, &[&[0]]);
    let mut history = builder.build();
    history.operations[1].output = crate::Value::Json("7".into());
    // The replaced read carried the diff that added value 0, so move that to the final read.
    let crate::Value::ReadDiff(diff) = &mut history.operations[2].output else {
        panic!("expected a read diff")
    };
    diff.added = vec![0];
    let result = check(&history, &RULES);
    assert_eq!(
        (result.validity, kinds(&result)),
        (Validity::Unknown, vec!["unreadable"])
    );
}

#[test]
fn limits_examples_but_counts_all_anomalies() {
    let mut builder = HistoryBuilder::new(2);
    for value in 0..20 {
        builder.add(0, value, ok(u64::from(value), 50));
    }
    let all: Vec<ValueId> = (0..20).collect();
    add_final_reads(&mut builder, &[&all, &[]]);
    let result = verdict(&builder);
    assert_eq!(result.anomalies.len(), 9);
    assert_eq!(
        result.anomalies[8].text,
        "and 12 more of this kind; the metric g-set.anomalies.lost counts all of them"
    );
    assert_eq!(
        result.metrics.get("g-set.anomalies.lost"),
        Some(Metric::Count(20))
    );
}

#[test]
fn acknowledged_losses_are_counted_only_if_all_nodes_were_read() {
    let count = |lists: &[&[ValueId]]| {
        let mut builder = base_history(2);
        // This value is lost too, but was never acknowledged.
        builder.add(0, 1, info(20, 21));
        builder.read(0, Main, ok(30, 31), &[0, 1]);
        add_final_reads(&mut builder, lists);
        let metrics = verdict(&builder).metrics;
        metrics.get("g-set.acknowledged-lost-count")
    };
    assert_eq!(count(&[&[0], &[0]]), Some(Metric::Count(0)));
    assert_eq!(count(&[&[0], &[]]), Some(Metric::Count(1)));
    assert_eq!(count(&[&[]]), None);
}

#[test]
fn all_metrics_are_registered() {
    let mut builder = base_history(2);
    builder.add(0, 1, ok(3, 4));
    add_final_reads(&mut builder, &[&[0, 1], &[0]]);
    let mut catalog = MetricCatalog::default();
    register_metrics(&mut catalog, &RULES);
    for (name, &metric) in &verdict(&builder).metrics.0 {
        assert_eq!(catalog.find(name), Some(metric.into()), "{name}");
    }
}

#[test]
fn escapes_node_output_in_anomalies() {
    let mut builder = base_history(1);
    let value = builder.values.intern("\"\u{9b}31m\"").unwrap();
    add_final_reads(&mut builder, &[&[0, value]]);
    assert!(
        only_anomaly(&builder, "unexpected")
            .text
            .contains("value \"\\u{9b}31m\" was read")
    );
}

// The two bugs that Maelstrom's rule misses.

fn maelstrom_validity(builder: &HistoryBuilder) -> Validity {
    set_full::set_full(&builder.build(), &RULES).validity()
}

#[test]
fn maelstrom_misses_loss_on_one_node() {
    let mut builder = HistoryBuilder::new(5);
    builder.add(1, 0, ok(1, 2));
    for node in 0..5_u64 {
        let list: &[ValueId] = if node == 0 { &[] } else { &[0] };
        builder.read(node as usize, Final, ok(1000 + node, 1100), list);
    }
    assert_eq!(maelstrom_validity(&builder), Validity::Valid);
    let result = verdict(&builder);
    assert_eq!(
        result.metrics.get("g-set.maelstrom.valid"),
        Some(Metric::Count(1))
    );
    assert_eq!(
        only_anomaly(&builder, "lost").node_name.as_deref(),
        Some("n0")
    );
}

#[test]
fn maelstrom_misses_duplicates() {
    let mut builder = base_history(1);
    add_final_reads(&mut builder, &[&[0, 0]]);
    assert_eq!(maelstrom_validity(&builder), Validity::Valid);
    only_anomaly(&builder, "duplicate");
}

#[test]
fn fresh_reads_match_their_definition() {
    let mut rng = Xoshiro256PlusPlus::seed_from_u64(1);
    let mut results = BTreeSet::new();
    for _ in 0..test_size(1000, 20_000) {
        let mut builder = HistoryBuilder::new(2);
        // Each entry is a value, and a time at which an operation showed that it exists.
        let mut known = Vec::new();
        for value in 0..3 {
            let span = [ok, info][rng.random_range(0..2)](0, rng.random_range(1..12));
            builder.add(0, value, span);
            if span.outcome == Outcome::Ok {
                known.push((value, span.completed));
            }
        }

        let mut reads = Vec::new();
        for _ in 0..4 {
            let invoked = rng.random_range(0..12);
            let span = ok(invoked, invoked + rng.random_range(1..5));
            let list: Vec<ValueId> = (0..3).filter(|_| rng.random_bool(0.8)).collect();
            builder.read(rng.random_range(0..2), Main, span, &list);
            known.extend(list.iter().map(|&value| (value, span.completed)));
            reads.push((invoked, list));
        }

        let is_stale = itertools::iproduct!(&known, &reads)
            .any(|((value, since), (began, list))| *since < Some(*began) && !list.contains(value));
        let verdict = check_fresh(&builder.build(), &RULES, &Audiences::default());
        assert_eq!(
            verdict.validity == Validity::Invalid,
            is_stale,
            "{builder:#?}"
        );
        results.insert(verdict.validity);
    }
    assert!(results.contains(&Validity::Valid) && results.contains(&Validity::Invalid));
}

#[test]
fn long_read_with_an_unexpected_value_is_abridged() {
    let mut builder = base_history(1);
    builder.add(0, 1, ok(20, 21));
    builder.read(0, Main, ok(22, 23), &[0, 1]);
    add_final_reads(&mut builder, &[&[0, 1, 2, 3, 4, 5, 9]]);
    for value in 2..=5 {
        builder.add(0, value, ok(30, 31));
    }

    let text = only_anomaly(&builder, "unexpected").text;
    let expected = "7 values (0, 1, 2, …, 4, 5, 9), when clients had sent 0, 1, 2, 3, 4 and 5";
    assert!(text.ends_with(expected), "{text}");
}

#[test]
fn unreadable_add_may_explain_any_value() {
    let mut builder = base_history(1);
    add_final_reads(&mut builder, &[&[0]]);
    let mut history = builder.build();
    history.operations[0].input = Value::Nothing;
    for checker in [check_with_audiences, check_pooled, check_fresh] {
        let verdict = checker(&history, &RULES, &Audiences::default());
        assert_verdict(&verdict, Validity::Unknown, &["unreadable"]);
    }
}

#[test]
fn pooled_and_fresh_checks_judge_reads_that_follow_the_add() {
    for (span, values, validity, pooled, fresh) in [
        (ok(4, 5), &[0][..], Validity::Valid, None, None),
        (
            ok(4, 5),
            &[],
            Validity::Invalid,
            Some("lost"),
            Some("stale-read"),
        ),
        (
            ok(2, 5),
            &[],
            Validity::Unknown,
            Some("never-read"),
            Some("never-read"),
        ),
    ] {
        let mut builder = HistoryBuilder::new(1);
        builder.add(0, 0, ok(1, 3));
        builder.read(0, Main, span, values);
        let history = builder.build();

        let verdict = check_pooled(&history, &RULES, &Audiences::default());
        assert_verdict(&verdict, validity, pooled.as_slice());
        let verdict = check_fresh(&history, &RULES, &Audiences::default());
        assert_verdict(&verdict, validity, fresh.as_slice());
    }
}
