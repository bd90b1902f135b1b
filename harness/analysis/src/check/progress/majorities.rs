//! Measures the outages of a cluster: the periods of the main phase in which no request succeeded,
//! although a majority of the nodes was up and connected.
//!
//! The same majority must last for the whole outage, because even a correct cluster cannot follow one
//! that keeps changing. No fault of any kind may be active on its nodes, on the links among them, or
//! on their links to services and clients. The run's [`Quorum`] defines what a majority is.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use swelkie_checkers::excuses::CircumstanceKind;
use swelkie_checkers::{Nanos, Operation, Phase, TimeRange};
use swelkie_engine::{FinishedRun, Quorum};
use swelkie_protocol::units::{short_duration, timestamp};
use swelkie_protocol::{NodeId, Time};
use swelkie_store::report::{Warning, WarningKind};
use swelkie_workloads::progress::is_success;

use crate::check::list_nodes;
use crate::check::times::Blame;

/// The maximum number of candidate majorities that are tracked at a time. Finding a connected
/// majority is the clique problem, so we do not try them all, and may underestimate an outage of a
/// large cluster.
const MAX_CANDIDATES: usize = 35;

/// Indices of nodes.
type Nodes = BTreeSet<usize>;

/// A period during which a fault or a downtime rules out some majorities. An unaffected majority
/// must leave out all nodes of at least one of the `alternatives`. For a cut link, those are its
/// two ends.
struct Impairment {
    period: Range<Nanos>,
    alternatives: Vec<Nodes>,
}

/// A period during which the nodes of `majority` were up and connected.
struct Window {
    period: Range<Nanos>,
    majority: Nodes,
}

/// Returns the length of the longest outage, or `None` if the main phase had no requests, the
/// membership was not fixed, or no majority was ever untouched by faults.
pub(in crate::check) fn longest_outage(run: &FinishedRun, blame: &Blame) -> Option<TimeRange> {
    main_requests(run).next()?;
    if !run.membership.is_fixed() {
        return None;
    }

    // A request that could not reach a running node says nothing about the cluster.
    let requests: Vec<&Operation> = super::requests(run)
        .filter(|&(index, request)| {
            request.phase == Phase::Main && !blame.was_out_of_reach(index, request)
        })
        .map(|(_, request)| request)
        .collect();
    let longest_wait = requests
        .iter()
        .map(|request| length(&wait(run, request)))
        .max();

    let successes = successes(run);
    let mut longest = None;
    for Window { period, majority } in windows_of(run) {
        let earliest = period.start.saturating_sub(longest_wait.unwrap_or(0));
        let first = requests.partition_point(|request| request.invoked < earliest);
        let waits = requests[first..]
            .iter()
            .take_while(|request| request.invoked < period.end)
            .filter(|request| majority.contains(&request.node))
            .map(|request| wait(run, request));

        let demand = Demand::new(waits);
        let outages = gaps(&period, &successes).map(|gap| demand.outage(&gap));
        longest = outages.chain(longest).reduce(TimeRange::max);
    }
    longest
}

/// Returns the period in which the client of `request` was waiting for its reply.
fn wait(run: &FinishedRun, request: &Operation) -> Range<Nanos> {
    request.invoked..request.completed.unwrap_or(run.milestones.end.nanos())
}

/// The times at which the clients were waiting for a reply from a majority. An outage begins only
/// once a client has asked for something.
struct Demand {
    /// Periods that are sorted, and do not overlap.
    periods: Vec<Range<Nanos>>,
}

impl Demand {
    /// Merges the `waits`, which must be sorted by their start.
    fn new(waits: impl Iterator<Item = Range<Nanos>>) -> Demand {
        let mut periods: Vec<Range<Nanos>> = Vec::new();
        for wait in waits {
            match periods.last_mut() {
                Some(last) if wait.start <= last.end => last.end = last.end.max(wait.end),
                _ => periods.push(wait),
            }
        }
        Demand { periods }
    }

