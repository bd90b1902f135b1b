//! Measures for how long the main phase had no success, although a majority was up and connected.
//!
//! The same majority must last for the whole outage, because even a correct cluster cannot follow one
//! that keeps changing. No fault of any kind may be active on its nodes, on the links among them, or
//! on their links to services and clients. It must include all nodes that are not frontends, because
//! any of them may be the only one of its kind.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use swelkie_checkers::coverage::Role;
use swelkie_checkers::excuses::CircumstanceKind;
use swelkie_checkers::{Nanos, Operation, Phase};
use swelkie_engine::FinishedRun;
use swelkie_protocol::text::list;
use swelkie_protocol::units::{short_duration, timestamp};
use swelkie_protocol::{NodeId, Time};
use swelkie_store::report::{Warning, WarningKind};
use swelkie_workloads::progress::is_success;

/// The number of majorities that are tracked at a time. Finding one is the clique problem, so an
/// outage of a large cluster may be underestimated.
const MAX_CANDIDATES: usize = 35;
/// The maximum number of nodes that the warning lists.
const MAX_LISTED: usize = 5;

type Names<'a> = BTreeSet<&'a str>;

/// A period during which a majority must leave out all nodes of one of the `alternatives`.
struct Impairment<'a> {
    period: Range<Nanos>,
    alternatives: Vec<Names<'a>>,
}

/// A period during which the nodes of `majority` were up and connected.
struct Window<'a> {
    period: Range<Nanos>,
    majority: Names<'a>,
}

/// Returns the length of the longest outage, or `None` if the main phase had no requests or
/// the membership was not fixed.
pub(super) fn longest_outage(run: &FinishedRun) -> Option<Nanos> {
    requests(run).next()?;
    if !run.membership.is_fixed() {
        return None;
    }

    let successes = successes(run);
    let windows = windows_of(run);
    let outages = windows
        .iter()
        .flat_map(|window| gaps(&window.period, &successes));
    Some(outages.map(|outage| length(&outage)).max().unwrap_or(0))
}

/// Warns about the longest outage that exceeds the recovery timeout although clients kept trying.
pub(super) fn warning(run: &FinishedRun) -> Option<Warning> {
    // Other workloads do not suggest quorums, and a lossy network may never connect one.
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

    let names: Vec<&str> = majority.iter().copied().collect();
    let mut text = format!(
        "no operation succeeded for {}, from {} to {}, although a majority ({}) was up and connected",
        short_duration(Duration::from_nanos(length(&outage))),
        timestamp(outage.start),
        timestamp(outage.end),
        list(&names, MAX_LISTED),
    );
    if run.majority.is_none() && names.len() < run.nodes.len() {
        text += "; pass --availability majority to require that a majority suffices";
    }
    Some(Warning::new(WarningKind::Outage, text))
}

/// Returns `true` if each frontend of `majority`, any of which may be the leader, was asked in each
/// third of `outage`.
fn was_tried_throughout(run: &FinishedRun, outage: &Range<Nanos>, majority: &Names) -> bool {
    let frontends = majority - &backends(run);
    let third = length(outage) / 3;
    (0..3).all(|part| {
        let start = outage.start + part * third;
        let asked: Names = requests(run)
            .filter(|request| request.invoked <= start + third && request.end_time() > start)
            .map(|request| run.nodes[request.node].as_str())
            .collect();
        asked.is_superset(&frontends)
    })
}

fn requests(run: &FinishedRun) -> impl Iterator<Item = &Operation> {
    run.history.operations.iter().filter(|operation| {
        operation.phase == Phase::Main
            && (run.client_programs || run.workload.role(operation) != Role::Local)
    })
}

