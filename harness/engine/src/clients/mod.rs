//! Clients: invoke the workload's operations on the nodes and record the history.
//!
//! - [`slots`] assigns clients to nodes and tracks the operations in flight.
//! - [`operations`] invokes operations and completes them on a reply or a timeout.
//! - [`programs`] takes operations from the user's client programs instead of the workload.
//! - [`reply`] reports replies that do not match Maelstrom's schema.
//! - [`recovery`] performs the final reads after the faults have ended.
//! - [`responsiveness`] detects whether a node that ignores clients still responds to its peers.

mod operations;
mod programs;
mod recovery;
mod reply;
mod responsiveness;
mod slots;

pub(crate) use programs::ClientPrograms;
pub(crate) use recovery::RecoveryState;
pub(crate) use responsiveness::PeerMonitor;
pub(crate) use slots::{Clients, interval};
