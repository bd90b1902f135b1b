//! Reductions of a failing run. Each returns candidate setups, smallest first.

use std::collections::BTreeSet;
use std::time::Duration;

use itertools::Itertools as _;
use swelkie_checkers::AnomalyKind;
use swelkie_engine::{FaultRecord, Rate};
use swelkie_faults::{Fault, Reactive};
use swelkie_network::Latency;

use super::setup::{FailingRun, Setup};
use crate::search::trial::two_digits;

/// The shortest time limit that is worth trying.
const MIN_TIME_LIMIT: Duration = Duration::from_millis(100);

type Reduction = fn(&FailingRun) -> Vec<Setup>;

/// Returns the reductions for a failure with this `cause`. The most effective come first, because
/// they speed up all later attempts.
pub(super) fn reductions(cause: &str) -> Vec<Reduction> {
    // A short enough run trivially has no successful operation.
    let can_shorten = cause != AnomalyKind::NeverSucceeded.as_str();

    let mut reductions: Vec<Reduction> = vec![remove_unrelated_faults];
    if can_shorten {
        reductions.push(remove_late_faults);
    }
    reductions.extend([remove_faults, remove_nodes]);
    if can_shorten {
        reductions.push(shorten_run);
    }
    reductions.extend([
        lower_rate,
        simplify_triggers,
        shorten_faults,
        remove_latency,
    ]);
    reductions
}

/// Tries no faults, then the faults that the causes blame, then the faults that had an effect.
fn remove_unrelated_faults(failing: &FailingRun) -> Vec<Setup> {
    let causes = failing.report.causes.iter();
    let blamed: BTreeSet<&String> = causes.flat_map(|cause| &cause.faults).collect();
    let guesses = [
        Vec::new(),
        faults_with_record(failing, |record| blamed.contains(&record.name)),
        faults_with_record(failing, |record| record.affected > 0),
    ];
    guesses
        .into_iter()
        .filter(|kept| kept.len() < failing.setup.scheduled_faults().len())
        .map(|kept| failing.with_faults(kept))
        .collect()
}

/// Returns the faults of which any activation satisfies `predicate`.
fn faults_with_record(
    failing: &FailingRun,
    predicate: impl Fn(&FaultRecord) -> bool,
) -> Vec<Fault> {
    let faults = failing.setup.scheduled_faults().iter();
    faults
        .filter(|fault| failing.records(fault).any(&predicate))
        .cloned()
        .collect()
}

/// Ends a run with many faults just before one of them starts.
///
/// Removing an early fault changes everything that follows, so a deep failure rarely survives it.
/// Ending the run early changes nothing before the new end.
fn remove_late_faults(FailingRun { setup, report }: &FailingRun) -> Vec<Setup> {
    let starts: Vec<Duration> = report
        .faults
        .iter()
        .filter_map(|record| Some(record.start? - report.milestones.zero?))
        .collect();
    if starts.len() < 8 {
        return Vec::new();
    }

    // Cut the run after 1/8, 1/4, 1/2, 3/4 and 7/8 of the faults have started.
    [1, 2, 4, 6, 7]
        .into_iter()
        .map(|eighths| round_up(starts[starts.len() * eighths / 8]))
        .dedup()
        .filter_map(|limit| with_time_limit(setup, limit))
        .collect()
}

/// Tries subsets of the faults.
fn remove_faults(failing: &FailingRun) -> Vec<Setup> {
    subsets(failing.setup.scheduled_faults())
        .into_iter()
        .map(|kept| failing.with_faults(kept))
        .collect()
}

/// Tries, for one fault at a time, each way to make it depend less on the course of the run.
fn simplify_triggers(FailingRun { setup, .. }: &FailingRun) -> Vec<Setup> {
    let mut candidates = Vec::new();
    for (index, fault) in setup.scheduled_faults().iter().enumerate() {
        for simplification in Simplification::ALL {
            let mut reactive = fault.reactive.clone();
            simplification.apply(&mut reactive);
            if reactive != fault.reactive {
                let mut candidate = setup.clone();
                candidate.scheduled_faults_mut()[index].reactive = reactive;
                candidates.push(candidate);
            }
        }
    }
    candidates
}

/// A change to the trigger or the message filter of a fault.
#[derive(Clone, Copy)]
enum Simplification {
    IgnoreCrashPoint,
    FireOnce,
    SkipNoEvent,
    SkipNoMessage,
    AffectOneMessage,
}

impl Simplification {
    const ALL: [Simplification; 5] = [
        Simplification::IgnoreCrashPoint,
        Simplification::FireOnce,
        Simplification::SkipNoEvent,
        Simplification::SkipNoMessage,
        Simplification::AffectOneMessage,
    ];

