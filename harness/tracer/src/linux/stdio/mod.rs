//! The standard streams of a node.

pub(crate) mod output;
mod output_order;
pub(crate) mod pipes;
pub(crate) mod standard_fds;
