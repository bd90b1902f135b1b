//! Searches for failures, and minimizes them. The public API is `swelkie::search`.
//!
//! A [`Hunt`] first measures how the nodes behave, which gives their *profile*. It then runs them
//! under many configurations, each of which is *drawn* (chosen at random) from a seed. Finally, it
//! groups the failures by cause, and shrinks one run for each cause. [`shrink()`] minimizes one
//! stored run.
//!
//! Both only edit a [`RunSpec`](swelkie_spec::RunSpec), and read reports and stored files. A
//! [`Runner`] executes their runs, so this crate knows neither drivers nor nodes.

#![forbid(unsafe_code)]

mod coverage;
mod hunt;
mod observer;
mod profile;
mod runner;
mod shrink;
mod swarm;
#[cfg(test)]
mod testing;
mod trial;

pub use coverage::{Coverage, KindCoverage, Undecided};
pub use hunt::{
    Finding, Hunt, HuntError, HuntOutcome, OptionalFault, Reproduction, RunId, Seeds, StageInfo,
    UnconfirmedRun, create_hunt_directory,
};
pub use observer::{Event, Observer};
pub use runner::{Rules, Runner};
pub use shrink::{FailingRun, ShrinkError, Shrunk, StoredFailure, shrink};
pub use swarm::DRAWN_OPTIONS;
pub use trial::{DEFAULT_RUNS, SearchOptions};
