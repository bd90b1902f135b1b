//! The tracer's access to the real kernel and the real machine.

pub(crate) mod affinity;
pub(crate) mod courier;
pub(crate) mod duplicate;
pub(crate) mod fence;
pub(crate) mod inject;
pub(crate) mod proc;
pub(crate) mod slowdown;
pub(crate) mod sys;
