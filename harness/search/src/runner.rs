//! The interface through which a search executes runs.

use std::io;
use std::path::Path;

use swelkie_analysis::check::Strictness;
use swelkie_faults::ResolvedFaults;
use swelkie_spec::{RunSpec, UsageError};
use swelkie_store::report::Report;
use swelkie_store::store::Scratch;
use swelkie_store::{RunError, Watcher};

use crate::UnconfirmedRun;

/// Plans, executes and stores the runs of a search. It is called from several threads.
pub trait Runner: Sync {
    /// Validates `spec`. Returns `spec` completed with the options that its node implies, and the
    /// resolved faults of the run.
    ///
    /// # Errors
    /// Returns an error if `spec` is invalid.
    fn plan(&self, spec: &RunSpec) -> Result<(RunSpec, ResolvedFaults), UsageError>;

    /// Executes `spec` under the `rules`, until it ends or `watcher` stops it.
    ///
    /// # Errors
    /// Returns an error if `spec` is invalid or the harness fails.
    fn run(
        &self,
        spec: &RunSpec,
        rules: Rules,
        watcher: &mut dyn Watcher,
    ) -> Result<Report, RunError>;

    /// Stores a run of `spec` without executing it again, and returns its report. The run must
    /// already have been executed in another store, and have [left its
    /// files](Rules::leaves_evidence) there. `trial` is the report of that execution.
    ///
    /// # Errors
    /// Returns an error if `spec` is invalid or a file cannot be written.
    fn store(&self, spec: &RunSpec, trial: &Report) -> Result<Report, RunError>;

    /// Makes the [stored](Runner::store) run of `spec` the latest one, and renders its HTML report.
    ///
    /// # Errors
    /// Returns an error if a link or the results cannot be written.
    fn present(&self, spec: &RunSpec, stored: &mut Report) -> io::Result<()>;

    /// Stores the input files of `spec`, so that the user can repeat its run.
    ///
    /// # Errors
    /// Returns an error if a file cannot be written.
    fn save_unconfirmed(&self, spec: &RunSpec) -> io::Result<UnconfirmedRun>;

    /// Creates a temporary directory for the files of a run of `spec`.
    ///
    /// # Errors
    /// Returns an error if the directory cannot be created.
    fn scratch(&self, spec: &RunSpec) -> io::Result<Scratch>;

    /// Returns a suite file that fails as long as a run of `spec` does. `cause` is the key of the
    /// failure, and `example` describes it in one line. The paths in the file are relative to
    /// `project`.
    fn regression_test(&self, cause: &str, example: &str, spec: &RunSpec, project: &Path)
    -> String;
}

/// The ways in which a trial (a run that a search executes) differs from an ordinary run of the
/// same specification.
#[derive(Clone, Copy, Debug, Default)]
pub struct Rules {
    /// The lowest strictness with which the run is judged.
    pub strictness: Strictness,
    /// See [`swelkie_engine::EngineOptions::max_events`].
    pub max_events: Option<u64>,
    /// `true` to wait only briefly for a simulated cluster to make progress or to recover lost
    /// writes. A failing run would otherwise spend most of its time in those waits. The report says
    /// whether a wait was actually shortened.
    pub is_shortened: bool,
    /// See [`swelkie_engine::EngineOptions::ends_at_violation`].
    pub ends_at_violation: bool,
    /// `true` to leave the files of an invalid run in its store, even with `--keep none`, so that the
    /// run can be [stored](Runner::store) later.
    pub leaves_evidence: bool,
}
