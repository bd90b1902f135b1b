//! Tests of [`decide`], on contenders whose runs are made up.

use proptest::prelude::*;
use proptest::sample::select;
use serde_json::json;
use swelkie_checkers::Metric;
use swelkie_spec::RunSpec;

use super::decide::decide;
use super::decision::{Answer, Decision, Reason, Standing};
use super::entry::{Confirmed, Entry, Figure, Outcome, Rules, Setback};
use super::{RankingKind, RankingMetric, Tolerance};
use crate::suite::figures::RunFigures;
use crate::suite::judge::Sample;

/// How a contender behaves in each of its three runs, which have 100 broadcasts and 100 reads.
#[derive(Clone, Copy, Debug)]
struct Node {
    messages: u64,
    bytes: u64,
    millis: u64,
    lost: u64,
    /// The number of reads that get an error.
    unserved: u64,
    /// The outcome, unless the node loses values.
    outcome: Outcome,
    meets_limits: bool,
    /// The result of its confirmation, if it gets one.
    fate: Confirmed,
}

const GOOD: Node = Node {
    messages: 1000,
    bytes: 50_000,
    millis: 100,
    lost: 0,
    unserved: 0,
    outcome: Outcome::Passed,
    meets_limits: true,
    fate: Confirmed::Passed,
};

const PLAIN: Rules = Rules {
    sort: RankingMetric::Messages,
    kind: RankingKind::Comparison,
    has_limits: false,
    confirms: false,
    has_other_tests: false,
    is_run_count_given: false,
};

const TUNING: Rules = Rules {
    has_limits: true,
    confirms: true,
    ..PLAIN
};

fn stopped(outcome: Outcome, is_in_other_test: bool) -> Confirmed {
    let is_about_limits = matches!(outcome, Outcome::Passed | Outcome::NoVerdict);
    Confirmed::Stopped(Setback {
        outcome,
        is_about_limits,
        is_in_other_test,
    })
}

fn entry(index: usize, node: Node, rules: Rules) -> Entry {
    let spec = RunSpec::builder("broadcast").sim(true).build();
    let runs = (1..=3).map(|seed| {
        let mut run: RunFigures =
            serde_json::from_value(json!({"seed": seed, "repetition": 1})).unwrap();
        for (name, count) in [
            ("net.servers.msgs", node.messages + seed),
            ("net.servers.msgs-per-op", node.messages / 200),
            ("net.servers.bytes-per-op", node.bytes / 200),
            ("net.servers.bytes", node.bytes + seed),
            ("ops.ok", 200 - node.unserved),
            ("ops.fail", node.unserved),
            ("broadcast.attempt-count", 100),
            ("broadcast.acknowledged-count", 100),
            (
                &format!("broadcast.{}", swelkie_checkers::set::ACKNOWLEDGED_LOST),
                node.lost,
            ),
        ] {
            run.figures.set(name, Metric::Count(count));
        }
        for metric in [RankingMetric::MedianLatency, RankingMetric::MaxLatency] {
            run.figures.set(
                metric.name(&spec),
                Metric::Duration((node.millis + seed) * 1_000_000),
            );
        }
        run
    });

    let losses = if node.lost > 0 {
        Outcome::LostValues
    } else {
        Outcome::Passed
    };
    let outcome = node.outcome.max(losses);
    let mut sample = Sample::new(&spec, runs.collect());
    sample.is_sound = outcome.is_comparable();
    Entry {
        id: index,
        name: format!("node {index}"),
        is_setting: rules.confirms,
        tolerance: Tolerance::LossAndKills,
        is_first_choice: index == 0,
        outcome,
        meets_limits: node.meets_limits || !rules.has_limits,
        is_complete: true,
        served: sample.served(),
        confirmation: None,
        figures: RankingMetric::ALL.map(|metric| Figure::new(metric, &spec, &sample)),
        sample,
    }
}

fn entries(nodes: &[Node], rules: Rules) -> Vec<Entry> {
    let nodes = nodes.iter().enumerate();
    nodes
        .map(|(index, &node)| entry(index, node, rules))
        .collect()
}

