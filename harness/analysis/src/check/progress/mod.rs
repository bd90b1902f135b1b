//! Judges whether the cluster kept answering, and whether it worked again after the faults.

mod earlier_outages;
pub(super) mod hangs;
pub(super) mod majorities;
pub(super) mod no_progress;
pub(super) mod rounds;
pub(super) mod stopped_answering;
pub(super) mod unanswered;
