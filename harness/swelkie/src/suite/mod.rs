//! The runner for suites, sweeps, comparisons and hunts.
//!
//! A suite is a list of named tests. A test ([`Rung`]) is one set of options, the seeds to run it
//! with, and the expected verdict. A sweep is a suite of one test, a comparison has one test per
//! node, and a hunt has one test per fault scenario.
//!
//! ```text
//!   suite file ─┐                                     ┌─► table   for people
//!               ├─► tests ─► shard ─► play ─► Results ┼─► json    for scripts
//!   flags ──────┘                                     └─► ci      JUnit, annotations
//! ```
//!
//! [`play()`] runs simulations in parallel and real processes one run at a time. Every run is
//! reported as passed, failed or skipped with a reason, even after a timeout, an interrupt or a
//! panic. For given seeds, the results of simulations do not depend on the number of jobs.

mod case;
mod ci;
mod clock;
mod compare;
mod evidence;
mod executor;
mod expect;
mod json;
mod play;
mod queue;
mod results;
mod seeds;
mod shard;
mod shipped;
mod status;
mod table;
#[cfg(test)]
mod tests;
mod worker;
mod worst;

use std::fmt;
use std::time::Duration;

use crate::options::Options;

pub use case::{Case, End, Judged};
pub use ci::ci_case;
pub use compare::{Ranking, keys};
pub use evidence::{EvidenceGroup, evidence, named_warnings, warnings};
pub use executor::Executor;
pub use expect::Expectation;
pub use json::{json, summary_json};
pub use play::{SuiteLimits, SuiteState, Watcher, play, play_with};
pub use queue::RunOrder;
pub use results::{Results, TestResults};
pub use seeds::{Seeds, seed_list};
pub use shard::{Stride, select_shard};
pub use shipped::{SHIPPED, shipped};
pub use status::{Counts, exit_status};
pub use table::{Column, case_line, write_suite, write_sweep, write_table};
pub(crate) use worker::lock;
pub use worst::{Worst, worst};

/// The command that repeats a run, by its seed.
pub type Again = Box<dyn Fn(u64) -> String + Send + Sync>;

/// One set of options and the seeds it is played with.
pub struct Rung {
    /// Its name, different from all others'.
    pub name: String,
    /// The options of every run, but for seed and command.
    pub options: Options,
    /// The command that repeats one of its runs.
    pub again: Again,
    /// With which seeds.
    pub seeds: Seeds,
    /// How often with each.
    pub repeat: u32,
    /// The runs that belong to this shard.
    pub stride: Stride,
    /// What is expected of every run.
    pub expect: Expectation,
    /// The index of the rung that must have passed before, if it is played only then.
    pub needs: Option<usize>,
    /// How long its runs may take together.
    pub budget: Option<Duration>,
}

impl Rung {
    /// A rung that is played once and expected to be valid.
    #[must_use]
    pub fn new(name: impl Into<String>, options: Options) -> Rung {
        let command = options.command.clone();
        Rung {
            name: name.into(),
            seeds: Seeds::List(vec![options.seed.0]),
            options,
            again: Box::new(move |_| command.clone()),
            repeat: 1,
            stride: Stride::ALL,
            expect: Expectation::default(),
            needs: None,
            budget: None,
        }
    }

    /// The seed and the repetition (from 1) of its nth run.
    #[must_use]
    pub fn turn(&self, index: u64) -> Option<(u64, u32)> {
        let index = self.stride.nth(index)?;
        let repeat = u64::from(self.repeat.max(1));
        let seed = self.seeds.get(index / repeat)?;
        let repetition = u32::try_from(index % repeat).unwrap_or(u32::MAX);
        Some((seed, repetition.saturating_add(1)))
    }

    /// How many runs it has; none if time says so.
    #[must_use]
    pub fn len(&self) -> Option<u64> {
        let repeat = u64::from(self.repeat.max(1));
        let total = self.seeds.count()?.saturating_mul(repeat);
        Some(self.stride.count(total))
    }

    /// Whether there is nothing to play.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.turn(0).is_none()
    }
}

impl fmt::Debug for Rung {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.debug_struct("Rung")
            .field("name", &self.name)
            .field("options", &self.options)
            .field("seeds", &self.seeds)
            .field("repeat", &self.repeat)
            .field("stride", &self.stride)
            .field("expect", &self.expect)
            .field("needs", &self.needs)
            .field("budget", &self.budget)
            .finish_non_exhaustive()
    }
}
