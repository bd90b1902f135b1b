//! Node lifecycle: starting, initializing, pausing, killing and restarting nodes.
//!
//! - [`state`] holds the status and incarnation of each node.
//! - [`startup`] drives the transitions: spawn, `init`, `topology` and exit.

mod startup;
mod state;

pub(crate) use startup::ControlClient;
pub(crate) use state::{Fleet, NodeStatus};
