//! Trials of an ordinary program, which the caller runs because the lab has no engine.

use std::error::Error;
use std::fmt;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;
use std::{panic, thread};

use swelkie_protocol::Seed;

use super::Tally;
use crate::cell::Cell;
use crate::interval::Proportion;
use crate::runner::Control;

/// The number of values that one run of a program broadcasts. Each is a trial.
///
/// With fewer values, starting the nodes would be most of the work. With more, a search would have
/// too few runs to tell how much they differ.
pub const VALUES_PER_RUN: u64 = 100;

/// The time within which a run broadcasts its values, at equal intervals.
pub const LOAD_TIME: Duration = Duration::from_secs(1);

/// The time for which a run then waits, unless the network is too slow for that. Values that take
/// longer count as lost.
pub const WAIT_TIME: Duration = Duration::from_secs(10);

/// The reason why a run of a program measured nothing, such as a crash.
pub type ProgramError = Box<dyn Error + Send + Sync>;

/// A node program with a parameter. It is displayed as its command, with the placeholder.
pub trait Program: fmt::Debug + fmt::Display + Send + Sync {
    /// Broadcasts [`VALUES_PER_RUN`] values at random nodes, with the parameter set to `value`.
    ///
    /// The run lasts for [`LOAD_TIME`] and [`WAIT_TIME`]. The nodes, topology, latency and loss are
    /// those of `cell`. Returns `None` if `stop` was set.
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
    /// The values that were acknowledged and reached all nodes, out of all that were broadcast.
    pub reached_all: Proportion,
    /// The number of messages between nodes.
    pub messages: u64,
    /// `true` if the nodes were still sending at the end.
    pub is_cut_off: bool,
    /// The cost of the run in events and system calls.
    pub work: u64,
}

impl From<ProgramRun> for Tally {
    fn from(run: ProgramRun) -> Tally {
        Tally {
            reached_all: run.reached_all,
            runs: vec![run.reached_all],
            messages: run.messages,
            is_cut_off: run.is_cut_off,
            timed_out: 0,
            work: run.work,
        }
    }
}

/// Executes the runs with the given numbers in parallel. Returns `None` if they were canceled.
///
/// # Errors
/// Returns the error of the first run that has one, with any number of threads.
pub(super) fn run_all(
    program: &dyn Program,
    value: &str,
    cell: &Cell,
    seed: Seed,
    numbers: Range<u64>,
    control: Control,
) -> Result<Option<Tally>, ProgramError> {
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

    let mut tally = Tally::default();
    for (_, outcome) in outcomes {
        let Some(run) = outcome? else {
            return Ok(None);
        };
        tally += run.into();
    }
    Ok(Some(tally))
}
