//! Searches for failures across seeds and fault scenarios, and groups them by cause.
//!
//! A hunt is a suite with one test per scenario. The runner cycles through the scenarios until the
//! time budget is exhausted:
//!
//! ```text
//!   run        0           1         2              …   12          13        …
//!   scenario   fault-free  one kill  one partition      fault-free  one kill
//!   seed       s           s         s                  s + 1       s + 1
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use swelkie_checkers::coverage::NEVER_SUCCEEDED;
use swelkie_protocol::Time;
use swelkie_report::warnings::Warnings;
use swelkie_store::journal::EventOrderings;
use swelkie_store::report::Report;

use crate::options::Options;
use crate::run::{RunError, Watcher};
use crate::shrink::{cause_keys, run_trial};
use crate::suite::{Executor, RunOrder, lock};

/// The position of a run in a hunt. Runs are ordered by seed, then by scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RunId {
    /// The seed.
    pub seed: u64,
    /// The index of the scenario.
    pub scenario: usize,
}

/// A cause of failure, and the first run that showed it.
#[derive(Clone, Debug)]
pub struct Finding {
    /// The key of the cause, such as `lost/lost-on-restart`.
    pub reason: String,
    /// The first run with this cause.
    pub run: RunId,
    /// The report of that run.
    pub report: Report,
    /// The time until any run showed this cause.
    pub time: Duration,
    /// The number of runs with this cause.
    pub runs: u64,
}

/// The findings and statistics of a hunt.
#[derive(Clone, Debug, Default)]
pub struct Hunt {
    /// The number of completed runs.
    pub runs: u64,
    /// The number of runs that were neither valid nor a finding, and the headline of the first.
    pub undecided: Option<(u64, String)>,
    /// The number of runs that produced a new [event sequence](EventOrderings).
    pub novel: u64,
    /// The warnings of all runs.
    pub warnings: Warnings,
    /// The findings, ordered by their first runs.
    pub findings: Vec<Finding>,
    /// Each event sequence, and the run that produced it if only one run did.
    orders: BTreeMap<u64, Option<RunId>>,
}

/// The [`Executor`] of a hunt. It discards the files of each run and collects the findings.
pub struct Hunter<'a> {
    start: Instant,
    budget: Duration,
    on_run: &'a (dyn Fn(&Hunt, &[Finding]) + Sync),
    hunt: Mutex<Hunt>,
    /// `true` if a run could not be started, which ends the hunt.
    has_error: AtomicBool,
}

impl<'a> Hunter<'a> {
    /// Starts the clock of a hunt. After the first finding, the last third of `budget` is reserved
    /// for shrinking.
    ///
    /// `on_run` is called after each run, with the findings that the run added.
    #[must_use]
    #[expect(clippy::disallowed_methods, reason = "budgets are wall time")]
    pub fn new(budget: Duration, on_run: &'a (dyn Fn(&Hunt, &[Finding]) + Sync)) -> Hunter<'a> {
        Hunter {
            start: Instant::now(),
            budget,
            on_run,
            hunt: Mutex::default(),
            has_error: AtomicBool::new(false),
        }
    }

    /// Returns the findings and statistics.
    #[must_use]
    pub fn finish(self) -> Hunt {
        let mut hunt = self
            .hunt
            .into_inner()
            .unwrap_or_else(PoisonError::into_inner);
        hunt.findings.sort_by_key(|finding| finding.run);
        hunt
    }
}

impl Executor for Hunter<'_> {
    fn execute(
        &self,
        scenario: usize,
        options: Options,
        runner: &mut dyn Watcher,
    ) -> Result<Report, RunError> {
        let run = RunId {
            seed: options.seed.0,
            scenario,
        };
        let mut watcher = OrderWatcher {
            orders: EventOrderings::new(&options.nodes),
            runner,
        };
        let report = run_trial(options, None, &mut watcher)
            .inspect_err(|_| self.has_error.store(true, Ordering::Relaxed))?;
        let is_interrupted = matches!(report.exit_status, 130 | 143);
        if !is_interrupted {
            let mut hunt = lock(&self.hunt);
            let known_count = hunt.findings.len();
            hunt.record_orders(run, &watcher.orders.seen);
            hunt.record_report(run, &report, self.start.elapsed());
            (self.on_run)(&hunt, &hunt.findings[known_count..]);
        }
        Ok(report)
    }

