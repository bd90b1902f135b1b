//! Handles a node's stdin, stdout and stderr.

pub(crate) mod output;
pub(crate) mod pipes;
pub(crate) mod standard_fds;
