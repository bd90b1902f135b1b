//! Executes trials, and defines the time and the parallelism that a search may use for them. A
//! *trial* is a run that a search executes in a temporary store, instead of the user's.

use std::io;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use swelkie_spec::{Keep, RunSpec};
use swelkie_store::report::{Report, WarningKind};
use swelkie_store::store::Scratch;
use swelkie_store::{ExitStatus, RunError, Watcher};

use crate::runner::{Rules, Runner};

/// The number of live runs per core. Live nodes mostly sleep.
const LIVE_RUNS_PER_CORE: usize = 3;

/// The number of runs that a search makes by default, even if they take longer than its usual time.
pub const DEFAULT_RUNS: u64 = 50;

/// The time by which a search may exceed its budget to complete an essential run, such as the run
/// that confirms its result.
pub(super) const GRACE: Duration = Duration::from_secs(1);

/// The time and the parallelism of a search.
#[derive(Clone, Copy, Debug, Default)]
pub struct SearchOptions {
    /// The wall-time limit. With `None`, a hunt searches for a minute (five if it is live) or for
    /// 50 runs, whichever takes longer, but for at most ten minutes. Shrinking then takes up to
    /// five minutes, but gives up earlier if it makes no progress for as long as a hunt would
    /// search.
    pub budget: Option<Duration>,
    /// The number of parallel runs. `None` means one per core, or three per core if they are live.
    pub jobs: Option<usize>,
}

impl SearchOptions {
    /// Returns the user's budget, or else the default length of a search: one minute for
    /// simulations, and five for live runs.
    pub(super) fn nominal_budget(&self, spec: &RunSpec) -> Duration {
        let minutes = if spec.sim() { 1 } else { 5 };
        self.budget.unwrap_or(Duration::from_secs(60 * minutes))
    }

    /// Returns the time limit of a search. `max` applies unless the user has set a budget.
    pub(super) fn limit(&self, spec: &RunSpec, max: Duration) -> Limit {
        Limit {
            min: self.nominal_budget(spec),
            max: self.budget.unwrap_or(max),
        }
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

/// The bounds on the wall time of a search. After `min`, the search ends as soon as it has made
/// [`DEFAULT_RUNS`] runs. Shrinking counts both the time and the runs from its last progress. At
/// `max`, a search ends in any case.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Limit {
    pub min: Duration,
    pub max: Duration,
}

impl Limit {
    pub(super) fn exactly(time: Duration) -> Limit {
        Limit {
            min: time,
            max: time,
        }
    }

    /// Returns `true` if a search that has taken `time` and completed `runs` runs must end.
    pub(super) fn is_reached(self, time: Duration, runs: u64) -> bool {
        time >= self.max || (time >= self.min && runs >= DEFAULT_RUNS)
    }

