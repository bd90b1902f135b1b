//! Judges whether the cluster kept answering, and whether it worked again after the faults.

mod earlier_outages;
pub(super) mod hangs;
pub(super) mod majorities;
pub(super) mod no_progress;
pub(super) mod rounds;
pub(super) mod stopped_answering;
pub(super) mod unanswered;

use swelkie_checkers::Operation;
use swelkie_checkers::coverage::Role;
use swelkie_engine::FinishedRun;

/// Returns the operations of all phases that sent a request, with their indices.
fn requests(run: &FinishedRun) -> impl Iterator<Item = (usize, &Operation)> {
    let operations = run.history.operations.iter().chain(&run.history.probes);
    // The operations of client programs always send a request, and the workload does not know them.
    operations
        .enumerate()
        .filter(|(_, operation)| run.client_programs || run.workload.role(operation) != Role::Local)
}