/// Decides as the whole command does, which confirms each candidate. Also returns the entries.
fn whole(nodes: &[Node], rules: Rules) -> (Decision, Vec<Entry>) {
    let mut entries = entries(nodes, rules);
    loop {
        let decision = decide(&Vec::from_iter(&entries), rules);
        let Answer::Confirm { next, .. } = decision.answer else {
            return (decision, entries);
        };
        assert_eq!(entries[next].confirmation.replace(nodes[next].fate), None);
    }
}

fn standings(decision: &Decision) -> Vec<Standing> {
    decision.standings.values().copied().collect()
}

fn node() -> impl Strategy<Value = Node> {
    let figures = (
        select(&[1000, 1001, 1040, 3000][..]),
        select(&[10_000, 50_000][..]),
        select(&[100, 103, 400][..]),
    );
    let flaws = (
        select(&[0, 0, 0, 0, 1, 30][..]),
        select(&[0, 0, 0, 80][..]),
        prop::bool::weighted(0.8),
    );
    let outcome = prop_oneof![8 => Just(Outcome::Passed), 1 => Just(Outcome::NoVerdict), 1 => Just(Outcome::Failed)];
    let setback = select(
        &[
            Outcome::Passed,
            Outcome::LostValues,
            Outcome::NoVerdict,
            Outcome::Failed,
        ][..],
    );
    let fate = prop::option::of((setback, any::<bool>()));

    (figures, flaws, outcome, fate).prop_map(
        |((messages, bytes, millis), (lost, unserved, meets_limits), outcome, fate)| {
            let fate = fate.map_or(Confirmed::Passed, |(outcome, place)| {
                stopped(outcome, place)
            });
            Node {
                messages,
                bytes,
                millis,
                lost,
                unserved,
                outcome,
                meets_limits,
                fate,
            }
        },
    )
}

fn rules() -> impl Strategy<Value = Rules> {
    let kind = prop_oneof![5 => Just(RankingKind::Comparison), 1 => Just(RankingKind::Survey)];
    (select(&RankingMetric::ALL[..]), kind, any::<[bool; 2]>()).prop_map(
        |(sort, kind, [has_limits, confirms])| {
            let confirms = confirms && kind == RankingKind::Comparison;
            Rules {
                sort,
                kind,
                has_limits,
                confirms,
                ..PLAIN
            }
        },
    )
}

proptest! {
    #[test]
    fn order_of_the_entries_does_not_matter(
        nodes in prop::collection::vec(node(), 1..7),
        order in Just(Vec::from_iter(0..7_usize)).prop_shuffle(),
        rules in rules(),
    ) {
        let (expected, entries) = whole(&nodes, rules);
        let shuffled = Vec::from_iter(order.iter().filter_map(|&id| entries.get(id)));
        prop_assert_eq!(decide(&shuffled, rules), expected);
    }

    #[test]
    fn only_the_choice_is_a_winner_and_it_has_passed_all_its_runs(
        nodes in prop::collection::vec(node(), 1..7),
        rules in rules(),
    ) {
        let (decision, entries) = whole(&nodes, rules);
        for (id, entry) in entries.iter().enumerate() {
            let is_winner = decision.standings[&id] == Standing::Winner;
            prop_assert_eq!(is_winner, decision.winner() == Some(id));
            if is_winner {
                prop_assert!(entry.outcome == Outcome::Passed && entry.meets_limits);
                prop_assert_eq!(entry.confirmation, rules.confirms.then_some(Confirmed::Passed));
                prop_assert!(rules.confirms || !standings(&decision).contains(&Standing::NoVerdict));
            }
        }
    }

    #[test]
    fn contender_that_crashed_at_once_changes_no_standing(
        mut nodes in prop::collection::vec(node(), 2..7),
        rules in rules(),
    ) {
        let (mut expected, _) = whole(&nodes, rules);
        nodes.push(Node { messages: 0, bytes: 0, millis: 0, outcome: Outcome::Failed, ..GOOD });
        expected.standings.insert(nodes.len() - 1, Standing::Failed);
        prop_assert_eq!(whole(&nodes, rules).0.standings, expected.standings);
    }

    #[test]
    fn shards_never_name_another_winner_than_the_whole(
        nodes in prop::collection::vec(node(), 1..7),
        rules in rules(),
    ) {
        let mut entries = entries(&nodes, rules);
        let merged = decide(&Vec::from_iter(&entries), rules).winner();
        prop_assert!(merged.is_none() || merged == whole(&nodes, rules).0.winner());

        for entry in &mut entries {
            entry.is_complete = false;
        }
        prop_assert_eq!(decide(&Vec::from_iter(&entries), rules).winner(), None);
    }
}

