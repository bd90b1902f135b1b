//! The search phase of a hunt. One thread owns all state, and worker threads execute the runs.
//!
//! ```text
//!                          ┌── job ──► worker ── result ──┐
//!   queue ─► pending runs ─┴──────────────◄───────────────┴─► tally, in start order
//! ```
//!
//! The results of earlier runs decide whether a run is omitted, and whether its failure needs a
//! *confirmation*, which repeats the run with longer waits. Both decisions become final only when
//! the run is the oldest pending one, so they come out the same as with a single job. Additional
//! jobs only work ahead, and their results are discarded if they turn out not to be needed.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::mpsc::{self, Receiver, Sender, TryRecvError};
use std::time::{Duration, Instant};
use std::{io, thread};

use swelkie_protocol::Time;
use swelkie_protocol::text::panic_message;
use swelkie_spec::RunSpec;
use swelkie_store::report::Report;
use swelkie_store::{RunError, Watcher};
use tracing::info;

use super::budget::SearchBudget;
use super::groups::RunId;
use super::queue::RunQueue;
use super::tally::Tally;
use super::worker::{JudgedRun, Worker};
use super::{Hunt, Seeds};
use crate::observer::{Event, Observer};
use crate::swarm::{Draw, Stage};

/// The longest time between two checks of the budget and of the observer.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The number of runs by which each job may work ahead of the oldest pending run. It bounds the
/// reports and files that wait for a long confirmation.
const MAX_PENDING_PER_JOB: usize = 64;

/// The phases of a search, in order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    Searching,
    /// The time is up, and there is no finding yet. Confirmations may continue, and use the time
    /// that shrinking would otherwise get.
    Confirming,
    /// All jobs are canceled.
    Stopping,
}

/// A run that has started, but is not in the tally yet.
struct PendingRun {
    id: RunId,
    draw: Draw,
    /// The result of [`Worker::start`], once it has arrived.
    first: Option<JudgedRun>,
    /// `true` once a job has been told to confirm `first`.
    is_confirming: bool,
    /// The result of [`Worker::confirm`], once it has arrived.
    confirmation: Option<JudgedRun>,
    /// Dropping this cancels the run's job.
    keep_alive: Option<Sender<Infallible>>,
}

impl PendingRun {
    /// Returns the next job for this run: its first trial or, once that is done, its confirmation.
    fn next_job<'a>(&mut self, observer: &'a dyn Observer) -> Job<'a> {
        let (keep_alive, canceled) = mpsc::channel();
        self.keep_alive = Some(keep_alive);
        self.is_confirming = self.first.is_some();
        Job {
            id: self.id,
            spec: self.draw.spec.clone(),
            first: self.first.clone(),
            watcher: JobWatcher { observer, canceled },
        }
    }

    fn has_failed(&self) -> bool {
        let mut results = self.first.iter().chain(&self.confirmation);
        results.any(|result| !result.failures.is_empty())
    }
}

/// The work of one worker thread.
struct Job<'a> {
    id: RunId,
    spec: RunSpec,
    /// The first trial to confirm, or `None` to start the run.
    first: Option<JudgedRun>,
    watcher: JobWatcher<'a>,
}

impl Job<'_> {
    /// Executes the job. A panic becomes an error, because the dispatcher waits for every result.
    fn execute(mut self, worker: Worker) -> Result<JudgedRun, RunError> {
        let result = catch_unwind(AssertUnwindSafe(|| match self.first {
            None => worker.start(&self.spec, &mut self.watcher),
            Some(first) => worker.confirm(&self.spec, first, &mut self.watcher),
        }));
        result.unwrap_or_else(|panic| Err(io::Error::other(panic_message(&*panic)).into()))
    }
}

struct JobWatcher<'a> {
    observer: &'a dyn Observer,
    /// The other end of [`PendingRun::keep_alive`].
    canceled: Receiver<Infallible>,
}

impl Watcher for JobWatcher<'_> {
    fn stop(&mut self) -> Option<i32> {
        let is_canceled = self.canceled.try_recv() == Err(TryRecvError::Disconnected);
        let signal = self.observer.stop();
        signal.or(is_canceled.then_some(libc::SIGTERM))
    }

    fn line(&mut self, now: Time, line: &str) {
        let line = format!("{now}  {line}");
        self.observer.on_event(Event::Line(&line));
    }
}

