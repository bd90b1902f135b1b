//! Divides the wall time of a hunt among profiling, the search and shrinking, and bounds the cost
//! of one run.

use std::time::Duration;

use swelkie_engine::Rate;
use swelkie_protocol::Time;
use swelkie_spec::RunSpec;
use swelkie_store::report::Report;

use crate::profile::Cost;
use crate::trial::{GRACE, Limit};

// The range of the limit on the events of one run of programs, with a budget of up to a minute.
const MIN_EVENTS: f64 = 100_000.0;
const MAX_EVENTS: f64 = 600_000.0;
/// That limit for nodes in this process, whose events are much cheaper.
const IN_PROCESS_EVENTS: f64 = 12_000_000.0;
/// The factor by which a run may have more events than its profile predicts.
const TOLERANCE: f64 = 5.0;
const EVENTS_PER_OPERATION: f64 = 100.0;
/// The number of recovery times that it takes to show that a cluster makes no progress.
const RECOVERIES_PER_STALL: f64 = 12.0;
/// The factor by which any run may have more events than the run without faults.
const BASELINES_PER_RUN: u64 = 10;

// The range of the factor by which a failure to converge gets more time to recover.
const MIN_RECOVERY_FACTOR: u64 = 3;
const MAX_RECOVERY_FACTOR: u64 = 10;
/// The factor by which the limit on events grows for the run that confirms a failure.
pub(super) const CONFIRMATION_GROWTH: u64 = MIN_RECOVERY_FACTOR + 1;

/// The divisor of a hunt's events that gives the share of its confirmations.
const CONFIRMATION_DIVISOR: u64 = 3;

/// The longest time for profiling, and for a search, unless the user has set a budget.
pub(super) const MAX_SEARCH_TIME: Duration = Duration::from_secs(600);

/// Returns the number of events after which a run is cut short. Live runs have no limit.
pub(super) fn event_limit(run: &RunSpec, cost: Cost, requested: Duration) -> Option<u64> {
    let minutes = (requested.as_secs_f64() / 60.0).max(1.0);
    let limit = if run.simulates_programs() {
        // The lower bound grows slowly, so that a storm takes a smaller share of a larger budget.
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

/// Returns the recovery time that confirms a failure to converge. An expensive run gets less.
pub(super) fn long_recovery(failed: &Report, event_limit: u64) -> Duration {
    let affordable = event_limit / failed.run.events.total.max(1);
    let factor = affordable.clamp(MIN_RECOVERY_FACTOR, MAX_RECOVERY_FACTOR);
    failed.spec.recovery().timeout.saturating_mul(factor as u32)
}

/// Returns the number of events that confirmations may have used in a hunt that has had
/// `total_events` in runs like this `run`.
pub(super) fn confirmation_allowance(run: &RunSpec, total_events: u64) -> u64 {
    // A share of the first few runs is so small that chance alone would exceed it.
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
    /// The time that profiling has left of the user's budget, which shrinking must share. Without a
    /// budget, shrinking has its own time.
    pub available: Option<Duration>,
    /// The number of runs after which the seeds are exhausted.
    pub max_runs: Option<u64>,
}

impl SearchBudget {
    /// Returns the limit of the search, once it has found a failure if `needs_shrinking` is set.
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