/// Returns the times at which requests succeeded, in order.
fn successes(run: &FinishedRun) -> Vec<Nanos> {
    let mut times: Vec<Nanos> = requests(run)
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
fn windows_of(run: &FinishedRun) -> Vec<Window<'_>> {
    let nodes: Names = run.nodes.iter().map(NodeId::as_str).collect();

    // A node is down for longer than its fault lasts, because it must be initialized again.
    let mut impairments = Vec::new();
    for downtime in &run.downtimes {
        impairments.push(Impairment {
            period: downtime.start.nanos()..downtime.end.nanos(),
            alternatives: vec![Names::from([run.nodes[downtime.node].as_str()])],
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

        for mut alternatives in choices {
            // Services and clients cannot be left out.
            alternatives.retain(|names| names.is_subset(&nodes));
            impairments.push(Impairment {
                period: start.nanos()..fault.end.unwrap_or(Time::MAX).nanos(),
                alternatives,
            });
        }
    }

    let milestones = &run.milestones;
    let start = milestones.zero.unwrap_or(Time::MAX).nanos();
    let end = milestones.limit.min(milestones.end).nanos();
    let backends = backends(run);
    let mut windows = windows(&nodes, impairments, start..end);
    windows.retain(|window| window.majority.is_superset(&backends));
    windows
}

/// Returns the nodes that receive no client operations.
fn backends(run: &FinishedRun) -> Names<'_> {
    let nodes = run.nodes.iter().enumerate();
    nodes
        .filter(|(node, _)| !run.frontends.contains(node))
        .map(|(_, name)| name.as_str())
        .collect()
}

fn names<'a>(owned: impl IntoIterator<Item = &'a String>) -> Names<'a> {
    owned.into_iter().map(String::as_str).collect()
}

/// Returns the windows within `period` that cannot be extended. They may overlap.
fn windows<'a>(
    nodes: &Names<'a>,
    mut impairments: Vec<Impairment<'a>>,
    period: Range<Nanos>,
) -> Vec<Window<'a>> {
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

        let mut candidates = vec![nodes.clone()];
        let mut end = period.end;
        for impairment in remaining.iter().filter(|each| each.period.end > start) {
            if impairment.period.start >= end || !impairment.spares_any(&candidates, nodes.len()) {
                end = end.min(impairment.period.start);
                break;
            }
            candidates = impairment.survivors(candidates, nodes.len());
        }

        if end > start.max(covered_until) {
            covered_until = end;
            windows.push(Window {
                period: start..end,
                majority: candidates.swap_remove(0),
            });
        }
    }
    windows
}

impl<'a> Impairment<'a> {
    /// Returns `true` if a majority of `node_count` nodes remains of any of `candidates`.
    fn spares_any(&self, candidates: &[Names], node_count: usize) -> bool {
        candidates.iter().any(|candidate| {
            self.alternatives.iter().any(|left_out| {
                2 * (candidate.len() - candidate.intersection(left_out).count()) > node_count
            })
        })
    }

    /// Returns the majorities of `node_count` nodes that remain of `candidates`, largest first.
    fn survivors(&self, candidates: Vec<Names<'a>>, node_count: usize) -> Vec<Names<'a>> {
        let mut reduced = Vec::new();
        for candidate in candidates {
            // A large cluster has many downtimes, which must not each copy the candidate.
            let copies = std::iter::repeat_n(candidate, self.alternatives.len());
            for (mut nodes, left_out) in copies.zip(&self.alternatives) {
                for node in left_out {
                    nodes.remove(node);
                }
                reduced.push(nodes);
            }
        }
        reduced.retain(|nodes| 2 * nodes.len() > node_count);
        reduced.sort_by_key(|nodes| Reverse(nodes.len()));

        let mut survivors: Vec<Names> = Vec::new();
        for nodes in reduced {
            if !survivors.iter().any(|larger| nodes.is_subset(larger)) {
                survivors.push(nodes);
            }
        }
        survivors.truncate(MAX_CANDIDATES);
        survivors
    }
}

#[cfg(test)]
mod tests {
    use rand::RngExt as _;
    use swelkie_protocol::Seed;

    use super::*;

    const NODES: [&str; 5] = ["n0", "n1", "n2", "n3", "n4"];
    const END: Nanos = 12;

    fn subset(mask: u32) -> Names<'static> {
        let members = (0..NODES.len()).filter(|node| mask >> node & 1 == 1);
        members.map(|node| NODES[node]).collect()
    }

    #[test]
    fn windows_cover_exactly_the_periods_with_one_connected_majority() {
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
            let windows = windows(&Names::from(NODES), impairments.collect(), 0..END);

            for (start, end) in (0..=END).flat_map(|end| (0..end).map(move |start| (start, end))) {
                let mut majorities = (0..32_u32).filter(|mask| mask.count_ones() >= 3);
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
