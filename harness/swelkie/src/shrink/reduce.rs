//! Reductions of a failing run. Each returns candidate setups, smallest first.

use std::collections::BTreeSet;
use std::time::Duration;

use itertools::Itertools as _;
use swelkie_checkers::coverage::NEVER_SUCCEEDED;
use swelkie_engine::{FaultRecord, Rate};
use swelkie_faults::{Fault, Participants, Reactive, Schedule};
use swelkie_network::Latency;
use swelkie_store::report::Report;

use super::{FailingRun, Setup, expected_operations, two_digits};
use crate::options::Options;

type Reduction = fn(&FailingRun) -> Vec<Setup>;

/// Returns the reductions for the cause `reason`. The most effective come first, because they
/// speed up all later attempts.
pub(crate) fn reductions(reason: &str) -> Vec<Reduction> {
    // A short enough run trivially has no successful operation.
    let can_shorten = reason != NEVER_SUCCEEDED;
    let reductions: [(Reduction, bool); 9] = [
        (remove_unrelated_faults, true),
        (remove_late_faults, can_shorten),
        (remove_faults, true),
        (remove_nodes, true),
        (shorten_run, can_shorten),
        (lower_rate, true),
        (simplify_triggers, true),
        (shorten_faults, true),
        (remove_latency, true),
    ];
    let applicable = reductions.into_iter().filter(|(_, applies)| *applies);
    applicable.map(|(reduction, _)| reduction).collect()
}

/// Tries no faults, then the faults that the causes blame, then the faults that had an effect.
fn remove_unrelated_faults(failing: &FailingRun) -> Vec<Setup> {
    let FailingRun { setup, report } = failing;
    let all = &setup.faults.schedule.faults;
    let blamed: BTreeSet<&String> = report
        .causes
        .iter()
        .flat_map(|cause| &cause.faults)
        .collect();
    let select = |keeps: &dyn Fn(&FaultRecord) -> bool| -> Vec<Fault> {
        let kept = all.iter().filter(|fault| records(fault, report).any(keeps));
        kept.cloned().collect()
    };
    let guesses = [
        Vec::new(),
        select(&|record| blamed.contains(&record.name)),
        select(&|record| record.affected > 0),
    ];
    let smaller = guesses.into_iter().filter(|kept| kept.len() < all.len());
    smaller.map(|kept| with_faults(failing, kept)).collect()
}

/// Ends a run with many faults just before one of them starts.
///
/// Removing an early fault changes everything that follows, so a deep failure rarely survives it.
/// Ending the run early changes nothing before the new end.
fn remove_late_faults(FailingRun { setup, report }: &FailingRun) -> Vec<Setup> {
    let start = |record: &FaultRecord| Some(record.start? - report.milestones.zero?);
    let starts: Vec<Duration> = report.faults.iter().filter_map(start).collect();
    if starts.len() < 8 {
        return Vec::new();
    }
    let limits = [1, 2, 4, 6, 7].map(|eighths| round_up(starts[starts.len() * eighths / 8]));
    let limits = limits.into_iter().dedup();
    limits
        .filter_map(|limit| with_time_limit(setup, limit))
        .collect()
}

/// Tries subsets of the faults.
fn remove_faults(failing: &FailingRun) -> Vec<Setup> {
    let candidates = subsets(&failing.setup.faults.schedule.faults).into_iter();
    candidates.map(|kept| with_faults(failing, kept)).collect()
}

/// Returns the setup of a run with only some of its `faults`.
pub(super) fn with_faults(FailingRun { setup, report }: &FailingRun, faults: Vec<Fault>) -> Setup {
    let mut reduced = setup.clone();
    reduced.faults.schedule = detach(faults, &setup.faults.schedule.faults, report);
    reduced
}

