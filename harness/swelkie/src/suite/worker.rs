//! Worker threads that execute runs. Every run produces a result, even if it panics.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::Sender;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use swelkie_analysis::warnings::Warnings;
use swelkie_checkers::Validity;
use swelkie_engine::Progress;
use swelkie_protocol::Time;
use swelkie_protocol::text::panic_message;
use swelkie_protocol::units::short_duration;
use swelkie_store::report::Report;
use swelkie_store::{ExitStatus, RunError};

use super::cancellation::{Cancellation, SIGTERM, budget_exhausted};
use super::queue::{Deadline, Job, RunQueue};
use super::{RunOutcome, RunResult, RunSummary, TestCase};
use crate::plan::Plan;
use crate::run::{postpone_html, render_html};

/// The maximum number of full reports of failed runs to keep per test, unless all reports are
/// requested.
pub(crate) const MAX_KEPT_REPORTS: u64 = 200;

/// Locks `mutex`, even if a thread panicked while holding it.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A run that a worker has executed.
pub(crate) struct FinishedJob {
    /// The position of the run in the wave's start order.
    pub order: u64,
    pub result: RunResult,
}

/// An event sent from a worker to the scheduler.
pub(crate) enum WorkerEvent {
    /// A run started.
    Started(Job),
    /// A run finished.
    Finished(Box<FinishedJob>),
    /// A run made progress.
    Progress(Job, Box<Progress>),
    /// A run produced a log line.
    Line(String),
}

/// The state shared by all worker threads of a wave, which is a group of tests that run at the same
/// time.
pub(crate) struct Worker<'a, 'r> {
    pub tests: &'a [TestCase],
    pub queue: &'a Mutex<RunQueue<'r>>,
    pub cancellation: &'a Cancellation<'a>,
    /// The number of full reports kept for each test. It keeps counting beyond [`MAX_KEPT_REPORTS`].
    pub kept_reports: &'a [AtomicU64],
}

impl Worker<'_, '_> {
    /// Executes runs until the queue is empty or the suite is canceled.
    pub(crate) fn work(&self, sender: &Sender<WorkerEvent>) {
        while self.cancellation.signal().is_none() {
            let Some(job) = lock(self.queue).next() else {
                return;
            };
            let (outcome, unrendered) = self.execute(&job, sender);
            let run = RunResult {
                test: job.test,
                seed: job.seed,
                repetition: job.repetition,
                command: self.tests[job.test].command(job.seed),
                outcome,
                unlisted: 0,
            };

            // Closing the queue stops new runs. The runs in progress on other workers complete.
            if run.failed() && self.cancellation.limits.fail_fast {
                lock(self.queue).close();
            }
            if run.cancels_added_tests() {
                lock(self.queue).cancel_added_tests(job.test);
            }

            let finished = Box::new(FinishedJob {
                order: job.order,
                result: run,
            });
            if sender.send(WorkerEvent::Finished(finished)).is_err() {
                return;
            }

            // Render the HTML report after passing on the verdict, but before the next test's budget
            // starts. If no run follows, let the report wait for the verdict of the suite too.
            let Some(mut report) = unrendered else {
                continue;
            };
            if lock(self.queue).is_canceled(job.test) {
                continue;
            }
            let harness = &self.tests[job.test].harness;
            if self.cancellation.signal().is_none() && lock(self.queue).has_next() {
                for error in render_html(&mut report, harness.interrupt) {
                    _ = sender.send(WorkerEvent::Line(format!("warning: {error}")));
                }
            } else {
                postpone_html(report, harness);
            }
        }
    }

