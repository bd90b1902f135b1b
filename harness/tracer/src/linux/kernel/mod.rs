//! Wrappers for the interfaces of the real kernel that the tracer uses, such as ptrace and procfs.

pub(crate) mod affinity;
pub(crate) mod courier;
pub(crate) mod duplicate;
pub(crate) mod fence;
pub(crate) mod inject;
pub(crate) mod proc;
pub(crate) mod slowdown;
pub(crate) mod sys;
