//! Clients: invoke the workload's operations on the nodes and record the history.
//!
//! - [`slots`] assigns clients to nodes and tracks the operations in flight.
//! - [`operations`] invokes operations and completes them on a reply or a timeout.
//! - [`programs`] takes operations from the user's client programs instead of the workload.
//! - [`reply`] reports replies that do not match Maelstrom's schema.
//! - [`recovery`] performs the final reads after the faults have ended.
//! - [`convergence`] detects convergence that Maelstrom would not have waited for.
//! - [`progress`] then requires the cluster to work again, retrying as [`prober`] decides.
//! - [`responsiveness`] detects whether a node that ignores clients still responds to its peers.

mod convergence;
mod operations;
mod prober;
mod programs;
mod progress;
mod recovery;
mod reply;
mod responsiveness;
mod slots;

pub use convergence::LateConvergence;
pub(crate) use programs::ClientPrograms;
pub(crate) use progress::ProgressPhase;
pub use progress::{Excuse, ProgressRecord};
pub(crate) use recovery::RecoveryState;
pub(crate) use responsiveness::PeerMonitor;
pub(crate) use slots::{Clients, interval};
