//! The progress and cancellation of a search.

use std::fmt::Display;
use std::path::Path;
use std::time::Duration;

use swelkie_store::Watcher;
use swelkie_store::report::Report;

use super::coverage::Coverage;

/// An observer of a hunt or of shrinking. It is called from several threads.
pub trait Observer: Sync {
    /// Receives the progress of the search.
    fn on_event(&self, event: Event) {
        let _ = event;
    }

    /// Returns a signal number to end the search early. It is polled at least every 100 ms, and
    /// must keep returning the signal.
    fn stop(&self) -> Option<i32> {
        None
    }
}

/// An observer that ignores everything.
impl Observer for () {}

/// A step of a search.
#[derive(Clone, Copy)]
pub enum Event<'a> {
    /// The node is being profiled. This is repeated at least every 100 ms.
    Profiling {
        /// The longest wall time for which profiling will wait for live nodes to recover, or `None`
        /// if there is no such wait.
        recovery_wait: Option<Duration>,
    },
    /// A hunt without a budget expects to take longer than usual to complete its [default number of
    /// runs](super::DEFAULT_RUNS). This is reported once.
    Prolonged {
        /// The expected length of the search.
        estimate: Duration,
    },
    /// A hunt completed a run.
    Searching {
        /// The statistics of all runs so far.
        coverage: &'a Coverage,
        /// The number of causes of failure so far.
        findings: usize,
    },
    /// A hunt found a new cause of failure.
    Found {
        /// The key of the cause.
        cause: &'a str,
        /// The time since the first run started.
        after: Duration,
        /// The directory in which the failing run has been stored, or `None` if it was not stored.
        directory: Option<&'a Path>,
    },
    /// A hunt is about to shrink the first run of a cause.
    Investigating {
        /// The key of the cause.
        cause: &'a str,
        /// The report of that run.
        report: &'a Report,
    },
    /// A run produced a log line, as requested by `--log-net-send` and similar options.
    Line(&'a str),
    /// A stored run is being repeated, to confirm its failure.
    Reproducing,
    /// Shrinking found a smaller failing run.
    Shrinking {
        /// The number of runs so far.
        runs: u64,
        /// A description of the size of the run.
        size: &'a dyn Display,
    },
}

/// A watcher that interrupts a run when a function returns a signal.
pub(super) struct StopWatcher<F>(pub F);

impl<F: FnMut() -> Option<i32> + Send> Watcher for StopWatcher<F> {
    fn stop(&mut self) -> Option<i32> {
        (self.0)()
    }
}
