//! Recovers the anomalies that a run only counted.
//!
//! A run describes a few anomalies of each kind, and adds a placeholder for the rest. Describing
//! thousands would slow down every failing run, so the stored history is checked again on demand.

use swelkie_checkers::{Anomaly, AnomalyKind, Verdict};
use swelkie_store::archive::Archive;
use swelkie_store::report::Report;
use swelkie_workloads::registry;

use super::reader::Recording;
use super::verdict::check_recording;

/// Replaces each placeholder in the report of `archive` with the anomalies that it stands for. They
/// come last in the report's list, and no cause refers to them.
///
/// A placeholder remains if the stored history does not yield exactly its anomalies, for example
/// because the history was discarded or has reached its size limit.
pub fn list_all_anomalies(archive: &mut Archive) {
    let anomalies = &archive.report.anomalies;
    if anomalies.iter().all(|anomaly| anomaly.omitted.is_none()) {
        return;
    }
    let Some(complete) = check_again(archive) else {
        return;
    };

    let report = &mut archive.report;
    let mut recovered = Vec::new();
    let mut kinds = Vec::new();
    for anomaly in &report.anomalies {
        if anomaly.omitted.is_some()
            && !kinds.contains(&anomaly.kind)
            && let Some(unlisted) = find_unlisted(&anomaly.kind, report, &complete)
        {
            recovered.extend(unlisted);
            kinds.push(anomaly.kind.clone());
        }
    }

    for index in (0..report.anomalies.len()).rev() {
        let anomaly = &report.anomalies[index];
        if anomaly.omitted.is_some() && kinds.contains(&anomaly.kind) {
            remove_anomaly(report, index);
        }
    }
    report.anomalies.extend(recovered);
}

/// Returns a verdict that lists every anomaly, or `None` if the history cannot be checked.
fn check_again(archive: &Archive) -> Option<Verdict> {
    let spec = &archive.report.spec;
    let workload = registry::build(spec.workload(), &spec.workload_options()).ok()?;
    if !workload.schema().is_checked() {
        return None;
    }

    let mut file = archive.history_file().ok()?;
    let mut recording =
        Recording::read(&mut file, &*workload, None, archive.report.nodes()).ok()?;
    recording.history.lists_all_anomalies = true;
    Some(check_recording(recording, &*workload, None))
}

/// Returns the anomalies of the `complete` verdict that the placeholders of `kind` stand for in
/// `report`. Returns `None` if their number differs.
fn find_unlisted(kind: &AnomalyKind, report: &Report, complete: &Verdict) -> Option<Vec<Anomaly>> {
    let same_kind = report
        .anomalies
        .iter()
        .filter(|anomaly| anomaly.kind == *kind);
    let omitted: u64 = same_kind.filter_map(|anomaly| anomaly.omitted).sum();
    let listed = report
        .anomalies
        .iter()
        .filter(|anomaly| anomaly.omitted.is_none() && counted_as(anomaly) == kind)
        .count();
    let unlisted: Vec<Anomaly> = complete
        .anomalies
        .iter()
        .filter(|anomaly| counted_as(anomaly) == kind)
        .skip(listed)
        .cloned()
        .collect();

    let count: u64 = unlisted.iter().map(Anomaly::count).sum();
    (count == omitted).then_some(unlisted)
}

/// Returns the kind of the placeholder that counts anomalies like this one.
fn counted_as(anomaly: &Anomaly) -> &AnomalyKind {
    match &anomaly.kind {
        AnomalyKind::WronglyRejected => &AnomalyKind::NotLinearizable,
        kind => kind,
    }
}

/// Removes the anomaly at `index`, and renumbers the references of the causes.
fn remove_anomaly(report: &mut Report, index: usize) {
    report.anomalies.remove(index);
    for cause in &mut report.causes {
        cause.anomalies.retain(|&listed| listed != index);
        for listed in &mut cause.anomalies {
            if *listed > index {
                *listed -= 1;
            }
        }
    }
}
