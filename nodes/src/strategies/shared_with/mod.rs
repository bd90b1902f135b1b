//! Strategies that store which peers each rumor has been shared with.
//!
//! - [`sets`]: keeps a set of peers per rumor, which grows on each send or acknowledgment.
//!
//! [`state::visited`](super::state::visited) carries the same set in the message instead.

pub(crate) mod sets;

pub(crate) use sets::SharedWith;
