//! Judges whether the cluster kept answering, and whether it worked again after the faults.
//!
//! Start with `harness/engine/src/clients/progress/mod.rs`, which defines the progress phase and
//! collects the evidence. A node that answers nothing at all is reported as `unresponsive` by
//! [`swelkie_checkers::liveness`], as part of the workload's checker. The rest is judged here:
//!
//! - [`no_progress`] reports probes that never succeeded, unless [`earlier_outages`] excuse them.
//! - [`stopped_answering`] reports a node that ignores one kind of request.
//! - [`hangs`] adds evidence to the anomaly of a node that does not answer.
//! - [`unanswered`] warns about requests that got no reply, in any phase.
//! - [`majorities`] measures the outages of the main phase.
//! - [`rounds`] says what the majority phase has covered.

mod earlier_outages;
pub(super) mod hangs;
pub(super) mod majorities;
pub(super) mod no_progress;
pub(super) mod refusals;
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
