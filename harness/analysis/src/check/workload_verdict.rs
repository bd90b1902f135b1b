//! Derives the verdict of the workload's checker alone, which Maelstrom's `results.edn` needs.

use std::collections::BTreeSet;

use swelkie_checkers::excuses::{Assessment, Effect};
use swelkie_checkers::{Validity, coverage};
use swelkie_engine::FinishedRun;
use swelkie_store::report::WorkloadVerdict;
use swelkie_workloads::FinalState;

use super::progress::hangs;
use super::workload;

/// Returns the verdict that follows from the `assessments` of the checker's own anomalies.
pub(super) fn derive(run: &FinishedRun, assessments: &[Assessment]) -> WorkloadVerdict {
    // A run is valid only if it was complete, and both wrote and read something.
    let mut validity = if workload::ended_before_recovery(run) {
        Validity::Unknown
    } else {
        coverage::check_written_and_read(&run.history, |operation| run.workload.role(operation))
            .validity
    };

    let mut anomaly_kinds = BTreeSet::new();
    for assessment in assessments {
        if let Some(implied) = implied_validity(run, assessment) {
            validity = validity.min(implied);
            anomaly_kinds.insert(assessment.anomaly.kind.to_string());
        }
    }
    WorkloadVerdict {
        validity,
        anomaly_kinds,
    }
}

/// Returns what an anomaly means for the workload's own property, or `None` if it means nothing.
fn implied_validity(run: &FinishedRun, assessment: &Assessment) -> Option<Validity> {
    if assessment.effect() == Some(Effect::Premature) {
        return None;
    }

    // A node that does not answer matters here only if its final state is then unknown.
    if hangs::is_unanswering_node(assessment.anomaly) {
        let needs_final_reads = run.workload.properties().final_state == Some(FinalState::PerNode);
        return needs_final_reads.then_some(Validity::Unknown);
    }
    Some(assessment.validity())
}
