//! Schedules the tests of a suite in waves. A wave is either a group of simulated tests that can
//! run at the same time, or a single live test.
//!
//! ```text
//!   wave 1  simulated tests without dependencies    core 1  a1 a3 b1 …
//!                                                   core 2  a2 a4 b2 …
//!   wave 2  simulated tests that depend on those    …
//!   then    live tests, one run at a time: c1 c2 d1 …
//!           (and their dependents, simulated tests first)
//! ```
//!
//! Simulations go first because they are fast, and a failure may make slow live runs unnecessary. A
//! test with a dependency waits until the dependency has passed. When a suite is stopped by its
//! budget or a signal, the runs in progress are canceled, and every run without a verdict is
//! reported as skipped with that reason. With `--fail-fast`, the runs in progress finish, but those
//! that started after the first failed run are reported as skipped.
//!
//! The added tests of a challenge run beside its [original tests](TestCase::originals). If an original
//! test fails, all runs of the added tests are reported as skipped. That includes the runs that had
//! finished by then, because which ones those are depends on the number of jobs.
//!
//! If the tests come from several suite files, a file that has a budget shares no wave with the
//! others, so that their runs cannot use up its time.

use std::ops::Range;
use std::path::Path;
use std::sync::atomic::AtomicU64;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::sync::{Mutex, OnceLock, PoisonError};
use std::thread;
use std::time::Duration;

use itertools::Itertools as _;
use swelkie_checkers::Validity;
use swelkie_engine::Progress;
use swelkie_store::archive::Archive;
use swelkie_store::store::Store;

use super::cancellation::Cancellation;
use super::queue::RunQueue;
use super::worker::{FinishedJob, Worker, WorkerEvent, lock};
use super::{RunOutcome, RunResult, TestCase, TestResults, baseline};

/// The longest time between two calls of [`Watcher::on_progress`].
const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);

/// Resource limits and stop conditions of a suite.
pub struct SuiteLimits<'a> {
    /// The number of simulations to run in parallel.
    pub jobs: usize,
    /// The wall-time limits of the suite files that have one.
    pub budgets: &'a [SuiteBudget],
    /// `true` to start no further runs after the first failure.
    pub fail_fast: bool,
    /// `true` to keep the reports of all runs, not only those of failed runs.
    pub reports: bool,
    /// A callback that returns the pending signal, if any. Polled at least every 100 ms.
    pub stop: &'a (dyn Fn() -> Option<i32> + Sync),
}

/// The wall-time limit for all tests of one suite file together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SuiteBudget {
    /// The indices of the tests. None of them may depend on a later test.
    pub tests: Range<usize>,
    /// The limit, which counts from the start of the first of these tests.
    pub limit: Duration,
}

/// The progress of a suite.
#[derive(Clone, Copy, Debug)]
pub struct SuiteState<'a> {
    /// The number of finished runs.
    pub done: u64,
    /// The runs in progress, in the order in which they started.
    pub active: &'a [ActiveRun],
}

/// A run that is in progress.
#[derive(Clone, Debug)]
pub struct ActiveRun {
    /// The index of the test in the suite.
    pub test: usize,
    /// The latest progress of the run, or `None` if it has only just started.
    pub progress: Option<Progress>,
    /// The position of the run in the wave's start order.
    order: u64,
}

/// An observer of a suite.
pub trait Watcher {
    /// Receives the result of each run as it finishes or is skipped.
    fn on_run_finished(&mut self, test: &TestCase, run: &RunResult) {
        let _ = (test, run);
    }

    /// Receives a log line, if the options of a run request any, as `--log-stderr` does.
    fn on_line(&mut self, line: &str) {
        let _ = line;
    }

    /// Receives the progress of the suite at least every 100 ms.
    fn on_progress(&mut self, state: &SuiteState) {
        let _ = state;
    }
}

/// A watcher that ignores everything.
impl Watcher for () {}

