//! Flooding with routing state in the message.
//!
//! - [`hop_limit`]: the message carries its remaining hops.
//! - [`visited`]: the message lists the nodes that it has visited or been sent to, and can also
//!   carry a hop limit.

mod forwarding;
pub(crate) mod hop_limit;
pub(crate) mod visited;

pub(crate) use hop_limit::HopLimit;
pub(crate) use visited::Visited;
