//! Executes the fault schedule.
//!
//! Each fault starts and ends at a scheduled offset from time zero, and the final heal ends those
//! that are still active. Ending a fault undoes only that fault, so a node stays down while any
//! kill is active. Faults that had no effect are recorded as such.
//!
//! ```text
//!   kill-1 on n0   |────────────|
//!   kill-2 on n0         |────────────|
//!   n0        up   |······· down ······| restarts
//! ```

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use swelkie_network::faults::{Action, FaultEdge, ProcessFault, Schedule, Scope};
use swelkie_network::{Endpoint, FaultId, LinkFault, Links, Network};
use swelkie_protocol::Time;
use swelkie_protocol::text::counted;

use crate::lifecycle::NodeStatus;
use crate::{Engine, Output, Payload, Stage};

/// The outcome of one scheduled fault.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FaultRecord {
    /// The fault's name in the schedule.
    pub name: String,
    /// A short human-readable description of the action and its targets.
    pub summary: String,
    /// The action and its targets, in machine-readable form.
    #[serde(flatten)]
    pub scope: Scope,
    /// The start time, or `None` if the run ended first.
    #[serde(rename = "start_ns")]
    pub start: Option<Time>,
    /// The end time, or `None` if the fault never ended.
    #[serde(rename = "end_ns")]
    pub end: Option<Time>,
    /// Number of messages (for a link fault) or nodes (for a process fault) that were affected.
    pub affected: u64,
    /// The indices of the nodes that a process fault affected.
    #[serde(skip)]
    pub affected_nodes: BTreeSet<usize>,
    /// `true` for a link fault, in which case `affected` counts messages.
    pub on_links: bool,
    /// Explanations for targets on which the fault had no effect.
    pub notes: Vec<String>,
}

impl FaultRecord {
    /// Returns [`affected`](Self::affected) with its unit, such as `40 messages` or `1 node`.
    #[must_use]
    pub fn describe_affected(&self) -> String {
        match self.on_links {
            true => counted(self.affected, "message", "messages"),
            false => counted(self.affected, "node", "nodes"),
        }
    }
}

/// The fault schedule and its progress.
pub(crate) struct Nemesis {
    schedule: Schedule,
    /// The result of [`Schedule::steps`].
    steps: Vec<(u64, FaultEdge, usize)>,
    next: usize,
    zero: Option<Time>,
    records: Vec<FaultRecord>,
    permanent_names: Vec<String>,
    restarts: Vec<u64>,
}

impl Nemesis {
    /// Creates a nemesis whose clock has not started.
    #[must_use]
    pub(crate) fn new(schedule: &Schedule, permanent: &[(Links, LinkFault)]) -> Nemesis {
        let record = |fault: &swelkie_network::faults::Fault| FaultRecord {
            name: fault.name.clone(),
            summary: fault.summary.clone(),
            scope: fault.scope.clone(),
            start: None,
            end: None,
            affected: 0,
            affected_nodes: BTreeSet::new(),
            on_links: matches!(fault.action, Action::Link { .. }),
            notes: Vec::new(),
        };
        Nemesis {
            records: schedule.faults.iter().map(record).collect(),
            steps: schedule.steps(),
            schedule: schedule.clone(),
            next: 0,
            zero: None,
            permanent_names: (0..permanent.len()).map(|_| "network".to_owned()).collect(),
            restarts: Vec::new(),
        }
    }

    /// Installs the link faults that last for the whole run.
    pub(crate) fn apply_permanent(
        &self,
        permanent: &[(Links, LinkFault)],
        network: &mut Network<Payload>,
    ) {
        let first = self.records.len();
        for (index, (links, fault)) in permanent.iter().enumerate() {
            let id = FaultId((first + index) as u32);
            network.start_fault(Time::ZERO, id, links.clone(), fault.clone());
        }
    }

    /// Returns the name of a fault, which is `network` for permanent link faults.
    #[must_use]
    pub(crate) fn name(&self, fault: FaultId) -> &str {
        let index = fault.0 as usize;
        match self.records.get(index) {
            Some(record) => &record.name,
            None => &self.permanent_names[index - self.records.len()],
        }
    }

