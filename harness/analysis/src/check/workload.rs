//! Reports what the clients observed: the workload's property, availability, coverage and progress.

use std::collections::BTreeSet;

use swelkie_checkers::excuses::{self, Circumstance, Effect};
use swelkie_checkers::logs::STALE_POLLS;
use swelkie_checkers::{
    Anomaly, AnomalyKind, Class, Validity, Verdict, availability, coverage, stats,
};
use swelkie_engine::{EndReason, FinishedRun, ViolationKind};
use swelkie_store::report::WorkloadVerdict;
use swelkie_workloads::FinalState;
use swelkie_workloads::progress::with_revealed;

use super::{Requirements, circumstances, progress, stalls};

/// The result of [`check`].
pub(super) struct WorkloadCheck {
    pub verdict: Verdict,
    /// The verdict of the workload's checker alone, for Maelstrom's `results.edn`.
    pub summary: WorkloadVerdict,
}

/// Checks the history of a run whose workload has started.
pub(super) fn check(
    run: &FinishedRun,
    requirements: &Requirements,
    circumstances: &[Circumstance],
) -> WorkloadCheck {
    let mut checked = run.workload.check(&run.history);
    if let Some(record) = &run.progress {
        checked = with_revealed(checked, &record.revealed);
    }
    end_with_recovery(run, &mut checked);
    if blames_all_lagging_nodes(run) {
        checked.warnings.retain(|each| each.kind != STALE_POLLS);
    }
    let summary = summarize(run, &checked, circumstances);

    let mut counted = availability::check(&run.history, &requirements.availability)
        .merge(check_coverage(run, requirements.operation_source));
    end_with_recovery(run, &mut counted);

    let mut verdict = checked.merge(counted);
    suggest_no_cas(run, &mut verdict);
    for stall in progress::check(run)
        .into_iter()
        .chain(progress::check_majority(run))
    {
        verdict.add_anomaly(Validity::Invalid, stall);
    }
    verdict.metrics.0.extend(stats::metrics(&run.history).0);
    WorkloadCheck { verdict, summary }
}

/// Returns `true` if nodes have stayed behind, and a violation already says so for each of them. The
/// engine withholds that violation if a fault may be the reason, and the warning must then remain.
fn blames_all_lagging_nodes(run: &FinishedRun) -> bool {
    let is_blamed = |node| {
        let mut violations = run.violations.iter();
        violations.any(|each| each.kind == ViolationKind::NotServing && each.node == node)
    };
    let lagging = run.workload.lagging_nodes(&run.history);
    !lagging.is_empty() && lagging.iter().all(|each| is_blamed(each.node))
}

/// Confines the anomalies of a checker to the operations and the recovery. Whatever happened in the
/// progress phase came too late to cause them, except for the silence of a node in that phase.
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
fn ended_before_recovery(run: &FinishedRun) -> bool {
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
fn summarize(
    run: &FinishedRun,
    checked: &Verdict,
    circumstances: &[Circumstance],
) -> WorkloadVerdict {
    // A run is valid only if it was complete, and both wrote and read something.
    let mut validity = if ended_before_recovery(run) {
        Validity::Unknown
    } else {
        coverage::check_written_and_read(&run.history, |operation| run.workload.role(operation))
            .validity
    };

    let mut anomaly_kinds = BTreeSet::new();
    for anomaly in &checked.anomalies {
        if let Some(implied) = implied_validity(run, anomaly, circumstances) {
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
fn implied_validity(
    run: &FinishedRun,
    anomaly: &Anomaly,
    circumstances: &[Circumstance],
) -> Option<Validity> {
    let effect = excuses::find(anomaly, circumstances).map(|(effect, _)| effect);
    if effect == Some(Effect::Premature) {
        return None;
    }

    // A node that does not answer matters here only if its final state is then unknown.
    if stalls::is_stall(anomaly) {
        let needs_final_reads = run.workload.properties().final_state == Some(FinalState::PerNode);
        return needs_final_reads.then_some(Validity::Unknown);
    }

    if anomaly.inconclusive || effect.is_some() {
        Some(Validity::Unknown)
    } else {
        Some(Validity::Invalid)
    }
}