/// Runs all tests. Returns the results ordered by test, then by seed.
pub fn run_suite(
    tests: &[TestCase],
    limits: &SuiteLimits,
    watcher: &mut dyn Watcher,
) -> Vec<RunResult> {
    let kept_reports: Vec<AtomicU64> = tests.iter().map(|_| AtomicU64::new(0)).collect();
    let error = OnceLock::new();
    let mut scheduler = Scheduler {
        tests,
        limits,
        group: Vec::new(),
        cancellation: Cancellation::start(limits, &error, None),
        kept_reports: &kept_reports,
        watcher,
        runs: tests.iter().map(|_| None).collect(),
        unmet: Vec::new(),
        done: 0,
        failed: 0,
        stop_reason: None,
    };

    let groups = (0..tests.len()).chunk_by(|test| {
        limits
            .budgets
            .iter()
            .find(|budget| budget.tests.contains(test))
    });
    for (budget, group) in &groups {
        scheduler.run_group(group.collect(), budget.map(|budget| budget.limit));
    }
    scheduler.runs.into_iter().flatten().flatten().collect()
}

struct Scheduler<'a> {
    tests: &'a [TestCase],
    limits: &'a SuiteLimits<'a>,
    /// The tests that are being scheduled. They share one budget, or have none.
    group: Vec<usize>,
    cancellation: Cancellation<'a>,
    /// The number of full reports kept so far, for each test.
    kept_reports: &'a [AtomicU64],
    watcher: &'a mut dyn Watcher,
    /// The results of each test, or `None` while the test is pending.
    runs: Vec<Option<Vec<RunResult>>>,
    /// The tests that have not met a limit that refers to the baseline.
    unmet: Vec<usize>,
    done: u64,
    failed: u64,
    /// The reason why no further runs are started.
    stop_reason: Option<String>,
}