/// The owner of the state of a search.
pub(super) struct Dispatcher<'a> {
    hunt: &'a Hunt,
    worker: Worker<'a>,
    jobs: usize,
    budget: SearchBudget,
    observer: &'a dyn Observer,
    start: Instant,
    phase: Phase,
    queue: RunQueue<'a>,
    /// The pending runs, in start order.
    pending: VecDeque<PendingRun>,
    tally: Tally,
    /// `true` once the observer knows that the search takes longer than usual.
    is_prolonged: bool,
}

impl<'a> Dispatcher<'a> {
    /// Starts the clock of the search.
    #[expect(clippy::disallowed_methods, reason = "budgets are wall time")]
    pub(super) fn new(
        hunt: &'a Hunt,
        worker: Worker<'a>,
        seeds: &'a dyn Seeds,
        budget: SearchBudget,
        observer: &'a dyn Observer,
    ) -> Dispatcher<'a> {
        let search_time = budget.search_limit(false).min;
        Dispatcher {
            hunt,
            worker,
            jobs: hunt.options.jobs(&hunt.spec),
            budget,
            observer,
            start: Instant::now(),
            phase: Phase::Searching,
            queue: RunQueue::new(worker.swarm, &hunt.stages, seeds, search_time),
            pending: VecDeque::new(),
            tally: Tally::default(),
            is_prolonged: false,
        }
    }

    /// Executes runs until the seeds or the time are exhausted, and passes those that count to
    /// `on_run`.
    pub(super) fn run(mut self, on_run: &mut dyn FnMut(RunId, Report)) -> Tally {
        let worker = self.worker;
        let (sender, results) = mpsc::channel();
        thread::scope(|scope| {
            let mut running = 0;
            loop {
                self.update_phase();
                while running < self.jobs
                    && let Some(job) = self.next_job()
                {
                    let sender = sender.clone();
                    scope.spawn(move || {
                        let result = (job.id, job.execute(worker));
                        sender.send(result).expect("the receiver outlives the jobs");
                    });
                    running += 1;
                }
                if running == 0 {
                    break;
                }

                if let Ok((id, result)) = results.recv_timeout(POLL_INTERVAL) {
                    running -= 1;
                    self.receive(id, result);
                    self.tally_oldest(on_run);
                }
            }
        });

        // Tally the remaining runs, which were waiting for confirmations that will now never start.
        self.tally_oldest(on_run);
        self.tally
    }

    /// Advances the phase according to the elapsed time and the results so far, and cancels the
    /// jobs that may not continue in that phase.
    fn update_phase(&mut self) {
        // Consider pending runs too, because a slow run can keep all later ones out of the tally.
        let has_finding = !self.tally.groups.is_empty();
        let has_failure = has_finding || self.pending.iter().any(PendingRun::has_failed);
        let runs = self.finished_runs();

        let elapsed = self.start.elapsed();
        let limit = self.budget.search_limit(has_failure);
        let is_time_up = runs > 0 && limit.is_reached(elapsed, runs);
        let must_stop = self.observer.stop().is_some()
            || self.tally.error.is_some()
            || (self.hunt.fail_fast && has_finding)
            || (is_time_up && has_failure)
            || elapsed >= self.budget.hard_limit();
        if must_stop {
            self.phase = Phase::Stopping;
        } else if is_time_up {
            self.phase = self.phase.max(Phase::Confirming);
        }

        for run in &mut self.pending {
            let may_continue = match self.phase {
                Phase::Searching => true,
                Phase::Confirming => run.is_confirming,
                Phase::Stopping => false,
            };
            if !may_continue {
                run.keep_alive = None;
            }
        }
    }

    fn finished_runs(&self) -> u64 {
        let finished = self.pending.iter().filter(|run| run.first.is_some());
        self.tally.coverage.runs + finished.count() as u64
    }

    /// Returns the next job, which is a confirmation if one is needed.
    fn next_job(&mut self) -> Option<Job<'a>> {
        if self.phase == Phase::Stopping {
            return None;
        }

        for (position, run) in self.pending.iter_mut().enumerate() {
            // Confirm a new kind of failure only once its run is the oldest. Otherwise, all jobs
            // would soon be confirming the same stall.
            if let Some(first) = &run.first
                && !run.is_confirming
                && (position == 0 || self.tally.has_attempted(first))
                && self.tally.should_confirm(first, &run.draw)
            {
                return Some(run.next_job(self.observer));
            }
        }

        if self.pending.len() >= MAX_PENDING_PER_JOB.saturating_mul(self.jobs) {
            return None;
        }
        while self.phase == Phase::Searching {
            let (id, draw) = self.queue.pop(self.start.elapsed())?;
            if self.is_omitted(id, &draw) {
                // Check the time here too, because this loop could go on omitting seeds forever.
                self.update_phase();
                continue;
            }

            let mut run = PendingRun {
                id,
                draw,
                first: None,
                is_confirming: false,
                confirmation: None,
                keep_alive: None,
            };
            let job = run.next_job(self.observer);
            self.pending.push_back(run);
            return Some(job);
        }
        None
    }

    /// Returns `true` if the runs in the tally have made this run unnecessary. The hunt omits such
    /// a run instead of giving it other faults, so that a seed always stands for the same run.
    fn is_omitted(&self, id: RunId, draw: &Draw) -> bool {
        let swarm = self.worker.swarm;
        let has_finding = !self.tally.groups.is_empty();
        match self.hunt.stages[id.stage] {
            _ if self.hunt.fail_fast && has_finding => true,
            // Repeat a profiling run only if it failed, and the fault-free run has not already
            // produced a finding.
            Stage::Profiling => swarm.profile.failed_run.is_none() || has_finding,
            Stage::Blackout if !swarm.needs_blackout() => true,
            // The faults that the user asked for are never avoided.
            _ => swarm.given.nemesis.is_none() && self.tally.avoids(draw),
        }
    }

    /// Stores the result of a job, unless its run has been discarded in the meantime.
    fn receive(&mut self, id: RunId, result: Result<JudgedRun, RunError>) {
        let Some(position) = self.pending.iter().position(|run| run.id == id) else {
            return;
        };
        let run = &mut self.pending[position];
        match result {
            Ok(result) if run.is_confirming => run.confirmation = Some(result),
            Ok(result) => run.first = Some(result),
            Err(error) => {
                self.pending.remove(position);
                self.tally.error.get_or_insert(error);
            }
        }
    }

    /// Moves pending runs to the tally, up to the first one that waits for a job.
    fn tally_oldest(&mut self, on_run: &mut dyn FnMut(RunId, Report)) {
        while let Some(oldest) = self.pending.front() {
            if self.is_omitted(oldest.id, &oldest.draw) {
                self.pending.pop_front();
                continue;
            }
            let Some(first) = &oldest.first else {
                return;
            };

            let is_worth_confirming = self.tally.should_confirm(first, &oldest.draw);
            let run = match &oldest.confirmation {
                _ if !is_worth_confirming => first,
                Some(confirmation) => {
                    self.tally.charge(first, confirmation);
                    confirmation
                }
                None if oldest.is_confirming || self.phase != Phase::Stopping => return,
                None => first,
            };

            let known_count = self.tally.groups.len();
            let id = oldest.id;
            let elapsed = self.start.elapsed();
            let stage = self.hunt.stages[id.stage];
            self.tally.add(id, stage, &oldest.draw, run, elapsed);
            if !run.report.exit_status.is_interrupted() {
                log(id, &oldest.draw, &run.report);
                on_run(id, run.report.clone());
            }
            self.pending.pop_front();
            self.report_progress(known_count);
        }
    }

    /// Tells the observer about the tally, and about its groups beyond the first `known_count`.
    fn report_progress(&mut self, known_count: usize) {
        for group in &self.tally.groups[known_count..] {
            // Store the run before announcing it, so that the announced files exist even if this
            // process is killed right afterward.
            let stored = group.store(self.worker.runner).unwrap_or_else(|error| {
                self.tally.error.get_or_insert(error);
                None
            });
            let directory = stored.and_then(|report| report.run.directory);
            self.observer.on_event(Event::Found {
                cause: &group.failure.key,
                after: group.found_after,
                directory: directory.as_deref(),
            });
        }

        self.observer.on_event(Event::Searching {
            coverage: &self.tally.coverage,
            findings: self.tally.groups.len(),
        });

        // Announce a longer search only after half of the usual time, because an estimate from the
        // first few runs is unreliable.
        let limit = self.budget.limit;
        let elapsed = self.start.elapsed();
        let estimate = limit.estimate(elapsed, self.finished_runs(), self.budget.max_runs);
        if !self.is_prolonged && elapsed >= limit.min / 2 && estimate > limit.min {
            self.is_prolonged = true;
            self.observer.on_event(Event::Prolonged { estimate });
        }
    }
}

fn log(id: RunId, draw: &Draw, report: &Report) {
    info!(
        seed = id.seed,
        pattern = draw.pattern,
        backgrounds = draw.backgrounds.join(","),
        events = report.run.events.total,
        validity = ?report.validity,
        result = ?report.headline,
        "drawn run finished"
    );
}
