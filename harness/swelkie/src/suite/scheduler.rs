//! Schedules the tests of a suite in waves.
//!
//! ```text
//!   wave 1  simulated tests without dependencies    core 1  a1 a3 b1 …
//!                                                   core 2  a2 a4 b2 …
//!   wave 2  simulated tests that depend on those    …
//!   then    live tests, one run at a time: c1 c2 d1 …
//!           (and their dependents, simulated tests first)
//! ```
//!
//! Simulations go first because they are fast, and a failure may make slow live runs unnecessary.
//! A test with a dependency waits until the dependency has passed. When a suite is stopped by its
//! budget, `--fail-fast` or a signal, the runs in progress are canceled, and every run without a
//! verdict is reported as skipped with that reason.

use std::sync::atomic::AtomicU64;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use swelkie_engine::Progress;

use super::cancellation::Cancellation;
use super::executor::{DefaultExecutor, Executor};
use super::queue::{Job, RunQueue};
use super::worker::{Worker, WorkerEvent};
use super::{RunOutcome, RunResult, TestCase};

/// Resource limits and stop conditions of a suite.
pub struct SuiteLimits<'a> {
    /// The number of simulations to run in parallel.
    pub jobs: usize,
    /// The wall-time limit for the entire suite.
    pub budget: Option<Duration>,
    /// `true` to start no further runs after the first failure.
    pub fail_fast: bool,
    /// `true` to keep the reports of all runs, not only those of failed runs.
    pub reports: bool,
    /// A callback that returns the pending signal, if any. Polled at least every 100 ms.
    pub stop: &'a (dyn Fn() -> Option<i32> + Sync),
}

/// The progress of a suite.
#[derive(Clone, Copy, Debug)]
pub struct SuiteState<'a> {
    /// The number of finished runs.
    pub done: u64,
    /// The number of failed runs.
    pub failed: u64,
    /// The test, seed and progress of the current live run, if there is one.
    pub live: Option<(&'a TestCase, u64, &'a Progress)>,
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
    run_suite_with(tests, limits, &DefaultExecutor, watcher)
}

/// Like [`run_suite`], but executes each run with `executor`.
pub(crate) fn run_suite_with(
    tests: &[TestCase],
    limits: &SuiteLimits,
    executor: &dyn Executor,
    watcher: &mut dyn Watcher,
) -> Vec<RunResult> {
    let (cancellation, kept_reports) = (Cancellation::start(limits), AtomicU64::new(0));
    let mut scheduler = Scheduler {
        tests,
        limits,
        executor,
        cancellation: &cancellation,
        kept_reports: &kept_reports,
        watcher,
        runs: tests.iter().map(|_| None).collect(),
        done: 0,
        failed: 0,
        stop_reason: None,
    };
    while let Some(wave) = scheduler.next_wave() {
        scheduler.run_wave(&wave);
    }
    scheduler.runs.into_iter().flatten().flatten().collect()
}

struct Scheduler<'a> {
    tests: &'a [TestCase],
    limits: &'a SuiteLimits<'a>,
    executor: &'a dyn Executor,
    cancellation: &'a Cancellation<'a>,
    /// The number of full reports kept so far.
    kept_reports: &'a AtomicU64,
    watcher: &'a mut dyn Watcher,
    /// The results of each test, or `None` while the test is pending.
    runs: Vec<Option<Vec<RunResult>>>,
    done: u64,
    failed: u64,
    /// The reason why no further runs are started.
    stop_reason: Option<String>,
}

