//! The progress phase, which checks that the cluster works again after the faults.

mod agenda;
pub(super) mod answers;
mod goals;
mod load;
mod phase;
mod prober;
pub(super) mod responsiveness;

pub use answers::{Hang, LastAnswer, StuckMember, TimedOutRequest};
pub use phase::ProgressRecord;
pub(crate) use phase::{ProgressConfig, ProgressPhase};
