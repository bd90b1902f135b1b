//! Tests the table as a whole, against its copy in the guide.

use std::collections::BTreeSet;

use itertools::{Itertools as _, iproduct};
use serde::Serialize;

use super::*;
use crate::classes::CLASSES;
use crate::kinds::AnomalyKind;

/// The anomalies of the tests are about this node, from 10 ns to 20 ns.
const NODE: usize = 1;
const PERIOD: RangeInclusive<Nanos> = 10..=20;

const NODES: [Option<usize>; 3] = [None, Some(0), Some(NODE)];
const PERIODS: [RangeInclusive<Nanos>; 6] = [0..=9, 0..=10, 15..=15, 20..=20, 21..=30, WHOLE_RUN];

/// Returns all classes. The `match` keeps the list complete.
fn classes() -> Vec<Class> {
    let next = |class: &Class| match class {
        Class::Safety => Some(Class::Convergence),
        Class::Convergence => Some(Class::Silence),
        Class::Silence => Some(Class::Stall),
        Class::Stall => Some(Class::Shortfall),
        Class::Shortfall => Some(Class::Service),
        Class::Service => Some(Class::Timeout),
        Class::Timeout => Some(Class::Exit),
        Class::Exit => Some(Class::Panic),
        Class::Panic => None,
    };
    std::iter::successors(Some(Class::Safety), next).collect()
}

fn name(value: impl Serialize) -> String {
    serde_json::to_value(value)
        .unwrap()
        .as_str()
        .unwrap()
        .to_owned()
}

/// A row of the table in the guide.
struct GuideRow {
    kind: CircumstanceKind,
    classes: Vec<String>,
    nodes: String,
    time: String,
    verdict: String,
}

/// Returns the lines of the guide's table that starts with `heading`, without its header.
fn guide_table(heading: &str) -> Vec<String> {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../harness/guide/excuses.md");
    let guide = std::fs::read_to_string(path).unwrap();
    let lines = guide.lines().skip_while(|line| !line.starts_with(heading));
    let body = lines.skip(2).take_while(|line| line.starts_with('|'));
    body.map(str::to_owned).collect()
}

fn guide_rows() -> Vec<GuideRow> {
    let mut rows = Vec::new();
    for line in guide_table("| Circumstance |") {
        let cells: Vec<&str> = line.trim_matches('|').split('|').map(str::trim).collect();
        let [circumstance, classes, nodes, time, verdict] = cells[..] else {
            panic!("expected five cells: {line}");
        };
        let kind = circumstance.split('`').nth(1).unwrap();
        let classes = classes.replace(
            "liveness",
            "convergence, silence, stall, shortfall, service, timeout",
        );
        rows.push(GuideRow {
            kind: serde_json::from_value(kind.into()).unwrap(),
            classes: classes.split(", ").map(str::to_owned).collect(),
            nodes: nodes.to_owned(),
            time: time.to_owned(),
            verdict: verdict.to_owned(),
        });
    }
    rows
}

impl GuideRow {
    /// Returns the verdict that the row gives an anomaly of `class`, if the row applies.
    fn verdict(&self, class: &str, circumstance: &Circumstance) -> Option<Validity> {
        let has_node = match self.nodes.as_str() {
            "any" => true,
            "own" => circumstance.node == Some(NODE),
            other => panic!("unknown nodes `{other}`"),
        };
        let has_time = match self.time.as_str() {
            "during" => PERIOD
                .clone()
                .any(|time| circumstance.period.contains(&time)),
            "at the end" => circumstance.period.contains(PERIOD.end()),
            other => panic!("unknown time `{other}`"),
        };
        let validity = match self.verdict.as_str() {
            "UNKNOWN" => Validity::Unknown,
            "Unaffected" => Validity::Valid,
            other => panic!("unknown verdict `{other}`"),
        };

        let has_class = self.classes.iter().any(|each| each == class);
        (self.kind == circumstance.kind && has_class && has_node && has_time).then_some(validity)
    }
}

