//! Property tests that compare the set checker with a naive implementation on full read results.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use swelkie_testing::test_size;

use super::*;
use crate::history::{Operation, Outcome, Phase};
use crate::testing::{HistoryBuilder, Span, fail, info, ok, pending};
use crate::{MAX_EXAMPLES, Metric, Validity, Value};

const RULES: Rules = Rules::G_SET;

/// An upper bound on the generated values.
const VALUES: ValueId = 8;

/// The audience of each restricted value.
type AudienceMap = BTreeMap<ValueId, BTreeSet<usize>>;

/// A successful read, with its full result.
struct FullRead<'a> {
    operation: &'a Operation,
    list: &'a [ValueId],
}

/// The naive checker.
struct Oracle<'a> {
    history: &'a History,
    reads: Vec<FullRead<'a>>,
    restricted: &'a AudienceMap,
}

impl Oracle<'_> {
    fn adds(&self, value: ValueId) -> impl Iterator<Item = &Operation> {
        self.history
            .operations
            .iter()
            .filter(move |add| add.input == Value::Interned(value))
    }

    fn acknowledged(&self, value: ValueId) -> bool {
        self.adds(value).any(|add| add.outcome == Outcome::Ok)
    }

    fn sent(&self, value: ValueId) -> bool {
        self.adds(value).any(|add| add.outcome != Outcome::Fail)
    }

    fn only_failed(&self, value: ValueId) -> bool {
        self.adds(value).next().is_some() && !self.sent(value)
    }

    fn reads_with(&self, value: ValueId) -> impl Iterator<Item = &Operation> {
        self.reads
            .iter()
            .filter(move |read| read.list.contains(&value))
            .map(|read| read.operation)
    }

    fn was_read(&self, value: ValueId) -> bool {
        self.reads_with(value).next().is_some()
    }

    fn required(&self, value: ValueId) -> bool {
        self.sent(value) && (self.acknowledged(value) || self.was_read(value))
    }

    fn in_audience(&self, value: ValueId, node: usize) -> bool {
        self.restricted
            .get(&value)
            .is_none_or(|nodes| nodes.contains(&node))
    }

    /// Returns the final reads of the checked nodes.
    fn finals(&self) -> impl Iterator<Item = &FullRead<'_>> {
        self.reads.iter().filter(|read| {
            read.operation.phase == Phase::Final && self.history.nodes[read.operation.node].checked
        })
    }

    /// Returns, for each final read in the audience of `value`, whether it contains the value.
    fn presence(&self, value: ValueId) -> Vec<bool> {
        self.finals()
            .filter(|read| self.in_audience(value, read.operation.node))
            .map(|read| read.list.contains(&value))
            .collect()
    }

    /// Returns the number of checked nodes without a final read.
    fn unread_nodes(&self) -> usize {
        (0..self.history.nodes.len())
            .filter(|&node| self.history.nodes[node].checked)
            .filter(|&node| self.finals().all(|read| read.operation.node != node))
            .count()
    }

    fn read_before_sent(&self, value: ValueId) -> bool {
        self.reads_with(value).any(|read| {
            self.adds(value)
                .all(|add| add.outcome == Outcome::Fail || read.completed.unwrap() < add.invoked)
        })
    }

    fn vanished(&self, value: ValueId, node: usize) -> bool {
        self.reads_with(value)
            .filter(|earlier| earlier.node == node)
            .any(|earlier| {
                self.reads.iter().any(|later| {
                    later.operation.node == node
                        && later.operation.incarnation == earlier.incarnation
                        && earlier.completed.unwrap() < later.operation.invoked
                        && !later.list.contains(&value)
                })
            })
    }

    fn duplicated(&self, value: ValueId, node: usize) -> bool {
        self.reads.iter().any(|read| {
            read.operation.node == node
                && read.list.iter().filter(|&&listed| listed == value).count() > 1
        })
    }

    /// Returns the kind of each anomaly of `value`.
    ///
    /// As in the metrics, `vanished`, `leaked` and `duplicate` count once for each affected node.
    fn anomalies(&self, value: ValueId) -> Vec<&'static str> {
        let presence = self.presence(value);
        let missing = self.required(value) && presence.contains(&false);
        let is_unacked_but_present = !self.acknowledged(value) && presence.contains(&true);
        let mut conditions = vec![
            ("lost", missing && !is_unacked_but_present),
            ("partial", missing && is_unacked_but_present),
            (
                "unexpected",
                self.read_before_sent(value) && !self.only_failed(value),
            ),
            (
                "failed-but-visible",
                self.only_failed(value) && self.was_read(value),
            ),
        ];

        for node in 0..self.history.nodes.len() {
            let was_read = self.reads_with(value).any(|read| read.node == node);
            conditions.extend([
                ("vanished", self.vanished(value, node)),
                ("leaked", was_read && !self.in_audience(value, node)),
                ("duplicate", self.duplicated(value, node)),
            ]);
        }
        conditions
            .into_iter()
            .filter_map(|(kind, holds)| holds.then_some(kind))
            .collect()
    }

    /// Counts the anomalies of each kind for which the checker reports a count. `leaked` is included
    /// only if some value has a restricted audience.
    fn counts(&self) -> BTreeMap<&'static str, usize> {
        let kinds = [
            "lost",
            "partial",
            "vanished",
            "unexpected",
            "failed-but-visible",
            "duplicate",
        ];
        let mut counts = BTreeMap::from(kinds.map(|kind| (kind, 0)));
        if !self.restricted.is_empty() {
            counts.insert("leaked", 0);
        }

        for kind in (0..VALUES).flat_map(|value| self.anomalies(value)) {
            *counts.get_mut(kind).expect("unknown anomaly kind") += 1;
        }
        counts
    }

    /// Returns `true` if each value is in all final reads of its audience, or is in none and is not
    /// required.
    fn converged(&self) -> bool {
        self.unread_nodes() == 0
            && (0..VALUES).all(|value| {
                let presence = self.presence(value);
                !presence.contains(&false) || (!self.required(value) && !presence.contains(&true))
            })
    }
}

