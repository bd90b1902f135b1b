use std::collections::BTreeSet;

use itertools::iproduct;
use rand::{RngExt as _, SeedableRng as _};
use rand_xoshiro::Xoshiro256PlusPlus;
use serde_json::json;
use swelkie_testing::test_size;

use super::*;
use crate::testing::{HistoryBuilder, Span, assert_verdict, fail, info, ok, pending};

const INITIAL: &str = r#"{"0":2,"1":1,"2":0}"#;

fn read(builder: &mut HistoryBuilder, span: Span, balances: &str) {
    builder.operation(0, READ, Value::Nothing, span, Value::Json(balances.into()));
}

fn transfer(builder: &mut HistoryBuilder, span: Span, from: u8, to: u8) {
    let input = json!({"amount": 1, "from": from, "to": to}).to_string();
    builder.operation(0, TRANSFER, Value::Json(input.into()), span, Value::Nothing);
}

fn final_read(builder: &mut HistoryBuilder, node: usize, span: Span, balances: &str) {
    builder.operation(
        node,
        READ,
        Value::Nothing,
        span,
        Value::Json(balances.into()),
    );
    builder.operations.last_mut().unwrap().0.phase = Phase::Final;
}

fn rules(final_reads: FinalReads) -> Rules {
    Rules {
        initial: Initial::Balances(Balances::parse(INITIAL).unwrap()),
        negative_balances: NegativeBalances::Forbid,
        final_reads,
    }
}

fn verdict(builder: &HistoryBuilder) -> Verdict {
    check(&builder.build(), &rules(FinalReads::Absent))
}

