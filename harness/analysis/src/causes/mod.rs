//! Groups the anomalies of a run by root cause.
//!
//! ```text
//!   lost ×126 ─┬─ dropped by a partition and never resent ─► lost/not-retried ×120
//!              └─ received, then the node restarted       ─► lost/lost-on-restart ×6
//! ```
//!
//! A [`Cause`] states only what the history and the journal prove. For example, a partition is
//! blamed for a lost value only if it dropped a message with that value. It is not enough that the
//! partition happened in the same run. Anomalies without a proved cause are grouped by kind.
//!
//! Each cause has a key, such as `lost/not-retried`. The key contains no node, time or seed, so
//! runs that fail for the same reason have the same key.
//!
//! Every anomaly belongs to exactly one cause. This module performs no I/O.

mod counter;
mod discarded_replies;
mod duplicate_ids;
mod malformed;
mod missing;
mod node_assertions;
mod offsets;
mod overwritten;
pub mod requests;
mod type_mismatch;
mod unread_replies;
mod values;
mod violations;

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashSet;
use swelkie_checkers::{Anomaly, AnomalyKind, History, MissingValue, Outcome, Phase, Verdict};
use swelkie_engine::{FaultRecord, LoggedPanic, UnreadInput, ViolationKind, ViolationLog};
use swelkie_protocol::text::{counted, grouped};
use swelkie_store::report::{Cause, Reason};

use crate::propagation::Propagation;
use requests::RequestAnalysis;

pub(crate) use discarded_replies::discarded_reply;
pub use missing::explain_stored_value;
pub(crate) use missing::explain_values;

/// We assume that a sender which is still retrying waits at most this multiple of its previous
/// wait. Backoff usually doubles the wait, but jitter and the ticks of a timer can add to that.
const MAX_BACKOFF_FACTOR: u64 = 4;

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
    /// The first panic in each node's stderr, by node index.
    pub panics: &'a [Option<LoggedPanic>],
    /// The input that simulated nodes have left unread, by node index.
    pub unread_input: &'a BTreeMap<usize, UnreadInput>,
    /// The protocol violations.
    pub violations: &'a ViolationLog,
}

impl Records<'_> {
    /// Returns the nodes that crashed, lost a thread, or were up but did not answer their final
    /// read. If such a node did not resend a message, that does not show that it lacks retries.
    fn failed_nodes(&self) -> BTreeSet<usize> {
        let history = self.history;
        let mut nodes: BTreeSet<usize> = (0..history.nodes.len())
            .filter(|&node| history.nodes[node].checked)
            .collect();
        for read in &history.operations {
            if read.phase == Phase::Final && read.outcome == Outcome::Ok {
                nodes.remove(&read.node);
            }
        }

        for violation in self.violations.iter() {
            if matches!(
                violation.kind,
                ViolationKind::Crashed | ViolationKind::DeadThread
            ) {
                nodes.insert(violation.node);
            }
        }
        nodes
    }
}

/// The evidence that links one anomaly of the verdict to a reason.
struct Explanation {
    /// The index of the anomaly.
    anomaly: usize,
    text: String,
    faults: Vec<String>,
}

/// Groups the anomalies of `verdict` by cause. Causes are ordered by their first anomaly.
#[must_use]
pub(crate) fn find_causes(verdict: &Verdict, records: &Records) -> Vec<Cause> {
    let anomalies = &verdict.anomalies;
    let history = records.history;

    let mut causes = explain_missing_values(verdict, records);
    causes.extend(duplicate_ids::find(verdict, records));
    causes.extend(
        records
            .requests
            .blocked_causes(anomalies, history, records.panics),
    );
    causes.extend(unread_replies::find(anomalies, records, &causes));
    causes.extend(find_wrong_state(anomalies, records));

    // Discard each cause so far that covers an excused anomaly, because the cause blames the nodes
    // and would be shown instead of the excuse. Discard all of these causes if a fault has damaged
    // files, because they assume that a node reads back what it has stored.
    let has_damage = records
        .faults
        .iter()
        .any(|fault| fault.damage().next().is_some());
    causes.retain(|cause| {
        let mut listed = cause.anomalies.iter();
        !has_damage && listed.all(|&index| anomalies[index].excuse.is_none())
    });
    causes.extend(node_assertions::find(anomalies));
    causes.extend(violations::find(anomalies, history));
    malformed::add(&mut causes, anomalies, records);

    // Add the final period, which the explanations leave out. An explanation of offsets needs none,
    // because it ends with a quotation.
    for cause in &mut causes {
        if let Some(text) = &mut cause.text
            && !matches!(cause.reason, Some(Reason::Offsets(_)))
        {
            text.push('.');
        }
    }
    discarded_replies::add(&mut causes, anomalies, records);
    add_unexplained(&mut causes, anomalies);
    causes
}

