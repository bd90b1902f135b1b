//! Tests the `set-full` analysis on fixed histories and against a port of Jepsen's fold.

use proptest::prelude::*;

use super::*;
use crate::history::Phase;
use crate::testing::{HistoryBuilder, Span, fail, info, ms, ok};

const RULES: Rules = Rules::G_SET;

fn analyze_history(builder: &HistoryBuilder) -> SetFull {
    set_full(&builder.build(), &RULES)
}

/// Returns the stable latencies in ascending order.
fn stable_nanos(summary: &SetFull) -> Vec<Nanos> {
    let mut latencies: Vec<Nanos> = summary
        .stable_latencies
        .iter()
        .map(|each| each.nanos)
        .collect();
    latencies.sort_unstable();
    latencies
}

#[test]
fn stable_latency_ends_at_last_absent_read() {
    let mut builder = HistoryBuilder::new(2);
    builder.add(0, 0, ok(0, 5));
    builder.read(1, Phase::Main, ok(20, 21), &[]);
    builder.read(0, Phase::Main, ok(30, 31), &[0]);
    // The reads of the recovery count too.
    builder.read(1, Phase::Recovery, ok(40, 41), &[]);
    builder.read(1, Phase::Final, ok(50, 51), &[0]);
    let summary = analyze_history(&builder);
    assert_eq!(
        (
            summary.stable_count,
            summary.stale_count,
            stable_nanos(&summary)
        ),
        (1, 1, vec![ms(35)])
    );
    assert_eq!(summary.validity(), Validity::Valid);
}

#[test]
fn early_read_makes_a_value_known() {
    let mut builder = HistoryBuilder::new(1);
    builder.add(0, 0, ok(0, 25));
    builder.read(0, Phase::Main, ok(1, 2), &[0]);
    builder.read(0, Phase::Main, ok(10, 11), &[]);
    builder.read(0, Phase::Final, ok(30, 31), &[0]);
    let summary = analyze_history(&builder);
    assert_eq!(stable_nanos(&summary), [ms(8)]);

    let mut verdict = Verdict::valid();
    summary.write_metrics("g-set", &mut verdict);
    let stale = verdict.stale_reads["g-set.stable-latency.max"];
    assert_eq!((stale.read, stale.was_acknowledged), (2, false));
}

#[test]
fn lost_requires_a_read_after_known() {
    let mut builder = HistoryBuilder::new(1);
    builder.add(0, 0, ok(0, 5));
    builder.read(0, Phase::Main, ok(4, 9), &[]);
    assert_eq!(
        (
            analyze_history(&builder).never_read_count,
            analyze_history(&builder).validity()
        ),
        (1, Validity::Unknown)
    );
    builder.read(0, Phase::Main, ok(6, 9), &[]);
    let summary = analyze_history(&builder);
    assert_eq!(
        (
            summary.lost_count,
            summary.lost_latencies[0].nanos,
            summary.validity()
        ),
        (1, 0, Validity::Invalid)
    );
    builder.add(0, 1, fail(10, 11));
    builder.add(0, 2, info(10, 11));
    let summary = analyze_history(&builder);
    assert_eq!(
        (
            summary.attempt_count,
            summary.acknowledged_count,
            summary.never_read_count
        ),
        (3, 1, 2)
    );
}

#[test]
fn quantiles_use_maelstrom_indexing() {
    let mut builder = HistoryBuilder::new(1);
    for (value, known) in [(0, 10), (1, 20)] {
        builder.add(0, value, ok(0, known));
    }
    builder.read(0, Phase::Main, ok(50, 51), &[]);
    builder.read(0, Phase::Final, ok(60, 61), &[0, 1]);
    let mut verdict = Verdict::valid();
    analyze_history(&builder).write_metrics("g-set", &mut verdict);
    let latency = |name: &str| verdict.metrics.get(&format!("g-set.stable-latency.{name}"));
    assert_eq!(latency("min"), Some(Metric::Duration(ms(30))));
    assert_eq!(
        latency("p50"),
        Some(Metric::Duration(ms(40))),
        "the median of two samples should be the one at index 1"
    );
    assert_eq!(latency("max"), Some(Metric::Duration(ms(40))));

    let value = |name: &str| verdict.stale_reads[&format!("g-set.stable-latency.{name}")].value;
    assert_ne!(value("min"), value("max"));
}