#[derive(Clone, Debug)]
enum Step {
    Add(usize, ValueId, Span),
    Read(usize, Phase, Span, Vec<ValueId>),
    Restart(usize),
}

fn span() -> impl Strategy<Value = Span> {
    (0..24_u64, 0..8_u64, 0..8).prop_map(|(start, duration, outcome)| match outcome {
        0 => fail(start, start + duration),
        1 => info(start, start + duration),
        2 => pending(start),
        _ => ok(start, start + duration),
    })
}

fn list() -> impl Strategy<Value = Vec<ValueId>> {
    // Favor prefixes of the values, so that many histories are valid.
    let some = proptest::collection::vec(0..6_u32, 0..7);
    let prefix = (0..6_u32).prop_map(|top| (0..top).collect());
    prop_oneof![2 => prefix, 1 => some]
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let phase =
        prop_oneof![3 => Just(Phase::Main), 1 => Just(Phase::Recovery), 3 => Just(Phase::Final)];
    let step = prop_oneof![
        4 => (0..3_usize, 0..6_u32, span()).prop_map(|(node, value, span)| Step::Add(node, value, span)),
        6 => (0..3_usize, phase, span(), list()).prop_map(|(node, phase, span, list)| Step::Read(node, phase, span, list)),
        1 => (0..3_usize).prop_map(Step::Restart),
    ];
    proptest::collection::vec(step, 0..16)
}

/// Builds a history. Each restart shifts the node's later steps by 40 ms, past all earlier ones.
fn build_history(steps: &[Step], checked: &[bool]) -> HistoryBuilder {
    let mut builder = HistoryBuilder::new(checked.len());
    for (record, &checked) in builder.nodes.iter_mut().zip(checked) {
        record.checked = checked;
    }

    for step in steps {
        match *step {
            Step::Restart(node) => builder.incarnations[node] += 1,
            Step::Add(node, value, span) => {
                builder.add(node, value, shifted(span, builder.incarnations[node]));
            }
            Step::Read(node, phase, span, ref list) => {
                builder.read(node, phase, shifted(span, builder.incarnations[node]), list);
            }
        }
    }
    builder
}

fn shifted(span: Span, incarnation: u32) -> Span {
    let shift = u64::from(incarnation) * 40;
    Span {
        invoked: span.invoked + shift,
        completed: span.completed.map(|time| time + shift),
        ..span
    }
}

/// Generates audiences. Often there are none, and some are empty.
fn audience_map() -> impl Strategy<Value = AudienceMap> {
    let nodes = proptest::collection::btree_set(0..4_usize, 0..4);
    let some = proptest::collection::btree_map(0..6_u32, nodes, 1..5);
    prop_oneof![1 => Just(AudienceMap::new()), 2 => some]
}

