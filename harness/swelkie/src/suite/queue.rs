//! The queue from which worker threads take the runs of a wave.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use super::TestCase;
use super::cancellation::budget_exhausted;

/// A run that is ready to be executed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Job {
    /// The index of the test in the suite.
    pub test: usize,
    /// The seed of the run.
    pub seed: u64,
    /// The position among the runs with this seed, starting at 1.
    pub repetition: u32,
    /// The position of the run in the wave's start order.
    pub order: u64,
    /// The start time and the budget of the test, if it has a budget.
    pub deadline: Option<(Instant, Duration)>,
}

/// The runs of a wave that have not started yet.
pub(crate) struct RunQueue<'a> {
    tests: &'a [TestCase],
    wave: Vec<QueuedTest>,
    /// The indices in `wave` of the tests that may have runs left. The first one is next.
    pending: VecDeque<usize>,
    order: u64,
    closed: bool,
}

/// The state of one test in a wave.
struct QueuedTest {
    test: usize,
    /// The number of runs started so far.
    started: u64,
    start: Option<Instant>,
    /// `true` if the test's budget is exhausted.
    is_expired: bool,
}

impl<'a> RunQueue<'a> {
    pub(crate) fn new(tests: &'a [TestCase], wave: &[usize]) -> RunQueue<'a> {
        let queued = |&test: &usize| QueuedTest {
            test,
            started: 0,
            start: None,
            is_expired: false,
        };
        RunQueue {
            tests,
            wave: wave.iter().map(queued).collect(),
            pending: (0..wave.len()).collect(),
            order: 0,
            closed: false,
        }
    }

    /// Stops handing out runs.
    pub(crate) fn close(&mut self) {
        self.closed = true;
    }

    /// Takes the next run, or returns `None` if the wave is exhausted or the queue is closed.
    #[expect(clippy::disallowed_methods, reason = "budgets are wall time")]
    pub(crate) fn next(&mut self) -> Option<Job> {
        while !self.closed
            && let Some(&index) = self.pending.front()
        {
            let queued = &mut self.wave[index];
            let test = &self.tests[queued.test];
            let start = *queued.start.get_or_insert_with(Instant::now);
            let elapsed = start.elapsed();
            let next = test.nth_run(queued.started);
            queued.is_expired |=
                next.is_some() && test.budget.is_some_and(|budget| elapsed >= budget);
            let is_duration_over = test
                .seeds
                .duration()
                .is_some_and(|duration| elapsed >= duration);
            // At least one run starts, however short the duration is.
            let is_done = queued.is_expired || is_duration_over && queued.started > 0;
            let Some((seed, repetition)) = next.filter(|_| !is_done) else {
                self.pending.pop_front();
                continue;
            };
            queued.started += 1;
            self.order += 1;
            return Some(Job {
                test: queued.test,
                seed,
                repetition,
                order: self.order,
                deadline: test.budget.map(|budget| (start, budget)),
            });
        }
        None
    }

    /// Returns the skip reason if the test was cut short by its own budget.
    pub(crate) fn skip_reason(&self, test: usize) -> Option<String> {
        let queued = self.wave.iter().find(|queued| queued.test == test)?;
        let test = &self.tests[queued.test];
        let budget = test.budget.filter(|_| queued.is_expired)?;
        Some(budget_exhausted(test, budget))
    }
}
