//! Groups the anomalies of a run by root cause.
//!
//! ```text
//!   lost ×126 ─┬─ dropped by a partition and never resent ─► lost/not-retried ×120
//!              └─ received, then the node restarted       ─► lost/lost-on-restart ×6
//! ```
//!
//! A [`Cause`] states only what the history and the journal prove. Its key contains no node, time
//! or seed, so runs that fail for the same reason have the same key. Anomalies without a proved
//! cause are grouped by kind. [`Cause::advice`] suggests the likely bug.
//!
//! Every anomaly belongs to exactly one cause. This module performs no I/O.

mod counter;
mod duplicate_ids;
mod missing;
mod node_assertions;
pub mod requests;
mod type_mismatch;
mod violations;

use std::collections::BTreeMap;

use rustc_hash::FxHashSet;
use swelkie_checkers::{Anomaly, History, Metric, Metrics, MissingValue, ValueId, Verdict};
use swelkie_engine::FaultRecord;
use swelkie_store::report::Cause;

use crate::propagation::Propagation;
use requests::RequestAnalysis;

/// The records of a run that are searched for causes.
pub(crate) struct Records<'a> {
    /// The client history.
    pub history: &'a History,
    /// The faults and their effects.
    pub faults: &'a [FaultRecord],
    /// The paths of values, if the journal was analyzed.
    pub propagation: Option<&'a Propagation>,
    /// The analysis of requests between nodes and to services.
    pub requests: &'a RequestAnalysis,
}

/// A proved reason why some values are missing.
struct ProvedCause {
    reason: &'static str,
    text: String,
    faults: Vec<String>,
    /// The anomaly kind and the value of each case.
    cases: Vec<(&'static str, ValueId)>,
}

/// Groups the anomalies of `verdict` by cause. Causes are ordered by their first anomaly.
#[must_use]
pub(crate) fn find_causes(verdict: &Verdict, records: &Records) -> Vec<Cause> {
    let mut unexplained: Vec<&MissingValue> = verdict.missing.iter().collect();
    let mut found: Vec<ProvedCause> =
        type_mismatch::find(&mut unexplained, verdict, records.history);
    if let Some(propagation) = records.propagation {
        found.extend(missing::find(&unexplained, propagation, records));
    }
    let proved = found
        .into_iter()
        .map(|found| to_cause(found, verdict, records.history));
    let mut causes: Vec<Cause> = proved.collect();
    causes.extend(node_assertions::find(&verdict.anomalies));
    causes.extend(violations::find(&verdict.anomalies, records.history));
    causes.extend(duplicate_ids::find(verdict, records));
    causes.extend(requests::find_blocked(
        &verdict.anomalies,
        records.requests,
        records.history,
    ));
    let overwritten = requests::find_lost_updates(verdict, records.requests);
    let stale = || requests::find_stale_reads(verdict, records.requests, records.history);
    let converged = || counter::find_converged_wrong(verdict, records.history);
    causes.extend(overwritten.or_else(stale).or_else(converged));
    for cause in causes.iter_mut().filter(|cause| !cause.text.is_empty()) {
        cause.text.push('.');
    }
    group_by_kind(causes, &verdict.anomalies, &verdict.metrics)
}

/// Groups the anomalies that no cause covers by kind, and adds those groups to `causes`.
#[must_use]
pub fn group_by_kind(
    mut causes: Vec<Cause>,
    anomalies: &[Anomaly],
    metrics: &Metrics,
) -> Vec<Cause> {
    let covered: FxHashSet<usize> = causes
        .iter()
        .flat_map(|cause| cause.anomalies.clone())
        .collect();
    let mut rest: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
    for (index, anomaly) in anomalies.iter().enumerate() {
        if !covered.contains(&index) {
            rest.entry(&anomaly.kind).or_default().push(index);
        }
    }
    for (kind, rest) in rest {
        let proved = causes.iter().filter_map(|cause| cause.cases.get(kind));
        let remaining = count_anomalies(anomalies, metrics, kind).saturating_sub(proved.sum());
        let proved = causes
            .iter_mut()
            .find(|cause| cause.cases.contains_key(kind));
        match proved {
            // The rest only summarizes unlisted anomalies, and the cause already counts those.
            Some(cause) if remaining == 0 => cause.anomalies.extend(rest),
            _ => causes.push(Cause {
                key: kind.to_owned(),
                cases: [(kind.to_owned(), remaining)].into(),
                text: String::new(),
                faults: Vec::new(),
                anomalies: rest,
            }),
        }
    }
    causes.sort_by_key(|cause| cause.anomalies.first().copied().unwrap_or(usize::MAX));
    causes
}

fn to_cause(found: ProvedCause, verdict: &Verdict, history: &History) -> Cause {
    let mut cases = BTreeMap::new();
    for (kind, _) in &found.cases {
        *cases.entry((*kind).to_owned()).or_default() += 1;
    }
    let subjects: FxHashSet<(&str, &str)> = (found.cases.iter())
        .map(|&(kind, value)| (kind, history.values.text(value)))
        .collect();
    let is_covered = |anomaly: &Anomaly| {
        let value = anomaly.value.as_deref();
        value.is_some_and(|value| subjects.contains(&(&*anomaly.kind, value)))
    };
    let anomalies = verdict.anomalies.iter().enumerate();
    let anomalies = anomalies.filter(|(_, anomaly)| is_covered(anomaly));
    Cause {
        key: format!("{}/{}", found.cases[0].0, found.reason),
        cases,
        text: found.text,
        faults: found.faults,
        anomalies: anomalies.map(|(index, _)| index).collect(),
    }
}

/// Returns the number of anomalies of `kind`. Checkers that list only the first few report the
/// total in a metric.
pub(crate) fn count_anomalies(anomalies: &[Anomaly], metrics: &Metrics, kind: &str) -> u64 {
    let name = format!(".anomalies.{kind}");
    let counted = (metrics.0.iter()).find(|(metric, _)| metric.ends_with(&name));
    match counted {
        // A user's checker may report a kind of which the workload's checker counted none.
        Some((_, Metric::Count(count @ 1..))) => *count,
        _ => anomalies
            .iter()
            .filter(|anomaly| anomaly.kind == kind)
            .map(Anomaly::count)
            .sum(),
    }
}
