use std::collections::BTreeSet;

use rand::{RngExt as _, SeedableRng as _};
use rand_xoshiro::Xoshiro256PlusPlus;
use swelkie_testing::test_size;

use super::*;
use crate::testing::{HistoryBuilder, Span, assert_verdict, fail, info, ok, pending};

const ITEMS: usize = 3;

fn enqueue(builder: &mut HistoryBuilder, span: Span, item: ValueId) {
    builder.operation(0, ENQUEUE, Value::Interned(item), span, Value::Nothing);
}

fn dequeue(builder: &mut HistoryBuilder, node: usize, span: Span, item: Option<ValueId>) {
    let output = item.map_or(Value::Nothing, Value::Interned);
    builder.operation(node, DEQUEUE, Value::Nothing, span, output);
}

/// Returns `true` if a queue with the items in `held` can execute the `remaining` operations and be
/// empty afterward. Tries every order that respects real time, and every effect of each operation.
fn can_execute(remaining: &[&Operation], held: [bool; ITEMS], duplicates: Duplicates) -> bool {
    let required = remaining
        .iter()
        .filter(|operation| operation.outcome == Outcome::Ok);
    let first_completion = required.map(|operation| operation.end_time()).min();
    if first_completion.is_none() && held == [false; ITEMS] {
        return true;
    }

    for (position, operation) in remaining.iter().enumerate() {
        if first_completion.is_some_and(|completed| completed < operation.invoked) {
            continue;
        }
        let mut rest = remaining.to_vec();
        rest.remove(position);
        if effects(operation, held, duplicates)
            .into_iter()
            .any(|next| can_execute(&rest, next, duplicates))
        {
            return true;
        }
    }
    false
}

/// Returns the states in which `operation` can leave a queue by taking effect.
fn effects(
    operation: &Operation,
    held: [bool; ITEMS],
    duplicates: Duplicates,
) -> Vec<[bool; ITEMS]> {
    let with = |item: usize, is_held| {
        let mut next = held;
        next[item] = is_held;
        next
    };
    match (operation.outcome, &operation.input, &operation.output) {
        (Outcome::Fail, ..) => Vec::new(),
        (_, &Value::Interned(item), _) => vec![with(item as usize, true)],
        (_, _, &Value::Interned(item)) if !held[item as usize] => Vec::new(),
        (_, _, &Value::Interned(item)) => match duplicates {
            Duplicates::Forbid => vec![with(item as usize, false)],
            Duplicates::Allow => vec![with(item as usize, false), held],
        },
        // Any dequeue may overlook the items.
        (Outcome::Ok, ..) => vec![held],
        _ => (0..ITEMS)
            .filter(|&item| held[item])
            .map(|item| with(item, false))
            .collect(),
    }
}

fn random_span(rng: &mut Xoshiro256PlusPlus, earliest: u64) -> Span {
    let invoked = earliest + rng.random_range(0..8);
    let completed = invoked + rng.random_range(1..4);
    match rng.random_range(0..8) {
        0 => fail(invoked, completed),
        1 => info(invoked, completed),
        2 => pending(invoked),
        _ => ok(invoked, completed),
    }
}

#[test]
fn agrees_with_a_search_of_all_executions() {
    let mut rng = Xoshiro256PlusPlus::seed_from_u64(1);
    let mut results = BTreeSet::new();
    for _ in 0..test_size(2000, 20_000) {
        let mut builder = HistoryBuilder::new(1);
        for item in 0..rng.random_range(1..=ITEMS as ValueId) {
            enqueue(&mut builder, random_span(&mut rng, 0), item);
        }
        for _ in 0..rng.random_range(0..=4) {
            let item = rng.random_range(0..ITEMS as ValueId);
            let result = rng.random_bool(0.9).then_some(item);
            dequeue(&mut builder, 0, random_span(&mut rng, 2), result);
        }
        dequeue(&mut builder, 0, ok(20, 21), None);
        let history = builder.build();

        let operations: Vec<&Operation> = history.operations.iter().collect();
        for duplicates in [Duplicates::Allow, Duplicates::Forbid] {
            let verdict = check(&history, duplicates);
            assert_eq!(
                verdict.validity != Validity::Invalid,
                can_execute(&operations, [false; ITEMS], duplicates),
                "{duplicates:?} {operations:#?}"
            );
            let first = verdict.anomalies.first();
            results.insert(
                first
                    .map_or("valid", |anomaly| anomaly.kind.as_str())
                    .to_owned(),
            );
        }
    }

    let expected = [
        "duplicate",
        "failed-but-visible",
        "lost",
        "no-operations",
        "unexpected",
        "valid",
    ];
    assert_eq!(Vec::from_iter(results), expected);
}

