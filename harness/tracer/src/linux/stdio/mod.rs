//! Handles a node's stdin, stdout and stderr.

pub(crate) mod output;
mod output_order;
pub(crate) mod pipes;
pub(crate) mod standard_fds;
