//! Clients: invoke the workload's operations on the nodes and record the history.
//!
//! - [`operations`] invokes operations and completes them on a reply or a timeout.
//! - [`slots`] assigns clients to nodes and tracks the operations in flight.
//! - [`pacer`] decides when the next operation is due.
//! - [`script`] replaces the pacer and the generator if the schedule lists the operations.
//! - [`programs`] takes operations from the user's client programs instead of the workload.
//! - [`recovery`] performs the final reads after the faults have ended.
//! - [`convergence`] detects convergence that Maelstrom would not have waited for.
//! - [`progress`] then requires the cluster to work again, and finds nodes that no longer answer.

mod convergence;
mod operations;
mod pacer;
mod programs;
mod progress;
mod recovery;
mod script;
mod slots;
mod timetable;

pub use convergence::LateConvergence;
pub(crate) use operations::{Operations, ReplyOutcome};
pub(crate) use pacer::Pacer;
pub(crate) use programs::answer::deliver as deliver_to_program;
pub(crate) use programs::{ClientPrograms, FinalStep};
pub use progress::{Hang, LastAnswer, ProgressRecord, StuckMember, TimedOutRequest};
pub(crate) use progress::{ProgressConfig, ProgressPhase};
pub(crate) use recovery::{RecoveryPhase, has_final_reads};
pub(crate) use script::Script;
