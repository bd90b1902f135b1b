//! Virtual time: the clocks and the timers of a node.

pub(crate) mod clock;
pub(crate) mod timerfd;
pub(crate) mod timers;
pub(crate) mod vdso;
