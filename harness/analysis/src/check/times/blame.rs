//! Tells the requests that a node failed to answer from those that Swelkie's faults kept it from
//! answering. Only the former may count against the node's figures.

use std::collections::BTreeSet;

use swelkie_checkers::excuses::CircumstanceKind;
use swelkie_checkers::{CauseKind, Nanos, Operation, Outcome};
use swelkie_engine::{DropReason, FinishedRun};
use swelkie_protocol::Time;

/// The periods of a run in which its faults were active.
pub(in crate::check) struct Blame {
    /// The periods in which any fault was active, or any node was down.
    disturbed: Periods,
    /// For each node, the periods in which a fault had stopped it.
    stopped: Vec<Periods>,
    /// The indices of the operations whose request or reply the network lost or held back.
    undelivered: BTreeSet<usize>,
}

impl Blame {
    pub(in crate::check) fn new(run: &FinishedRun) -> Blame {
        let mut disturbed = Vec::new();
        let mut stopped = vec![Vec::new(); run.nodes.len()];
        for fault in run.faults.iter().filter(|fault| fault.affected > 0) {
            let Some(start) = fault.start else { continue };
            let period = (start.nanos(), fault.end.unwrap_or(Time::MAX).nanos());
            disturbed.push(period);
            if fault.is_blocking {
                for &node in &fault.affected_nodes {
                    stopped[node].push(period);
                }
            }
        }

        // A node is down for longer than its fault lasts, because it must be initialized again.
        for downtime in &run.downtimes {
            disturbed.push((downtime.start.nanos(), downtime.end.nanos()));
        }
        // The losses of `--loss` belong to no fault, and may have happened at any time.
        let mut circumstances = run.circumstances.iter();
        if circumstances.any(|each| each.kind == CircumstanceKind::MessageLoss)
            && run.traffic.dropped.contains_key(&DropReason::Loss)
        {
            disturbed.push((0, Nanos::MAX));
        }

        let undelivered = run
            .timed_out
            .values()
            .filter(|request| request.is_undelivered);
        Blame {
            disturbed: Periods::new(disturbed),
            stopped: stopped.into_iter().map(Periods::new).collect(),
            undelivered: undelivered.map(|request| request.operation).collect(),
        }
    }

    /// Returns `true` if any fault was active at some time from `start` to `end`.
    pub(in crate::check) fn was_disturbed(&self, start: Nanos, end: Nanos) -> bool {
        self.disturbed.overlaps(start, end)
    }

    /// Returns `true` if the request of the `operation` at `index` could not get to a running node,
    /// because that node was down or paused, or because the network lost the request or its reply.
    pub(in crate::check) fn was_out_of_reach(&self, index: usize, operation: &Operation) -> bool {
        operation.cause_kind() == Some(&CauseKind::NodeDown)
            || self.undelivered.contains(&index)
            || self.was_stopped(operation)
    }

    /// Returns `true` if the nodes are responsible for how `operation` went. That excludes the
    /// wait for a paused node, and a failure that any fault may have caused.
    pub(in crate::check) fn is_own_doing(&self, operation: &Operation) -> bool {
        if operation.outcome == Outcome::Ok {
            return !self.was_stopped(operation);
        }
        let is_affected = operation.cause.as_ref().is_some_and(|cause| cause.affected);
        !is_affected && !self.was_disturbed(operation.invoked, operation.end_time())
    }

    fn was_stopped(&self, operation: &Operation) -> bool {
        let end = operation.completed.unwrap_or(Nanos::MAX);
        self.stopped[operation.node].overlaps(operation.invoked, end)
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

    fn overlaps(&self, start: Nanos, end: Nanos) -> bool {
        let started = self.0.partition_point(|&(other, _)| other <= end);
        self.0[..started]
            .last()
            .is_some_and(|&(_, latest_end)| latest_end >= start)
    }
}