    /// Returns the time at which the next fault starts or ends, or [`Time::MAX`] if none does.
    #[must_use]
    pub(crate) fn next_deadline(&self) -> Time {
        match (self.zero, self.steps.get(self.next)) {
            (Some(zero), Some(step)) => Time(zero.nanos().saturating_add(step.0)),
            _ => Time::MAX,
        }
    }

    /// Sets time zero of the schedule.
    pub(crate) fn start_clock(&mut self, zero: Time) {
        self.zero = Some(zero);
    }

    /// Records that a node started during a pause fault and was paused immediately.
    pub(crate) fn note_paused(&mut self, node: usize) {
        for index in 0..self.records.len() {
            let record = &self.records[index];
            let is_active = record.start.is_some() && record.end.is_none();
            let action = &self.schedule.faults[index].action;
            let paused = matches!(action, Action::Process { nodes, fault: ProcessFault::Pause, .. }
                if nodes.contains(&node));
            if is_active && paused {
                self.mark_affected(index, node);
            }
        }
    }

    /// Records that fault `index` affected `node`.
    fn mark_affected(&mut self, index: usize, node: usize) {
        let record = &mut self.records[index];
        record.affected_nodes.insert(node);
        record.affected = record.affected_nodes.len() as u64;
    }

    /// Records that a killed node is up again.
    pub(crate) fn note_restarted(&mut self, node: usize) {
        self.restarts.resize((node + 1).max(self.restarts.len()), 0);
        self.restarts[node] += 1;
    }

    /// Returns `true` if a fault on the node's links was active at any time since `since`. Faults
    /// that never affected a message are ignored, because they are unobservable.
    pub(crate) fn affected_links_since(
        &self,
        node: usize,
        since: Time,
        network: &Network<Payload>,
    ) -> bool {
        let faults = self.schedule.faults.iter().zip(&self.records);
        faults.enumerate().any(|(index, (fault, record))| {
            let was_active = record.start.is_some() && record.end.is_none_or(|end| end >= since);
            let Action::Link { links, .. } = &fault.action else {
                return false;
            };
            was_active
                && links.involves(Endpoint(node as u32))
                && network.affected(FaultId(index as u32)) > 0
        })
    }

    /// Returns the total number of node restarts.
    #[must_use]
    pub(crate) fn restarts(&self) -> u64 {
        self.restarts.iter().sum()
    }

    /// Returns the active faults.
    pub(crate) fn active(&self) -> impl Iterator<Item = &FaultRecord> {
        self.records
            .iter()
            .filter(|record| record.start.is_some() && record.end.is_none())
    }

    /// Returns the outcome of every fault.
    pub(crate) fn records(&self, network: &Network<Payload>) -> Vec<FaultRecord> {
        let mut records = self.records.clone();
        for (index, record) in records.iter_mut().enumerate() {
            if record.on_links {
                record.affected = network.affected(FaultId(index as u32));
            }
        }
        records
    }
}

impl Engine {
    /// Starts or ends the next fault of the schedule.
    pub(super) fn step_fault(&mut self, now: Time) {
        let (_, edge, fault) = self.nemesis.steps[self.nemesis.next];
        self.nemesis.next += 1;
        match edge {
            FaultEdge::Start => self.start_fault(now, fault),
            FaultEdge::End => self.end_fault(now, fault),
        }
    }

    /// Ends the main phase and heals all faults, except for permanent kills.
    pub(super) fn heal(&mut self, now: Time) {
        self.stage = Stage::Draining;
        self.milestones.healed = Some(now);
        self.nemesis.next = self.nemesis.steps.len();
        for fault in 0..self.nemesis.records.len() {
            self.end_fault(now, fault);
        }
    }