/// A direct port of Jepsen's fold, which updates every value at every read.
fn naive(builder: &HistoryBuilder) -> (usize, usize, usize, Vec<Nanos>) {
    #[derive(Clone, Copy)]
    enum Event {
        Complete(usize),
        Invoke(usize),
    }
    #[derive(Default)]
    struct State {
        known: Option<(usize, Nanos)>,
        present: Option<usize>,
        absent: Option<usize>,
    }
    let history = builder.build();
    let lists = builder.lists();
    let mut events: Vec<(Nanos, u8, usize, Event)> = Vec::new();
    for (index, operation) in history.operations.iter().enumerate() {
        events.push((operation.invoked, 1, index, Event::Invoke(index)));
    }
    for (order, &index) in history.completions.iter().enumerate() {
        let time = history.operations[index].completed.unwrap();
        events.push((time, 0, order, Event::Complete(index)));
    }
    events.sort_by_key(|&(time, kind, order, _)| (time, kind, order));
    // The position of each operation's invocation among all events.
    let mut invoked = vec![0; history.operations.len()];
    let mut states: std::collections::BTreeMap<ValueId, State> = std::collections::BTreeMap::new();
    for (position, &(time, _, _, event)) in events.iter().enumerate() {
        match event {
            Event::Invoke(index) => {
                invoked[index] = position;
                if let Value::Interned(value) = history.operations[index].input {
                    states.entry(value).or_default();
                }
            }
            Event::Complete(index) => {
                let operation = &history.operations[index];
                if operation.outcome != Outcome::Ok {
                    continue;
                }
                if let Value::Interned(value) = operation.input {
                    states
                        .get_mut(&value)
                        .unwrap()
                        .known
                        .get_or_insert((position, time));
                } else {
                    let list = lists[index].as_ref().unwrap();
                    for (value, state) in &mut states {
                        let field = if list.contains(value) {
                            state.known.get_or_insert((position, time));
                            &mut state.present
                        } else {
                            &mut state.absent
                        };
                        if field.is_none_or(|other| invoked[other] < invoked[index]) {
                            *field = Some(index);
                        }
                    }
                }
            }
        }
    }
    let mut stable = 0;
    let mut lost = 0;
    let mut never = 0;
    let mut latencies = Vec::new();
    for state in states.values() {
        let present = state.present.map(|index| invoked[index]);
        let absent = state.absent.map(|index| invoked[index]);
        let known = state.known;
        if present.is_some() && absent < present {
            stable += 1;
            let missed = state
                .absent
                .map_or(0, |index| history.operations[index].invoked);
            latencies.push(missed.saturating_sub(known.unwrap().1));
        } else if known.is_some()
            && absent.is_some()
            && present < absent
            && known.map(|known| known.0) < absent
        {
            lost += 1;
        } else {
            never += 1;
        }
    }
    latencies.sort_unstable();
    (stable, lost, never, latencies)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(1500))]

    // Adds are invoked at odd times and all other events occur at even times, so that no read
    // completes at the instant an add is invoked.
    #[test]
    fn matches_jepsen_fold(
        adds in proptest::collection::vec((0..20_u64, 1..9_u64, 0..4), 0..5),
        reads in proptest::collection::vec(
            (0..3_usize, 0..20_u64, 1..9_u64, 0..7, proptest::collection::vec(0..5_u32, 0..5)), 0..10),
    ) {
        let mut builder = HistoryBuilder::new(3);
        for (value, &(time, duration, outcome)) in (0..).zip(&adds) {
            let end = 2 * (time + duration);
            let time = 2 * time + 1;
            builder.add(0, value, match outcome { 0 => info(time, end), 1 => fail(time, end), _ => ok(time, end) });
        }
        for (node, time, duration, phase, list) in &reads {
            let phase = match phase { 0 => Phase::Recovery, 1 => Phase::Final, _ => Phase::Main };
            let span: Span = ok(2 * time, 2 * (time + duration));
            builder.read(*node, phase, span, list);
        }
        let summary = analyze_history(&builder);
        prop_assert_eq!(
            (summary.stable_count, summary.lost_count, summary.never_read_count, stable_nanos(&summary)),
            naive(&builder)
        );
    }
}