/// Returns the records of the activations of `fault`.
fn records<'a>(fault: &'a Fault, report: &'a Report) -> impl Iterator<Item = &'a FaultRecord> {
    report
        .faults
        .iter()
        .filter(|record| record.scheduled_name() == fault.name)
}

/// Makes a schedule from a subset of `all` faults.
///
/// A fault whose predecessor is missing waits for the time at which the predecessor ended in
/// `report`. A fault that targets the nodes of a missing fault is removed.
fn detach(mut faults: Vec<Fault>, all: &[Fault], report: &Report) -> Schedule {
    let names: BTreeSet<String> = faults.iter().map(|fault| fault.name.clone()).collect();
    let end_of = |name: &String| {
        let predecessor = all.iter().find(|fault| fault.name == *name)?;
        let end = (records(predecessor, report).filter_map(|record| record.end)).max()?;
        Some(end - report.milestones.zero?)
    };
    for fault in &mut faults {
        let missing = (fault.reactive.after.as_ref()).filter(|name| !names.contains(*name));
        if let Some(end) = missing.and_then(end_of) {
            fault.reactive.after = None;
            fault.at += end;
        }
    }
    let mut schedule = Schedule { faults };
    schedule.remove_orphans();
    schedule
}

/// Tries, for one fault at a time, not to wait for a crash point, to fire once, to skip nothing and
/// to affect only one message.
fn simplify_triggers(FailingRun { setup, .. }: &FailingRun) -> Vec<Setup> {
    let simplifications: [fn(&mut Reactive); 5] = [
        |reactive| drop(reactive.on.take_if(|on| on.within.is_some())),
        |reactive| reactive.on.iter_mut().for_each(|on| on.times = 1),
        |reactive| reactive.on.iter_mut().for_each(|on| on.skip = 0),
        |reactive| {
            reactive
                .filter
                .iter_mut()
                .for_each(|filter| filter.skip = 0)
        },
        |reactive| {
            let filter = reactive.filter.iter_mut();
            filter.for_each(|filter| filter.count = filter.count.and(Some(1)));
        },
    ];
    let mut candidates = Vec::new();
    for (index, fault) in setup.faults.schedule.faults.iter().enumerate() {
        for simplify in simplifications {
            let mut reactive = fault.reactive.clone();
            simplify(&mut reactive);
            if reactive != fault.reactive {
                let mut candidate = setup.clone();
                candidate.faults.schedule.faults[index].reactive = reactive;
                candidates.push(candidate);
            }
        }
    }
    candidates
}

/// Tries subsets of the nodes.
fn remove_nodes(FailingRun { setup, .. }: &FailingRun) -> Vec<Setup> {
    let with_nodes = |nodes: Vec<String>| {
        let mut options = setup.options.clone();
        options.nodes = nodes;
        with_options(setup, options)
    };
    subsets(&setup.options.nodes)
        .into_iter()
        .map(with_nodes)
        .collect()
}

/// Shortens the run, first by compressing the fault schedule along with the time limit, then by
/// truncating it.
fn shorten_run(FailingRun { setup, .. }: &FailingRun) -> Vec<Setup> {
    let limit = setup.options.time_limit;
    let compressed = [16, 8, 4, 2].map(|divisor| {
        let mut compressed = setup.clone();
        for fault in &mut compressed.faults.schedule.faults {
            fault.at = round_up(fault.at / divisor);
            fault.duration = fault.duration.map(|duration| round_up(duration / divisor));
        }
        with_time_limit(&compressed, round_up(limit / divisor))
    });
    let truncated = [4, 2].map(|divisor| with_time_limit(setup, round_up(limit / divisor)));
    compressed.into_iter().chain(truncated).flatten().collect()
}

/// Returns the setup with a shorter time limit, or `None` if `time_limit` is not worth trying.
fn with_time_limit(setup: &Setup, time_limit: Duration) -> Option<Setup> {
    let useful = Duration::from_millis(100)..setup.options.time_limit;
    useful.contains(&time_limit).then(|| {
        let mut options = setup.options.clone();
        options.time_limit = time_limit;
        with_options(setup, options)
    })
}