    fn start_fault(&mut self, now: Time, index: usize) {
        let fault = self.nemesis.schedule.faults[index].clone();
        self.nemesis.records[index].start = Some(now);
        self.update_fault_counts(now, &fault.action, 1);
        self.journal
            .record_fault(now, "begin", &fault.name, &fault.summary);
        match fault.action {
            Action::Link { links, fault } => {
                self.network
                    .start_fault(now, FaultId(index as u32), links, fault);
            }
            Action::Process {
                nodes,
                fault,
                forever,
            } => {
                for node in nodes {
                    match fault {
                        ProcessFault::Kill | ProcessFault::Stop | ProcessFault::Power => {
                            self.kill(now, index, node, forever, fault);
                        }
                        ProcessFault::Clock { .. } => {
                            self.nemesis.mark_affected(index, node);
                            self.set_clock(node);
                        }
                        ProcessFault::Pause => self.start_pause(index, node),
                        ProcessFault::Restart if self.is_alive(node) => {
                            self.nemesis.mark_affected(index, node);
                            self.take_down(now, node, fault);
                        }
                        ProcessFault::Restart => {
                            self.note_no_effect(index, node, "was already down")
                        }
                    }
                }
                if fault == ProcessFault::Restart {
                    self.nemesis.records[index].end = Some(now);
                }
            }
        }
    }

    /// Updates the active fault count of the targeted nodes by `change` (1 or -1). A restart is
    /// instantaneous and never counts as active.
    fn update_fault_counts(&mut self, now: Time, action: &Action, change: i32) {
        let Action::Process { nodes, fault, .. } = action else {
            return;
        };
        let is_active = *fault != ProcessFault::Restart;
        for &node in nodes {
            let state = self.fleet.node_mut(node);
            state.faults = state
                .faults
                .saturating_add_signed(change * i32::from(is_active));
            state.last_affected = Some(now);
        }
    }

    fn end_fault(&mut self, now: Time, index: usize) {
        let record = &mut self.nemesis.records[index];
        if record.start.is_none() || record.end.is_some() {
            return;
        }
        let fault = self.nemesis.schedule.faults[index].clone();
        self.update_fault_counts(now, &fault.action, -1);
        match fault.action {
            Action::Link { .. } => {
                self.network.end_fault(now, FaultId(index as u32));
            }
            Action::Process {
                nodes,
                forever: true,
                ..
            } => {
                nodes.iter().for_each(|&node| self.force_kill(node));
                return;
            }
            Action::Process { nodes, fault, .. } => {
                for node in nodes {
                    match fault {
                        ProcessFault::Kill | ProcessFault::Stop | ProcessFault::Power => {
                            self.fleet.node_mut(node).kills -= 1;
                            self.maybe_restart(node);
                        }
                        ProcessFault::Pause => {
                            self.end_pause(now, node);
                            self.note_never_paused(index, node);
                        }
                        ProcessFault::Clock { .. } => {
                            self.nemesis.records[index].end = Some(now);
                            self.set_clock(node);
                        }
                        ProcessFault::Restart => {}
                    }
                }
            }
        }
        self.nemesis.records[index].end = Some(now);
        self.journal
            .record_fault(now, "end", &fault.name, &fault.summary);
    }

    /// Adds a note if a pause never affected `node`. This is known only when the pause ends,
    /// because a node that is down at the start may restart during it.
    fn note_never_paused(&mut self, index: usize, node: usize) {
        let record = &self.nemesis.records[index];
        let prefix = format!("no effect on {}:", self.config.nodes[node]);
        let already_noted = record.notes.iter().any(|note| note.starts_with(&prefix));
        if !record.affected_nodes.contains(&node) && !already_noted {
            self.note_no_effect(index, node, "was down for the whole duration");
        }
    }

    fn is_alive(&self, node: usize) -> bool {
        let status = self.fleet.node(node).status;
        matches!(
            status,
            NodeStatus::Spawning | NodeStatus::Init | NodeStatus::Topology | NodeStatus::Up
        )
    }

    fn note_no_effect(&mut self, index: usize, node: usize, reason: &str) {
        let name = &self.config.nodes[node];
        let note = format!("no effect on {name}: it {reason}");
        self.nemesis.records[index].notes.push(note);
    }