impl Scheduler<'_> {
    /// Runs the tests of `group` to completion, or until their `budget` is exhausted.
    fn run_group(&mut self, group: Vec<usize>, budget: Option<Duration>) {
        self.group = group;
        self.cancellation = Cancellation::start(self.limits, self.cancellation.error, budget);
        // Forget that an earlier group has exhausted its budget. A signal is noticed again.
        let has_failed_fast = self.limits.fail_fast && self.failed > 0;
        if !has_failed_fast {
            self.stop_reason = None;
        }

        while let Some(wave) = self.next_wave() {
            self.run_wave(&wave);
        }
    }

    /// Returns the tests to run next: all simulated tests that are ready, or else one live test.
    /// Marks tests that can no longer run as skipped.
    fn next_wave(&mut self) -> Option<Vec<usize>> {
        // Skipping a test can block the tests that depend on it.
        while self.skip_blocked_tests() {}

        let pending = self.pending_tests();
        if pending.is_empty() {
            return None;
        }

        let mut ready: Vec<usize> = pending
            .into_iter()
            .filter(|&test| self.is_ready(test))
            .collect();
        if ready.iter().any(|&test| self.is_parallel(test)) {
            ready.retain(|&test| self.is_parallel(test));
        } else {
            ready.truncate(1);
        }
        Some(ready)
    }

    /// Skips the pending tests that can no longer run. Returns `true` if there were any.
    fn skip_blocked_tests(&mut self) -> bool {
        if self.stop_reason.is_none() {
            self.stop_reason = self.cancellation.stop_reason();
        }

        let blocked: Vec<(usize, String)> = self
            .pending_tests()
            .into_iter()
            .filter_map(|test| self.skip_reason(test).map(|reason| (test, reason)))
            .collect();
        for (test, reason) in &blocked {
            self.skip(*test, reason);
        }
        !blocked.is_empty()
    }

    fn pending_tests(&self) -> Vec<usize> {
        self.group
            .iter()
            .copied()
            .filter(|&test| self.runs[test].is_none())
            .collect()
    }

    /// Returns `true` unless the test has a dependency that is still pending.
    fn is_ready(&self, test: usize) -> bool {
        self.tests[test]
            .needs
            .is_none_or(|needed| self.runs[needed].is_some())
    }

    fn is_parallel(&self, test: usize) -> bool {
        self.tests[test].spec.sim()
    }

    /// Returns the reason why a test must be skipped entirely, if any.
    fn skip_reason(&self, test: usize) -> Option<String> {
        if let Some(stop_reason) = &self.stop_reason {
            return Some(stop_reason.clone());
        }
        if let Some(reason) = self.failed_original(test) {
            return Some(reason);
        }
        let needed = self.tests[test].needs?;
        let runs = self.runs[needed].as_ref()?;
        let name = &self.tests[needed].name;
        if let Some(run) = runs.iter().find(|run| run.failed()) {
            Some(format!("dependency `{name}` {}", run.describe_failure()))
        } else if !runs.iter().all(RunResult::passed) {
            Some(format!("dependency `{name}` was skipped"))
        } else if self.unmet.contains(&needed) {
            Some(format!("dependency `{name}` did not meet its limits"))
        } else {
            None
        }
    }

    /// Returns the reason to skip an added test, if an original test of its challenge has failed.
    fn failed_original(&self, test: usize) -> Option<String> {
        self.tests[test].originals.iter().find_map(|&original| {
            let mut runs = self.runs[original].iter().flatten();
            let outcome = runs
                .find(|run| run.cancels_added_tests())?
                .describe_failure();
            Some(format!(
                "the original test `{}` {outcome}",
                self.tests[original].name
            ))
        })
    }

    fn skip(&mut self, index: usize, reason: &str) {
        let runs = skipped_runs(index, &self.tests[index], 0, reason);
        for run in &runs {
            self.report_finished(run);
        }
        self.runs[index] = Some(runs);
    }

    /// Runs the tests of one wave to completion.
    fn run_wave(&mut self, wave: &[usize]) {
        let is_parallel = wave.iter().all(|&test| self.is_parallel(test));
        let jobs = if is_parallel {
            self.limits.jobs.max(1)
        } else {
            1
        };
        let queue = Mutex::new(RunQueue::new(self.tests, wave));
        let cancellation = self.cancellation;
        let worker = Worker {
            tests: self.tests,
            queue: &queue,
            cancellation: &cancellation,
            kept_reports: self.kept_reports,
        };

        let (sender, receiver) = mpsc::channel();
        let mut finished = thread::scope(|scope| {
            for _ in 0..jobs {
                let worker = &worker;
                let sender = sender.clone();
                scope.spawn(move || worker.work(&sender));
            }
            // The channel must disconnect when the last worker exits.
            drop(sender);
            self.receive_runs(&receiver, &queue)
        });

        // Completion order depends on thread scheduling, but start order does not.
        finished.sort_by_key(|run| run.order);
        let runs = finished.into_iter().map(|run| run.result).collect();
        let queue = queue.into_inner().unwrap_or_else(PoisonError::into_inner);
        self.finish_wave(wave, runs, &queue);
    }

    /// Forwards events to the watcher until all workers have exited. Returns the finished runs.
    fn receive_runs(
        &mut self,
        events: &Receiver<WorkerEvent>,
        queue: &Mutex<RunQueue>,
    ) -> Vec<FinishedJob> {
        let mut finished = Vec::new();
        let mut active: Vec<ActiveRun> = Vec::new();
        let mut unreported: Vec<RunResult> = Vec::new();
        loop {
            match events.recv_timeout(PROGRESS_INTERVAL) {
                Ok(WorkerEvent::Started(job)) => active.push(ActiveRun {
                    test: job.test,
                    progress: None,
                    order: job.order,
                }),
                Ok(WorkerEvent::Finished(run)) => {
                    active.retain(|other| other.order != run.order);
                    // With `--fail-fast`, leave failures for `finish_wave` to report. Only the
                    // failed run that started first is kept, and that run may still be in progress,
                    // so this failure may yet be discarded.
                    if !(self.limits.fail_fast && run.result.failed()) {
                        unreported.push(run.result.clone());
                    }
                    finished.push(*run);

                    // Hold back the run of an added test while an original test may still cancel it.
                    let tests = self.tests;
                    let settled = unreported.extract_if(.., |run| {
                        let originals = &tests[run.test].originals;
                        !active.iter().any(|other| originals.contains(&other.test))
                    });
                    for run in settled {
                        if !lock(queue).is_canceled(run.test) {
                            self.report_finished(&run);
                        }
                    }
                }
                Ok(WorkerEvent::Progress(job, progress)) => {
                    if let Some(run) = active.iter_mut().find(|run| run.order == job.order) {
                        run.progress = Some(*progress);
                    }
                }
                Ok(WorkerEvent::Line(line)) => self.watcher.on_line(&line),
                // The watcher receives progress even while no event arrives.
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return finished,
            }

            self.watcher.on_progress(&SuiteState {
                done: self.done,
                active: &active,
            });
        }
    }

    /// Counts a run that finished or was skipped, and passes it to the watcher.
    fn report_finished(&mut self, run: &RunResult) {
        self.done += 1;
        if run.failed() {
            self.failed += 1;
        }
        self.watcher.on_run_finished(&self.tests[run.test], run);
    }

    /// Stores the results of a wave by test, and marks the runs that never started as skipped.
    ///
    /// `finished` must be in start order.
    fn finish_wave(&mut self, wave: &[usize], mut finished: Vec<RunResult>, queue: &RunQueue) {
        let mut discarded = Vec::new();
        if self.limits.fail_fast
            && let Some(first_failed) = finished.iter().position(RunResult::failed)
        {
            let run = &finished[first_failed];
            self.report_finished(run);
            let test = &self.tests[run.test].name;
            self.stop_reason = Some(format!(
                "an earlier run {} (`{test}`, {})",
                run.describe_failure(),
                run.name()
            ));
            // Discard later runs, because which of them had started depends on the number of jobs.
            discarded = finished.split_off(first_failed + 1);
        } else {
            self.stop_reason = self.cancellation.stop_reason();
        }

        for &test in wave {
            if let Some(reason) = self.failed_original(test) {
                self.skip(test, &reason);
                continue;
            }

            let mut runs: Vec<RunResult> =
                finished.extract_if(.., |run| run.test == test).collect();
            // The test's own budget takes precedence over the reason why the suite stopped.
            if let Some(reason) = queue.skip_reason(test).or_else(|| self.stop_reason.clone()) {
                let done = runs.len() as u64;
                runs.extend(skipped_runs(test, &self.tests[test], done, &reason));
            }
            self.runs[test] = Some(runs);
        }

        for &test in wave {
            self.judge_relative_limits(test);
        }

        // What is left of `finished` belongs to the added tests that were skipped.
        for run in discarded.iter().chain(&finished) {
            let reason = self
                .failed_original(run.test)
                .or_else(|| self.stop_reason.clone());
            if let (Some(directory), Some(reason)) = (run.directory(), reason) {
                mark_skipped(directory, reason);
            }
        }
    }

    /// Judges the limits that refer to the baseline, once the test at `index` has all its results.
    fn judge_relative_limits(&mut self, index: usize) {
        let test = &self.tests[index];
        let runs = self.runs[index].as_deref().unwrap_or_default();
        if runs.is_empty() || !test.checks_relative_limits() {
            return;
        }

        let results = TestResults::new(test, runs);
        baseline::settle_records(&results);
        if results.relative_validity() == Validity::Valid {
            return;
        }
        self.unmet.push(index);
        if self.limits.fail_fast && results.has_failed() {
            self.failed += 1;
            let reason = format!("an earlier test failed (`{}`)", test.name);
            self.stop_reason.get_or_insert(reason);
        }
    }
}