fn lower_rate(FailingRun { setup, report }: &FailingRun) -> Vec<Setup> {
    let Some(rate) = report.plan.rate else {
        return Vec::new();
    };
    let slower = [16.0, 8.0, 4.0, 2.0].map(|divisor| {
        let mut slower = setup.clone();
        slower.options.rate = Rate::PerSecond(two_digits(rate / divisor));
        slower
    });
    let has_operations = |setup: &Setup| expected_operations(&setup.options) >= 1.0;
    slower.into_iter().filter(has_operations).collect()
}

/// Shortens all faults.
fn shorten_faults(FailingRun { setup, .. }: &FailingRun) -> Vec<Setup> {
    let total_duration = |setup: &Setup| {
        let faults = setup.faults.schedule.faults.iter();
        faults.filter_map(|fault| fault.duration).sum::<Duration>()
    };
    let before = total_duration(setup);
    let shorter = [16, 4, 2].map(|divisor| {
        let mut setup = setup.clone();
        for fault in &mut setup.faults.schedule.faults {
            fault.duration = fault.duration.map(|duration| round_up(duration / divisor));
        }
        setup
    });
    let is_shorter = |setup: &Setup| total_duration(setup) < before;
    shorter.into_iter().filter(is_shorter).collect()
}

/// Removes all latency.
fn remove_latency(FailingRun { setup, .. }: &FailingRun) -> Vec<Setup> {
    let instant = Latency::constant(Duration::ZERO);
    let mut candidate = setup.clone();
    let network = &mut candidate.faults.network;
    for latency in [&mut network.latency, &mut network.client_latency] {
        *latency = Some(instant);
    }
    let before = &setup.faults.network;
    let is_instant =
        |latency: &Option<Latency>| latency.is_none_or(|latency| latency.mean.is_zero());
    match is_instant(&before.latency) && is_instant(&before.client_latency) {
        true => Vec::new(),
        false => vec![candidate],
    }
}

/// Applies `options` with other nodes or a shorter time limit, and adapts the faults to them.
fn with_options(setup: &Setup, options: Options) -> Setup {
    let cluster = Participants {
        nodes: options
            .nodes
            .iter()
            .map(|name| name.as_str().into())
            .collect(),
        services: setup.cluster.services.clone(),
        time_limit: options.time_limit,
    };
    Setup {
        faults: setup.faults.restrict(&setup.cluster, &cluster),
        options,
        cluster,
    }
}

/// Returns proper, non-empty subsets of `all`, as in delta debugging (Zeller and Hildebrandt,
/// 2002): each chunk alone with growing chunks, then each complement with shrinking chunks.
fn subsets<T: Clone>(all: &[T]) -> Vec<Vec<T>> {
    /// The maximum number of chunks.
    const MAX_CHUNKS: usize = 16;
    let min_size = all.len().div_ceil(MAX_CHUNKS).max(1);
    let sizes = || std::iter::successors(Some(min_size), |size| Some(size * 2));
    let sizes: Vec<usize> = sizes().take_while(|size| size * 2 <= all.len()).collect();
    let chunks = sizes
        .iter()
        .flat_map(|&size| all.chunks(size).map(<[T]>::to_vec));
    let complements = sizes.iter().rev().flat_map(|&size| {
        (0..all.len()).step_by(size).map(move |from| {
            let to = (from + size).min(all.len());
            [&all[..from], &all[to..]].concat()
        })
    });
    chunks.chain(complements).collect()
}

/// Rounds up to a multiple of 10 ms, to keep schedules readable.
fn round_up(time: Duration) -> Duration {
    let units = time.as_nanos().div_ceil(10_000_000);
    Duration::from_millis(10).saturating_mul(u32::try_from(units).unwrap_or(u32::MAX))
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