    /// Returns the length of the outage in a `gap` between two successes.
    fn outage(&self, gap: &Range<Nanos>) -> TimeRange {
        let first = self
            .periods
            .partition_point(|period| period.end <= gap.start);
        let last = self
            .periods
            .partition_point(|period| period.start <= gap.end);
        let periods = self.periods.get(first..last).unwrap_or_default();
        let (Some(earliest), Some(latest)) = (periods.first(), periods.last()) else {
            return TimeRange::exact(0);
        };
        let at_most = gap.end - earliest.start.max(gap.start);

        // The cluster may have been ready as soon as the last refused request was over, so the time
        // until a client asked again is uncertain.
        let idle = match periods {
            _ if latest.end < gap.end => gap.end - latest.end,
            [.., previous, _] => latest.start - previous.end,
            _ => 0,
        };
        TimeRange::new(at_most - idle, at_most)
    }
}

/// Warns about the longest outage that exceeds the recovery timeout although clients kept trying.
pub(crate) fn warning(run: &FinishedRun) -> Option<Warning> {
    // Warn only for linearizable workloads, because others need not use quorums. Do not warn on a
    // lossy network, where a majority may never be properly connected.
    let mut circumstances = run.circumstances.iter();
    let is_lossy = circumstances.any(|each| each.kind == CircumstanceKind::MessageLoss);
    if !run.workload.properties().is_linearizable || is_lossy || !run.membership.is_fixed() {
        return None;
    }

    let successes = successes(run);
    let windows = windows_of(run);
    let (outage, majority) = windows
        .iter()
        .flat_map(|window| gaps(&window.period, &successes).map(|gap| (gap, &window.majority)))
        .filter(|(outage, _)| Duration::from_nanos(length(outage)) > run.recovery_timeout)
        .filter(|(outage, majority)| was_tried_throughout(run, outage, majority))
        .max_by_key(|(outage, _)| length(outage))?;

    let mut text = format!(
        "no operation succeeded for {}, from {} to {}, although a majority ({}) was up and connected",
        short_duration(Duration::from_nanos(length(&outage))),
        timestamp(outage.start),
        timestamp(outage.end),
        list_nodes(run, majority.iter().copied()),
    );
    if run.majority.is_none() && majority.len() < run.nodes.len() {
        text += "; pass --availability majority to require that a majority suffices";
    }
    Some(Warning::new(WarningKind::Outage, text))
}

/// Returns `true` if each frontend (a node that serves clients) in `majority` had a client's
/// request during each third of `outage`. All frontends must be tried, because any of them may be
/// the leader.
fn was_tried_throughout(run: &FinishedRun, outage: &Range<Nanos>, majority: &Nodes) -> bool {
    let frontends = majority & &run.frontends.iter().copied().collect();
    let third = length(outage) / 3;
    (0..3).all(|part| {
        let start = outage.start + part * third;
        let asked: Nodes = main_requests(run)
            .filter(|request| request.invoked <= start + third && request.end_time() > start)
            .map(|request| request.node)
            .collect();
        asked.is_superset(&frontends)
    })
}

fn main_requests(run: &FinishedRun) -> impl Iterator<Item = &Operation> {
    let operations = super::requests(run).map(|(_, operation)| operation);
    operations.filter(|operation| operation.phase == Phase::Main)
}

/// Returns the times at which requests succeeded, in order.
fn successes(run: &FinishedRun) -> Vec<Nanos> {
    let mut times: Vec<Nanos> = main_requests(run)
        .filter(|request| is_success(request, &*run.workload))
        .map(Operation::end_time)
        .collect();
    times.sort_unstable();
    times
}

/// Splits `period` at the sorted `times`.
fn gaps(period: &Range<Nanos>, times: &[Nanos]) -> impl Iterator<Item = Range<Nanos>> {
    let first = times.partition_point(|&time| time < period.start);
    let last = times.partition_point(|&time| time < period.end);
    let inner = times[first..last].iter().copied();

    let starts = [period.start].into_iter().chain(inner.clone());
    starts
        .zip(inner.chain([period.end]))
        .map(|(start, end)| start..end)
}