/// Generates many overlapping reads of a few values on one node, to stress the monotonicity check.
fn concurrent_reads() -> impl Strategy<Value = Vec<Step>> {
    let read = (span(), proptest::collection::vec(0..3_u32, 0..3))
        .prop_map(|(span, list)| Step::Read(0, Phase::Main, span, list));
    proptest::collection::vec(prop_oneof![9 => read, 1 => Just(Step::Restart(0))], 0..14)
}

/// Asserts that the checker and its convergence test agree with the oracle on a history.
fn assert_matches_oracle(
    builder: &HistoryBuilder,
    restricted: &AudienceMap,
) -> Result<(), TestCaseError> {
    let mut audiences = Audiences::default();
    for (&value, nodes) in restricted {
        audiences.restrict(value, nodes.iter().copied());
    }
    let history = builder.build();
    let lists = builder.lists();
    let reads = history
        .operations
        .iter()
        .zip(&lists)
        .filter_map(|(operation, list)| {
            Some(FullRead {
                operation,
                list: list.as_deref()?,
            })
        });
    let oracle = Oracle {
        history: &history,
        reads: reads.collect(),
        restricted,
    };

    let verdict = check_with_audiences(&history, &RULES, &audiences);
    if restricted.is_empty() {
        prop_assert_eq!(&verdict, &check(&history, &RULES));
        prop_assert!(verdict.metrics.get("g-set.anomalies.leaked").is_none());
    }
    assert_verdict(&verdict, &oracle)?;

    let converged = has_converged_with_audiences(&history, &RULES, &audiences);
    prop_assert_eq!(converged, oracle.converged());
    Ok(())
}

/// Asserts that the metrics, the listed anomalies and the validity are those that `oracle` expects.
fn assert_verdict(verdict: &Verdict, oracle: &Oracle) -> Result<(), TestCaseError> {
    let counts = oracle.counts();
    for (&kind, &count) in &counts {
        let metric = verdict.metrics.get(&format!("g-set.anomalies.{kind}"));
        prop_assert_eq!(
            metric,
            Some(Metric::Count(count as u64)),
            "{}: {:#?}",
            kind,
            verdict.anomalies
        );
        // One more entry stands for those that are not listed.
        prop_assert_eq!(
            listed(verdict, kind),
            count.min(MAX_EXAMPLES + 1),
            "{}",
            kind
        );
    }

    // Each checked node without a final read gets one of these two anomalies. A history without
    // any checked node gets a single `no-final-read`.
    let none_checked = oracle.history.nodes.iter().all(|node| !node.checked);
    let unresponsive = listed(verdict, "unresponsive");
    prop_assert_eq!(
        listed(verdict, "no-final-read") + unresponsive,
        oracle.unread_nodes() + usize::from(none_checked)
    );

    let validity = if unresponsive > 0 || counts.values().any(|&count| count > 0) {
        Validity::Invalid
    } else if verdict.anomalies.is_empty() {
        Validity::Valid
    } else {
        Validity::Unknown
    };
    prop_assert_eq!(verdict.validity, validity);
    Ok(())
}

fn listed(verdict: &Verdict, kind: &str) -> usize {
    verdict
        .anomalies
        .iter()
        .filter(|anomaly| anomaly.kind == kind)
        .count()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(test_size(200, 1500)))]

    #[test]
    fn matches_naive_checker(
        steps in steps(),
        checked in proptest::collection::vec(proptest::bool::weighted(0.85), 1..4),
        restricted in audience_map(),
    ) {
        let nodes = checked.len();
        let steps: Vec<Step> = steps.into_iter().map(|step| match step {
            Step::Add(node, value, span) => Step::Add(node % nodes, value, span),
            Step::Read(node, phase, span, list) => Step::Read(node % nodes, phase, span, list),
            Step::Restart(node) => Step::Restart(node % nodes),
        }).collect();
        let existing = |set: BTreeSet<usize>| set.into_iter().filter(|&node| node < nodes).collect();
        let restricted = restricted.into_iter().map(|(value, set)| (value, existing(set))).collect();
        assert_matches_oracle(&build_history(&steps, &checked), &restricted)?;
    }

    #[test]
    fn monotonicity_matches_naive_checker(steps in concurrent_reads()) {
        assert_matches_oracle(&build_history(&steps, &[true]), &AudienceMap::new())?;
    }
}
