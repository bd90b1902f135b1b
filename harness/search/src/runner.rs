//! The interface through which a search executes runs.

use std::io;
use std::path::Path;

use swelkie_analysis::check::Strictness;
use swelkie_faults::ResolvedFaults;
use swelkie_spec::{RunSpec, UsageError};
use swelkie_store::report::Report;
use swelkie_store::store::Scratch;
use swelkie_store::{RunError, Watcher};

/// Plans, executes and stores the runs of a search. It is called from several threads.
pub trait Runner: Sync {
    /// Validates `spec`. Returns it with the options that its node implies, and its faults.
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

    /// Stores a run of `spec` without executing it, and returns its report. `trial` is the report
    /// of the same run in another store, which has [left its files](Rules::leaves_evidence) there.
    ///
    /// # Errors
    /// Returns an error if `spec` is invalid or a file cannot be written.
    fn store(&self, spec: &RunSpec, trial: &Report) -> Result<Report, RunError>;

    /// Makes the [stored](Runner::store) run of `spec` the latest one, and renders its HTML report.
    ///
    /// # Errors
    /// Returns an error if a link or the results cannot be written.
    fn present(&self, spec: &RunSpec, stored: &mut Report) -> io::Result<()>;

    /// Stores the input files of `spec`, and returns the shell command that executes it.
    ///
    /// # Errors
    /// Returns an error if a file cannot be written.
    fn save_command(&self, spec: &RunSpec) -> io::Result<String>;

    /// Creates a temporary directory for the files of a run of `spec`.
    ///
    /// # Errors
    /// Returns an error if the directory cannot be created.
    fn scratch(&self, spec: &RunSpec) -> io::Result<Scratch>;

    /// Returns a suite file that fails as long as a run of `spec` does. `cause` is the key of the
    /// failure. The paths in the file are relative to `project`.
    fn regression_test(&self, cause: &str, spec: &RunSpec, project: &Path) -> String;

    /// Returns the shell command that executes the suite in `file`.
    fn suite_command(&self, file: &Path) -> String;
}

/// The ways in which a trial differs from the run that its specification describes.
#[derive(Clone, Copy, Debug, Default)]
pub struct Rules {
    /// The lowest strictness with which the run is judged.
    pub strictness: Strictness,
    /// See [`swelkie_engine::EngineOptions::max_events`].
    pub max_events: Option<u64>,
    /// `true` to wait only briefly for progress and for lost writes in a simulation, which would spend
    /// most of its time on proving that they never come. The report says if that has had an effect.
    pub is_shortened: bool,
    /// See [`swelkie_engine::EngineOptions::ends_at_violation`].
    pub ends_at_violation: bool,
    /// `true` to leave the files of an invalid run in its store, even with `--keep none`, so that the
    /// run can be [stored](Runner::store) later.
    pub leaves_evidence: bool,
}
