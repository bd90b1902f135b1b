//! Reductions of the times in a failing run. Each returns candidate setups, smallest first.

use std::time::Duration;

use itertools::Itertools as _;
use swelkie_faults::Action;
use swelkie_network::LinkFault;
use swelkie_protocol::Time;

use super::outage;
use super::setup::{FailingRun, Setup};

/// The shortest time limit that is worth trying.
const MIN_TIME_LIMIT: Duration = Duration::from_millis(100);
/// The unit of the times that shrinking chooses.
const TICK: Duration = Duration::from_millis(10);

/// The units to which times are rounded for readability, coarsest first.
pub(super) const UNITS: [Duration; 4] = [
    Duration::from_millis(100),
    TICK,
    Duration::from_millis(1),
    Duration::from_micros(10),
];

/// Ends the run early.
///
/// Removing an early fault changes everything that follows, so a deep failure rarely survives it.
/// Ending the run early changes nothing before the new end.
pub(super) fn truncate(FailingRun { setup, report, .. }: &FailingRun) -> Vec<Setup> {
    let limit = setup.spec.time_limit();
    let mut limits = vec![limit / 4, limit / 2, limit * 3 / 4];

    // Also try to end just after the first anomaly, and just after the last listed operation. The
    // fractions alone would take many steps to get there.
    let zero = report.milestones.zero.unwrap_or(Time::MAX);
    let anomaly_times = report.anomalies.iter().filter_map(|anomaly| anomaly.time);
    let first_anomaly = anomaly_times
        .min()
        .and_then(|time| time.checked_sub(zero.nanos()));
    limits.extend(first_anomaly.map(|time| Duration::from_nanos(time) + TICK));
    limits.extend(setup.operations().last().map(|last| last.at + TICK));

    limits
        .into_iter()
        .map(|limit| round_up(limit, TICK).max(MIN_TIME_LIMIT))
        .sorted()
        .dedup()
        .filter_map(|limit| with_time_limit(setup, limit))
        .collect()
}

/// Compresses the whole schedule along with the time limit.
pub(super) fn compress(failing: &FailingRun) -> Vec<Setup> {
    // Keep the times if many nodes go down in turn. In quick succession, the kills would act like
    // one larger outage, because no correct node could copy its data again in between.
    if outage::is_staggered(failing) {
        return Vec::new();
    }

    let setup = &failing.setup;
    let mut candidates = Vec::new();
    for divisor in [16, 4, 2] {
        let mut candidate = with_shorter_faults(setup, divisor);
        map_starts(&mut candidate, |at| round_down(at / divisor, TICK));
        let limit = round_up(setup.spec.time_limit() / divisor, TICK);
        candidates.extend(with_time_limit(&candidate, limit));
    }
    candidates
}

/// Removes the time before the first fault or listed operation, or half of that time.
pub(super) fn start_earlier(FailingRun { setup, .. }: &FailingRun) -> Vec<Setup> {
    let faults = setup.scheduled_faults().iter().map(|fault| fault.at);
    let operations = setup.operations().iter().map(|operation| operation.at);
    let Some(first) = faults.chain(operations).min() else {
        return Vec::new();
    };

    let mut candidates = Vec::new();
    for idle in [first, first / 2] {
        let shift = round_down(idle, MIN_TIME_LIMIT);
        let mut candidate = setup.clone();
        map_starts(&mut candidate, |at| at.saturating_sub(shift));
        let limit = setup.spec.time_limit().saturating_sub(shift);
        candidates.extend(with_time_limit(&candidate, limit.max(MIN_TIME_LIMIT)));
    }
    candidates
}

/// Shortens all faults.
pub(super) fn shorten_faults(FailingRun { setup, .. }: &FailingRun) -> Vec<Setup> {
    [16, 4, 2]
        .into_iter()
        .map(|divisor| with_shorter_faults(setup, divisor))
        .filter(|candidate| total_duration(candidate) < total_duration(setup))
        .collect()
}

/// Rounds the times that were copied from a run, which have nanoseconds.
pub(super) fn round(FailingRun { setup, .. }: &FailingRun) -> Vec<Setup> {
    let mut candidates = Vec::new();
    for unit in &UNITS[1..] {
        let mut candidate = setup.clone();
        for operation in &mut candidate.faults.plan.schedule.operations {
            operation.at = round_down(operation.at, *unit);
        }
        for fault in candidate.scheduled_faults_mut() {
            if let Action::Link { fault, .. } = &mut fault.action
                && let LinkFault::Latency(latency) = fault
            {
                latency.mean = round_up(latency.mean, *unit);
            }
        }
        if candidate.faults.plan != setup.faults.plan {
            candidates.push(candidate);
        }
    }
    candidates
}

/// Changes the times of all faults and listed operations, and the end of the generated ones.
fn map_starts(setup: &mut Setup, change: impl Fn(Duration) -> Duration) {
    for fault in setup.scheduled_faults_mut() {
        fault.at = change(fault.at);
    }
    for operation in &mut setup.faults.plan.schedule.operations {
        operation.at = change(operation.at);
    }
    if let Some(until) = &mut setup.faults.plan.schedule.operations_until {
        *until = change(*until);
    }
}

/// Returns the setup with a shorter time limit, or `None` if `time_limit` is not worth trying.
fn with_time_limit(setup: &Setup, time_limit: Duration) -> Option<Setup> {
    if time_limit < MIN_TIME_LIMIT || time_limit >= setup.spec.time_limit() {
        return None;
    }
    let mut spec = setup.spec.clone();
    spec.time_limit = Some(time_limit);
    Some(setup.restricted_to(spec))
}

fn with_shorter_faults(setup: &Setup, divisor: u32) -> Setup {
    let mut shorter = setup.clone();
    for fault in shorter.scheduled_faults_mut() {
        if let Some(duration) = &mut fault.duration {
            *duration = round_up(*duration / divisor, TICK).min(*duration);
        }
    }
    shorter
}

fn total_duration(setup: &Setup) -> Duration {
    let faults = setup.scheduled_faults().iter();
    faults.filter_map(|fault| fault.duration).sum()
}

pub(super) fn round_down(time: Duration, unit: Duration) -> Duration {
    let excess = time.as_nanos() % unit.as_nanos();
    time - Duration::from_nanos(excess as u64)
}

pub(super) fn round_up(time: Duration, unit: Duration) -> Duration {
    round_down(time + unit - Duration::from_nanos(1), unit)
}
