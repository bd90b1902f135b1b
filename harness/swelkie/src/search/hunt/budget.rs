//! Divides the wall time of a hunt among profiling, the search and shrinking, and bounds the cost
//! of one run.

use std::time::Duration;

use swelkie_engine::Rate;
use swelkie_protocol::Time;
use swelkie_spec::RunSpec;
use swelkie_store::report::Report;

use super::failure::Failure;
use crate::search::profile::Cost;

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
pub(super) const MIN_RECOVERY_FACTOR: u64 = 3;
const MAX_RECOVERY_FACTOR: u64 = 10;

/// The number of budgets that profiling may take.
const PROFILING_BUDGETS: u32 = 3;
/// The time that profiling may take however small the budget is.
const MIN_PROFILING_LIMIT: Duration = Duration::from_secs(180);

/// Returns the time after which a hunt with the `requested` budget gives up profiling.
pub(super) fn profiling_limit(requested: Duration) -> Duration {
    requested
        .saturating_mul(PROFILING_BUDGETS)
        .max(MIN_PROFILING_LIMIT)
}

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

/// The time for the search and for shrinking together.
#[derive(Clone, Copy)]
pub(super) struct SearchBudget {
    /// The time that profiling has left.
    pub available: Duration,
    /// The time that the user has allowed for the whole hunt.
    pub requested: Duration,
}

impl SearchBudget {
    /// Returns the time for the search, once it has found these `failures`. The rest is for
    /// shrinking them.
    ///
    /// The search gets at least half of the requested time, even if profiling took more than that.
    pub(super) fn search_time<'a>(self, failures: impl Iterator<Item = &'a Failure>) -> Duration {
        let reserved = failures.map(|failure| self.shrinking_time(failure)).max();
        (self.available - reserved.unwrap_or_default()).max(self.requested / 2)
    }

    fn shrinking_time(self, failure: &Failure) -> Duration {
        if failure.is_expected() {
            self.available / 10
        } else {
            self.available / 3
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::search::Hazard;

    fn failure(hazard: Option<Hazard>) -> Failure {
        let mut failure = Failure::of_kind("lost");
        failure.hazard = hazard;
        failure
    }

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
    fn search_gets_at_least_half_of_the_budget() {
        let bug = failure(None);
        let expected = failure(Some(Hazard::DisklessCrash));
        for (available, failures, seconds) in [
            (60, &[][..], 60),
            (60, &[&expected], 54),
            (60, &[&expected, &bug], 40),
            (36, &[&bug], 30),
            (0, &[], 30),
        ] {
            let budget = SearchBudget {
                available: Duration::from_secs(available),
                requested: Duration::from_secs(60),
            };
            let time = budget.search_time(failures.iter().copied());
            assert_eq!(time, Duration::from_secs(seconds));
        }
    }
}
