//! Judges the way in which a run ended.

use swelkie_checkers::excuses::{Assessment, Effect};
use swelkie_checkers::{Anomaly, AnomalyKind, Validity, Verdict};
use swelkie_engine::{EndReason, FinishedRun};

use super::headline::count_by_kind;
use super::nodes::stderr;
use super::traffic::storm;

/// Returns the verdict on the reason why the run ended.
pub(super) fn check(run: &FinishedRun) -> Verdict {
    let end = run.milestones.end;
    let mut verdict = Verdict::valid();
    match &run.end_reason {
        // Add nothing for these. A failed start is already reported as a protocol violation, and a
        // violation of safety is reported by the checker that found it.
        EndReason::Complete
        | EndReason::SpawnFailed { .. }
        | EndReason::StartFailed { .. }
        | EndReason::SafetyViolated => {}
        EndReason::Interrupted { .. } => verdict.add_anomaly(Validity::Unknown, interruption(run)),
        // The crashes are anomalies of their own, which decide whether the nodes are to blame.
        EndReason::AllCrashed => {
            let text = "every node crashed, so the run ended early";
            verdict.add_anomaly(
                Validity::Unknown,
                Anomaly::new(AnomalyKind::AllCrashed, text),
            );
        }
        EndReason::Overload { description } => {
            let anomaly = Anomaly::new(AnomalyKind::Overload, description);
            verdict.add_anomaly(Validity::Invalid, anomaly);
        }
        EndReason::SimulatorLimit {
            node,
            reason,
            stderr_tail,
        } => {
            let name = &run.nodes[*node];
            let text = format!("{name} cannot be simulated beyond {end}: {reason}");
            let mut anomaly = Anomaly::new(AnomalyKind::SimulatorLimit, text);
            stderr::append_tail(&mut anomaly.text, stderr_tail);
            anomaly.node = Some(*node);
            anomaly.time = Some(end.nanos());
            verdict.add_anomaly(Validity::Unknown, anomaly);
        }
        EndReason::EventLimit => {
            let text = format!("the run reached its limit of events at {end}");
            let anomaly = Anomaly::new(AnomalyKind::Interrupted, text);
            verdict.add_anomaly(Validity::Unknown, anomaly);
        }
        EndReason::ClientFailed {
            description,
            stderr_tail,
            server_tail,
        } => {
            let mut anomaly =
                Anomaly::new(AnomalyKind::ClientFailed, format!("client {description}"));
            stderr::append_tail(&mut anomaly.text, stderr_tail);
            stderr::append(
                &mut anomaly.text,
                "\nthe server's log ends with:",
                server_tail.trim(),
            );
            anomaly.time = Some(end.nanos());
            verdict.add_anomaly(Validity::Unknown, anomaly);
        }
        EndReason::Storm(evidence) => {
            verdict.add_anomaly(Validity::Invalid, storm::anomaly(run, evidence));
        }
        EndReason::ReaperExited { exit } => {
            let text = format!(
                "the nodes' parent process {exit} at {end}, which terminated the nodes and the run; \
                 it may have been killed by a node, by the out-of-memory killer or by a user"
            );
            verdict.add_anomaly(Validity::Unknown, Anomaly::new(AnomalyKind::Orphaned, text));
        }
    }
    verdict
}

fn interruption(run: &FinishedRun) -> Anomaly {
    let stage = if run.milestones.zero.is_none() {
        "while nodes were starting"
    } else if run.milestones.healed.is_none() && run.milestones.end > run.milestones.limit {
        "before the final heal"
    } else if run.milestones.healed.is_none() {
        "before the time limit"
    } else if run.progress.is_some() {
        "before the cluster had shown progress after its faults"
    } else {
        "before the end of the recovery period"
    };

    Anomaly::new(
        AnomalyKind::Interrupted,
        format!("the run was interrupted {stage}"),
    )
}

/// Returns a clause for an interrupted run, which lists the anomalies that were ignored because of
/// the interruption.
pub(super) fn describe_premature(excused: &[Assessment]) -> Option<String> {
    let premature: Vec<Anomaly> = excused
        .iter()
        .filter(|each| each.effect() == Some(Effect::Premature))
        .map(|each| each.anomaly.clone())
        .collect();
    if premature.is_empty() {
        return None;
    }
    let kinds = count_by_kind(&premature).join(", ");
    Some(format!(
        "anomalies that more time might have resolved were ignored: {kinds}"
    ))
}
