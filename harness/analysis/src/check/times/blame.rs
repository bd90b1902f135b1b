//! Tells the delays that the nodes are responsible for from those that Swelkie's faults have forced on
//! them. Only the former may count against the nodes' figures.

use std::collections::{BTreeMap, BTreeSet};

use swelkie_checkers::excuses::CircumstanceKind;
use swelkie_checkers::{CauseKind, Nanos, Operation};
use swelkie_engine::{DropReason, FinishedRun};
use swelkie_faults::FaultKind;
use swelkie_protocol::{NodeId, Time};

/// A period in which Swelkie kept a node from running, or let no message over some links. The time
/// that a node needs to start is not part of it.
#[derive(Clone, Copy)]
pub(super) struct Blockage {
    pub start: Nanos,
    /// The end, or [`Nanos::MAX`].
    pub end: Nanos,
    /// The node that was down or paused, or `None` if links were cut.
    pub node: Option<usize>,
}

/// The periods of a run in which its faults were active.
pub(in crate::check) struct Blame {
    pub(super) blockages: Vec<Blockage>,
    /// For each node, the periods of its blockages.
    stopped: Vec<Periods>,
    /// The periods in which any fault was active, or any node was down.
    disturbed: Periods,
    /// The indices of the operations whose request or reply the network lost or held back.
    undelivered: BTreeSet<usize>,
}

impl Blame {
    pub(in crate::check) fn new(run: &FinishedRun) -> Blame {
        let indices: BTreeMap<&str, usize> =
            run.nodes.iter().map(NodeId::as_str).zip(0..).collect();

        let mut blockages = Vec::new();
        let mut disturbed = Vec::new();
        for downtime in &run.downtimes {
            let (start, end) = (downtime.start.nanos(), downtime.restarted.nanos());
            let node = Some(downtime.node);
            blockages.push(Blockage { start, end, node });
            disturbed.push((start, downtime.end.nanos()));
        }
        for fault in &run.faults {
            let Some(start) = fault.start else { continue };
            let (start, end) = (start.nanos(), fault.end.unwrap_or(Time::MAX).nanos());
            disturbed.push((start, end));
            if fault.cuts_links {
                let node = None;
                blockages.push(Blockage { start, end, node });
            } else if fault.scope.action == FaultKind::Pause {
                for name in &fault.scope.nodes {
                    let node = indices.get(name.as_str()).copied();
                    blockages.push(Blockage { start, end, node });
                }
            }
        }

        // The losses of `--loss` belong to no fault, and may have happened at any time.
        let mut circumstances = run.circumstances.iter();
        if circumstances.any(|each| each.kind == CircumstanceKind::MessageLoss)
            && run.traffic.dropped.contains_key(&DropReason::Loss)
        {
            disturbed.push((0, Nanos::MAX));
        }

        let mut stopped = vec![Vec::new(); run.nodes.len()];
        for blockage in &blockages {
            if let Some(node) = blockage.node {
                stopped[node].push((blockage.start, blockage.end));
            }
        }

        let undelivered = run
            .timed_out
            .values()
            .filter(|request| request.is_undelivered);
        Blame {
            blockages,
            stopped: stopped.into_iter().map(Periods::new).collect(),
            disturbed: Periods::new(disturbed),
            undelivered: undelivered.map(|request| request.operation).collect(),
        }
    }

    /// Returns `true` if any fault was active during `operation`.
    pub(super) fn was_disturbed(&self, operation: &Operation) -> bool {
        self.disturbed.overlaps(operation)
    }

    /// Returns `true` if the request of the `operation` at `index` could not get to a running node,
    /// because that node was down or paused, or because the network lost the request or its reply.
    pub(in crate::check) fn was_out_of_reach(&self, index: usize, operation: &Operation) -> bool {
        operation.cause_kind() == Some(&CauseKind::NodeDown)
            || self.undelivered.contains(&index)
            || self.stopped[operation.node].overlaps(operation)
    }
}

/// Periods that are sorted by their start, each with the latest end of it or of any earlier one.
struct Periods(Vec<(Nanos, Nanos)>);

impl Periods {
    fn new(mut periods: Vec<(Nanos, Nanos)>) -> Periods {
        periods.sort_unstable();
        let mut latest_end = 0;
        for (_, end) in &mut periods {
            latest_end = latest_end.max(*end);
            *end = latest_end;
        }
        Periods(periods)
    }

    fn overlaps(&self, operation: &Operation) -> bool {
        let end = operation.completed.unwrap_or(Nanos::MAX);
        let started = self.0.partition_point(|&(start, _)| start <= end);
        self.0[..started]
            .last()
            .is_some_and(|&(_, latest_end)| latest_end >= operation.invoked)
    }
}