    fn kill(&mut self, now: Time, index: usize, node: usize, forever: bool, fault: ProcessFault) {
        let alive = self.is_alive(node);
        let crashed = self.fleet.node(node).status == NodeStatus::Crashed;
        let state = self.fleet.node_mut(node);
        state.kills += 1;
        if forever {
            state.forever = true;
            self.history.nodes[node].checked = false;
        }
        if alive {
            self.nemesis.mark_affected(index, node);
            self.take_down(now, node, fault);
        } else if self.fleet.node(node).status == NodeStatus::Waiting {
            self.fleet.set_status(node, NodeStatus::Down);
            self.drop_queued(now, node);
            self.nemesis.mark_affected(index, node);
        } else if self.fleet.node(node).stopping && fault != ProcessFault::Stop {
            self.nemesis.mark_affected(index, node);
            self.force_kill(node);
        } else {
            let reason = if crashed {
                "had crashed"
            } else {
                "was already down"
            };
            self.note_no_effect(index, node, reason);
        }
    }

    fn take_down(&mut self, now: Time, node: usize, fault: ProcessFault) {
        let terminate = fault == ProcessFault::Stop;
        self.fleet.set_status(node, NodeStatus::Dying);
        self.fleet.node_mut(node).stopping = terminate;
        self.outputs.push_back(if terminate {
            Output::Terminate { node }
        } else {
            let power_loss = fault == ProcessFault::Power;
            Output::Kill { node, power_loss }
        });
        self.abandon(now, node);
        self.spawn_queued();
    }

    /// Restarts a node if no fault keeps it down any longer.
    pub(super) fn maybe_restart(&mut self, node: usize) {
        let state = self.fleet.node(node);
        if state.kills > 0 || state.forever {
            return;
        }
        match state.status {
            NodeStatus::Down => {
                self.fleet.enqueue(node);
                self.spawn_queued();
            }
            _ => self.force_kill(node),
        }
    }

    /// Kills a node that was sent `SIGTERM` and has not exited within its grace period.
    fn force_kill(&mut self, node: usize) {
        if self.fleet.node(node).stopping {
            self.fleet.node_mut(node).stopping = false;
            let power_loss = false;
            self.outputs.push_back(Output::Kill { node, power_loss });
        }
    }

    /// Sets a node's clock skew to the sum of its active clock faults.
    fn set_clock(&mut self, node: usize) {
        let (mut ahead, mut drift) = (Duration::ZERO, 0.0);
        let faults = self.nemesis.schedule.faults.iter();
        for (fault, record) in faults.zip(&self.nemesis.records) {
            if let Action::Process {
                nodes,
                fault:
                    ProcessFault::Clock {
                        ahead: offset,
                        drift: rate,
                    },
                ..
            } = &fault.action
                && record.start.is_some()
                && record.end.is_none()
                && nodes.contains(&node)
            {
                ahead += *offset;
                drift += rate;
            }
        }
        self.outputs
            .push_back(Output::SetClock { node, ahead, drift });
    }

    fn start_pause(&mut self, index: usize, node: usize) {
        self.fleet.node_mut(node).pauses += 1;
        if !self.is_alive(node) {
            // The node is paused on startup if it restarts before the pause ends.
        } else if self.fleet.node(node).paused {
            self.note_no_effect(index, node, "was already paused");
        } else {
            self.nemesis.mark_affected(index, node);
            self.pause(node);
        }
    }

    /// Pauses a node's process. Messages to it are queued until it resumes.
    pub(super) fn pause(&mut self, node: usize) {
        self.fleet.node_mut(node).paused = true;
        self.outputs.push_back(Output::Pause { node });
    }

    fn end_pause(&mut self, now: Time, node: usize) {
        let state = self.fleet.node_mut(node);
        state.pauses -= 1;
        if state.pauses > 0 || !state.paused {
            return;
        }
        state.paused = false;
        self.outputs.push_back(Output::Resume { node });
        self.control.postpone(node, now + self.config.init_timeout);
        self.deliver_queued(now, node);
    }
}
