//! Worker threads that execute runs. Every run produces a result, even if it panics.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::Sender;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use swelkie_checkers::Validity;
use swelkie_engine::Progress;
use swelkie_protocol::Time;
use swelkie_protocol::text::panic_message;
use swelkie_protocol::units::short_duration;
use swelkie_store::ExitStatus;
use swelkie_store::report::Report;

use super::cancellation::{Cancellation, budget_exhausted};
use super::queue::{Job, RunQueue};
use super::{Executor, RunOutcome, RunResult, RunSummary, TestCase};
use crate::error::RunError;
use crate::run;

/// The maximum number of full reports of failed runs to keep, unless all reports are requested.
const MAX_KEPT_REPORTS: u64 = 200;

/// Locks `mutex`, even if a thread panicked while holding it.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// An event sent from a worker to the scheduler.
pub(crate) enum WorkerEvent {
    /// A run finished. The number is its position in the wave's start order.
    Finished(u64, Box<RunResult>),
    /// A live run made progress.
    Progress(Job, Progress),
    /// A run produced a log line.
    Line(String),
}

/// The state shared by all worker threads of a wave.
pub(crate) struct Worker<'a, 'r> {
    pub tests: &'a [TestCase],
    pub executor: &'a dyn Executor,
    pub queue: &'a Mutex<RunQueue<'r>>,
    pub cancellation: &'a Cancellation<'a>,
    /// The number of full reports kept so far.
    pub kept_reports: &'a AtomicU64,
}

impl Worker<'_, '_> {
    /// Executes runs until the queue is empty or the suite is canceled.
    pub(crate) fn work(&self, sender: &Sender<WorkerEvent>) {
        while self.cancellation.signal(false).is_none() && !self.executor.is_finished() {
            let Some(job) = lock(self.queue).next() else {
                return;
            };
            if self.executor.omits(job.test, job.seed) {
                continue;
            }
            let run = RunResult {
                test: job.test,
                seed: job.seed,
                repetition: job.repetition,
                command: self.tests[job.test].command(job.seed),
                outcome: self.execute(&job, sender),
            };
            if matches!(run.outcome, RunOutcome::Skipped(_)) && self.executor.is_finished() {
                return;
            }
            if run.failed() && self.cancellation.limits.fail_fast {
                lock(self.queue).close();
            }
            if sender
                .send(WorkerEvent::Finished(job.order, Box::new(run)))
                .is_err()
            {
                return;
            }
        }
    }

    /// Executes one run, converting errors and panics into an outcome.
    fn execute(&self, job: &Job, sender: &Sender<WorkerEvent>) -> RunOutcome {
        let test = &self.tests[job.test];
        let mut watcher = RunWatcher {
            cancellation: self.cancellation,
            executor: self.executor,
            job,
            live: !test.spec.sim(),
            sender,
        };
        let execute = || {
            self.executor
                .execute(job.test, test, job.seed, &mut watcher)
        };
        let (reason, exit_status) = match catch_unwind(AssertUnwindSafe(execute)) {
            Ok(Ok(report)) => return self.summarize(report, job),
            Ok(Err(RunError::Usage(error))) => (error.to_string(), ExitStatus::Usage),
            Ok(Err(failed @ RunError::Failed(_))) => (failed.to_string(), ExitStatus::Internal),
            Err(panic) => (
                format!("swelkie failed: {}", panic_message(&*panic)),
                ExitStatus::Internal,
            ),
        };
        RunOutcome::Error {
            reason,
            exit_status,
        }
    }

    fn summarize(&self, report: Report, job: &Job) -> RunOutcome {
        let test = &self.tests[job.test];
        let interrupted = report.exit_status.is_interrupted();
        // An anomaly found in an interrupted run still counts, unless the result is not needed.
        if interrupted && (report.validity != Validity::Invalid || self.executor.is_finished()) {
            let elapsed = Duration::from_secs_f64(report.run.wall_s.max(0.0));
            let elapsed = short_duration(elapsed);
            let reason = match (self.cancellation.stop_reason(), job.deadline) {
                (Some(reason), _) => reason,
                (None, Some((_, budget))) => budget_exhausted(test, budget),
                (None, None) => report.headline,
            };
            return RunOutcome::Skipped(format!("{reason}; the run was canceled after {elapsed}"));
        }
        let kept = self.kept_reports.fetch_add(1, Ordering::Relaxed);
        let keep_all = self.cancellation.limits.reports;
        let mut summary = RunSummary::new(report, test, keep_all);
        if !keep_all && kept >= MAX_KEPT_REPORTS {
            summary.report = None;
        }
        if summary.report.is_none() {
            self.kept_reports.fetch_sub(1, Ordering::Relaxed);
        }
        RunOutcome::Completed(Box::new(summary))
    }
}

/// A watcher that cancels a run when its budget is exhausted, and forwards live progress.
struct RunWatcher<'a> {
    cancellation: &'a Cancellation<'a>,
    executor: &'a dyn Executor,
    job: &'a Job,
    live: bool,
    sender: &'a Sender<WorkerEvent>,
}

impl run::Watcher for RunWatcher<'_> {
    fn progress(&mut self, progress: &Progress) {
        // A send fails only if the scheduler has stopped listening, which is harmless.
        if self.live {
            let _ = self
                .sender
                .send(WorkerEvent::Progress(*self.job, progress.clone()));
        }
    }

    fn line(&mut self, now: Time, line: &str) {
        let _ = self
            .sender
            .send(WorkerEvent::Line(format!("{now}  {line}")));
    }

    fn stop(&mut self) -> Option<i32> {
        let is_expired = self
            .job
            .deadline
            .is_some_and(|(start, budget)| start.elapsed() >= budget);
        self.cancellation
            .signal(is_expired || self.executor.is_finished())
    }
}