#[test]
fn items_are_lost_only_if_every_node_ends_up_empty() {
    for (dequeues, expected) in [
        (vec![(ok(6, 7), None)], "lost"),
        (vec![(fail(6, 7), None), (ok(8, 9), None)], "lost"),
        (vec![], "incomplete-drain"),
        (vec![(ok(3, 7), None)], "incomplete-drain"),
        (
            vec![(ok(6, 7), None), (ok(8, 9), Some(0))],
            "incomplete-drain",
        ),
        (
            vec![(ok(6, 7), None), (fail(8, 9), None)],
            "incomplete-drain",
        ),
    ] {
        let mut builder = HistoryBuilder::new(2);
        enqueue(&mut builder, ok(0, 1), 0);
        enqueue(&mut builder, ok(2, 5), 1);
        dequeue(&mut builder, 0, ok(6, 7), None);
        for &(span, item) in &dequeues {
            dequeue(&mut builder, 1, span, item);
        }

        let verdict = check(&builder.build(), Duplicates::Allow);
        assert_eq!(verdict.anomalies[0].kind, expected, "{dequeues:?}");
    }
}

#[test]
fn loss_names_all_candidates() {
    let mut builder = HistoryBuilder::new(1);
    enqueue(&mut builder, ok(0, 1), 4);
    enqueue(&mut builder, ok(2, 3), 7);
    dequeue(&mut builder, 0, info(4, 5), None);
    dequeue(&mut builder, 0, ok(6, 7), None);

    let verdict = check(&builder.build(), Duplicates::Allow);
    assert_eq!(verdict.anomalies.len(), 1);
    assert_eq!(
        verdict.anomalies[0].text,
        "item 4 was acknowledged by n0 at 0.001 s (c0, operation 0), but no dequeue returned it by \
         the end of the drain. It is one of 2 missing items (4 and 7), of which 1 indeterminate \
         dequeue can have removed only 1"
    );
}

#[test]
fn missing_item_is_unknown_if_another_operation_leaves_doubt() {
    use Value::{Int, Interned, Nothing};

    for (f, input, span, output, phase, kind) in [
        (
            ENQUEUE,
            Nothing,
            ok(2, 3),
            Nothing,
            Phase::Main,
            "unreadable",
        ),
        (
            DEQUEUE,
            Nothing,
            ok(2, 3),
            Int(0),
            Phase::Main,
            "unreadable",
        ),
        (
            ENQUEUE,
            Interned(0),
            ok(2, 3),
            Nothing,
            Phase::Main,
            "ambiguous-write",
        ),
        (
            DEQUEUE,
            Nothing,
            info(2, 3),
            Nothing,
            Phase::Main,
            "no-operations",
        ),
        (
            DEQUEUE,
            Nothing,
            info(2, 3),
            Nothing,
            Phase::Final,
            "incomplete-drain",
        ),
        (
            DRAIN,
            Nothing,
            info(2, 3),
            Nothing,
            Phase::Final,
            "incomplete-drain",
        ),
    ] {
        let mut builder = HistoryBuilder::new(1);
        enqueue(&mut builder, ok(0, 1), 0);
        builder.operation(0, f, input, span, output);
        builder.operations[1].0.phase = phase;
        dequeue(&mut builder, 0, ok(4, 5), None);

        let verdict = check(&builder.build(), Duplicates::Allow);
        assert_verdict(&verdict, Validity::Unknown, &[kind]);
    }
}

#[test]
fn drain_needs_a_checked_node() {
    let mut builder = HistoryBuilder::new(1);
    enqueue(&mut builder, ok(0, 1), 0);
    builder.nodes[0].checked = false;
    let verdict = check(&builder.build(), Duplicates::Allow);
    assert_verdict(&verdict, Validity::Unknown, &["incomplete-drain"]);
}