/// Returns a circumstance of each kind that either table lists, for each node and period.
fn circumstances(rows: &[GuideRow]) -> Vec<Circumstance> {
    let kinds = TABLE.iter().map(|row| row.circumstance);
    let kinds = kinds
        .chain(rows.iter().map(|row| row.kind))
        .sorted()
        .dedup();
    iproduct!(kinds, NODES, PERIODS)
        .map(|(kind, node, period)| Circumstance {
            node,
            ..Circumstance::new(kind, period, "of this").with_help("do that")
        })
        .collect()
}

/// Returns the validity and the excuse of an anomaly that a checker has reported with `validity`.
fn judge(
    validity: Validity,
    class: Class,
    circumstances: &[Circumstance],
) -> (Validity, Option<CircumstanceKind>) {
    let anomalies = [Anomaly {
        inconclusive: validity == Validity::Unknown,
        scope: Scope::of_node(NODE, PERIOD),
        ..Anomaly::new(name(class), "it failed").with_class(class)
    }];
    let assessment = apply(&anomalies, circumstances)[0];
    let excuse = assessment.excuse.map(|(_, circumstance)| circumstance.kind);
    (assessment.validity(), excuse)
}

#[test]
fn each_kind_has_the_class_that_the_guide_says() {
    let mut in_guide = BTreeSet::new();
    for line in guide_table("| Class |") {
        let cells: Vec<&str> = line.split('|').map(str::trim).collect();
        for quoted in cells[2].split('`').skip(1).step_by(2) {
            // The table also quotes options and signals.
            if !matches!(AnomalyKind::from(quoted), AnomalyKind::Other(_)) {
                in_guide.insert((cells[1].to_owned(), quoted.to_owned()));
            }
        }
    }

    // The class of these depends on more than their kind.
    let mut in_code = BTreeSet::new();
    for (class, kind) in [
        (Class::Stall, "unavailable"),
        (Class::Exit, "crashed"),
        (Class::Panic, "crashed"),
        (Class::Safety, "crashed"),
    ] {
        in_code.insert((name(class), kind.to_owned()));
    }
    for kind in CLASSES.iter().flat_map(|&(_, kinds)| kinds) {
        let class = Anomaly::new(kind.clone(), "").class;
        in_code.insert((name(class), kind.to_string()));
    }
    assert_eq!(in_guide, in_code);
}

#[test]
fn each_circumstance_does_to_each_class_what_the_guide_says() {
    let rows = guide_rows();
    for (class, circumstance) in iproduct!(classes(), circumstances(&rows)) {
        let class_name = name(class);
        let promised = rows
            .iter()
            .find_map(|row| row.verdict(&class_name, &circumstance));

        assert_eq!(
            judge(
                Validity::Invalid,
                class,
                std::slice::from_ref(&circumstance)
            ),
            (
                promised.unwrap_or(Validity::Invalid),
                promised.map(|_| circumstance.kind)
            ),
            "{class:?}, {circumstance:?}"
        );
    }
}

#[test]
fn circumstances_together_excuse_no_more_than_the_best_of_them() {
    let mut all = circumstances(&guide_rows());
    all.retain(|each| each.period == WHOLE_RUN);

    for class in classes() {
        let validity =
            |circumstances: &[Circumstance]| judge(Validity::Invalid, class, circumstances).0;
        let alone: Vec<Validity> = all.chunks(1).map(validity).collect();
        assert_eq!(Some(&validity(&all)), alone.iter().max(), "{class:?}");

        for [first, second] in (0..all.len()).array_combinations() {
            let pair = [all[first].clone(), all[second].clone()];
            assert_eq!(
                validity(&pair),
                alone[first].max(alone[second]),
                "{class:?}, {pair:?}"
            );
        }
    }
}

#[test]
fn nothing_excuses_a_safety_violation() {
    let all = circumstances(&guide_rows());
    assert_eq!(
        judge(Validity::Invalid, Class::Safety, &all),
        (Validity::Invalid, None)
    );
}

#[test]
fn unknown_run_never_becomes_valid() {
    let all = circumstances(&guide_rows());
    for (class, circumstances) in iproduct!(classes(), all.chunks(1).chain([&all[..]])) {
        let (validity, _) = judge(Validity::Unknown, class, circumstances);
        assert_eq!(validity, Validity::Unknown, "{class:?}, {circumstances:?}");
    }
}
