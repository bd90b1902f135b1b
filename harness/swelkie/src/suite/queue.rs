//! The queue from which worker threads take the runs of a suite. Each queue holds one wave, which
//! is either a group of simulated tests that can run at the same time, or a single live test.

use std::collections::{BTreeSet, VecDeque};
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
    /// The deadline of the test, if it has a budget.
    pub deadline: Option<Deadline>,
}

/// The wall-time limit for all runs of a test.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Deadline {
    /// The time at which the test's first run started.
    start: Instant,
    pub budget: Duration,
}

impl Deadline {
    pub(crate) fn has_passed(self) -> bool {
        self.start.elapsed() >= self.budget
    }
}

/// The runs of a wave that have not started yet.
pub(crate) struct RunQueue<'a> {
    tests: &'a [TestCase],
    wave: Vec<QueuedTest>,
    /// The indices in `wave` of the tests that may have runs left. The first one is next.
    pending: VecDeque<usize>,
    /// The number of runs started so far, over all tests.
    started: u64,
    /// The indices in the suite of the tests that are canceled, because an original test has failed.
    canceled: BTreeSet<usize>,
    closed: bool,
}

/// The state of one test in a wave.
struct QueuedTest {
    /// The index of the test in the suite.
    test: usize,
    /// The number of runs started so far.
    started: u64,
    /// The time at which the test reached the front of the queue.
    start: Option<Instant>,
    /// `true` if runs were left when the test's budget was exhausted.
    is_expired: bool,
}

impl QueuedTest {
    fn new(test: usize) -> QueuedTest {
        QueuedTest {
            test,
            started: 0,
            start: None,
            is_expired: false,
        }
    }

    /// Returns `true` if `test` has a run left, and the time to start it.
    fn has_next(&self, test: &TestCase) -> bool {
        // Always start the first run and the seeds that the test sets itself, however short the
        // duration is.
        let is_required = self.started == 0 || test.is_pinned(self.started);
        test.nth_run(self.started).is_some()
            && !self.is_past(test.budget)
            && (is_required || !self.is_past(test.seeds.duration()))
    }

    /// Returns `true` if the test has a time `limit`, and has used it up.
    fn is_past(&self, limit: Option<Duration>) -> bool {
        self.start
            .zip(limit)
            .is_some_and(|(start, limit)| start.elapsed() >= limit)
    }

    /// Takes the next run of `test`, or returns `None` if the test is out of runs or out of time.
    #[expect(clippy::disallowed_methods, reason = "budgets are wall time")]
    fn next_job(&mut self, test: &TestCase, order: u64) -> Option<Job> {
        // The test's budget and duration do not include the time that it waited in the queue.
        let start = *self.start.get_or_insert_with(Instant::now);
        let (seed, repetition) = test.nth_run(self.started)?;

        if !self.has_next(test) {
            self.is_expired = self.is_past(test.budget);
            return None;
        }

        self.started += 1;
        Some(Job {
            test: self.test,
            seed,
            repetition,
            order,
            deadline: test.budget.map(|budget| Deadline { start, budget }),
        })
    }
}

impl<'a> RunQueue<'a> {
    /// Creates a queue of the runs of `wave`, which holds indices into `tests`.
    pub(crate) fn new(tests: &'a [TestCase], wave: &[usize]) -> RunQueue<'a> {
        RunQueue {
            tests,
            wave: wave.iter().copied().map(QueuedTest::new).collect(),
            pending: (0..wave.len()).collect(),
            started: 0,
            canceled: BTreeSet::new(),
            closed: false,
        }
    }

    /// Stops handing out runs.
    pub(crate) fn close(&mut self) {
        self.closed = true;
    }

    /// Cancels the tests that were [added](TestCase::originals) to the test at index `original`.
    pub(crate) fn cancel_added_tests(&mut self, original: usize) {
        for queued in &self.wave {
            if self.tests[queued.test].originals.contains(&original) {
                self.canceled.insert(queued.test);
            }
        }
        self.pending
            .retain(|&index| !self.canceled.contains(&self.wave[index].test));
    }

    /// Returns `true` if the runs of the test at `index` are no longer needed.
    pub(crate) fn is_canceled(&self, index: usize) -> bool {
        self.canceled.contains(&index)
    }

    /// Returns `true` if a run is waiting. Unlike [`RunQueue::next`], this starts no test's clock.
    pub(crate) fn has_next(&self) -> bool {
        let mut pending = self.pending.iter().map(|&index| &self.wave[index]);
        !self.closed && pending.any(|queued| queued.has_next(&self.tests[queued.test]))
    }

    /// Takes the next run, or returns `None` if the wave is exhausted or the queue is closed.
    pub(crate) fn next(&mut self) -> Option<Job> {
        if self.closed {
            return None;
        }
        while let Some(&index) = self.pending.front() {
            let queued = &mut self.wave[index];
            if let Some(job) = queued.next_job(&self.tests[queued.test], self.started) {
                self.started += 1;
                return Some(job);
            }
            self.pending.pop_front();
        }
        None
    }

    /// Returns the skip reason if the test at `index` was cut short by its own budget.
    pub(crate) fn skip_reason(&self, index: usize) -> Option<String> {
        let queued = self.wave.iter().find(|queued| queued.test == index)?;
        if !queued.is_expired {
            return None;
        }
        let test = &self.tests[index];
        Some(budget_exhausted(test, test.budget?))
    }
}
