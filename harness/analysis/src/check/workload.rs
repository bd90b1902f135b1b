//! Judges what the clients observed: the workload's property, availability, coverage and progress.

use std::collections::BTreeSet;

use swelkie_checkers::{Anomaly, AnomalyKind, Validity, Verdict, availability, coverage, stats};
use swelkie_engine::{EndReason, FinishedRun, ViolationKind};
use swelkie_store::report::WorkloadVerdict;
use swelkie_workloads::FinalState;
use swelkie_workloads::progress::with_revealed;

use super::{Requirements, progress, stalls};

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
pub(super) fn check(run: &FinishedRun, requirements: &Requirements) -> WorkloadCheck {
    let mut checked = run.workload.check(&run.history);
    if let Some(record) = &run.progress {
        checked = with_revealed(checked, &record.revealed);
    }
    checked = excuse_discarded_lines(run, checked);
    let summary = summarize(run, &checked);

    let mut verdict = checked
        .merge(availability::check(&run.history, requirements.availability))
        .merge(check_coverage(run, requirements.operation_source));
    suggest_no_cas(run, &mut verdict);

    let mut ignored = Vec::new();
    if ended_before_recovery(run) {
        (verdict, ignored) = verdict.split_provisional();
    }

    verdict = with_progress(run, verdict);
    verdict = with_majority(run, verdict);
    verdict.metrics.0.extend(stats::metrics(&run.history).0);
    WorkloadCheck {
        verdict,
        summary,
        ignored,
    }
}

/// Makes a failure to converge unknown if the harness has discarded a line, which may have held what
/// is missing.
fn excuse_discarded_lines(run: &FinishedRun, verdict: Verdict) -> Verdict {
    let discarded = run
        .violations
        .iter()
        .find(|violation| violation.kind == ViolationKind::LineTooLong);
    let failure = verdict
        .anomalies
        .iter()
        .find(|anomaly| anomaly.provisional && !anomaly.inconclusive && !stalls::is_stall(anomaly));
    let (Some(discarded), Some(failure)) = (discarded, failure) else {
        return verdict;
    };

    let text = format!(
        "a long line of {} was discarded at {}. That may be why the run failed\n{}: {}\n\
         help: raise --line-limit",
        run.nodes[discarded.node], discarded.first_time, failure.kind, failure.text
    );
    let (mut verdict, _) = verdict.split_provisional();
    verdict.add_anomaly(
        Validity::Unknown,
        Anomaly::new(discarded.kind.as_str(), text),
    );
    verdict
}

/// Returns `true` if the run ended before the nodes had had their full time to recover.
fn ended_before_recovery(run: &FinishedRun) -> bool {
    run.end_reason.is_early() && run.progress.is_none()
}

fn check_coverage(run: &FinishedRun, source: coverage::Source) -> Verdict {
    if run.workload.schema().is_checked() {
        coverage::check(&run.history, source, |operation| {
            run.workload.role(operation)
        })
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

    // An inconclusive stall would only dilute the violation.
    if validity == Validity::Unknown {
        return workload_verdict;
    }

    // A stall without any replies would only repeat that a node is unresponsive.
    let has_hung_node = workload_verdict
        .anomalies
        .iter()
        .any(|anomaly| anomaly.kind == AnomalyKind::Unresponsive);
    if has_hung_node && progress::was_silent(record) {
        return workload_verdict;
    }
    workload_verdict.merge(stall)
}

/// Adds a failure of the majority phase to `verdict`, unless it would only repeat or dilute a
/// violation.
fn with_majority(run: &FinishedRun, verdict: Verdict) -> Verdict {
    let Some((validity, anomaly)) = progress::check_majority(run) else {
        return verdict;
    };
    let mut stall = Verdict::valid();
    stall.add_anomaly(validity, anomaly);

    let is_stuck_with_all_nodes = run
        .progress
        .as_ref()
        .is_some_and(|record| !record.stalled.is_empty());
    match verdict.validity {
        Validity::Invalid if validity == Validity::Unknown || is_stuck_with_all_nodes => verdict,
        Validity::Invalid => verdict.merge(stall),
        Validity::Unknown | Validity::Valid => stall.merge(verdict),
    }
}

/// Points to `--no-cas` if the node implements everything but `cas`.
fn suggest_no_cas(run: &FinishedRun, verdict: &mut Verdict) {
    let never_succeeded = verdict
        .anomalies
        .iter()
        .filter(|anomaly| anomaly.kind == AnomalyKind::NeverSucceeded);
    if !run.workload.schema().has_registers() || never_succeeded.count() > 1 {
        return;
    }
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
    // A run is valid only if it was complete, and both wrote and read something.
    let mut validity = if ended_before_recovery(run) {
        Validity::Unknown
    } else {
        coverage::check_written_and_read(&run.history, |operation| run.workload.role(operation))
            .validity
    };

    let mut anomaly_kinds = BTreeSet::new();
    for anomaly in &checked.anomalies {
        if let Some(implied) = implied_validity(run, anomaly) {
            validity = validity.min(implied);
            anomaly_kinds.insert(anomaly.kind.to_string());
        }
    }
    WorkloadVerdict {
        validity,
        anomaly_kinds,
    }
}

/// Returns what `anomaly` means for the workload's own property, or `None` if it means nothing.
fn implied_validity(run: &FinishedRun, anomaly: &Anomaly) -> Option<Validity> {
    if anomaly.provisional && ended_before_recovery(run) {
        return None;
    }

    // A node that does not answer matters here only if its final state is then unknown.
    if stalls::is_stall(anomaly) {
        let needs_final_reads = run.workload.properties().final_state == Some(FinalState::Snapshot);
        return needs_final_reads.then_some(Validity::Unknown);
    }

    if anomaly.inconclusive {
        Some(Validity::Unknown)
    } else {
        Some(Validity::Invalid)
    }
}
