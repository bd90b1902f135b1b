//! The built-in gossip strategies, with one module per family and one submodule per strategy. A
//! *rumor* is a value that is being spread to all nodes.
//!
//! | family | approach |
//! |---|---|
//! | `anti_entropy` | periodically reconcile the set of rumors with a peer |
//! | [`flood`] | forward each new rumor to all neighbors |
//! | `lifetime` | let rumors expire, or contact nodes outside the neighborhood |
//! | `rumor` | rumor mongering: spread a rumor until losing interest in it |
//! | `sample` | forward to a random sample of peers |
//! | `hierarchy` | route through a hierarchy of team leaders |
//! | `shared_with` | store which peers each rumor has been shared with |
//! | `state` | carry a hop limit or a visited list in the message |
//! | `tree` | broadcast along a tree: a hub, or Plumtree |
//!
//! The documentation of each strategy covers its algorithm, parameters, message cost, fault
//! tolerance and references. See [`strategy`](crate::strategy) for the trait that they implement.

pub(crate) mod anti_entropy;
pub mod flood;
mod gossip_message;
pub(crate) mod hierarchy;
pub(crate) mod lifetime;
pub(crate) mod rumor;
pub(crate) mod sample;
pub(crate) mod shared_with;
pub(crate) mod state;
pub(crate) mod tree;

pub use gossip_message::GossipMessage;

/// The workloads that every strategy supports. Both disseminate a grow-only set.
pub(crate) const WORKLOADS: &[&str] = &["broadcast", "g-set"];
