//! Cancellation of a suite or a run by a signal, an exhausted budget or an error that every
//! further run would have too.

use std::sync::OnceLock;
use std::time::{Duration, Instant};

use swelkie_protocol::units::exact_duration;

use super::{SuiteLimits, TestCase};

/// The cancellation state of a suite, shared by all worker threads.
#[derive(Clone, Copy)]
pub(crate) struct Cancellation<'a> {
    pub limits: &'a SuiteLimits<'a>,
    /// The error that has ended the suite, if any: a changed program, or an unwritable store.
    pub error: &'a OnceLock<String>,
    budget: Option<Duration>,
    start: Instant,
}

impl<'a> Cancellation<'a> {
    #[expect(clippy::disallowed_methods, reason = "budgets are wall time")]
    pub(crate) fn start(
        limits: &'a SuiteLimits<'a>,
        error: &'a OnceLock<String>,
        budget: Option<Duration>,
    ) -> Cancellation<'a> {
        Cancellation {
            limits,
            error,
            budget,
            start: Instant::now(),
        }
    }

    /// Returns the suite's budget if it is exhausted.
    fn exhausted_budget(&self) -> Option<Duration> {
        self.budget.filter(|&budget| self.start.elapsed() >= budget)
    }

    /// Returns the reason why the suite must stop, if any.
    pub(crate) fn stop_reason(&self) -> Option<String> {
        if let Some(signal) = (self.limits.stop)() {
            return Some(format!("the suite was interrupted (signal {signal})"));
        }
        if let Some(error) = self.error.get() {
            return Some(error.clone());
        }
        let budget = exact_duration(self.exhausted_budget()?);
        Some(format!("the suite's budget of {budget} was exhausted"))
    }

    /// Returns the signal with which every run must be interrupted, if the suite must stop.
    pub(crate) fn signal(&self) -> Option<i32> {
        if let Some(signal) = (self.limits.stop)() {
            return Some(signal);
        }
        let must_stop = self.error.get().is_some() || self.exhausted_budget().is_some();
        must_stop.then_some(SIGTERM)
    }
}

/// The signal reported to a run that the suite cancels, for example because a budget is exhausted.
pub(crate) const SIGTERM: i32 = 15;

/// Returns the skip reason for a test that exhausted its budget.
pub(crate) fn budget_exhausted(test: &TestCase, budget: Duration) -> String {
    format!(
        "`{}` exhausted its budget of {}",
        test.name,
        exact_duration(budget)
    )
}
