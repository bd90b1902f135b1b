//! The verdict of the workload's checker alone, for Maelstrom's `results.edn`.

use std::collections::BTreeSet;

use swelkie_checkers::{Validity, Verdict, coverage, liveness};
use swelkie_engine::FinishedRun;
use swelkie_store::report::WorkloadVerdict;
use swelkie_workloads::recorded::Schema;

/// Summarizes `checked`, which is the result of the workload's checker for `run`.
pub(super) fn summarize(run: &FinishedRun, checked: &Verdict) -> WorkloadVerdict {
    let ended_early = run.end_reason.is_early();
    let needs_final_reads = matches!(run.workload.schema(), Schema::Set(_) | Schema::Counter);

    let role = |operation: &_| run.workload.role(operation);
    let mut validity = coverage::check_written_and_read(&run.history, role).validity;
    if ended_early {
        validity = Validity::Unknown;
    }

    let mut anomaly_kinds = BTreeSet::new();
    for anomaly in &checked.anomalies {
        let is_liveness = liveness::KINDS.contains(&&*anomaly.kind);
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