/// Explains wrong sums, lists and logs. Several explanations can fit the same anomalies, so only
/// the most specific one is used.
fn find_wrong_state(anomalies: &[Anomaly], records: &Records) -> Vec<Cause> {
    let history = records.history;
    let offset_causes = offsets::find(anomalies, history);
    if !offset_causes.is_empty() {
        return offset_causes;
    }
    match overwritten::find(anomalies, history, &records.requests.services) {
        Some(lost_update) => vec![lost_update],
        None => counter::find(anomalies, records),
    }
}

/// Returns the cause of the anomalies that have one of the `explanations`, and quotes the first.
fn group_explained(
    reason: Reason,
    explanations: &[Explanation],
    anomalies: &[Anomaly],
) -> Option<Cause> {
    let example = explanations.first()?;
    let first = &anomalies[example.anomaly];
    let symptom = first.text.lines().next().unwrap_or_default();
    let mut cause = Cause::unexplained(first.kind.clone(), 0, Vec::new())
        .explained_by(reason, format!("{symptom}. {}", example.text));

    for explanation in explanations {
        let kind = anomalies[explanation.anomaly].kind.clone();
        *cause.cases.entry(kind).or_default() += 1;
        cause.anomalies.push(explanation.anomaly);
        for fault in &explanation.faults {
            if !cause.faults.contains(fault) {
                cause.faults.push(fault.clone());
            }
        }
    }

    // A verdict lists only a sample of the anomalies of each kind. If all listed ones have this
    // reason, count the unlisted ones too.
    for (kind, count) in &mut cause.cases {
        let listed = positions(anomalies, |each| {
            each.kind == *kind && each.omitted.is_none()
        });
        if *count == listed.len() as u64 {
            *count = count_anomalies(anomalies, kind);
        }
    }
    Some(cause)
}

/// Returns the proved causes of the values that are missing from final reads.
fn explain_missing_values(verdict: &Verdict, records: &Records) -> Vec<Cause> {
    let anomalies = &verdict.anomalies;
    let mut missing: Vec<&MissingValue> = verdict.missing.iter().collect();

    // First take out the values that only changed their type. They are not really missing, so their
    // paths explain nothing.
    let mut causes = Vec::new();
    causes.extend(type_mismatch::extract(
        &mut missing,
        anomalies,
        records.history,
    ));
    if let Some(propagation) = records.propagation {
        causes.extend(missing::find(&missing, propagation, records));
    }

    causes
        .into_iter()
        .map(|cause| cause.into_cause(anomalies, records.history))
        .collect()
}

/// Groups anomalies by kind alone. Groups are ordered by their first anomaly.
#[must_use]
pub fn group_by_kind(anomalies: &[Anomaly]) -> Vec<Cause> {
    let mut causes = Vec::new();
    add_unexplained(&mut causes, anomalies);
    causes
}

/// Adds a group for each kind of anomaly that `causes` do not cover, and sorts the causes.
fn add_unexplained(causes: &mut Vec<Cause>, anomalies: &[Anomaly]) {
    for (kind, indices) in uncovered_by_kind(causes, anomalies) {
        let explained_count = causes
            .iter()
            .filter_map(|cause| cause.cases.get(kind))
            .sum();
        let unexplained_count = count_anomalies(anomalies, kind).saturating_sub(explained_count);

        let same_kind = causes
            .iter_mut()
            .find(|cause| cause.cases.contains_key(kind));
        match same_kind {
            // All cases are explained, so these anomalies only summarize cases that the verdict
            // does not list. They belong to the cause that counts those cases.
            Some(cause) if unexplained_count == 0 => cause.anomalies.extend(indices),
            _ => causes.push(Cause::unexplained(kind.clone(), unexplained_count, indices)),
        }
    }
    causes.sort_by_key(|cause| cause.anomalies.first().copied().unwrap_or(usize::MAX));
}