#[test]
fn overdrawn_account_is_named_with_its_balance() {
    let mut builder = HistoryBuilder::new(1);
    read(&mut builder, ok(0, 1), r#"{"0":5,"1":-2,"2":0}"#);
    let mut anomalies = verdict(&builder).anomalies;
    anomalies.retain(|each| each.kind == AnomalyKind::NegativeBalance);
    let text = &anomalies[0].text;
    assert!(text.ends_with("account 1 is overdrawn, at -2"), "{text}");
}

/// Returns every state that a serial bank can reach from [`INITIAL`]. It computes no total.
fn reachable_states() -> BTreeSet<[i64; 3]> {
    let mut states = BTreeSet::new();
    let mut unvisited = vec![[2, 1, 0]];
    while let Some(state) = unvisited.pop() {
        if !states.insert(state) {
            continue;
        }
        for (from, to) in iproduct!(0..3, 0..3) {
            for amount in 1..=state[from] {
                let mut next = state;
                next[from] -= amount;
                next[to] += amount;
                unvisited.push(next);
            }
        }
    }
    states
}

#[test]
fn accepts_exactly_the_states_of_a_serial_bank() {
    let reachable = reachable_states();

    // Each of four accounts, of which the last does not exist, is omitted, null or a number.
    let mut entries = vec![None, Some(None)];
    entries.extend((-1..=4).map(|balance| Some(Some(balance))));
    for entries in std::iter::repeat_n(entries, 4).multi_cartesian_product() {
        let shows = |state: &[i64; 3]| {
            entries[3].is_none()
                && (0..3).all(|account| entries[account].unwrap_or(Some(0)) == Some(state[account]))
        };
        let expected = if reachable.iter().any(shows) {
            Validity::Valid
        } else {
            Validity::Invalid
        };

        let balances: BTreeMap<usize, Option<i64>> = (0..4)
            .filter_map(|account| Some((account, entries[account]?)))
            .collect();
        let mut builder = HistoryBuilder::new(1);
        read(&mut builder, ok(0, 1), INITIAL);
        read(&mut builder, ok(2, 3), &json!(balances).to_string());
        read(&mut builder, ok(4, 5), INITIAL);
        transfer(&mut builder, info(0, 1), 0, 1);
        transfer(&mut builder, info(0, 1), 1, 2);
        assert_eq!(verdict(&builder).validity, expected, "{balances:?}");
    }
}

#[test]
fn account_cannot_change_before_its_first_transfer_is_invoked() {
    let only_total = Rules {
        initial: Initial::Total(3),
        ..rules(FinalReads::Absent)
    };
    for (invoked, kinds) in [(3, ""), (5, "unexpected")] {
        let mut builder = HistoryBuilder::new(1);
        read(&mut builder, ok(2, 4), r#"{"0":1,"1":2}"#);
        transfer(&mut builder, ok(invoked, 6), 0, 1);
        let mut found = verdict(&builder)
            .anomalies
            .into_iter()
            .map(|each| each.kind);
        assert_eq!(found.join(" "), kinds);

        // Without the initial balances, an earlier read has to show them.
        read(&mut builder, ok(0, 1), INITIAL);
        let found = check(&builder.build(), &only_total).anomalies;
        assert_eq!(found.iter().map(|each| &each.kind).join(" "), kinds);
    }
}

#[test]
fn total_does_not_wrap_around() {
    let mut builder = HistoryBuilder::new(1);
    let balances = json!({"0": i64::MAX, "1": i64::MAX, "2": 5});
    read(&mut builder, ok(0, 1), &balances.to_string());
    assert_eq!(verdict(&builder).anomalies[0].kind, "wrong-total");
}

#[test]
fn wrong_total_lists_the_transfers_since_the_previous_read() {
    let mut builder = HistoryBuilder::new(1);
    transfer(&mut builder, ok(0, 1), 1, 0);
    read(&mut builder, ok(2, 3), r#"{"0":3}"#);
    transfer(&mut builder, ok(4, 7), 0, 1);
    transfer(&mut builder, info(5, 20), 0, 2);
    transfer(&mut builder, fail(6, 7), 2, 1);
    read(&mut builder, ok(8, 9), r#"{"0":2,"1":1,"2":1}"#);
    transfer(&mut builder, ok(10, 11), 1, 2);
    read(&mut builder, ok(12, 13), r#"{"0":2,"2":2}"#);

    let anomaly = &verdict(&builder).anomalies[0];
    assert_eq!(anomaly.operations, [1, 2, 3, 5]);
    assert_eq!(
        anomaly.text,
        r#"a read of n0 at 0.009 s (c5, operation 5) returned {"0":2,"1":1,"2":1}, whose total is 4 instead of 3
previous read: {"0":3} from n0 at 0.003 s (c1, operation 1)
recent transfers: 1 from 0 to 1 (operation 2) and 1 from 0 to 2 (operation 3, indeterminate)
later reads with the right total: 0 of 1"#
    );
}

#[test]
fn wrong_total_lists_an_overwritten_transfer() {
    let mut builder = HistoryBuilder::new(1);
    transfer(&mut builder, ok(0, 2), 0, 1);
    transfer(&mut builder, ok(1, 5), 0, 2);
    read(&mut builder, ok(3, 4), r#"{"0":1,"1":2}"#);
    read(&mut builder, ok(6, 7), r#"{"0":1,"1":2,"2":1}"#);
    assert_eq!(verdict(&builder).anomalies[0].operations, [0, 1, 2, 3]);
}

#[test]
fn transfers_must_be_visible_and_should_overlap() {
    for (span, last_read, validity, warnings) in [
        (ok(1, 4), INITIAL, Validity::Unknown, 0),
        (ok(1, 4), r#"{"0":3}"#, Validity::Valid, 0),
        (ok(3, 6), r#"{"0":3}"#, Validity::Valid, 0),
        (ok(3, 4), r#"{"0":3}"#, Validity::Valid, 1),
    ] {
        let mut builder = HistoryBuilder::new(1);
        read(&mut builder, ok(0, 2), INITIAL);
        transfer(&mut builder, span, 1, 0);
        read(&mut builder, ok(5, 7), last_read);

        let verdict = verdict(&builder);
        assert_eq!(verdict.validity, validity, "{span:?}");
        assert_eq!(verdict.warnings.len(), warnings, "{span:?}");
    }
}

#[test]
fn final_balances_are_those_of_some_subset_of_the_indeterminate_transfers() {
    let rules = Rules {
        negative_balances: NegativeBalances::Allow,
        ..rules(FinalReads::UntilAgreement)
    };
    let mut rng = Xoshiro256PlusPlus::seed_from_u64(1);
    let mut results = BTreeSet::new();
    for _ in 0..test_size(1000, 20_000) {
        let mut builder = HistoryBuilder::new(1);
        let mut possible = BTreeSet::from([[2, 1, 0]]);
        for _ in 0..rng.random_range(0..8) {
            let (from, to) = (rng.random_range(0..3), rng.random_range(0..3));
            let amount = rng.random_range(-1..4);
            let span = [ok(0, 1), fail(0, 1), info(0, 1), pending(0)][rng.random_range(0..4)];
            let input = json!({"amount": amount, "from": from, "to": to}).to_string();
            builder.operation(0, TRANSFER, Value::Json(input.into()), span, Value::Nothing);

            let applied = possible.clone().into_iter().map(|mut state| {
                state[from] -= amount;
                state[to] += amount;
                state
            });
            match span.outcome {
                Outcome::Ok => possible = applied.collect(),
                Outcome::Info | Outcome::Pending => possible.extend(applied),
                Outcome::Fail => {}
            }
        }

        let (first, second) = (rng.random_range(-1..5), rng.random_range(-2..4));
        let state = [first, second, 3 - first - second];
        let balances = json!({"0": state[0], "1": state[1], "2": state[2]}).to_string();
        final_read(&mut builder, 0, ok(10, 11), &balances);

        let verdict = check(&builder.build(), &rules);
        let is_accepted = verdict.validity != Validity::Invalid;
        assert_eq!(is_accepted, possible.contains(&state), "{builder:#?}");
        results.insert(is_accepted);
    }
    assert_eq!(results.len(), 2);
}

#[test]
fn bounds_apply_if_there_are_too_many_subsets() {
    let rules = Rules {
        negative_balances: NegativeBalances::Allow,
        ..rules(FinalReads::UntilAgreement)
    };
    let mut builder = HistoryBuilder::new(1);
    for (amount, (from, to)) in iproduct!(100..200, [(0, 1), (1, 2), (2, 0)]) {
        let input = json!({"amount": amount, "from": from, "to": to}).to_string();
        let input = Value::Json(input.into());
        builder.operation(0, TRANSFER, input, pending(0), Value::Nothing);
    }
    for (moved, is_possible) in [(301, true), (15_000, false)] {
        let mut builder = builder.clone();
        let balances = json!({"0": 2 - moved, "1": 1 + moved}).to_string();
        final_read(&mut builder, 0, ok(10, 11), &balances);
        let verdict = check(&builder.build(), &rules);
        assert_eq!(verdict.validity == Validity::Valid, is_possible, "{moved}");
        let mut warnings = verdict.warnings.iter().map(|warning| warning.kind.as_str());
        assert_eq!(
            warnings.any(|kind| kind == "indeterminate-transfers"),
            is_possible
        );
    }
}

#[test]
fn final_reads_must_agree_and_one_must_succeed() {
    let moved = r#"{"0":3}"#;
    for (reads, kinds, warnings) in [
        ([Some(moved), Some(r#"{"0":3,"1":0}"#)], "", ""),
        ([Some(moved), Some(INITIAL)], "wrong-balances", ""),
        ([None, Some(moved)], "", "unread-nodes"),
        ([None, None], "no-final-read", ""),
    ] {
        let mut builder = HistoryBuilder::new(2);
        transfer(&mut builder, info(0, 1), 1, 0);
        for (node, balances) in reads.into_iter().enumerate() {
            let span = if balances.is_some() { ok } else { fail };
            final_read(&mut builder, node, span(10, 11), balances.unwrap_or(""));
        }

        let verdict = check(&builder.build(), &rules(FinalReads::UntilAgreement));
        let mut found = verdict.anomalies.iter().map(|anomaly| &anomaly.kind);
        assert_eq!(found.join(" "), kinds, "{reads:?}");
        let mut found = verdict.warnings.iter().map(|warning| warning.kind.as_str());
        assert_eq!(found.join(" "), warnings, "{reads:?}");

        let verdict = check(&builder.build(), &rules(FinalReads::Once));
        assert_ne!(verdict.validity, Validity::Invalid, "{reads:?}");
    }
}

#[test]
fn unreadable_transfer_may_explain_any_balances() {
    let mut builder = HistoryBuilder::new(1);
    builder.operation(0, TRANSFER, Value::Nothing, ok(0, 1), Value::Nothing);
    read(&mut builder, ok(2, 3), r#"{"0":3}"#);
    assert_verdict(&verdict(&builder), Validity::Unknown, &["unreadable"]);
}

#[test]
fn unreadable_balances_are_unknown() {
    let mut builder = HistoryBuilder::new(1);
    read(&mut builder, ok(0, 1), "[2,1,0]");
    assert_verdict(&verdict(&builder), Validity::Unknown, &["unreadable"]);
}

#[test]
fn missing_final_read_is_unknown() {
    let mut builder = HistoryBuilder::new(1);
    read(&mut builder, ok(0, 1), INITIAL);
    let verdict = check(&builder.build(), &rules(FinalReads::Once));
    assert_verdict(&verdict, Validity::Unknown, &["no-final-read"]);
}
