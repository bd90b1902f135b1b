//! The interface through which the lab runs a user's node program. The caller implements it,
//! because the lab does not depend on the engine that runs processes.

use std::error::Error;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;
use std::{panic, thread};

use swelkie_protocol::Seed;

use crate::cell::Cell;
use crate::runner::Control;

/// The number of values that one run of a program broadcasts. Each value counts as one trial.
///
/// With fewer values, starting the nodes would be most of the work. With more, a search would have
/// too few runs to tell how much the runs differ from each other.
pub const VALUES_PER_RUN: u64 = 100;

/// The reason why a run of a program measured nothing, such as a crash.
pub type ProgramError = Box<dyn Error + Send + Sync>;

/// A node program with a parameter.
pub trait Program: Sync {
    /// Broadcasts [`VALUES_PER_RUN`] values at random nodes, with the parameter set to `value`.
    ///
    /// The nodes, topology, latency and loss are those of `cell`. Returns `None` if `stop` was set.
    ///
    /// # Errors
    /// Returns an error if the program cannot be run, or misbehaves in any way but losing values.
    fn run(
        &self,
        value: &str,
        cell: &Cell,
        seed: Seed,
        stop: &AtomicBool,
    ) -> Result<Option<ProgramRun>, ProgramError>;
}

/// The measurements of one run of a [`Program`].
#[derive(Clone, Copy, Debug)]
pub struct ProgramRun {
    /// The number of values that reached all nodes, whether or not they were acknowledged. The rest
    /// of the [`VALUES_PER_RUN`] count as lost, because a node could otherwise meet any target by
    /// refusing values.
    pub reached_all: u64,
    /// The number of messages between nodes. `None` if the nodes were still sending late in the
    /// [`wait`](Self::wait), so that the total is unknown.
    pub messages: Option<u64>,
    /// The median time that a value took to reach all nodes, among the values that did. `None` if
    /// the messages do not show it.
    pub median_time: Option<Duration>,
    /// `true` if some values did not reach all nodes, and nodes were still learning values late in
    /// the [`wait`](Self::wait).
    pub is_spreading: bool,
    /// `true` if a node sent a message to another node that is not its neighbor.
    pub left_topology: bool,
    /// The planned time from the end of the broadcasts to the final reads.
    pub wait: Duration,
    /// `true` if the final reads ended clearly later than planned, for example because the run
    /// waited for a node to answer the last broadcast.
    pub is_overdue: bool,
    /// The cost of the run in events and system calls.
    pub work: u64,
}

/// Executes the runs with the given numbers in parallel. Returns their outcomes in that order, at
/// least up to the first run that failed or was canceled.
pub(super) fn run_all(
    program: &dyn Program,
    value: &str,
    cell: &Cell,
    seed: Seed,
    numbers: Range<u64>,
    control: Control,
) -> Vec<Result<Option<ProgramRun>, ProgramError>> {
    let next = AtomicU64::new(numbers.start);
    let work = || {
        let mut outcomes = Vec::new();
        loop {
            let number = next.fetch_add(1, Ordering::Relaxed);
            if number >= numbers.end {
                return outcomes;
            }

            let seed = seed.child(&format!("{} {value} {number}", cell.key()));
            let outcome = program.run(value, cell, seed, control.stop);
            if matches!(outcome, Ok(Some(_))) {
                (control.progress)(VALUES_PER_RUN);
            } else {
                // Claim the remaining runs, so that the other threads stop too.
                next.fetch_max(numbers.end, Ordering::Relaxed);
            }
            outcomes.push((number, outcome));
        }
    };

    let threads = (numbers.end - numbers.start).min(control.jobs as u64);
    let mut outcomes = Vec::new();
    thread::scope(|scope| {
        let helpers: Vec<_> = (1..threads).map(|_| scope.spawn(work)).collect();
        outcomes = work();
        for helper in helpers {
            let joined = helper.join();
            outcomes.extend(joined.unwrap_or_else(|payload| panic::resume_unwind(payload)));
        }
    });
    outcomes.sort_by_key(|(number, _)| *number);
    outcomes.into_iter().map(|(_, outcome)| outcome).collect()
}