/// Gives each cause its own placeholder for the anomalies that are not listed.
///
/// A checker adds one placeholder for each kind of anomaly. If that kind has several causes, the
/// placeholder would appear under one of them, but count the anomalies of all.
pub(crate) fn split_placeholders(causes: &mut [Cause], verdict: &mut Verdict, records: &Records) {
    let anomalies = &mut verdict.anomalies;
    for index in positions(anomalies, |anomaly| anomaly.omitted.is_some()) {
        let placeholder = anomalies[index].clone();

        // Only a limited number of missing values are traced, because each trace has an entry for
        // every node.
        let traced = verdict.missing.iter().filter(|missing| {
            missing.kind == placeholder.kind
                && records
                    .propagation
                    .is_some_and(|paths| paths.is_traced(missing.value))
        });
        let traced = traced.count() as u64;
        let is_sampled = 0 < traced && traced < count_anomalies(anomalies, &placeholder.kind);

        let mut shares = Vec::new();
        for cause in causes.iter_mut() {
            if let Some(&total) = cause.cases.get(&placeholder.kind) {
                let listed = cause
                    .anomalies
                    .iter()
                    .filter(|&&other| other != index && anomalies[other].kind == placeholder.kind);
                let unlisted =
                    total.saturating_sub(listed.map(|&other| anomalies[other].count()).sum());
                shares.push((cause, unlisted));
            }
        }
        // The number of anomalies must stay what the checker has counted.
        let sum: u64 = shares.iter().map(|(_, unlisted)| unlisted).sum();
        if shares.len() < 2 || sum != placeholder.count() {
            continue;
        }

        // The first share replaces the placeholder, and the others are appended.
        let mut vacant = Some(index);
        for (cause, unlisted) in shares {
            cause.anomalies.retain(|&other| other != index);
            if unlisted == 0 {
                continue;
            }

            let cases = counted(unlisted, "more case", "more cases");
            let share = Anomaly {
                omitted: Some(unlisted),
                text: match cause.reason {
                    Some(_) => format!("{cases} with this cause"),
                    None if is_sampled => format!(
                        "{cases}, which may have the same cause. Swelkie examined only the first {}",
                        grouped(traced)
                    ),
                    None => format!("{cases}, for which Swelkie has found no cause"),
                },
                ..placeholder.clone()
            };
            cause.anomalies.push(vacant.unwrap_or(anomalies.len()));
            match vacant.take() {
                Some(index) => anomalies[index] = share,
                None => anomalies.push(share),
            }
        }
    }
}

/// Returns the indices of the anomalies that belong to none of `causes`, by kind.
fn uncovered_by_kind<'a>(
    causes: &[Cause],
    anomalies: &'a [Anomaly],
) -> BTreeMap<&'a AnomalyKind, Vec<usize>> {
    let covered: FxHashSet<usize> = causes
        .iter()
        .flat_map(|cause| cause.anomalies.iter().copied())
        .collect();

    let mut uncovered: BTreeMap<&AnomalyKind, Vec<usize>> = BTreeMap::new();
    for (index, anomaly) in anomalies.iter().enumerate() {
        if !covered.contains(&index) {
            uncovered.entry(&anomaly.kind).or_default().push(index);
        }
    }
    uncovered
}

/// Returns the indices of the anomalies that `is_selected` accepts.
fn positions(anomalies: &[Anomaly], is_selected: impl Fn(&Anomaly) -> bool) -> Vec<usize> {
    (0..anomalies.len())
        .filter(|&index| is_selected(&anomalies[index]))
        .collect()
}

/// Returns the number of anomalies of `kind`, including those that are not listed individually.
pub(crate) fn count_anomalies(anomalies: &[Anomaly], kind: &AnomalyKind) -> u64 {
    anomalies
        .iter()
        .filter(|anomaly| anomaly.kind == *kind)
        .map(Anomaly::count)
        .sum()
}