fn length(period: &Range<Nanos>) -> Nanos {
    period.end - period.start
}

/// Returns the windows of the main phase of `run`.
fn windows_of(run: &FinishedRun) -> Vec<Window> {
    let indices: BTreeMap<&str, usize> = run.nodes.iter().map(NodeId::as_str).zip(0..).collect();

    // Use the downtimes as well as the faults. A node is down for longer than its fault lasts,
    // because it must be initialized again.
    let mut impairments = Vec::new();
    for downtime in &run.downtimes {
        impairments.push(Impairment {
            period: downtime.start.nanos()..downtime.end.nanos(),
            alternatives: vec![Nodes::from([downtime.node])],
        });
    }

    for fault in &run.faults {
        let Some(start) = fault.start else { continue };
        let scope = &fault.scope;
        let mut choices = vec![vec![names(&scope.nodes)]];
        for (senders, recipients) in &scope.links {
            choices.push(vec![names(senders), names(recipients)]);
        }
        for (index, side) in scope.sides.iter().enumerate() {
            choices.push(vec![
                names(side),
                names(scope.sides[..index].iter().flatten()),
            ]);
        }

        for choice in choices {
            // Drop an alternative that would leave out a service or a client, because a majority
            // cannot do without those.
            let alternatives = choice
                .iter()
                .filter_map(|names| {
                    names
                        .iter()
                        .map(|name| indices.get(name).copied())
                        .collect()
                })
                .collect();
            impairments.push(Impairment {
                period: start.nanos()..fault.end.unwrap_or(Time::MAX).nanos(),
                alternatives,
            });
        }
    }

    // Measure only while the clients send requests.
    let Some(Range { start, end }) = run.load_period() else {
        return Vec::new();
    };
    windows(&run.quorum, impairments, start.nanos()..end.nanos())
}

fn names<'a>(owned: impl IntoIterator<Item = &'a String>) -> Vec<&'a str> {
    owned.into_iter().map(String::as_str).collect()
}

/// Returns the windows within `period` that cannot be extended. They may overlap.
fn windows(all: &Quorum, mut impairments: Vec<Impairment>, period: Range<Nanos>) -> Vec<Window> {
    // Each alternative costs a copy of a candidate. So drop those that no majority can spare, such as
    // the large side of a partition, and the impairments that need not rule out any node.
    impairments.retain_mut(|impairment| {
        impairment.alternatives.retain(|nodes| all.can_spare(nodes));
        !impairment.alternatives.iter().any(Nodes::is_empty)
    });
    impairments.sort_by_key(|impairment| impairment.period.start);
    let ends = impairments.iter().map(|impairment| impairment.period.end);
    let starts: BTreeSet<Nanos> = ends.chain([period.start]).collect();

    let mut windows = Vec::new();
    let mut covered_until = period.start;
    let mut remaining = impairments.as_slice();
    for start in starts {
        if start >= period.end || covered_until == period.end {
            break;
        }
        let ended = remaining.iter().take_while(|each| each.period.end <= start);
        remaining = &remaining[ended.count()..];

        let mut candidates = vec![all.clone()];
        let mut end = period.end;
        for impairment in remaining.iter().filter(|each| each.period.end > start) {
            if impairment.period.start >= end || !impairment.spares_any(&candidates) {
                end = end.min(impairment.period.start);
                break;
            }
            candidates = impairment.survivors(candidates);
        }

        if end > start.max(covered_until) {
            covered_until = end;
            windows.push(Window {
                period: start..end,
                majority: candidates[0].nodes().clone(),
            });
        }
    }
    windows
}

