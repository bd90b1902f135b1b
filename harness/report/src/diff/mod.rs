//! Two runs side by side: verdicts, what was run, evidence, and figures that changed by more
//! than a threshold.
//!
//! All of it is what the `results.json` of each run says. Chance is not told from cause: two
//! runs of one program differ as well, times of real processes most of all, so only the
//! steadiest figures can be called worse or better.

mod page;
mod plans;
#[cfg(test)]
mod tests;

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use swelkie_checkers::{Figure, Validity};
use swelkie_store::report::Report;

pub use page::page;
pub use plans::Difference;

/// Two runs compared.
#[derive(Clone, Debug, Serialize)]
pub struct RunDiff {
    /// The first run.
    pub first: Head,
    /// The second run.
    pub second: Head,
    /// What differs in what was run.
    pub plan: Vec<Difference>,
    /// Kinds of evidence and how often each run has them.
    pub evidence: Vec<EvidenceDiff>,
    /// All figures: those that are worse, then the others, the largest change first.
    pub figures: Vec<FigureRow>,
    /// Below this share of the first value, a change is none.
    pub at_least: f64,
    /// The second run is worse by its verdict or, if both have the same, by a figure.
    pub regression: bool,
}

/// A run in two lines.
#[derive(Clone, Debug, Serialize)]
pub struct Head {
    /// What it is called.
    pub name: String,
    /// Whether it was valid.
    pub validity: Validity,
    /// Its verdict in one sentence.
    pub headline: String,
}

/// A kind of evidence.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct EvidenceDiff {
    /// `lost`
    pub kind: String,
    /// How often in the first run.
    pub first: u64,
    /// How often in the second.
    pub second: u64,
}

/// A figure of both runs.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct FigureRow {
    /// Its name.
    pub name: String,
    /// In the first run; none if it has no such figure.
    pub first: Option<Figure>,
    /// In the second.
    pub second: Option<Figure>,
    /// The change as a share of the first value: infinite (in JSON null) if that is 0.
    pub change: Option<f64>,
    /// Whether the change reaches the threshold.
    pub changed: bool,
    /// Whether it is for the worse; none if it is too small, or if neither direction is.
    pub worse: Option<bool>,
}

/// Compares two runs, each with what it is called.
#[must_use]
pub fn compare(first: (&str, &Report), second: (&str, &Report), at_least: f64) -> RunDiff {
    let head = |(name, report): (&str, &Report)| Head {
        name: name.to_owned(),
        validity: report.validity,
        headline: report.headline.clone(),
    };
    let (one, other) = (first.1, second.1);
    let figures = figures(one, other, at_least);
    // What an invalid run cost is no measure of a valid one.
    let regression = match other.validity.cmp(&one.validity) {
        Ordering::Less => true,
        Ordering::Equal => figures.iter().any(|row| row.worse == Some(true)),
        Ordering::Greater => false,
    };
    RunDiff {
        first: head(first),
        second: head(second),
        plan: plans::differences(one, other),
        evidence: evidence(one, other),
        figures,
        at_least,
        regression,
    }
}

fn figures(first: &Report, second: &Report, at_least: f64) -> Vec<FigureRow> {
    let both = [&first.figures, &second.figures];
    let names: BTreeSet<&String> = both.iter().flat_map(|figures| figures.0.keys()).collect();
    let row = |name: &String| {
        let [first, second] = both.map(|figures| figures.get(name));
        let change = first.zip(second).map(|(one, other)| change(one, other));
        let large = change.filter(|change| *change != 0.0 && change.abs() >= at_least);
        let worse = large.zip(less_is_better(name));
        FigureRow {
            name: name.clone(),
            first,
            second,
            change,
            changed: large.is_some(),
            worse: worse.map(|(change, less)| (change > 0.0) == less),
        }
    };
    let mut rows: Vec<FigureRow> = names.into_iter().map(row).collect();
    let size = |row: &FigureRow| row.change.map_or(-1.0, f64::abs);
    rows.sort_by(|one, other| {
        let worse = |row: &FigureRow| row.worse == Some(true);
        (worse(other).cmp(&worse(one))).then(size(other).total_cmp(&size(one)))
    });
    rows
}

fn change(first: Figure, second: Figure) -> f64 {
    let (first, second) = (first.as_f64(), second.as_f64());
    if first == second {
        return 0.0;
    }
    (second - first) / first.abs()
}

/// None for figures that grow with the length of a run, and for those that differ widely
/// between two runs of one program, such as the slowest of anything.
fn less_is_better(name: &str) -> Option<bool> {
    const LESS: [&str; 4] = [
        ".latency.p50",
        ".carried.time-to-all.p50",
        ".msgs-per-op",
        ".bytes-per-op",
    ];
    if name == "availability" {
        return Some(false);
    }
    let less = LESS.iter().any(|end| name.ends_with(end));
    less.then_some(true)
}

/// Counted by figures where there are such, for the list holds only the first few.
fn evidence(first: &Report, second: &Report) -> Vec<EvidenceDiff> {
    let count = |report: &Report| {
        let mut kinds: BTreeMap<String, u64> = BTreeMap::new();
        for anomaly in &report.anomalies {
            *kinds.entry(anomaly.kind.clone().into_owned()).or_default() += 1;
        }
        for (kind, count) in &mut kinds {
            let figure = format!("{}.anomalies.{kind}", report.plan.workload);
            if let Some(figure) = report.figures.get(&figure) {
                *count = figure.as_f64() as u64;
            }
        }
        kinds
    };
    let (first, second) = (count(first), count(second));
    let kinds: BTreeSet<&String> = first.keys().chain(second.keys()).collect();
    let of = |kinds: &BTreeMap<String, u64>, kind| kinds.get(kind).copied().unwrap_or(0);
    kinds
        .into_iter()
        .map(|kind| EvidenceDiff {
            kind: kind.clone(),
            first: of(&first, kind),
            second: of(&second, kind),
        })
        .collect()
}
