//! Adapts a fault schedule to the user's program, for `swelkie lab threshold --bin`.
//!
//! A schedule must mean the same for a program as for the built-in strategy with which it is
//! compared. The two are simulated differently, however. A run of a program ends by healing all
//! faults, which restarts stopped nodes and then checks them. A trial, which is the lab's
//! simulation of a strategy, heals nothing. This module makes the run of a program behave like a
//! trial.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rand::RngExt as _;
use swelkie::{FaultKind, Report, Seed, Validity};
use swelkie_engine::FaultRecord;
use swelkie_faults::format::{Document, NetworkTable, OperationTable};
use swelkie_faults::{Action, Fault, Schedule};
use swelkie_lab::cell::Cell;
use swelkie_lab::curve::MetFaults;
use swelkie_lab::effect::fault_groups;
use swelkie_protocol::Time;
use swelkie_protocol::units::{HumanDuration, Percentage};

/// Combines the schedule and the loss of `cell`, the conditions of the search, into one schedule
/// for a program, whose broadcasts take the time `load`. The result has no operations.
pub(super) fn document(cell: &Cell, load: Duration) -> Document {
    let mut document = match &cell.faults {
        Some(file) => file.spec.document().clone(),
        None => Document::default(),
    };

    // As in a trial, random faults end with the broadcasts, so that the nodes can catch up.
    if let Some(random) = &mut document.random {
        random.until.get_or_insert(HumanDuration(load).into());
    }

    // If a fault keeps a node down beyond the cell's horizon, which is the time limit of a trial,
    // stop the node for good. As in a trial, values then need not reach that node.
    for table in &mut document.fault {
        let stops_nodes = matches!(
            table.kind.get_ref(),
            FaultKind::Kill | FaultKind::Stop | FaultKind::Power | FaultKind::Pause
        );
        let start = table
            .at
            .as_ref()
            .map_or(Duration::ZERO, |at| at.get_ref().0);
        let duration = table.duration.as_ref().map(|time| time.get_ref().0);
        let never_ends = table.until.is_none()
            && duration.is_none_or(|time| start.saturating_add(time) > cell.horizon);
        if stops_nodes && never_ends {
            table.forever = Some(true);
            table.duration = None;
            table.wipe = None;
            // A pause cannot last forever, so replace it with a kill, which looks the same to the
            // other nodes.
            if *table.kind.get_ref() == FaultKind::Pause {
                table.kind = FaultKind::Kill.into();
            }
        }
    }

    if cell.loss > 0.0 {
        let network = document.network.get_or_insert_with(NetworkTable::default);
        // A message must survive both the loss of the schedule and that of `--loss`.
        let scheduled = network.loss.map_or(0.0, |loss| loss.0);
        network.loss = Some(Percentage(scheduled + cell.loss * (1.0 - scheduled)));
    }
    document
}

/// Returns `true` if `document` has faults that a final heal would end.
pub(super) fn has_faults(document: &Document) -> bool {
    !document.fault.is_empty() || document.random.is_some()
}

/// Returns how many of the faults in `schedule` a run has met. Its broadcasts took the time `load`.
pub(super) fn met_faults(
    cell: &Cell,
    schedule: &Schedule,
    report: &Report,
    load: Duration,
) -> MetFaults {
    let last_broadcast = report.milestones.zero.unwrap_or_default() + load;
    let spread = last_broadcast.max(Time(report.last_gossip.learned.unwrap_or(0)));
    let was_met = |fault: &&FaultRecord| {
        let is_in_time = fault.start.is_some_and(|start| start <= spread);
        // A later kill may make a node forget a value, or remove the only node that lacks it.
        let terminates = fault.scope.action.terminates();
        // A later fault may be the very reason why a value stopped spreading. It need not even touch
        // the value, because it may drop a request for it.
        let may_have_lost = report.validity != Validity::Valid;
        fault.affected > 0 && (is_in_time || terminates || may_have_lost)
    };
    let met: BTreeSet<usize> = report
        .faults
        .iter()
        .filter(was_met)
        .map(|fault| fault.index)
        .collect();

    let mut groups: Vec<bool> = fault_groups(schedule)
        .iter()
        .map(|group| group.iter().any(|index| met.contains(index)))
        .collect();
    if let Some(file) = &cell.faults
        && file.spec.document().network.is_some()
    {
        groups.push(true);
    }

    if !groups.contains(&true) {
        MetFaults::None
    } else if groups.contains(&false) {
        MetFaults::Some
    } else {
        MetFaults::All
    }
}

