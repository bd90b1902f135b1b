//! Looks for runs that fail, with many seeds and ever other trouble, and collects their causes.
//!
//! ```text
//!   run    0      1         2              …   12     13        …   until time is up
//!   rung   calm   one kill  one partition      calm   one kill      each core takes the next one
//!   seed   s      s         s                  s + 1  s + 1
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use swelkie_checkers::coverage::NEVER_SUCCEEDED;
use swelkie_protocol::Seed;
use swelkie_report::warnings::Warnings;
use swelkie_store::journal::Orders;
use swelkie_store::report::Report;

use crate::options::Options;
use crate::run::{RunError, Watcher};
use crate::shrink::{ShrinkLimits, in_turn, reasons, trial};
use crate::suite::lock;

/// One cause, and the first run that failed for it.
#[derive(Clone, Debug)]
pub struct Finding {
    /// What all runs have in common that fail so.
    pub reason: String,
    /// The index of the rung.
    pub rung: usize,
    /// Its outcome.
    pub report: Report,
    /// Its number, from 0.
    pub run: usize,
    /// How long it took until any run failed so.
    pub time: Duration,
    /// How many did.
    pub runs: u64,
}

/// What a hunt has come to.
#[derive(Clone, Debug, Default)]
pub struct Hunt {
    /// How many runs ended.
    pub runs: u64,
    /// How many of them were neither valid nor a finding, and the headline of the first.
    pub undecided: Option<(u64, String)>,
    /// How many showed an [order of events](Orders) that none before had.
    pub novel: u64,
    /// The warnings of all runs.
    pub warnings: Warnings,
    /// By their first runs.
    pub findings: Vec<Finding>,
    /// Each order, and the run that showed it as long as that is one alone.
    orders: BTreeMap<u64, Option<usize>>,
}

/// Plays the rungs over and over, each time with the next seed, until the budget is used up or
/// somebody stops it. Once something is found, a third of the budget is left to make it small.
/// `told` hears how it stands after each run, and which findings are new.
///
/// # Errors
/// If a run cannot be played.
#[expect(clippy::disallowed_methods, reason = "budgets are wall time")]
pub fn hunt(
    rungs: &[Options],
    first_seed: u64,
    limits: &ShrinkLimits,
    told: &(dyn Fn(&Hunt, &[Finding]) + Sync),
) -> Result<Hunt, RunError> {
    let start = Instant::now();
    let (hunt, error) = (Mutex::new(Hunt::default()), Mutex::new(None));
    let is_over = || {
        let hunt = lock(&hunt);
        let thirds = if hunt.findings.is_empty() { 3 } else { 2 };
        // One run is played however short the time.
        let spent = hunt.runs > 0 && start.elapsed() >= limits.budget / 3 * thirds;
        spent || (limits.stop)() || lock(&error).is_some()
    };
    in_turn(limits.jobs, &|run| {
        let (round, rung) = (run / rungs.len(), run % rungs.len());
        let mut options = rungs[rung].clone();
        options.seed = Seed(first_seed.wrapping_add(round as u64));
        let mut watcher = OrderWatcher {
            orders: Orders::new(&options.nodes),
            is_over: &is_over,
        };
        match trial(options, None, &mut watcher) {
            Ok(report) if matches!(report.exit_status, 130 | 143) => {}
            Ok(report) => {
                let mut hunt = lock(&hunt);
                let known = hunt.findings.len();
                hunt.saw(run, &watcher.orders.seen);
                hunt.judged(run, rung, &report, start.elapsed());
                told(&hunt, &hunt.findings[known..]);
            }
            Err(why) => *lock(&error) = Some(why),
        }
        !is_over()
    });
    let mut hunt = hunt.into_inner().unwrap_or_else(PoisonError::into_inner);
    hunt.findings.sort_by_key(|finding| finding.run);
    lock(&error).take().map_or(Ok(hunt), Err)
}

struct OrderWatcher<'a> {
    orders: Orders,
    is_over: &'a dyn Fn() -> bool,
}

impl Watcher for OrderWatcher<'_> {
    fn messages(&mut self, lines: &[u8]) {
        self.orders.read(lines);
    }

    fn stop(&mut self) -> Option<i32> {
        (self.is_over)().then_some(libc::SIGTERM)
    }
}

impl Hunt {
    fn saw(&mut self, run: usize, orders: &BTreeSet<u64>) {
        let known = self.orders.len();
        for &order in orders {
            let entry = self.orders.entry(order);
            entry.and_modify(|alone| *alone = None).or_insert(Some(run));
        }
        self.runs += 1;
        self.novel += u64::from(self.orders.len() > known);
    }

    fn judged(&mut self, run: usize, rung: usize, report: &Report, time: Duration) {
        self.warnings.merge(&Warnings::of(report));
        // The first cause represents the run. `never-succeeded` comes last, because it may be a
        // side effect of the faults in a run that is invalid for another reason.
        let Some(reason) = reasons(report).min_by_key(|reason| *reason == NEVER_SUCCEEDED) else {
            if report.exit_status != 0 {
                let first = || (0, report.headline.clone());
                self.undecided.get_or_insert_with(first).0 += 1;
            }
            return;
        };
        match self.findings.iter_mut().find(|one| one.reason == reason) {
            Some(known) => {
                known.runs += 1;
                // Which run ends first is luck; which one is shown is not.
                if run < known.run {
                    (known.run, known.rung, known.report) = (run, rung, report.clone());
                }
            }
            None => self.findings.push(Finding {
                reason: reason.to_owned(),
                rung,
                report: report.clone(),
                run,
                time,
                runs: 1,
            }),
        }
    }

    /// The chance that one more run shows an order of events or a cause that none did so far: about the
    /// share of runs that are alone with one (Good and Turing). Without any, it is less than three in so
    /// many runs; the second value is false then.
    #[must_use]
    pub fn chance_of_more(&self) -> (f64, bool) {
        let once = self.findings.iter().filter(|finding| finding.runs == 1);
        let orders = self.orders.values().flatten().copied();
        let alone: BTreeSet<usize> = once.map(|finding| finding.run).chain(orders).collect();
        let of_all = |runs: usize| (runs as f64 / self.runs.max(1) as f64).min(1.0);
        match alone.len() {
            0 => (of_all(3), false),
            alone => (of_all(alone), true),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_chance_of_something_new_is_the_share_of_runs_that_are_alone_with_an_order() {
        let mut hunt = Hunt::default();
        for (run, orders) in [[1, 2], [1, 2], [3, 4], [1, 2]].into_iter().enumerate() {
            hunt.saw(run, &orders.into());
        }
        assert_eq!((hunt.novel, hunt.chance_of_more()), (2, (0.25, true)));
        hunt.saw(4, &[3, 4].into());
        assert_eq!((hunt.novel, hunt.chance_of_more()), (2, (0.6, false)));
    }
}
