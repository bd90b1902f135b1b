//! From many anomalies to the few things behind them.
//!
//! ```text
//!   verdict: lost ×126 ─┬─ messages.jsonl: cut by a partition, never sent again ─► lost/not-sent-again ×120
//!                       └─ their node had them, was killed, came back without   ─► lost/forgotten ×6
//! ```
//!
//! A [`Cause`] says what the records prove. Its key has no node, time or seed in it: runs that
//! fail for the same reason share it. What cannot be proved is grouped by its kind alone, and its
//! cases speak for themselves. [`Cause::advice`] names the likely bug.
//!
//! Pure. Every anomaly belongs to exactly one cause.

mod advice;
mod conduct;
mod missing;
mod repeats;
pub mod requests;
mod sums;
mod types;

use std::collections::BTreeMap;

use rustc_hash::FxHashSet;
use serde::{Deserialize, Serialize};
use swelkie_checkers::{Anomaly, Element, Figure, Figures, History, Missing, Verdict};
use swelkie_engine::FaultRecord;

use crate::propagation::Propagation;
use requests::Requests;

/// What is behind some of a run's anomalies.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cause {
    /// The kind of the anomalies, then what the records prove to be behind them, if they do:
    /// `lost/not-sent-again`, `lost`; the latter alone if it may lead to several kinds:
    /// `overwritten`. The same for the same defect in any run.
    pub key: String,
    /// How many cases there are, by kind of anomaly; all of them, told or not.
    pub cases: BTreeMap<String, u64>,
    /// What happened, in a few sentences; empty if only the cases tell.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub text: String,
    /// The faults that had a hand in it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<String>,
    /// The cases that are told, as indices into the report's anomalies.
    pub anomalies: Vec<usize>,
}

impl Cause {
    /// `lost ×126`, `lost ×20, phantom ×20`
    #[must_use]
    pub fn tally(&self) -> String {
        let mut cases: Vec<(&String, &u64)> = self.cases.iter().collect();
        cases.sort_by_key(|&(_, &count)| std::cmp::Reverse(count));
        let told = cases.iter().map(|&(kind, &count)| how_often(kind, count));
        told.collect::<Vec<_>>().join(", ")
    }

    /// Whether it has this key, or proves more of the same: `lost/forgotten` is `lost`, too.
    #[must_use]
    pub fn is(&self, key: &str) -> bool {
        self.key == key || self.key.split('/').next() == Some(key)
    }

    /// It, or else its first case, in words.
    #[must_use]
    pub fn story<'a>(&'a self, anomalies: &'a [Anomaly]) -> &'a str {
        let first = self
            .anomalies
            .first()
            .and_then(|&index| anomalies.get(index));
        match &*self.text {
            "" => first.map_or("", |anomaly| &anomaly.text),
            text => text,
        }
    }
}

/// `lost ×27`
pub(crate) fn how_often(kind: &str, count: u64) -> String {
    match count {
        1 => kind.to_owned(),
        count => format!("{kind} ×{count}"),
    }
}

/// What is known of a run when its causes are looked for.
pub struct Records<'a> {
    /// What clients saw.
    pub history: &'a History,
    /// What became of each fault.
    pub faults: &'a [FaultRecord],
    /// Where messages went, if the journal was read.
    pub propagation: Option<&'a Propagation>,
    /// What nodes asked each other and the services.
    pub requests: &'a Requests,
}

/// A proved reason of some missing elements.
struct ProvedCause {
    reason: &'static str,
    text: String,
    faults: Vec<String>,
    /// The kind of each case, and what it is about.
    cases: Vec<(&'static str, Element)>,
}

/// Groups what a verdict says, in its order.
#[must_use]
pub fn causes(verdict: &Verdict, records: &Records) -> Vec<Cause> {
    let mut left: Vec<&Missing> = verdict.missing.iter().collect();
    let mut found: Vec<ProvedCause> = types::find(&mut left, verdict, records.history);
    if let Some(propagation) = records.propagation {
        found.extend(missing::find(&left, propagation, records));
    }
    let proved = found
        .into_iter()
        .map(|found| proved(found, verdict, records.history));
    let mut causes: Vec<Cause> = proved.collect();
    causes.extend(conduct::find(&verdict.anomalies, records.history));
    causes.extend(repeats::find(verdict, records));
    causes.extend(requests::silence(
        &verdict.anomalies,
        records.requests,
        records.history,
    ));
    let overwritten = requests::overwritten(verdict, records.requests);
    let stale = || requests::stale(verdict, records.requests, records.history);
    let agreed = || sums::agreed(verdict, records.history);
    causes.extend(overwritten.or_else(stale).or_else(agreed));
    for cause in causes.iter_mut().filter(|cause| !cause.text.is_empty()) {
        cause.text.push('.');
    }
    by_kind(causes, &verdict.anomalies, &verdict.figures)
}

/// Adds to causes what none of them tells, by its kind.
#[must_use]
pub fn by_kind(mut causes: Vec<Cause>, anomalies: &[Anomaly], figures: &Figures) -> Vec<Cause> {
    let told: FxHashSet<usize> = causes
        .iter()
        .flat_map(|one| one.anomalies.clone())
        .collect();
    let mut rest: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
    for (index, anomaly) in anomalies.iter().enumerate() {
        if !told.contains(&index) {
            rest.entry(&anomaly.kind).or_default().push(index);
        }
    }
    for (kind, rest) in rest {
        let proved = causes.iter().filter_map(|cause| cause.cases.get(kind));
        let open = count(anomalies, figures, kind).saturating_sub(proved.sum());
        let proved = causes
            .iter_mut()
            .find(|cause| cause.cases.contains_key(kind));
        match proved {
            // "And more of this kind", which have a cause.
            Some(cause) if open == 0 => cause.anomalies.extend(rest),
            _ => causes.push(Cause {
                key: kind.to_owned(),
                cases: [(kind.to_owned(), open)].into(),
                text: String::new(),
                faults: Vec::new(),
                anomalies: rest,
            }),
        }
    }
    causes.sort_by_key(|cause| cause.anomalies.first().copied().unwrap_or(usize::MAX));
    causes
}

fn proved(found: ProvedCause, verdict: &Verdict, history: &History) -> Cause {
    let mut cases = BTreeMap::new();
    for (kind, _) in &found.cases {
        *cases.entry((*kind).to_owned()).or_default() += 1;
    }
    let about: FxHashSet<(&str, &str)> = (found.cases.iter())
        .map(|&(kind, element)| (kind, history.elements.text(element)))
        .collect();
    let is_one = |anomaly: &Anomaly| {
        let element = anomaly.element.as_deref();
        element.is_some_and(|element| about.contains(&(&*anomaly.kind, element)))
    };
    let anomalies = verdict.anomalies.iter().enumerate();
    let anomalies = anomalies.filter(|(_, anomaly)| is_one(anomaly));
    Cause {
        key: format!("{}/{}", found.cases[0].0, found.reason),
        cases,
        text: found.text,
        faults: found.faults,
        anomalies: anomalies.map(|(index, _)| index).collect(),
    }
}

/// How many anomalies of a kind there are: checkers that list only the first few count all
/// of them in a figure.
pub(crate) fn count(anomalies: &[Anomaly], figures: &Figures, kind: &str) -> u64 {
    let name = format!(".anomalies.{kind}");
    let counted = (figures.0.iter()).find(|(figure, _)| figure.ends_with(&name));
    match counted {
        Some((_, Figure::Count(count))) => *count,
        _ => anomalies
            .iter()
            .filter(|one| one.kind == kind)
            .map(Anomaly::count)
            .sum(),
    }
}
