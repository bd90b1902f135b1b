//! Searches for failures, and minimizes them.
//!
//! [`hunt()`] profiles a node, runs it under many configurations that are drawn from seeds, groups
//! the failures by cause, and shrinks one run for each. [`shrink()`] minimizes one stored run. Both
//! only edit a [`RunSpec`](crate::RunSpec), so every result can be run again.
//!
//! ```
//! use swelkie::RunSpec;
//! use swelkie::search::{self, HuntOptions};
//!
//! # let store = tempfile::tempdir()?;
//! let spec = RunSpec::builder("unique-ids").builtin("unique-ids").store(store.path()).build();
//! let mut options = HuntOptions::default();
//! options.stress.count = Some(3);
//! search::hunt(&spec, options)?.assert_passed();
//! # Ok::<(), swelkie::RunError>(())
//! ```

mod coverage;
mod hunt;
mod observer;
mod profile;
mod shrink;
mod swarm;
mod trial;

pub use coverage::{Coverage, KindCoverage, Undecided};
pub use hunt::{
    Finding, Hazard, Hunt, HuntError, HuntOptions, HuntReport, Reproduction, create_hunt_directory,
    hunt,
};
pub use observer::{Event, Observer};
pub use shrink::{FailingRun, ShrinkError, Shrunk, shrink};
pub use swarm::DRAWN_OPTIONS;
pub use trial::{DEFAULT_RUNS, SearchOptions};
