//! Storms: nodes that answer each copy of a message with more copies of it, and so never stop.
//!
//! ```text
//!   broadcast 3 ─► n0 ─► n1 ─► n0 ─► n1 ─► …       1, 2, 4, 8, … copies on their way,
//!                    └─► n2 ─► n0 ─► n2 ─► …       and clients wait behind them
//! ```
//!
//! **A storm is one message of which ever more copies are on their way from one node to
//! another: sent, and not yet read.** `Watch` counts copies, never time, so that slow nodes
//! have the same storms as fast ones, later. Clients show how far a node has read: what it
//! was handed after a request that it has not answered is not read. (A node that answers at once
//! and passes on what it heard in a thread of its own is not seen through; what is new waits
//! behind its copies, and the last elements are lost.) There are two bounds:
//!
//! - more copies than the limit end the run, before the machine is full of them;
//! - a hundredth of it, and more than ever before, makes the nodes not recovered if none of
//!   them answers its last client in time; if that is so when the run is over, it was a storm.
//!   In virtual time a node that never comes to rest shows it at once.
//!
//! Heartbeats and gossip are read as they come, and what goes round without becoming more is
//! bounded. What a fault holds back is not counted, and neither is what waits for a node that
//! says nothing itself: it hangs, and others try again. Nodes whose own timers send more than they can
//! read look the same from outside, and end the same way.
//!
//! Which messages are copies is told without knowing the nodes' protocol: see [`fingerprint`].
//! Storms of ever different messages cannot be told from busy nodes; those end at the queue
//! limit, as an overload.

pub mod fingerprint;
#[cfg(test)]
mod tests;
mod watch;

use swelkie_network::Endpoint;
use swelkie_protocol::{Body, Time};

pub(crate) use watch::Watch;

/// How many copies of one message may be on their way from one node to another, unless the
/// user says otherwise.
pub const LIMIT: u64 = 5_000;

/// Copies of one message that were on their way from one node to another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StormEvidence {
    /// One of them.
    pub body: Body,
    /// Who sent them.
    pub src: Endpoint,
    /// To whom.
    pub dest: Endpoint,
    /// How many.
    pub copies: u64,
    /// Since when a client waited behind them; none if they were still in the network.
    pub waits_since: Option<Time>,
    /// When they were counted.
    pub at: Time,
}