    /// Executes one run, converting errors and panics into an outcome. Also returns the run's
    /// report if its HTML has yet to be rendered.
    fn execute(&self, job: &Job, sender: &Sender<WorkerEvent>) -> (RunOutcome, Option<Report>) {
        let test = &self.tests[job.test];
        let mut watcher = RunWatcher {
            worker: self,
            job,
            sender,
        };
        watcher.send(WorkerEvent::Started(*job));

        let result = catch_unwind(AssertUnwindSafe(|| {
            test.harness.build.check()?;
            Plan::with_harness(&test.spec_with_seed(job.seed), &test.harness)?
                .run_to_verdict(&mut watcher)
        }));
        let unrendered = match &result {
            Ok(Ok(report)) if report.run.report.is_some() => Some(report.clone()),
            _ => None,
        };
        let outcome = match result {
            Ok(Ok(report)) if is_canceled(&report) => self.canceled(report, job),
            Ok(Ok(report)) => RunOutcome::Completed(Box::new(self.summarize(report, job.test))),
            Ok(Err(error @ RunError::ProgramChanged(_))) => {
                let reason = self.cancellation.error.get_or_init(|| error.to_string());
                RunOutcome::Skipped(reason.clone())
            }
            Ok(Err(error)) => {
                if let RunError::Store(_) = error {
                    self.cancellation.error.get_or_init(|| error.to_string());
                }
                RunOutcome::Error {
                    reason: error.to_string(),
                    exit_status: error.exit_status(),
                }
            }
            Err(panic) => RunOutcome::Error {
                reason: format!("swelkie failed: {}", panic_message(&*panic)),
                exit_status: ExitStatus::Internal,
            },
        };
        (outcome, unrendered)
    }

    /// Returns the outcome of a canceled run.
    fn canceled(&self, report: Report, job: &Job) -> RunOutcome {
        let elapsed = short_duration(Duration::from_secs_f64(report.run.wall_s.max(0.0)));
        let reason = match (self.cancellation.stop_reason(), job.deadline) {
            (Some(reason), _) => reason,
            (None, Some(deadline)) => budget_exhausted(&self.tests[job.test], deadline.budget),
            (None, None) => report.headline.clone(),
        };
        RunOutcome::Canceled {
            reason: format!("{reason}; the run was canceled after {elapsed}"),
            warnings: Warnings::from_report(&report),
            directory: report.run.directory,
        }
    }

    /// Summarizes a completed run, and enforces [`MAX_KEPT_REPORTS`].
    fn summarize(&self, report: Report, test: usize) -> RunSummary {
        let keep_all = self.cancellation.limits.reports;
        let mut summary = RunSummary::new(report, &self.tests[test], keep_all);
        if !keep_all && summary.report.is_some() {
            let earlier_reports = self.kept_reports[test].fetch_add(1, Ordering::Relaxed);
            if earlier_reports >= MAX_KEPT_REPORTS {
                summary.report = None;
            }
        }
        summary
    }
}

/// Returns `true` if a run was interrupted before it was found to be invalid.
fn is_canceled(report: &Report) -> bool {
    report.exit_status.is_interrupted() && report.validity != Validity::Invalid
}

/// A watcher that cancels a run when it is out of time or no longer needed, and forwards its progress.
struct RunWatcher<'a, 'r> {
    worker: &'a Worker<'a, 'r>,
    job: &'a Job,
    sender: &'a Sender<WorkerEvent>,
}

impl RunWatcher<'_, '_> {
    fn send(&self, event: WorkerEvent) {
        // A send fails only if the scheduler has stopped listening, which is harmless.
        let _ = self.sender.send(event);
    }
}

impl swelkie_store::Watcher for RunWatcher<'_, '_> {
    fn progress(&mut self, progress: &Progress) {
        self.send(WorkerEvent::Progress(*self.job, Box::new(progress.clone())));
    }

    fn line(&mut self, now: Time, line: &str) {
        self.send(WorkerEvent::Line(format!("{now}  {line}")));
    }

    fn stop(&mut self) -> Option<i32> {
        if let Some(signal) = self.worker.cancellation.signal() {
            return Some(signal);
        }
        let is_overdue = self.job.deadline.is_some_and(Deadline::has_passed);
        let is_canceled = lock(self.worker.queue).is_canceled(self.job.test);
        (is_overdue || is_canceled).then_some(SIGTERM)
    }
}