impl Scheduler<'_> {
    /// Returns the tests to run next: all simulated tests that are ready, or else one live test.
    /// Marks tests that can no longer run as skipped.
    fn next_wave(&mut self) -> Option<Vec<usize>> {
        loop {
            let pending = (0..self.tests.len()).filter(|&test| self.runs[test].is_none());
            let pending: Vec<usize> = pending.collect();
            if pending.is_empty() {
                return None;
            }
            self.stop_reason = self
                .stop_reason
                .take()
                .or_else(|| self.cancellation.stop_reason());
            let blocked: Vec<(usize, String)> = pending
                .iter()
                .filter_map(|&test| Some((test, self.skip_reason(test)?)))
                .collect();
            if !blocked.is_empty() {
                blocked
                    .iter()
                    .for_each(|(test, reason)| self.skip(*test, reason));
                continue;
            }
            let ready = |test: &usize| {
                let needed = self.tests[*test].needs;
                needed.is_none_or(|needed| self.runs[needed].is_some())
            };
            let mut ready: Vec<usize> = pending.into_iter().filter(ready).collect();
            match ready.iter().any(|&test| self.is_parallel(test)) {
                true => ready.retain(|&test| self.is_parallel(test)),
                false => ready.truncate(1),
            }
            return Some(ready);
        }
    }

    fn is_parallel(&self, test: usize) -> bool {
        self.tests[test].spec.sim() || self.executor.overlaps_live_runs()
    }

    /// Returns the reason why a test must be skipped entirely, if any.
    fn skip_reason(&self, test: usize) -> Option<String> {
        if let Some(stop_reason) = &self.stop_reason {
            return Some(stop_reason.clone());
        }
        let needed = self.tests[test].needs?;
        let runs = self.runs[needed].as_ref()?;
        let name = &self.tests[needed].name;
        if runs.iter().any(RunResult::failed) {
            Some(format!("dependency `{name}` failed"))
        } else if !runs.iter().all(RunResult::passed) {
            Some(format!("dependency `{name}` was skipped"))
        } else {
            None
        }
    }

    fn skip(&mut self, index: usize, reason: &str) {
        let runs = skipped_runs(index, &self.tests[index], 0, reason);
        self.done += runs.len() as u64;
        for run in &runs {
            self.watcher.on_run_finished(&self.tests[index], run);
        }
        self.runs[index] = Some(runs);
    }

    /// Runs the tests of one wave to completion.
    fn run_wave(&mut self, wave: &[usize]) {
        let jobs = if self.is_parallel(wave[0]) {
            self.limits.jobs.max(1)
        } else {
            1
        };
        let queue = Mutex::new(RunQueue::new(self.tests, wave));
        let (sender, receiver) = mpsc::channel();
        let worker = Worker {
            tests: self.tests,
            executor: self.executor,
            queue: &queue,
            cancellation: self.cancellation,
            kept_reports: self.kept_reports,
        };
        let mut finished: Vec<(u64, RunResult)> = Vec::new();
        thread::scope(|scope| {
            for _ in 0..jobs {
                let (worker, sender) = (&worker, sender.clone());
                scope.spawn(move || worker.work(&sender));
            }
            drop(sender);
            let mut live: Option<(Job, Progress)> = None;
            loop {
                match receiver.recv_timeout(Duration::from_millis(100)) {
                    Ok(WorkerEvent::Finished(order, run)) => {
                        live = None;
                        self.done += 1;
                        self.failed += u64::from(run.failed());
                        self.watcher.on_run_finished(&self.tests[run.test], &run);
                        finished.push((order, *run));
                    }
                    Ok(WorkerEvent::Progress(job, progress)) => live = Some((job, progress)),
                    Ok(WorkerEvent::Line(line)) => self.watcher.on_line(&line),
                    Err(RecvTimeoutError::Timeout) => {}
                    Err(RecvTimeoutError::Disconnected) => break,
                }
                let live = live.as_ref();
                self.watcher.on_progress(&SuiteState {
                    done: self.done,
                    failed: self.failed,
                    live: live.map(|(job, progress)| (&self.tests[job.test], job.seed, progress)),
                });
            }
        });
        finished.sort_by_key(|(order, _)| *order);
        let queue = queue.into_inner().unwrap_or_else(PoisonError::into_inner);
        self.finish_wave(wave, finished, &queue);
    }

    /// Stores the results of a wave by test, and marks the runs that never started as skipped.
    fn finish_wave(
        &mut self,
        wave: &[usize],
        mut finished: Vec<(u64, RunResult)>,
        queue: &RunQueue,
    ) {
        let first_failed = finished.iter().position(|(_, run)| run.failed());
        if let Some(first) = first_failed.filter(|_| self.limits.fail_fast) {
            let run = &finished[first].1;
            let test = &self.tests[run.test].name;
            self.stop_reason = Some(format!("an earlier run failed (`{test}`, {})", run.name()));
            // Discard later runs, because which of them had started depends on the number of jobs.
            finished.truncate(first + 1);
        } else {
            self.stop_reason = self.cancellation.stop_reason();
        }
        for &test in wave {
            let of_test = finished.extract_if(.., |(_, run)| run.test == test);
            let mut runs: Vec<RunResult> = of_test.map(|(_, run)| run).collect();
            let reason = match (&self.stop_reason, queue.skip_reason(test)) {
                (_, Some(reason)) => Some(reason),
                (Some(stop_reason), None) => Some(stop_reason.clone()),
                (None, None) => None,
            };
            if let Some(reason) = reason {
                runs.extend(skipped_runs(
                    test,
                    &self.tests[test],
                    runs.len() as u64,
                    &reason,
                ));
            }
            self.runs[test] = Some(runs);
        }
    }
}

/// Returns the skipped results for all runs of `test` after the first `done`.
fn skipped_runs(index: usize, test: &TestCase, done: u64, reason: &str) -> Vec<RunResult> {
    // A test that is limited only by time has no missing runs once it has started.
    let total = test.len().unwrap_or(1);
    let listed = total.min(done.saturating_add(MAX_LISTED_SKIPS));
    let remaining = (done..listed).map_while(|position| test.nth_run(position));
    let run = |(seed, repetition)| RunResult {
        test: index,
        seed,
        repetition,
        command: test.command(seed),
        outcome: RunOutcome::Skipped(reason.to_owned()),
    };
    let mut runs: Vec<RunResult> = remaining.map(run).collect();
    if let Some(last) = runs.last_mut().filter(|_| listed < total) {
        let rest = total - listed;
        last.outcome = RunOutcome::Skipped(format!("{reason} (and {rest} more runs, not listed)"));
    }
    runs
}

/// The maximum number of skipped runs listed per test. A test may have a billion seeds.
const MAX_LISTED_SKIPS: u64 = 10_000;