impl Impairment {
    /// Returns `true` if any of the `candidates` is still a majority without the nodes that this
    /// impairment rules out.
    fn spares_any(&self, candidates: &[Quorum]) -> bool {
        candidates.iter().any(|candidate| {
            let mut alternatives = self.alternatives.iter();
            alternatives.any(|left_out| candidate.can_spare(left_out))
        })
    }

    /// Returns the majorities that remain of `candidates`, largest first.
    fn survivors(&self, candidates: Vec<Quorum>) -> Vec<Quorum> {
        let mut reduced = Vec::new();
        for candidate in candidates {
            // `repeat_n` moves the candidate into its last copy. That avoids a clone for each
            // downtime, of which a large cluster has many.
            let copies = std::iter::repeat_n(candidate, self.alternatives.len());
            for (copy, left_out) in copies.zip(&self.alternatives) {
                reduced.extend(copy.without(left_out));
            }
        }
        reduced.sort_by_key(|quorum| Reverse(quorum.nodes().len()));

        let mut survivors: Vec<Quorum> = Vec::new();
        for quorum in reduced {
            let nodes = quorum.nodes();
            if !survivors
                .iter()
                .any(|larger| nodes.is_subset(larger.nodes()))
            {
                survivors.push(quorum);
            }
        }
        survivors.truncate(MAX_CANDIDATES);
        survivors
    }
}

#[cfg(test)]
mod tests {
    use rand::RngExt as _;
    use swelkie_engine::{NodeConfig, Redundancy};
    use swelkie_protocol::Seed;

    use super::*;

    const END: Nanos = 12;

    fn subset(mask: u32) -> Nodes {
        (0..5).filter(|node| mask >> node & 1 == 1).collect()
    }

    #[test]
    fn windows_cover_exactly_the_periods_with_one_connected_majority() {
        check_windows(0, Redundancy::Frontends, |mask| mask.count_ones() >= 3);
    }

    #[test]
    fn window_needs_a_frontend_and_enough_backends() {
        check_windows(3, Redundancy::Frontends, |mask| mask & 7 == 7 && mask > 7);
        check_windows(3, Redundancy::EachRole, |mask| {
            (mask & 7).count_ones() >= 2 && mask > 7
        });
    }

    /// Checks five nodes, of which the first are `backends`. `is_enough` takes a bit for each node.
    fn check_windows(backends: usize, redundancy: Redundancy, is_enough: fn(u32) -> bool) {
        let configure = |node| NodeConfig {
            is_frontend: node >= backends,
            ..NodeId::from(format!("n{node}")).into()
        };
        let nodes: Vec<NodeConfig> = (0..5).map(configure).collect();
        let all = Quorum::new(&nodes, 0..5, redundancy);

        let mut rng = Seed(1).fork("cuts");
        for _ in 0..300 {
            // Each cut separates two sets of nodes for a period.
            let mut cuts = Vec::new();
            for _ in 0..rng.random_range(0..6) {
                let start = rng.random_range(0..END);
                let left: u32 = rng.random_range(0..32);
                let right = rng.random_range(0..32) & !left;
                cuts.push((start..start + rng.random_range(1..6), left, right));
            }
            let impairments = cuts.iter().map(|(period, left, right)| Impairment {
                period: period.clone(),
                alternatives: vec![subset(*left), subset(*right)],
            });
            let windows = windows(&all, impairments.collect(), 0..END);

            for (start, end) in (0..=END).flat_map(|end| (0..end).map(move |start| (start, end))) {
                let mut majorities = (0..32_u32).filter(|&mask| is_enough(mask));
                let expected = majorities.any(|mask| {
                    !cuts.iter().any(|(period, left, right)| {
                        period.start < end
                            && start < period.end
                            && mask & left != 0
                            && mask & right != 0
                    })
                });
                let mut periods = windows.iter().map(|window| &window.period);
                let is_covered = periods.any(|period| period.start <= start && end <= period.end);
                assert_eq!(is_covered, expected, "{start}..{end} with {cuts:?}");
            }
        }
    }
}