/// Returns how many of the `broadcasts` of a run were not accepted because their node was down or
/// paused. `timeout` is the time for which a client waits.
pub(super) fn excused_broadcasts(
    report: &Report,
    broadcasts: &[OperationTable],
    timeout: Duration,
) -> u64 {
    let nodes = report.spec.nodes();
    let zero = report.milestones.zero.unwrap_or_default();
    let to_paused_nodes = broadcasts.iter().filter(|broadcast| {
        let time = zero + broadcast.at.get_ref().0;
        report.faults.iter().any(|fault| {
            let mut affected = fault.affected_nodes.iter();
            fault.scope.action == FaultKind::Pause
                && affected.any(|&node| nodes[node] == *broadcast.node.get_ref())
                && fault.start.is_some_and(|start| start <= time)
                && fault.end.is_none_or(|end| time + timeout <= end)
        })
    });

    // A pause that outlasts the client's wait explains a timeout, but not a refusal.
    let metrics = &report.metrics;
    let timeouts = metrics.count_of("ops.broadcast.info.timeout");
    timeouts.min(to_paused_nodes.count() as u64)
        + metrics.count_of("ops.broadcast.fail.node-down")
        + metrics.count_of("ops.broadcast.info.node-down")
}

/// The nodes that faults stop for good, by index, each with the time of its stop, counted from the
/// start of the operations.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct StoppedNodes(BTreeMap<usize, Duration>);

impl StoppedNodes {
    /// Returns the stops that are known before a run of `schedule`.
    pub(super) fn planned(schedule: &Schedule) -> StoppedNodes {
        let mut stopped = StoppedNodes::default();
        for fault in &schedule.faults {
            if fault.reactive.is_static()
                && let Some(nodes) = stopped_for_good(fault)
            {
                stopped.add(nodes, fault.at);
            }
        }
        stopped
    }

    /// Adds the stops that depended on the course of the run in `report`, such as that of the
    /// `busiest` node.
    pub(super) fn add_observed(&mut self, schedule: &Schedule, report: &Report) {
        for record in &report.faults {
            let fault = schedule.faults.get(record.index);
            if fault.and_then(stopped_for_good).is_some()
                && let (Some(start), Some(zero)) = (record.start, report.milestones.zero)
            {
                self.add(&record.affected_nodes, start.since(zero));
            }
        }
    }

    fn add<'a>(&mut self, nodes: impl IntoIterator<Item = &'a usize>, time: Duration) {
        for &node in nodes {
            let earliest = self.0.entry(node).or_insert(time);
            *earliest = time.min(*earliest);
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the broadcasts of a run, one at each of the `times`. As in a trial, each goes to a
    /// random one of the `nodes` that have not been stopped for good by then.
    pub(super) fn broadcasts(
        &self,
        nodes: &[String],
        times: &[Duration],
        seed: Seed,
    ) -> Vec<OperationTable> {
        let mut origins = seed.fork("origins");
        let mut operations = Vec::new();
        for (value, &at) in times.iter().enumerate() {
            let is_stopped = |node: usize| self.0.get(&node).is_some_and(|&stop| stop <= at);
            let has_survivor = !(0..nodes.len()).all(is_stopped);

            let mut origin = origins.random_range(0..nodes.len());
            while has_survivor && is_stopped(origin) {
                origin = origins.random_range(0..nodes.len());
            }
            operations.push(OperationTable {
                at: HumanDuration(at).into(),
                node: nodes[origin].clone().into(),
                f: "broadcast".to_owned(),
                value: Some(value.to_string()),
            });
        }
        operations
    }
}

/// Returns the targets of `fault` that are known before the run, or `None` if it does not stop its
/// targets for good.
fn stopped_for_good(fault: &Fault) -> Option<&[usize]> {
    match &fault.action {
        Action::Process {
            nodes,
            forever: true,
            ..
        } => Some(nodes),
        _ => None,
    }
}
