//! Cancellation of a suite or a run by a signal or an exhausted budget.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use swelkie_protocol::units::exact_duration;

use super::{SuiteLimits, TestCase};

/// The cancellation state of a suite, shared by all worker threads.
pub(crate) struct Cancellation<'a> {
    pub limits: &'a SuiteLimits<'a>,
    start: Instant,
    /// `true` once the suite's budget is exhausted.
    expired: AtomicBool,
}

impl<'a> Cancellation<'a> {
    #[expect(clippy::disallowed_methods, reason = "budgets are wall time")]
    pub(crate) fn start(limits: &'a SuiteLimits<'a>) -> Cancellation<'a> {
        Cancellation {
            limits,
            start: Instant::now(),
            expired: AtomicBool::new(false),
        }
    }

    fn is_expired(&self) -> bool {
        let is_exceeded = |budget| self.start.elapsed() >= budget;
        if self.limits.budget.is_some_and(is_exceeded) {
            self.expired.store(true, Ordering::Relaxed);
        }
        self.expired.load(Ordering::Relaxed)
    }

    /// Returns the reason why the suite must stop, if any.
    pub(crate) fn stop_reason(&self) -> Option<String> {
        if let Some(signal) = (self.limits.stop)() {
            return Some(format!("the suite was interrupted (signal {signal})"));
        }
        let budget = self.limits.budget.filter(|_| self.is_expired())?;
        let budget = exact_duration(budget);
        Some(format!("the suite's budget of {budget} was exhausted"))
    }

    /// Returns the signal with which a run must be interrupted, if any.
    ///
    /// `is_expired` is `true` if the run must end for a reason of its own, such as its test's
    /// budget.
    pub(crate) fn signal(&self, is_expired: bool) -> Option<i32> {
        (self.limits.stop)().or_else(|| (is_expired || self.is_expired()).then_some(SIGTERM))
    }
}

/// The signal reported to a run whose budget is exhausted.
const SIGTERM: i32 = 15;

/// Returns the skip reason for a test that exhausted its budget.
pub(crate) fn budget_exhausted(test: &TestCase, budget: Duration) -> String {
    format!(
        "`{}` exhausted its budget of {}",
        test.name,
        exact_duration(budget)
    )
}
