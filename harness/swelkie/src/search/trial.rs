//! Trials, the runs of a search whose files are discarded, and the resources for them.

use std::io;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use swelkie_analysis::check::Strictness;
use swelkie_spec::{Keep, RunSpec};
use swelkie_store::report::{Report, WarningKind};

use crate::error::RunError;
use crate::harness::Harness;
use crate::plan::Plan;
use crate::run::Watcher;
use crate::scratch;

/// The number of live runs per core. Live nodes mostly sleep.
const LIVE_RUNS_PER_CORE: usize = 3;

/// The resources of a hunt or of shrinking.
#[derive(Clone, Copy, Debug, Default)]
pub struct SearchOptions {
    /// The wall-time limit. `None` means 1 minute, or 5 minutes for live runs.
    pub budget: Option<Duration>,
    /// The number of parallel runs. `None` means one per core, or three per core if they are live.
    pub jobs: Option<usize>,
}

impl SearchOptions {
    pub(super) fn budget(&self, spec: &RunSpec) -> Duration {
        let minutes = if spec.sim() { 1 } else { 5 };
        self.budget.unwrap_or(Duration::from_secs(60 * minutes))
    }

    pub(super) fn jobs(&self, spec: &RunSpec) -> usize {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let default = if spec.sim() {
            cores
        } else {
            LIVE_RUNS_PER_CORE * cores
        };
        self.jobs.unwrap_or(default).max(1)
    }
}

/// Executes a run and keeps only its report.
pub(super) fn run_trial(
    spec: RunSpec,
    harness: &Harness,
    watcher: &mut dyn Watcher,
) -> Result<Report, RunError> {
    run_trial_with(spec, Rules::default(), harness, watcher)
}

/// The ways in which a trial differs from the run that its specification describes.
#[derive(Clone, Copy, Default)]
pub(super) struct Rules {
    /// The lowest strictness with which the run is judged.
    pub strictness: Strictness,
    /// See [`swelkie_engine::EngineOptions::max_events`].
    pub max_events: Option<u64>,
    /// See [`swelkie_engine::EngineOptions::max_progress_wait`].
    pub max_progress_wait: Option<Duration>,
}

impl Rules {
    /// Plans a run under these rules.
    pub(super) fn plan(self, spec: &RunSpec, harness: &Harness) -> Result<Plan, RunError> {
        let mut plan = Plan::with_harness(spec, harness)?;
        let requirements = &mut plan.resolved.requirements;
        requirements.strictness = requirements.strictness.max(self.strictness);

        let options = &mut plan.config.options;
        options.max_events = self.max_events;
        options.max_progress_wait = self.max_progress_wait.unwrap_or(Duration::MAX);
        Ok(plan)
    }
}

/// Like [`run_trial`], but under other `rules`.
pub(super) fn run_trial_with(
    mut spec: RunSpec,
    rules: Rules,
    harness: &Harness,
    watcher: &mut dyn Watcher,
) -> Result<Report, RunError> {
    let store = if spec.sim() {
        scratch::create()?
    } else {
        tempfile::tempdir()?
    };
    spec.store = Some(store.path().to_owned());
    spec.keep = Some(Keep::None);
    spec.no_report = Some(true);

    run_unimpeded(rules.plan(&spec, harness)?, watcher)
}

/// Executes a run, and returns an error if one of its files could not be written.
///
/// A single run only warns about that. But a full disk truncates the records and can crash the
/// nodes, so a search must draw no conclusion from the run.
pub(super) fn run_unimpeded(plan: Plan, watcher: &mut dyn Watcher) -> Result<Report, RunError> {
    let report = plan.run(watcher)?;

    let mut warnings = report.warnings.iter();
    match warnings.find(|warning| warning.kind == WarningKind::Storage) {
        Some(warning) => {
            let reason = format!("a run of the search was not fully recorded: {warning}");
            Err(io::Error::other(reason).into())
        }
        None => Ok(report),
    }
}

/// Calls `work` with 0, 1, 2, … on `jobs` threads. A thread stops when `work` returns `false`.
pub(super) fn run_parallel(jobs: usize, work: &(dyn Fn(usize) -> bool + Sync)) {
    let next = AtomicUsize::new(0);
    std::thread::scope(|scope| {
        for _ in 0..jobs {
            scope.spawn(|| while work(next.fetch_add(1, Ordering::Relaxed)) {});
        }
    });
}

/// Rounds a positive number to two significant digits, so that it prints without noise.
pub(super) fn two_digits(number: f64) -> f64 {
    // Scaling by a power of ten would not always give the double that is nearest to the decimal.
    format!("{number:.1e}").parse().expect("a number")
}
