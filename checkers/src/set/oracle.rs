//! Property tests that compare the set checker with a naive implementation on full read results.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;

use super::*;
use crate::Validity;
use crate::history::{Operation, Outcome, Phase};
use crate::testing::{HistoryBuilder, Span, fail, info, ok, pending, scaled};

const RULES: Rules = Rules::G_SET;

/// The adds and successful reads of a history.
struct Facts<'a> {
    adds: Vec<(&'a Operation, ValueId)>,
    reads: Vec<(&'a Operation, &'a [ValueId])>,
    /// The audience of each restricted value.
    restricted: &'a AudienceMap,
}

type AudienceMap = BTreeMap<ValueId, BTreeSet<usize>>;

impl Facts<'_> {
    fn outcomes(&self, value: ValueId) -> Vec<Outcome> {
        self.adds
            .iter()
            .filter(|(_, added)| *added == value)
            .map(|(add, _)| add.outcome)
            .collect()
    }

    fn acknowledged(&self, value: ValueId) -> bool {
        self.outcomes(value).contains(&Outcome::Ok)
    }

    fn only_failed(&self, value: ValueId) -> bool {
        let outcomes = self.outcomes(value);
        !outcomes.is_empty() && outcomes.iter().all(|&outcome| outcome == Outcome::Fail)
    }

    fn sent(&self, value: ValueId) -> bool {
        self.outcomes(value)
            .iter()
            .any(|&outcome| outcome != Outcome::Fail)
    }

    fn was_read(&self, value: ValueId) -> bool {
        self.reads.iter().any(|(_, list)| list.contains(&value))
    }

    fn known(&self, value: ValueId) -> bool {
        self.acknowledged(value) || self.was_read(value)
    }

    fn in_audience(&self, value: ValueId, node: usize) -> bool {
        self.restricted
            .get(&value)
            .is_none_or(|nodes| nodes.contains(&node))
    }

    fn finals<'a>(
        &'a self,
        builder: &'a HistoryBuilder,
    ) -> impl Iterator<Item = (usize, &'a [ValueId])> {
        let finals = self
            .reads
            .iter()
            .filter(|(read, _)| read.phase == Phase::Final);
        finals
            .filter(|(read, _)| builder.nodes[read.node].checked)
            .map(|(read, list)| (read.node, *list))
    }
}

/// Counts the anomalies of each kind, in the same units as the metrics.
fn expected(builder: &HistoryBuilder, facts: &Facts) -> BTreeMap<&'static str, usize> {
    let mut kinds: BTreeMap<&'static str, usize> = kinds(facts.restricted)
        .into_iter()
        .map(|kind| (kind, 0))
        .collect();
    let mut count_if = |kind: &'static str, violated: bool| {
        if violated {
            *kinds.get_mut(kind).expect("unknown anomaly kind") += 1;
        }
    };
    let finals: Vec<_> = facts.finals(builder).collect();
    for value in 0..8 {
        let mut audience_reads = finals
            .iter()
            .filter(|(node, _)| facts.in_audience(value, *node));
        let missing = audience_reads
            .clone()
            .any(|(_, list)| !list.contains(&value));
        let present = audience_reads.any(|(_, list)| list.contains(&value));
        let required = facts.sent(value) && facts.known(value) && missing;
        let partial = !facts.acknowledged(value) && present;
        count_if("lost", required && !partial);
        count_if("partial", required && partial);
        let early = facts.reads.iter().any(|(read, list)| {
            let mut sent = facts
                .adds
                .iter()
                .filter(|(add, added)| *added == value && add.outcome != Outcome::Fail);
            list.contains(&value) && sent.all(|(add, _)| read.completed.unwrap() < add.invoked)
        });
        count_if("unexpected", early && !facts.only_failed(value));
        count_if(
            "failed-but-visible",
            facts.only_failed(value) && facts.was_read(value),
        );
        for node in 0..builder.nodes.len() {
            let on_node = |read: &&(&Operation, &[ValueId])| read.0.node == node;
            let vanished = facts.reads.iter().filter(on_node).any(|(before, list)| {
                let later = |after: &&(&Operation, &[ValueId])| {
                    after.0.incarnation == before.incarnation
                        && before.completed.unwrap() < after.0.invoked
                };
                let mut after = facts.reads.iter().filter(on_node).filter(later);
                list.contains(&value) && after.any(|(_, list)| !list.contains(&value))
            });
            count_if("vanished", vanished);
            let was_read = facts
                .reads
                .iter()
                .filter(on_node)
                .any(|(_, list)| list.contains(&value));
            count_if("leaked", was_read && !facts.in_audience(value, node));
            let has_duplicate =
                |list: &&[ValueId]| list.iter().filter(|&&listed| listed == value).count() > 1;
            count_if(
                "duplicate",
                facts
                    .reads
                    .iter()
                    .filter(on_node)
                    .any(|(_, list)| has_duplicate(list)),
            );
        }
    }
    kinds
}

