//! Searches for failures, and minimizes them.
//!
//! [`hunt()`] does what `swelkie hunt` does. It first measures how a node behaves, and then runs it
//! under many random configurations. It groups the failures by cause, and shrinks one run for each
//! cause. Each [`Finding`] has a command that reproduces it, and a regression test.
//!
//! ```
//! use swelkie::RunSpec;
//! use swelkie::search::{self, HuntOptions};
//!
//! let store = tempfile::tempdir()?;
//! let spec = RunSpec::builder("unique-ids").builtin("unique-ids").store(store.path()).build();
//! let mut options = HuntOptions::default();
//! options.stress.count = Some(3);
//! search::hunt(&spec, options)?.assert_passed();
//! # Ok::<(), swelkie::RunError>(())
//! ```

mod hunt;
mod runner;

use swelkie_search::StoredFailure;
use swelkie_store::RunError;
use swelkie_store::archive::Archive;

use crate::harness::Harness;
use crate::stored::{check_registered, project_directory, stored_harness, stored_spec};

#[doc(inline)]
pub use crate::suite::Stress;
pub use hunt::{HuntOptions, HuntReport, hunt};
pub use swelkie_search::{Finding, SearchOptions, UnconfirmedRun};

// These items are exported for the command line, which shows the progress and the coverage of a
// search.
#[doc(hidden)]
pub use hunt::Hunt;
#[doc(hidden)]
pub use swelkie_search::{
    Coverage, DEFAULT_RUNS, DRAWN_OPTIONS, Event, FailingRun, HuntError, KindCoverage, Observer,
    OptionalFault, Reproduction, ShrinkError, Shrunk, Undecided, create_hunt_directory,
};

/// Minimizes a stored run, which may have been started in any directory, in the run's
/// [environment](crate::stored::stored_harness).
///
/// The result fails with the most important cause of the run. The original run is written as a suite
/// file, `regression.toml` in the run's directory, unless it is itself a result of shrinking.
///
/// # Errors
/// Returns an error if the run is not invalid, if its failure cannot be reproduced, or if the
/// harness fails.
#[doc(hidden)]
pub fn shrink(
    run: &Archive,
    harness: &Harness,
    options: &SearchOptions,
    observer: &dyn Observer,
) -> Result<Shrunk, ShrinkError> {
    let Some(cause) = run.report.invalidating_causes().next() else {
        return Err(ShrinkError::NotInvalid(run.directory.clone()));
    };
    check_registered(&run.report, &harness.registry).map_err(RunError::Usage)?;

    let (harness, _) = &stored_harness(&run.report, harness);
    let failure = StoredFailure {
        directory: &run.directory,
        cause: &cause.key,
        spec: stored_spec(run),
        project: project_directory(run),
    };
    swelkie_search::shrink(&failure, harness, options, observer)
}
