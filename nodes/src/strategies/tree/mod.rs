//! Broadcast along a tree, which minimizes the number of messages.
//!
//! - [`hub`]: all nodes send to one node, which broadcasts in batches.
//! - [`hub_acked`]: a hub with storage, acknowledgments and failover.
//! - [`plumtree`]: an epidemic broadcast tree over HyParView's partial views.

pub(crate) mod hub;
pub(crate) mod hub_acked;
pub(crate) mod plumtree;

pub(crate) use hub::Hub;
pub(crate) use hub_acked::HubAcked;
pub(crate) use plumtree::Plumtree;
