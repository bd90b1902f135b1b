//! Checks what the clients observed.
//!
//! This module calls the workload's own checker. It also checks that enough operations succeeded
//! (availability), that the run exercised the workload at all (coverage), and that the cluster
//! worked again after the faults (progress).

use std::collections::BTreeMap;

use swelkie_checkers::{AnomalyKind, Class, Validity, Verdict, availability, coverage, stats};
use swelkie_engine::{EndReason, FinishedRun};
use swelkie_workloads::progress::is_success;
use swelkie_workloads::progress::with_revealed;

use super::progress::{no_progress, stopped_answering};
use super::times::Blame;
use super::{Requirements, circumstances};

/// The result of [`check`].
pub(super) struct WorkloadCheck {
    pub verdict: Verdict,
    /// The number of anomalies at the start of `verdict` that the workload's own checker has found.
    pub own_count: usize,
}

/// Checks the history of a run whose workload has started.
pub(super) fn check(
    run: &FinishedRun,
    requirements: &Requirements,
    blame: &Blame,
) -> WorkloadCheck {
    let mut checked = run.workload.check(&run.history);
    if let Some(record) = &run.progress {
        checked = with_revealed(checked, &record.revealed);
    }
    checked = without_unproved(run, checked);
    end_with_recovery(run, &mut checked);
    let own_count = checked.anomalies.len();

    let mut counted = availability::check(&run.history, &requirements.availability, |operation| {
        is_success(operation, &*run.workload)
    });
    if run.end_reason == EndReason::SafetyViolated {
        counted.anomalies.clear();
    } else if !run.has_skipped_progress {
        // Check coverage only if the progress phase was not skipped. The requests of that phase may
        // be the first operations of their kind to succeed.
        counted = counted.merge(check_coverage(run, requirements.operation_source));
    }
    end_with_recovery(run, &mut counted);

    let mut verdict = checked.merge(counted);
    suggest_no_cas(run, &mut verdict);
    if let Some(anomaly) = stopped_answering::check(run, &verdict) {
        verdict.add_anomaly(Validity::Invalid, anomaly);
    }
    for stall in no_progress::check(run)
        .into_iter()
        .chain(no_progress::check_majority(run))
    {
        verdict.add_anomaly(Validity::Invalid, stall);
    }

    let statistics = stats::metrics_with(&run.history, |index, operation| {
        !blame.was_out_of_reach(index, operation)
    });
    verdict.metrics.0.extend(statistics.0);
    WorkloadCheck { verdict, own_count }
}

/// Adjusts the checker's `verdict` for a run that ended early. Anomalies that the rest of the run
/// might have refuted are removed, or are moved to a class that the early end can *excuse*. An
/// excused anomaly does not count as proof of a bug.
fn without_unproved(run: &FinishedRun, mut verdict: Verdict) -> Verdict {
    if run.end_reason == EndReason::SafetyViolated {
        // If `swelkie hunt` or `swelkie shrink` has shortened the waits of this run, keep the
        // anomalies about lost data, by treating them as violations of safety. The search needs to
        // see them, so that it can confirm them in a run with the full waits.
        for anomaly in &mut verdict.anomalies {
            if run.was_shortened && anomaly.kind.is_loss() {
                anomaly.class = Class::Safety;
            }
        }
        return verdict.reduce_to(|anomaly| {
            anomaly.is_irrefutable() || (run.was_shortened && anomaly.class == Class::Safety)
        });
    }

    // If the run ended early for another reason, class the values that may only be late as failures
    // to converge. A later stage can excuse that class if the run ended early.
    if ended_before_recovery(run) {
        for anomaly in &mut verdict.anomalies {
            if anomaly.kind.is_provisional() {
                anomaly.class = Class::Convergence;
            }
        }
    }

    // Drop the anomalies about silent nodes if the progress phase was skipped, because they had
    // until the end of that phase to answer. Keep them if the workload needs final reads.
    if run.has_skipped_progress && run.workload.properties().final_state.is_none() {
        verdict
            .anomalies
            .retain(|each| each.class != Class::Silence);
    }
    verdict
}

/// Limits the period of each anomaly in `verdict` to the main phase and the recovery, so that
/// nothing that happens after the recovery can excuse it. The exception is a node that stayed
/// silent in the progress phase, whose anomaly lasts until the end of the run.
fn end_with_recovery(run: &FinishedRun, verdict: &mut Verdict) {
    for anomaly in &mut verdict.anomalies {
        let is_absent = |node| run.history.absentees.contains(&node);
        let end = if anomaly.class == Class::Silence && anomaly.node.is_some_and(is_absent) {
            run.milestones.end
        } else {
            run.milestones.end_of_recovery()
        };
        let bounds = circumstances::until(run, end);
        let start = *anomaly.scope.period.start().max(bounds.start());
        anomaly.scope.period = start..=start.max(*bounds.end());
    }
}

/// Returns `true` if the run ended before the nodes had had their full time to recover.
pub(super) fn ended_before_recovery(run: &FinishedRun) -> bool {
    run.end_reason.is_early() && run.progress.is_none()
}

fn check_coverage(run: &FinishedRun, source: coverage::Source) -> Verdict {
    if run.workload.schema().is_checked() {
        let probes = run.progress.as_ref().map(|record| &record.operations[..]);
        coverage::check(
            &run.history,
            probes.unwrap_or_default(),
            source,
            |operation| run.workload.role(operation),
            |operation| run.workload.requests(operation),
        )
    } else if run.client_programs && run.end_reason == EndReason::Complete {
        coverage::check_any_succeeded(&run.history)
    } else {
        Verdict::valid()
    }
}

/// Returns each kind of request that the clients sent, and whether the cluster ever served it.
#[must_use]
pub fn served_requests(run: &FinishedRun) -> BTreeMap<String, bool> {
    // The operations of a custom workload have no known roles, but each of them is a request.
    if !run.workload.schema().is_checked() {
        let role = coverage::Role::Auxiliary;
        return coverage::served_requests(&run.history, &[], |_| role, coverage::Requests::single);
    }

    let probes = run.progress.as_ref().map(|record| &record.operations[..]);
    coverage::served_requests(
        &run.history,
        probes.unwrap_or_default(),
        |operation| run.workload.role(operation),
        |operation| run.workload.requests(operation),
    )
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
            && run.history.operation(example).f == "cas"
        {
            anomaly
                .text
                .push_str("\nhelp: to test a register without cas, pass --no-cas");
        }
    }
}
