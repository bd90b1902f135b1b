//! Broadcast along a tree, which minimizes the number of messages.
//!
//! - [`hub`]: all nodes send to one node, which broadcasts in batches.
//! - [`hub_acked`]: a hub with storage, acknowledgments and failover.
//! - [`plumtree`]: an epidemic broadcast tree over HyParView's partial views.

pub mod hub;
pub mod hub_acked;
pub mod plumtree;

pub use hub::Hub;
pub use hub_acked::HubAcked;
pub use plumtree::Plumtree;
