//! Checks that negative clock drifts cannot add up to the point where a node's clocks stop.

use std::ops::Range;
use std::time::Duration;

use rustc_hash::FxHashMap;
use swelkie_protocol::diagnostic::Diagnostic;
use swelkie_protocol::text::list;

use crate::action::Action;
use crate::cluster::Participants;
use crate::entries::FaultEntry;
use crate::format::Drift;
use crate::kinds::ProcessFault;
use crate::plan::Fault;

/// The maximum number of fault names that the error lists.
const MAX_LISTED_FAULTS: usize = 5;

/// Returns an error if a node's clocks could stop or run backwards. `entries` are the `[[fault]]`
/// tables that the error can point at, and `entry_names` are their names.
pub(super) fn check(
    faults: &[Fault],
    entries: &[FaultEntry],
    entry_names: &[String],
    cluster: &Participants,
) -> Result<(), Diagnostic> {
    let Some(stopped) = find_stopped_clock(faults, cluster.nodes.len()) else {
        return Ok(());
    };

    let message = format!(
        "the drift of {} can add up to -100% or less on {}, which would stop its clocks",
        list(&stopped.faults, MAX_LISTED_FAULTS),
        cluster.name(stopped.node)
    );
    let last_involved = entry_names
        .iter()
        .rposition(|name| stopped.faults.contains(&name.as_str()));
    Err(Diagnostic::error(message)
        .with_span(last_involved.map(|index| entries[index].kind.span()))
        .with_help("use smaller drifts, or faults that cannot overlap"))
}

/// A node whose clocks could stop.
struct StoppedClock<'a> {
    node: usize,
    /// The names of the faults that slow the node's clocks.
    faults: Vec<&'a str>,
}

/// A clock fault with a negative drift.
struct SlowClock<'a> {
    /// The index of the fault in the schedule.
    index: usize,
    fault: &'a Fault,
    /// The targets, or `None` if they are resolved during the run.
    nodes: Option<&'a [usize]>,
    /// The fraction by which clocks are slow if all activations of the fault overlap.
    slowdown: f64,
}

impl<'a> SlowClock<'a> {
    fn new(index: usize, fault: &'a Fault) -> Option<SlowClock<'a>> {
        match &fault.action {
            Action::Process {
                nodes,
                fault: ProcessFault::Clock { drift, .. },
                ..
            } if *drift < 0.0 => Some(SlowClock {
                index,
                fault,
                nodes: fault.reactive.targets.is_none().then_some(nodes),
                slowdown: -drift * f64::from(fault.reactive.times()),
            }),
            _ => None,
        }
    }

    fn may_target(&self, node: usize) -> bool {
        self.nodes.is_none_or(|nodes| nodes.contains(&node))
    }
}

/// Finds a node on which the drifts of overlapping faults add up to -100% or less.
///
/// A fault with a trigger is assumed to start at the worst time and on any node that it can target.
fn find_stopped_clock(faults: &[Fault], node_count: usize) -> Option<StoppedClock<'_>> {
    let slow: Vec<SlowClock> = faults
        .iter()
        .enumerate()
        .filter_map(|(index, fault)| SlowClock::new(index, fault))
        .collect();
    if slow.is_empty() {
        return None;
    }
    let chains = chain_ranges(faults);

    // The total slowdown grows only when one of these faults starts, so check only those moments.
    for starting in &slow {
        let active: Vec<&SlowClock> = slow
            .iter()
            .filter(|other| may_be_active(other, starting, &chains))
            .collect();

        for node in (0..node_count).filter(|&node| starting.may_target(node)) {
            let on_node = active.iter().filter(|clock| clock.may_target(node));
            let total: f64 = on_node.clone().map(|clock| clock.slowdown).sum();
            if total >= Drift::STOPPED {
                let faults = on_node.map(|clock| clock.fault.name.as_str()).collect();
                return Some(StoppedClock { node, faults });
            }
        }
    }
    None
}

/// Returns `true` if `clock` can be active at the moment when `starting` starts. `chains` are the
/// schedule's [`chain_ranges`].
fn may_be_active(clock: &SlowClock, starting: &SlowClock, chains: &[Range<usize>]) -> bool {
    let fault = clock.fault;
    if has_fixed_start(fault) && has_fixed_start(starting.fault) {
        let end = fault
            .duration
            .map_or(Duration::MAX, |duration| fault.at + duration);
        return fault.at <= starting.fault.at && starting.fault.at < end;
    }

    let own = &chains[clock.index];
    let other = &chains[starting.index];
    let is_in_same_chain = own.contains(&other.start) || other.contains(&own.start);
    clock.index == starting.index || !is_in_same_chain
}

fn has_fixed_start(fault: &Fault) -> bool {
    fault.reactive.after.is_none() && fault.reactive.on.is_none()
}

/// Numbers the faults in depth-first order along their `after` keys, which form no cycle. Returns a
/// range for each fault: its own number, followed by those of all faults that wait for its end.
fn chain_ranges(faults: &[Fault]) -> Vec<Range<usize>> {
    enum Visit {
        Enter(usize),
        Leave(usize),
    }

    let mut successors: FxHashMap<&str, Vec<usize>> = FxHashMap::default();
    let mut pending = Vec::new();
    for (index, fault) in faults.iter().enumerate() {
        match &fault.reactive.after {
            Some(after) => successors.entry(after).or_default().push(index),
            None => pending.push(Visit::Enter(index)),
        }
    }

    // Use an explicit stack, because a chain can be too long for recursion.
    let mut ranges = vec![0..0; faults.len()];
    let mut next_number = 0;
    while let Some(visit) = pending.pop() {
        match visit {
            Visit::Enter(index) => {
                ranges[index].start = next_number;
                next_number += 1;
                pending.push(Visit::Leave(index));
                let waiting = successors.remove(faults[index].name.as_str());
                pending.extend(waiting.into_iter().flatten().map(Visit::Enter));
            }
            Visit::Leave(index) => ranges[index].end = next_number,
        }
    }
    ranges
}