    fn order(&self) -> RunOrder {
        RunOrder::RoundRobin
    }

    fn is_finished(&self) -> bool {
        let hunt = lock(&self.hunt);
        let thirds = if hunt.findings.is_empty() { 3 } else { 2 };
        // At least one run completes, however small the budget is.
        let is_expired = hunt.runs > 0 && self.start.elapsed() >= self.budget / 3 * thirds;
        is_expired || self.has_error.load(Ordering::Relaxed)
    }
}

struct OrderWatcher<'a> {
    orders: EventOrderings,
    runner: &'a mut dyn Watcher,
}

impl Watcher for OrderWatcher<'_> {
    fn messages(&mut self, lines: &[u8]) {
        self.orders.read(lines);
    }

    fn stop(&mut self) -> Option<i32> {
        self.runner.stop()
    }

    fn line(&mut self, now: Time, line: &str) {
        self.runner.line(now, line);
    }
}

impl Hunt {
    fn record_orders(&mut self, run: RunId, orders: &BTreeSet<u64>) {
        let known_count = self.orders.len();
        for &order in orders {
            let entry = self.orders.entry(order);
            entry
                .and_modify(|only_run| *only_run = None)
                .or_insert(Some(run));
        }
        self.runs += 1;
        self.novel += u64::from(self.orders.len() > known_count);
    }

    fn record_report(&mut self, run: RunId, report: &Report, time: Duration) {
        self.warnings.merge(&Warnings::from_report(report));
        // The first cause represents the run. `never-succeeded` comes last, because it may be a
        // side effect of the faults in a run that is invalid for another reason.
        let Some(reason) = cause_keys(report).min_by_key(|reason| *reason == NEVER_SUCCEEDED)
        else {
            if report.exit_status != 0 {
                let first = || (0, report.headline.clone());
                self.undecided.get_or_insert_with(first).0 += 1;
            }
            return;
        };
        // Each failed assertion is a finding, or one that always fails would hide the later ones.
        let assertions = report
            .causes
            .iter()
            .filter(|cause| cause.is_node_assertion());
        let others = assertions
            .map(|cause| &*cause.key)
            .filter(|key| *key != reason);
        for reason in [reason].into_iter().chain(others) {
            self.record_finding(reason, run, report, time);
        }
    }

    fn record_finding(&mut self, reason: &str, run: RunId, report: &Report, time: Duration) {
        match self
            .findings
            .iter_mut()
            .find(|finding| finding.reason == reason)
        {
            Some(finding) => {
                finding.runs += 1;
                // Completion order depends on scheduling, so report the earliest run by id.
                if run < finding.run {
                    (finding.run, finding.report) = (run, report.clone());
                }
            }
            None => self.findings.push(Finding {
                reason: reason.to_owned(),
                report: report.clone(),
                run,
                time,
                runs: 1,
            }),
        }
    }

    /// Estimates the probability that another run finds a new event sequence or a new cause.
    ///
    /// Uses the Good-Turing estimator: the fraction of runs that are the only run to show some
    /// sequence or cause. If there is no such run, returns the upper bound `3 / runs` (the rule of
    /// three). The flag is `true` for an estimate and `false` for an upper bound.
    #[must_use]
    pub fn discovery_probability(&self) -> (f64, bool) {
        let singletons = self.findings.iter().filter(|finding| finding.runs == 1);
        let orders = self.orders.values().flatten().copied();
        let unique_runs: BTreeSet<RunId> = singletons
            .map(|finding| finding.run)
            .chain(orders)
            .collect();
        let fraction = |runs: usize| (runs as f64 / self.runs.max(1) as f64).min(1.0);
        match unique_runs.len() {
            0 => (fraction(3), false),
            count => (fraction(count), true),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn discovery_probability_counts_unique_runs() {
        let mut hunt = Hunt::default();
        let run = |scenario| RunId { seed: 0, scenario };
        for (index, orders) in [[1, 2], [1, 2], [3, 4], [1, 2]].into_iter().enumerate() {
            hunt.record_orders(run(index), &orders.into());
        }
        assert_eq!(
            (hunt.novel, hunt.discovery_probability()),
            (2, (0.25, true))
        );
        hunt.record_orders(run(4), &[3, 4].into());
        assert_eq!(
            (hunt.novel, hunt.discovery_probability()),
            (2, (0.6, false))
        );
    }
}
