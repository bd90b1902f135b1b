//! Applies faults to node processes, and records those that had no effect.
//!
//! In this module, `index` is the index of an activation.

use std::time::Duration;

use swelkie_faults::{Action, ProcessFault, Termination};
use swelkie_protocol::Time;

use super::{FaultNote, NoEffectReason};
use crate::lifecycle::NodeStatus;
use crate::{Engine, Output};

impl Engine {
    pub(super) fn start_process_fault(
        &mut self,
        now: Time,
        index: usize,
        nodes: &[usize],
        fault: ProcessFault,
        forever: bool,
    ) {
        // An instantaneous fault never counts as active.
        self.update_fault_counts(now, nodes, i32::from(!fault.is_instantaneous()));
        for &node in nodes {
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
                    self.take_down(now, index, node, fault);
                }
                ProcessFault::Restart => {
                    self.note_no_effect(index, node, NoEffectReason::AlreadyDown)
                }
            }
        }
    }

    /// Undoes an activation, which must already be recorded as ended.
    pub(super) fn end_process_fault(
        &mut self,
        now: Time,
        index: usize,
        nodes: &[usize],
        fault: ProcessFault,
    ) {
        self.update_fault_counts(now, nodes, -1);
        for &node in nodes {
            match fault {
                ProcessFault::Kill | ProcessFault::Stop | ProcessFault::Power => {
                    self.fleet.node_mut(node).kills -= 1;
                    self.maybe_restart(node);
                }
                ProcessFault::Pause => {
                    self.end_pause(now, node);
                    self.note_never_paused(index, node);
                }
                ProcessFault::Clock { .. } => self.set_clock(node),
                ProcessFault::Restart => {}
            }
        }
    }

    /// Handles the final heal for nodes that were killed forever.
    pub(super) fn keep_down(&mut self, now: Time, nodes: &[usize]) {
        self.update_fault_counts(now, nodes, -1);
        nodes.iter().for_each(|&node| self.force_kill(node));
    }

    /// Adds `change` to the number of active faults of each node.
    fn update_fault_counts(&mut self, now: Time, nodes: &[usize], change: i32) {
        for &node in nodes {
            let state = self.fleet.node_mut(node);
            state.faults = state.faults.saturating_add_signed(change);
            state.last_affected = Some(now);
        }
    }

    /// Adds a note if a pause never affected `node`. This is known only when the pause ends,
    /// because a node that is down at the start may restart during it.
    fn note_never_paused(&mut self, index: usize, node: usize) {
        let record = &self.nemesis.activations[index].record;
        let already_noted = record.spared(self.config.nodes[node].as_str());
        if !record.affected_nodes.contains(&node) && !already_noted {
            self.note_no_effect(index, node, NoEffectReason::DownThroughout);
        }
    }

    fn is_alive(&self, node: usize) -> bool {
        let status = self.fleet.node(node).status;
        matches!(
            status,
            NodeStatus::Spawning | NodeStatus::Init | NodeStatus::Topology | NodeStatus::Up
        )
    }

    fn note_no_effect(&mut self, index: usize, node: usize, reason: NoEffectReason) {
        let node = self.config.nodes[node].to_string();
        let note = FaultNote::NoEffect { node, reason };
        self.nemesis.activations[index].record.notes.push(note);
    }

    /// Adds the changes that a power failure has just undone on `node` to the record of that fault.
    pub(crate) fn note_undone(&mut self, node: usize, undone: &[String]) {
        const MAX_LISTED_CHANGES: usize = 4;

        let (index, activation) = self
            .nemesis
            .activations
            .iter_mut()
            .enumerate()
            .filter(|(_, activation)| cuts_power(&activation.action, node))
            .max_by_key(|(_, activation)| activation.record.start)
            .expect("the node has lost power");

        // The node may have been down already, but the fault has now had an effect on its disk.
        let name = self.config.nodes[node].as_str();
        let notes = &mut activation.record.notes;
        notes.retain(|note| !note.spares(name));

        for change in undone.iter().take(MAX_LISTED_CHANGES) {
            notes.push(FaultNote::Undone {
                node: name.to_owned(),
                change: change.clone(),
            });
        }
        if undone.len() > MAX_LISTED_CHANGES {
            notes.push(FaultNote::MoreUndone {
                node: name.to_owned(),
                count: (undone.len() - MAX_LISTED_CHANGES) as u64,
            });
        }
        self.nemesis.mark_affected(index, node);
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
            self.take_down(now, index, node, fault);
        } else if self.fleet.node(node).status == NodeStatus::Waiting {
            self.fleet.set_status(node, NodeStatus::Down);
            self.drop_queued(now, node);
            self.nemesis.mark_affected(index, node);
        } else if self.fleet.node(node).stopping
            && fault.termination() != Some(Termination::Graceful)
        {
            self.nemesis.mark_affected(index, node);
            self.force_kill(node);
        } else {
            let reason = if crashed {
                NoEffectReason::Crashed
            } else {
                NoEffectReason::AlreadyDown
            };
            self.note_no_effect(index, node, reason);
        }
        // An earlier incarnation may have left unsynced changes.
        if !alive && fault.termination() == Some(Termination::PowerLoss) {
            let power_loss = true;
            self.outputs.push_back(Output::Kill { node, power_loss });
        }
    }

    fn take_down(&mut self, now: Time, index: usize, node: usize, fault: ProcessFault) {
        self.nemesis.mark_affected(index, node);
        let terminate = fault.termination() == Some(Termination::Graceful);
        self.fleet.set_status(node, NodeStatus::Dying);
        self.fleet.node_mut(node).stopping = terminate;
        self.outputs.push_back(if terminate {
            Output::Terminate { node }
        } else {
            let power_loss = fault.termination() == Some(Termination::PowerLoss);
            Output::Kill { node, power_loss }
        });
        // A fault that reacts to a reply must not keep the client from receiving that reply.
        let awaits_replies = self.nemesis.activations[index].cause.is_some();
        self.abandon(now, node, awaits_replies);
        self.spawn_queued();
    }

    /// Restarts a node if no fault keeps it down any longer.
    pub(crate) fn maybe_restart(&mut self, node: usize) {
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
        let (mut offset_ns, mut drift) = (0, 0.0);
        for activation in &self.nemesis.activations {
            if let Action::Process {
                nodes,
                fault:
                    ProcessFault::Clock {
                        ahead,
                        behind,
                        drift: rate,
                    },
                ..
            } = &activation.action
                && activation.is_active()
                && nodes.contains(&node)
            {
                offset_ns += ahead.as_nanos().cast_signed() - behind.as_nanos().cast_signed();
                drift += rate;
            }
        }
        let step_ns = u64::try_from(i128::unsigned_abs(offset_ns)).unwrap_or(u64::MAX);
        let step = Duration::from_nanos(step_ns);
        self.nemesis.largest_clock_step = self.nemesis.largest_clock_step.max(step);
        self.outputs.push_back(Output::SetClock {
            node,
            offset_ns,
            drift,
        });
    }

    fn start_pause(&mut self, index: usize, node: usize) {
        self.fleet.node_mut(node).pauses += 1;
        if !self.is_alive(node) {
            // The node is paused on startup if it restarts before the pause ends.
        } else if self.fleet.node(node).paused {
            self.note_no_effect(index, node, NoEffectReason::AlreadyPaused);
        } else {
            self.nemesis.mark_affected(index, node);
            self.pause(node);
        }
    }

    /// Pauses a node's process. Messages to it are queued until it resumes.
    pub(crate) fn pause(&mut self, node: usize) {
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

/// Returns `true` if `action` is a power failure of `node`.
fn cuts_power(action: &Action, node: usize) -> bool {
    action.is_power_failure()
        && matches!(action, Action::Process { nodes, .. } if nodes.contains(&node))
}
