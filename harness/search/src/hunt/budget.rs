//! Divides the wall time of a hunt among profiling, the search and shrinking, and bounds the cost
//! of one run.
//!
//! Cost is counted in the engine's events. A *storm* is a run whose nodes send far more messages
//! than they did without faults, when they were profiled. A *confirmation* repeats a failing run
//! with longer waits, in case its nodes were only slow.

use std::time::Duration;

use swelkie_engine::Rate;
use swelkie_protocol::Time;
use swelkie_spec::RunSpec;
use swelkie_store::report::Report;

use crate::profile::Cost;
use crate::trial::{GRACE, Limit};

// Bounds for the limit on the events of one run that simulates programs. They apply to a budget of
// up to a minute, and grow with a larger budget.
const MIN_EVENTS: f64 = 100_000.0;
const MAX_EVENTS: f64 = 600_000.0;
/// The limit on the events of one run, per minute of budget, for nodes that run inside this
/// process. Their events are much cheaper than those of programs.
const IN_PROCESS_EVENTS: f64 = 12_000_000.0;
/// The factor by which a run may have more events than profiling predicts, before it counts as a
/// storm.
const TOLERANCE: f64 = 5.0;
const EVENTS_PER_OPERATION: f64 = 100.0;
/// The number of recovery times that it takes to show that a cluster makes no progress.
const RECOVERIES_PER_STALL: f64 = 12.0;
/// The limit on the events of a run is at least this multiple of the events of the fault-free run.
const BASELINES_PER_RUN: u64 = 10;

// A run that did not converge is repeated with a longer recovery time. These are the bounds for the
// factor by which that time grows.
const MIN_RECOVERY_FACTOR: u64 = 3;
const MAX_RECOVERY_FACTOR: u64 = 10;
/// The factor by which the limit on events grows for the run that confirms a failure.
pub(super) const CONFIRMATION_GROWTH: u64 = MIN_RECOVERY_FACTOR + 1;

/// Confirmations may use about `1 / CONFIRMATION_DIVISOR` of all the events of a hunt.
const CONFIRMATION_DIVISOR: u64 = 3;

/// The longest time for profiling, and for a search, unless the user has set a budget.
pub(super) const MAX_SEARCH_TIME: Duration = Duration::from_secs(600);

/// Returns the number of events after which a run is cut short. Live runs have no limit.
pub(super) fn event_limit(run: &RunSpec, cost: Cost, requested: Duration) -> Option<u64> {
    let minutes = (requested.as_secs_f64() / 60.0).max(1.0);
    let limit = if run.simulates_programs() {
        // The lower bound grows more slowly than the budget, so that a storm of messages wastes a
        // smaller share of a larger budget.
        (TOLERANCE * predicted_events(run, cost))
            .clamp(MIN_EVENTS * minutes.sqrt(), MAX_EVENTS * minutes) as u64
    } else {
        (IN_PROCESS_EVENTS * minutes) as u64
    };
    run.sim()
        .then_some(limit.max(cost.total * BASELINES_PER_RUN))
}

/// Estimates the events of a run that lasts as long as it can, but has no storm of messages.
fn predicted_events(run: &RunSpec, cost: Cost) -> f64 {
    let time_limit = run.time_limit().as_secs_f64();
    let recovery = run.recovery().timeout.as_secs_f64();
    let per_second = cost.per_second as f64;
    if !run.has_operations() {
        return cost.startup as f64 + per_second * (time_limit + recovery);
    }

    let Rate::PerSecond(rate) = run.rate() else {
        return f64::INFINITY;
    };
    let seconds = time_limit + RECOVERIES_PER_STALL * recovery;
    cost.startup as f64 + per_second * seconds + EVENTS_PER_OPERATION * rate * time_limit
}

/// Returns `true` if a run was cut short because its nodes were far busier than without faults,
/// rather than because the run was long.
pub(super) fn is_storm(report: &Report, cost: Cost) -> bool {
    let events = report.run.events;
    let starts = 1 + report.metrics.count_of("nodes.restarts");
    let seconds = report.milestones.end.since(Time::ZERO).as_secs_f64();
    let operations = report.metrics.count_of("ops.count");
    let usual = (starts * cost.startup) as f64
        + seconds * cost.per_second as f64
        + EVENTS_PER_OPERATION * operations as f64;
    events.exceeded_limit.is_some() && events.total as f64 > TOLERANCE * usual
}

/// Returns the longer recovery time with which to repeat a run that `failed` to converge. The more
/// events the run had, the less its recovery time grows.
pub(super) fn long_recovery(failed: &Report, event_limit: u64) -> Duration {
    let affordable = event_limit / failed.run.events.total.max(1);
    let factor = affordable.clamp(MIN_RECOVERY_FACTOR, MAX_RECOVERY_FACTOR);
    failed.spec.recovery().timeout.saturating_mul(factor as u32)
}

/// Returns the number of events that a hunt may spend on confirming failures, when its runs have
/// had `total_events` so far. `run` is any of those runs, and tells whether programs are simulated.
pub(super) fn confirmation_allowance(run: &RunSpec, total_events: u64) -> u64 {
    // Add a constant to the confirmations' share of all events. Early in a hunt, that share is so
    // small that confirmations would exceed it by chance.
    let slack = if run.simulates_programs() {
        MIN_EVENTS
    } else {
        IN_PROCESS_EVENTS
    };
    total_events / CONFIRMATION_DIVISOR + slack as u64
}

/// The time for the search.
#[derive(Clone, Copy)]
pub(super) struct SearchBudget {
    pub limit: Limit,
    /// The part of the user's budget that remains after profiling. The search shares it with
    /// shrinking. `None` if the user has set no budget, in which case shrinking has a separate
    /// limit.
    pub available: Option<Duration>,
    /// The number of runs after which the seeds are exhausted.
    pub max_runs: Option<u64>,
}

impl SearchBudget {
    /// Returns the time limit of the search. With `needs_shrinking`, a third of the available time
    /// is set aside for shrinking.
    pub(super) fn search_limit(self, needs_shrinking: bool) -> Limit {
        let Some(mut time) = self.available else {
            return self.limit;
        };
        if needs_shrinking {
            time -= time / 3;
        }
        Limit::exactly(time)
    }

    /// Returns the time at which even the first run, or the confirmation of the first failure, is
    /// canceled.
    pub(super) fn hard_limit(self) -> Duration {
        let limit = self.available.unwrap_or(self.limit.max);
        limit.saturating_add(GRACE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_run_of_an_expensive_node_is_no_storm() {
        let mut report = Report::in_progress(RunSpec::builder("none").build(), Default::default());
        report.milestones.end = Time::ZERO + Duration::from_secs(100);
        report.run.events.total = 600_001;
        report.run.events.exceeded_limit = Some(600_000);
        for (per_second, expected) in [(100, true), (4000, false)] {
            let cost = Cost {
                per_second,
                ..Cost::default()
            };
            assert_eq!(is_storm(&report, cost), expected);
        }
    }

    #[test]
    fn search_gets_what_profiling_has_left_and_shares_it_with_shrinking() {
        for (available, needs_shrinking, seconds) in [
            (60, false, 60),
            (60, true, 40),
            (36, true, 24),
            (0, false, 0),
        ] {
            let budget = SearchBudget {
                limit: Limit::exactly(Duration::from_secs(60)),
                available: Some(Duration::from_secs(available)),
                max_runs: None,
            };
            let expected = Limit::exactly(Duration::from_secs(seconds));
            assert_eq!(budget.search_limit(needs_shrinking), expected);
        }
    }
}