    /// Simplifies `reactive`, unless it lacks the part in question.
    fn apply(self, reactive: &mut Reactive) {
        match (self, &mut reactive.on, &mut reactive.filter) {
            // With `within`, the fault starts anyway, so the trigger only delays it.
            (Self::IgnoreCrashPoint, Some(on), _) if on.within.is_some() => reactive.on = None,
            (Self::FireOnce, Some(on), _) => on.times = 1,
            (Self::SkipNoEvent, Some(on), _) => on.skip = 0,
            (Self::SkipNoMessage, _, Some(filter)) => filter.skip = 0,
            (Self::AffectOneMessage, _, Some(filter)) if filter.count.is_some() => {
                filter.count = Some(1);
            }
            _ => {}
        }
    }
}

/// Tries subsets of the nodes.
fn remove_nodes(FailingRun { setup, .. }: &FailingRun) -> Vec<Setup> {
    let mut candidates = Vec::new();
    for nodes in subsets(&setup.spec.nodes()) {
        let mut spec = setup.spec.clone();
        spec.set_nodes(nodes);
        candidates.push(setup.restricted_to(spec));
    }
    candidates
}

/// Shortens the run, first by compressing the fault schedule along with the time limit, then by
/// truncating it.
fn shorten_run(FailingRun { setup, .. }: &FailingRun) -> Vec<Setup> {
    let limit = setup.spec.time_limit();
    let compressed = [16, 8, 4, 2].map(|divisor| {
        let mut candidate = with_shorter_faults(setup, divisor);
        for fault in candidate.scheduled_faults_mut() {
            fault.at = round_up(fault.at / divisor);
        }
        with_time_limit(&candidate, round_up(limit / divisor))
    });
    let truncated = [4, 2].map(|divisor| with_time_limit(setup, round_up(limit / divisor)));
    compressed.into_iter().chain(truncated).flatten().collect()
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

/// Tries lower rates that still invoke an operation.
fn lower_rate(FailingRun { setup, .. }: &FailingRun) -> Vec<Setup> {
    let Rate::PerSecond(rate) = setup.spec.operation_rate() else {
        return Vec::new();
    };
    let mut candidates = Vec::new();
    for divisor in [16.0, 8.0, 4.0, 2.0] {
        let lower = two_digits(rate / divisor);
        if lower * setup.spec.time_limit().as_secs_f64() >= 1.0 {
            let mut candidate = setup.clone();
            candidate.spec.rate = Some(Rate::PerSecond(lower));
            candidates.push(candidate);
        }
    }
    candidates
}

/// Shortens all faults.
fn shorten_faults(FailingRun { setup, .. }: &FailingRun) -> Vec<Setup> {
    [16, 4, 2]
        .into_iter()
        .map(|divisor| with_shorter_faults(setup, divisor))
        .filter(|candidate| total_duration(candidate) < total_duration(setup))
        .collect()
}

fn with_shorter_faults(setup: &Setup, divisor: u32) -> Setup {
    let mut shorter = setup.clone();
    for fault in shorter.scheduled_faults_mut() {
        fault.duration = fault.duration.map(|duration| round_up(duration / divisor));
    }
    shorter
}

fn total_duration(setup: &Setup) -> Duration {
    let faults = setup.scheduled_faults().iter();
    faults.filter_map(|fault| fault.duration).sum()
}

/// Removes all latency.
fn remove_latency(FailingRun { setup, .. }: &FailingRun) -> Vec<Setup> {
    if !setup.has_latency() {
        return Vec::new();
    }
    let mut candidate = setup.clone();
    candidate.faults.plan.network.latency = Some(Latency::ZERO);
    candidate.faults.plan.network.client_latency = Some(Latency::ZERO);
    vec![candidate]
}

/// Returns proper, non-empty subsets of `all`, as in delta debugging (Zeller and Hildebrandt,
/// 2002): each chunk alone with growing chunks, then each complement with shrinking chunks.
fn subsets<T: Clone>(all: &[T]) -> Vec<Vec<T>> {
    const MAX_CHUNKS: usize = 16;

    let min_size = all.len().div_ceil(MAX_CHUNKS).max(1);
    let sizes: Vec<usize> = std::iter::successors(Some(min_size), |size| Some(size * 2))
        .take_while(|size| size * 2 <= all.len())
        .collect();

    let mut subsets = Vec::new();
    for &size in &sizes {
        subsets.extend(all.chunks(size).map(<[T]>::to_vec));
    }
    for &size in sizes.iter().rev() {
        for start in (0..all.len()).step_by(size) {
            let end = (start + size).min(all.len());
            subsets.push([&all[..start], &all[end..]].concat());
        }
    }
    subsets
}

/// Rounds up to a multiple of 10 ms, to keep schedules readable.
fn round_up(time: Duration) -> Duration {
    const UNIT: Duration = Duration::from_millis(10);
    let units = time.as_nanos().div_ceil(UNIT.as_nanos());
    UNIT.saturating_mul(u32::try_from(units).unwrap_or(u32::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subsets_are_ordered_smallest_first() {
        let tried = subsets(&['a', 'b', 'c', 'd']);
        let tried: Vec<String> = tried.iter().map(|subset| subset.iter().collect()).collect();
        assert_eq!(tried.join(" "), "a b c d ab cd cd ab bcd acd abd abc");
        assert!(subsets(&['a']).is_empty());
    }
}
