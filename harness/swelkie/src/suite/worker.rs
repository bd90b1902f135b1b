//! A thread that plays cases: whatever happens in a run, the case ends.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::Sender;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use swelkie_checkers::Validity;
use swelkie_engine::Progress;
use swelkie_protocol::text::panic_message;
use swelkie_protocol::units::short_duration;
use swelkie_protocol::{Seed, Time};
use swelkie_store::report::Report;

use super::clock::{Cancellation, used_up};
use super::queue::{Job, RunQueue};
use super::{Case, End, Executor, Judged, Rung};
use crate::options::Options;
use crate::run::{self, RunError};

/// So many whole reports of failed cases are remembered if not all are.
const WHOLE: u64 = 200;

pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// What a worker tells.
pub enum WorkerEvent {
    /// A case has ended; its place in the order of the wave.
    Ended(u64, Box<Case>),
    /// A real run stands so.
    Live(Job, Progress),
    /// A line for people.
    Line(String),
}

/// What every worker shares.
pub struct Worker<'a, 'r> {
    pub rungs: &'a [Rung],
    pub executor: &'a dyn Executor,
    pub queue: &'a Mutex<RunQueue<'r>>,
    pub clock: &'a Cancellation<'a>,
    /// How many whole reports there are.
    pub whole: &'a AtomicU64,
}

impl Worker<'_, '_> {
    /// Plays what the queue gives until there is nothing more.
    pub fn work(&self, sender: &Sender<WorkerEvent>) {
        while self.clock.signal(false).is_none() && !self.executor.is_finished() {
            let Some(job) = lock(self.queue).next() else {
                return;
            };
            let case = Case {
                rung: job.rung,
                seed: job.seed,
                repetition: job.repetition,
                command: (self.rungs[job.rung].again)(job.seed),
                end: self.run(&job, sender),
            };
            if matches!(case.end, End::Skipped(_)) && self.executor.is_finished() {
                return;
            }
            if case.failed() && self.clock.limits.fail_fast {
                lock(self.queue).close();
            }
            if sender
                .send(WorkerEvent::Ended(job.order, Box::new(case)))
                .is_err()
            {
                return;
            }
        }
    }

    /// Runs a case, whatever happens.
    fn run(&self, job: &Job, sender: &Sender<WorkerEvent>) -> End {
        let rung = &self.rungs[job.rung];
        let options = Options {
            seed: Seed(job.seed),
            command: (rung.again)(job.seed),
            ..rung.options.clone()
        };
        let mut watcher = RunWatcher {
            clock: self.clock,
            executor: self.executor,
            job,
            live: !options.sim,
            sender,
        };
        let run = || self.executor.execute(job.rung, options, &mut watcher);
        let (why, exit_status) = match catch_unwind(AssertUnwindSafe(run)) {
            Ok(Ok(report)) => return self.judged(report, job),
            Ok(Err(RunError::Usage(error))) => (error.to_string(), 254),
            Ok(Err(failed @ RunError::Failed(_))) => (failed.to_string(), 255),
            Err(panic) => (format!("swelkie failed: {}", panic_message(&*panic)), 255),
        };
        End::NotRun { why, exit_status }
    }

    fn judged(&self, report: Report, job: &Job) -> End {
        let rung = &self.rungs[job.rung];
        let interrupted = matches!(report.exit_status, 130 | 143);
        // What an interrupted run shows to be broken is broken, unless the result is not needed.
        if interrupted && (report.validity != Validity::Invalid || self.executor.is_finished()) {
            let after = Duration::from_secs_f64(report.run.wall_s.max(0.0));
            let after = short_duration(after);
            let why = match (self.clock.halt(), job.deadline) {
                (Some(why), _) => why,
                (None, Some((_, budget))) => used_up(rung, budget),
                (None, None) => report.headline,
            };
            return End::Skipped(format!("{why}; the run was ended after {after}"));
        }
        let remembered = self.whole.fetch_add(1, Ordering::Relaxed);
        let all = self.clock.limits.reports;
        let mut judged = Judged::of(report, rung, all);
        if !all && remembered >= WHOLE {
            judged.report = None;
        }
        if judged.report.is_none() {
            self.whole.fetch_sub(1, Ordering::Relaxed);
        }
        End::Judged(Box::new(judged))
    }
}

/// Ends a run when its time is up, and passes on how a real one stands.
struct RunWatcher<'a> {
    clock: &'a Cancellation<'a>,
    executor: &'a dyn Executor,
    job: &'a Job,
    live: bool,
    sender: &'a Sender<WorkerEvent>,
}

impl run::Watcher for RunWatcher<'_> {
    fn progress(&mut self, progress: &Progress) {
        // Nobody looks any more: so be it.
        if self.live {
            let _ = self
                .sender
                .send(WorkerEvent::Live(*self.job, progress.clone()));
        }
    }

    fn line(&mut self, now: Time, line: &str) {
        let _ = self
            .sender
            .send(WorkerEvent::Line(format!("{now}  {line}")));
    }

    fn stop(&mut self) -> Option<i32> {
        let spent = self
            .job
            .deadline
            .is_some_and(|(begun, budget)| begun.elapsed() >= budget);
        self.clock.signal(spent || self.executor.is_finished())
    }
}
