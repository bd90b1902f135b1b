//! Judges what the clients observed: the workload's property, availability, coverage and progress.

use std::collections::BTreeSet;

use swelkie_checkers::availability::{self, Availability};
use swelkie_checkers::{Anomaly, AnomalyKind, Validity, Verdict, coverage, stats};
use swelkie_engine::{EndReason, FinishedRun};
use swelkie_store::report::WorkloadVerdict;
use swelkie_workloads::progress::with_revealed;
use swelkie_workloads::recorded::Schema;

use super::{progress, stalls};

/// The result of [`check`].
pub(super) struct WorkloadCheck {
    pub verdict: Verdict,
    /// The verdict of the workload's checker alone, for Maelstrom's `results.edn`.
    pub summary: WorkloadVerdict,
    /// The anomalies that are not part of the verdict, because the run ended before they had had
    /// the time to resolve.
    pub ignored: Vec<Anomaly>,
}

/// Checks the history of a run whose workload has started.
pub(super) fn check(run: &FinishedRun, availability: Option<Availability>) -> WorkloadCheck {
    let mut checked = run.workload.check(&run.history);
    if let Some(record) = &run.progress {
        checked = with_revealed(checked, &record.revealed);
    }
    let summary = summarize(run, &checked);

    let mut verdict = checked
        .merge(availability::check(&run.history, availability))
        .merge(check_coverage(run));
    suggest_no_cas(run, &mut verdict);

    // By the progress phase, the nodes have had their full time to recover.
    let mut ignored = Vec::new();
    if run.end_reason.is_early() && run.progress.is_none() {
        (verdict, ignored) = verdict.split_provisional();
    }

    verdict = with_progress(run, verdict);
    verdict.metrics.0.extend(stats::metrics(&run.history).0);
    WorkloadCheck {
        verdict,
        summary,
        ignored,
    }
}

fn check_coverage(run: &FinishedRun) -> Verdict {
    if run.workload.schema().is_checked() {
        coverage::check(&run.history, |operation| run.workload.role(operation))
    } else if run.client_programs && run.end_reason == EndReason::Complete {
        coverage::check_any_succeeded(&run.history)
    } else {
        Verdict::valid()
    }
}

/// Adds a failure of the progress phase to the verdict of the workload, unless it would only
/// repeat or dilute a violation that the workload has found.
fn with_progress(run: &FinishedRun, workload_verdict: Verdict) -> Verdict {
    let Some(record) = &run.progress else {
        return workload_verdict;
    };
    let Some((validity, anomaly)) = progress::check(run) else {
        return workload_verdict;
    };
    let mut stall = Verdict::valid();
    stall.add_anomaly(validity, anomaly);

    // The first anomaly represents the run, so it must be one that determines the verdict.
    if workload_verdict.validity != Validity::Invalid {
        return stall.merge(workload_verdict);
    }

    // An inconclusive stall would dilute the violation, and a silent one would repeat the hung
    // node.
    let has_hung_node = workload_verdict
        .anomalies
        .iter()
        .any(|anomaly| anomaly.kind == AnomalyKind::Unresponsive);
    if validity == Validity::Unknown || (has_hung_node && progress::was_silent(record)) {
        return workload_verdict;
    }
    workload_verdict.merge(stall)
}

/// Points to `--no-cas` if the node does not implement `cas`.
fn suggest_no_cas(run: &FinishedRun, verdict: &mut Verdict) {
    for anomaly in &mut verdict.anomalies {
        if anomaly.kind == AnomalyKind::NeverSucceeded
            && let Some(&example) = anomaly.operations.first()
            && run.history.operations[example].f == "cas"
        {
            anomaly
                .text
                .push_str("\nhelp: to test a register without cas, pass --no-cas");
        }
    }
}

/// Summarizes `checked`, which is the result of the workload's checker for `run`.
fn summarize(run: &FinishedRun, checked: &Verdict) -> WorkloadVerdict {
    let ended_early = run.end_reason.is_early() && run.progress.is_none();
    let needs_final_reads = matches!(run.workload.schema(), Schema::Set(_) | Schema::Counter);

    let mut validity = if ended_early {
        Validity::Unknown
    } else {
        coverage::check_written_and_read(&run.history, |operation| run.workload.role(operation))
            .validity
    };

    let mut anomaly_kinds = BTreeSet::new();
    for anomaly in &checked.anomalies {
        let is_liveness = stalls::is_stall(anomaly);
        // A node that does not answer matters here only if its final state is then unknown.
        if (is_liveness && !needs_final_reads) || (anomaly.provisional && ended_early) {
            continue;
        }
        if is_liveness || anomaly.inconclusive {
            validity = validity.min(Validity::Unknown);
        } else {
            validity = Validity::Invalid;
        }
        anomaly_kinds.insert(anomaly.kind.to_string());
    }
    WorkloadVerdict {
        validity,
        anomaly_kinds,
    }
}