#[test]
fn no_contender_wins_by_losing_values_or_by_serving_less() {
    let cheap = Node {
        messages: 100,
        ..GOOD
    };
    let nodes = [
        GOOD,
        Node { lost: 30, ..cheap },
        Node {
            unserved: 80,
            ..cheap
        },
        Node {
            messages: 3000,
            ..GOOD
        },
    ];
    for (rules, loser) in [(PLAIN, Standing::Beaten), (TUNING, Standing::CostsMore)] {
        let (decision, _) = whole(&nodes, rules);
        assert_eq!(
            standings(&decision),
            [
                Standing::Winner,
                Standing::LostValues,
                Standing::ServedLess,
                loser
            ]
        );
        assert_eq!(decision.cheaper_loser, Some(1));
    }
}

#[test]
fn few_lost_values_leave_an_unconfirmed_choice_open() {
    let (decision, _) = whole(
        &[
            GOOD,
            Node {
                messages: 100,
                lost: 1,
                ..GOOD
            },
        ],
        PLAIN,
    );
    assert!(
        matches!(decision.answer, Answer::NoChoice(Reason::MayBeChance(1), _)),
        "{decision:?}"
    );
}

#[test]
fn bytes_replace_the_messages_and_not_the_time() {
    let rules = Rules {
        sort: RankingMetric::Bytes,
        ..PLAIN
    };
    let small = Node {
        messages: 3000,
        bytes: 10_000,
        ..GOOD
    };
    assert_eq!(whole(&[GOOD, small], rules).0.winner(), Some(1));

    let (decision, _) = whole(
        &[
            GOOD,
            Node {
                millis: 1000,
                ..small
            },
        ],
        rules,
    );
    assert!(
        matches!(decision.answer, Answer::TradeOff(_)),
        "{decision:?}"
    );
}

#[test]
fn setting_without_a_verdict_gives_way_and_is_named() {
    let undecided = Node {
        messages: 100,
        fate: stopped(Outcome::NoVerdict, false),
        ..GOOD
    };
    let (decision, mut entries) = whole(&[undecided, GOOD], TUNING);
    assert_eq!(
        standings(&decision),
        [Standing::NoVerdict, Standing::Winner]
    );
    assert_eq!(decision.undecided, [0]);

    entries[1].confirmation = None;
    let answer = decide(&Vec::from_iter(&entries), TUNING).answer;
    assert_eq!(answer, Answer::Confirm { next: 1, seeds: 13 });
}

#[test]
fn only_setbacks_in_other_tests_end_the_search() {
    for outcome in [Outcome::Passed, Outcome::NoVerdict] {
        for (is_in_other_test, winner) in [(true, None), (false, Some(3))] {
            let early = Node {
                messages: 100,
                fate: stopped(outcome, is_in_other_test),
                ..GOOD
            };
            assert_eq!(
                whole(&[early, early, early, GOOD], TUNING).0.winner(),
                winner
            );
        }
    }
}

#[test]
fn choice_that_served_little_has_its_share() {
    for (unserved, expected) in [(20, None), (80, Some(0.6))] {
        let (decision, _) = whole(&[Node { unserved, ..GOOD }], TUNING);
        let Answer::Choice { low_share, .. } = decision.answer else {
            panic!("{decision:?}");
        };
        assert_eq!(low_share.and_then(|share| share.estimate()), expected);
    }
}

#[test]
fn lossy_setting_does_not_take_the_place_of_one_that_has_been_ruled_out() {
    let best = Node {
        fate: stopped(Outcome::LostValues, true),
        ..GOOD
    };
    let (decision, _) = whole(&[best, Node { lost: 1, ..GOOD }], TUNING);
    assert!(decision.has_no_candidate(), "{decision:?}");
}

#[test]
fn setting_without_a_verdict_is_named_only_if_it_is_cheaper() {
    let undecided = Node {
        outcome: Outcome::NoVerdict,
        ..GOOD
    };
    let (decision, _) = whole(&[undecided, GOOD], TUNING);
    assert_eq!(
        (decision.winner(), decision.undecided),
        (Some(1), Vec::new())
    );
}