/// Returns the anomaly kinds for which the checker reports a count. `leaked` is included only if
/// some value has a restricted audience.
fn kinds(restricted: &AudienceMap) -> Vec<&'static str> {
    let mut kinds = vec![
        "lost",
        "partial",
        "vanished",
        "unexpected",
        "failed-but-visible",
        "duplicate",
    ];
    if !restricted.is_empty() {
        kinds.push("leaked");
    }
    kinds
}

/// Returns `true` if each value is in all final reads of its audience, or is in none and is not
/// required.
fn naive_converged(builder: &HistoryBuilder, facts: &Facts) -> bool {
    let mut checked = (0..builder.nodes.len()).filter(|&node| builder.nodes[node].checked);
    let answered = checked.all(|node| {
        facts
            .finals(builder)
            .any(|(read_node, _)| read_node == node)
    });
    let required = |value: ValueId| facts.sent(value) && facts.known(value);
    let converged = |value: ValueId| {
        let presence = facts
            .finals(builder)
            .filter(|(node, _)| facts.in_audience(value, *node))
            .map(|(_, list)| list.contains(&value));
        let presence: Vec<bool> = presence.collect();
        let all = presence.iter().all(|&present| present);
        all || (!required(value) && presence.iter().all(|&present| !present))
    };
    answered && (0..8).all(converged)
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
    let shifted = |span: Span, incarnation: u32| {
        let shift = u64::from(incarnation) * 40;
        Span {
            invoked: span.invoked + shift,
            completed: span.completed.map(|time| time + shift),
            ..span
        }
    };
    for step in steps {
        match step {
            Step::Restart(node) => builder.incarnations[*node] += 1,
            Step::Add(node, value, span) => {
                builder.add(*node, *value, shifted(*span, builder.incarnations[*node]));
            }
            Step::Read(node, phase, span, list) => {
                let span = shifted(*span, builder.incarnations[*node]);
                builder.read(*node, *phase, span, list);
            }
        }
    }
    builder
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
    let adds = history
        .operations
        .iter()
        .filter_map(|operation| match operation.input {
            crate::Value::Interned(value) => Some((operation, value)),
            _ => None,
        });
    let reads = history.operations.iter().zip(&lists);
    let reads = reads.filter_map(|(operation, list)| Some((operation, list.as_deref()?)));
    let facts = Facts {
        adds: adds.collect(),
        reads: reads.collect(),
        restricted,
    };
    let verdict = check_with_audiences(&history, &RULES, &audiences);
    if restricted.is_empty() {
        prop_assert_eq!(&verdict, &check(&history, &RULES));
        prop_assert!(verdict.metrics.get("g-set.anomalies.leaked").is_none());
    }
    let kinds = kinds(restricted);
    let counted: BTreeMap<&str, usize> = kinds
        .iter()
        .map(|&kind| {
            let metric = verdict
                .metrics
                .get(&format!("g-set.anomalies.{kind}"))
                .unwrap();
            (kind, metric.as_f64() as usize)
        })
        .collect();
    let expected = expected(builder, &facts);
    prop_assert_eq!(&counted, &expected, "{:#?}", verdict.anomalies);
    for (kind, count) in expected {
        let reported = verdict
            .anomalies
            .iter()
            .filter(|anomaly| anomaly.kind == kind)
            .count();
        prop_assert_eq!(
            reported,
            count.min(crate::MAX_EXAMPLES) + usize::from(count > crate::MAX_EXAMPLES),
            "{}",
            kind
        );
    }
    let unanswered = (0..builder.nodes.len())
        .filter(|&node| {
            builder.nodes[node].checked
                && !facts
                    .finals(builder)
                    .any(|(read_node, _)| read_node == node)
        })
        .count();
    let all_unchecked = usize::from(builder.nodes.iter().all(|node| !node.checked));
    let reported = verdict
        .anomalies
        .iter()
        .filter(|anomaly| matches!(&*anomaly.kind, "no-final-read" | "unresponsive"))
        .count();
    prop_assert_eq!(reported, unanswered + all_unchecked);
    let violated = verdict
        .anomalies
        .iter()
        .any(|anomaly| kinds.contains(&&*anomaly.kind) || anomaly.kind == "unresponsive");
    let validity = match (violated, verdict.anomalies.is_empty()) {
        (true, _) => Validity::Invalid,
        (false, false) => Validity::Unknown,
        (false, true) => Validity::Valid,
    };
    prop_assert_eq!(verdict.validity, validity);
    let converged = has_converged_with_audiences(&history, &RULES, &audiences);
    prop_assert_eq!(converged, naive_converged(builder, &facts));
    Ok(())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(scaled(200, 1500)))]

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