    /// Predicts the total length of a search that has completed `runs` runs in `time` so far, and
    /// that will make at most `max_runs` runs.
    pub(super) fn estimate(self, time: Duration, runs: u64, max_runs: Option<u64>) -> Duration {
        let time_of = |count: u64| {
            let seconds = time.as_secs_f64() * count as f64 / runs.max(1) as f64;
            Duration::try_from_secs_f64(seconds).unwrap_or(Duration::MAX)
        };
        let max = self.max.min(max_runs.map_or(Duration::MAX, time_of));
        time_of(DEFAULT_RUNS).max(self.min).min(max)
    }
}

/// A trial whose verdict was invalid, together with its files. Dropping this value deletes the
/// files.
#[derive(Debug)]
pub(super) struct Evidence {
    pub spec: RunSpec,
    pub report: Report,
    /// The copies in the user's store, each with the specification under which it was stored.
    copies: Mutex<Vec<(RunSpec, Report)>>,
    _store: Scratch,
}

impl Evidence {
    /// [Stores](Runner::store) the trial as a run of `spec`, unless that has been done already.
    pub(super) fn store(&self, spec: RunSpec, runner: &dyn Runner) -> Result<Report, RunError> {
        let mut copies = lock(&self.copies);
        if let Some((_, report)) = copies.iter().find(|(known, _)| *known == spec) {
            return Ok(report.clone());
        }
        let report = runner.store(&spec, &self.report)?;
        copies.push((spec, report.clone()));
        Ok(report)
    }
}

/// Executes a run and keeps only its report.
pub(super) fn run_trial(
    spec: &RunSpec,
    rules: Rules,
    runner: &dyn Runner,
    watcher: &mut dyn Watcher,
) -> Result<Report, RunError> {
    let (trial, _store) = in_temporary_store(spec, runner)?;
    run_unimpeded(&trial, rules, runner, watcher)
}

/// Like [`run_trial`], but also returns the files of the run if its verdict is invalid and none of
/// its waits was shortened.
pub(super) fn run_for_evidence(
    spec: RunSpec,
    rules: Rules,
    runner: &dyn Runner,
    watcher: &mut dyn Watcher,
) -> Result<(Report, Option<Arc<Evidence>>), RunError> {
    let (trial, store) = in_temporary_store(&spec, runner)?;
    let rules = Rules {
        leaves_evidence: true,
        ..rules
    };
    let report = run_unimpeded(&trial, rules, runner, watcher)?;

    if report.exit_status != ExitStatus::Failure || report.run.was_shortened {
        return Ok((report, None));
    }
    let evidence = Evidence {
        spec,
        report: report.clone(),
        copies: Mutex::default(),
        _store: store,
    };
    Ok((report, Some(Arc::new(evidence))))
}

/// Returns `spec` with a temporary store, which must outlive the run.
fn in_temporary_store(spec: &RunSpec, runner: &dyn Runner) -> io::Result<(RunSpec, Scratch)> {
    let store = runner.scratch(spec)?;
    let spec = RunSpec {
        store: Some(store.path().to_owned()),
        keep: Some(Keep::None),
        no_report: Some(true),
        ..spec.clone()
    };
    Ok((spec, store))
}

/// Executes a run, and returns an error if one of its files could not be written.
///
/// An ordinary test only warns about such a file. A search treats it as an error, because a full
/// disk truncates the records and can crash the nodes, so the verdict cannot be trusted.
pub(super) fn run_unimpeded(
    spec: &RunSpec,
    rules: Rules,
    runner: &dyn Runner,
    watcher: &mut dyn Watcher,
) -> Result<Report, RunError> {
    let report = runner.run(spec, rules, watcher)?;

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

/// Locks `mutex`, even if a thread panicked while holding it.
pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Rounds a positive number to two significant digits, so that it prints without noise.
pub(super) fn two_digits(number: f64) -> f64 {
    // Round by formatting and parsing. Scaling by a power of ten would not always give the `f64`
    // that is nearest to the decimal number.
    format!("{number:.1e}").parse().expect("a number")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn default_search_waits_for_enough_runs_but_a_budget_does_not() {
        let spec = RunSpec::builder("echo").sim(true).build();
        let max = Duration::from_secs(600);
        let default = SearchOptions::default().limit(&spec, max);
        for (seconds, runs, expected) in [
            (59, 999, false),
            (60, 50, true),
            (599, 49, false),
            (600, 1, true),
        ] {
            let time = Duration::from_secs(seconds);
            assert_eq!(default.is_reached(time, runs), expected, "{seconds}");
        }
        let estimates =
            [1, 20, 999].map(|seconds| default.estimate(Duration::from_secs(seconds), 5, None));
        assert_eq!(estimates.map(|time| time.as_secs()), [60, 200, 600]);
        let estimate = default.estimate(Duration::from_secs(20), 5, Some(4));
        assert_eq!(estimate.as_secs(), 16);

        let budget = Some(Duration::from_secs(90));
        let given = SearchOptions { budget, jobs: None }.limit(&spec, max);
        assert!(given.is_reached(Duration::from_secs(90), 1));
        assert!(!given.is_reached(Duration::from_secs(89), 999));
    }
}