/// Records in the stored run in `directory` that it was skipped for this `reason`. Ignores errors,
/// after which the run is listed as if it had counted.
fn mark_skipped(directory: &Path, reason: String) {
    if let Ok(mut archive) = Archive::open(directory) {
        archive.report.run.skipped = Some(reason);
        _ = baseline::discard_records(&archive.report);
        _ = Store::reopen(Some(archive.directory)).write_results(&archive.report);
    }
}

/// Returns the skipped results for all runs of `test` after the first `done`, up to a limit of
/// [`MAX_LISTED_SKIPS`]. `index` is the position of `test` in the suite.
fn skipped_runs(index: usize, test: &TestCase, done: u64, reason: &str) -> Vec<RunResult> {
    // A test that is limited only by time has no fixed number of runs. Count it as having one, so
    // that it is reported as skipped only if it never ran.
    let total = test.len().unwrap_or(1);
    let listed = total.min(done.saturating_add(MAX_LISTED_SKIPS));

    let mut runs: Vec<RunResult> = (done..listed)
        .map_while(|position| test.nth_run(position))
        .map(|(seed, repetition)| RunResult {
            test: index,
            seed,
            repetition,
            command: test.command(seed),
            outcome: RunOutcome::Skipped(reason.to_owned()),
            unlisted: 0,
        })
        .collect();

    // The last listed run stands for the runs beyond the limit.
    if listed < total
        && let Some(last) = runs.last_mut()
    {
        let rest = total - listed;
        last.unlisted = rest;
        last.outcome = RunOutcome::Skipped(format!("{reason} (and {rest} more runs, not listed)"));
    }
    runs
}

/// The maximum number of skipped runs listed per test. A test may have a billion seeds.
const MAX_LISTED_SKIPS: u64 = 10_000;
