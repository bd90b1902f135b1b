//! Kills, pauses and restarts of nodes.
//!
//! Each fault undoes only its own effect, so every `hold_down` must be matched by one `release`, and
//! every `start_pause` by one `end_pause`.

use swelkie_faults::Termination;
use swelkie_protocol::Time;

use super::Fleet;
use super::state::Status;
use crate::context::{Context, Effect};
use crate::io::Output;
use crate::process::ProcessId;

/// The way in which a fault takes a node down.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Takedown {
    pub termination: Termination,
    /// `true` if replies that the node has already sent still complete their operations.
    pub awaits_replies: bool,
}

/// The effect of [`Fleet::hold_down`] on a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TakedownResult {
    Affected,
    AlreadyDown,
    Crashed,
}

impl Fleet {
    /// Returns `true` if the node has a process that is meant to keep running.
    pub(crate) fn is_alive(&self, node: usize) -> bool {
        self.process(node).status.is_alive()
    }

    pub(crate) fn is_paused(&self, node: usize) -> bool {
        self.process(node).is_paused
    }

    /// Records that a process fault or a change of membership has affected `nodes` at `now`.
    pub(crate) fn mark_disturbed(&mut self, now: Time, nodes: &[usize]) {
        for &node in nodes {
            self.nodes[node].last_affected = Some(now);
        }
    }

    /// Records that a process fault has become active on `nodes`.
    pub(crate) fn add_fault(&mut self, now: Time, nodes: &[usize]) {
        self.mark_disturbed(now, nodes);
        for &node in nodes {
            self.nodes[node].active_faults += 1;
        }
    }

    /// Records that a process fault is no longer active on `nodes`.
    pub(crate) fn remove_fault(&mut self, now: Time, nodes: &[usize]) {
        self.mark_disturbed(now, nodes);
        for &node in nodes {
            let state = &mut self.nodes[node];
            state.active_faults = state.active_faults.saturating_sub(1);
        }
    }

    /// Makes the node's next process start with an empty data directory.
    pub(crate) fn wipe_at_restart(&mut self, node: usize) {
        self.process_mut(node).needs_wipe = true;
    }

    /// Prevents any further restart of the node.
    pub(crate) fn keep_down(&mut self, node: usize, cx: &mut Context) {
        self.process_mut(node).stays_down = true;
        self.nodes[node].is_replaceable = false;
        cx.emit(Effect::NodeLost { node });
    }

    /// Takes a node down, whatever its status, until the matching call of [`Fleet::release`].
    pub(crate) fn hold_down(
        &mut self,
        node: usize,
        takedown: Takedown,
        cx: &mut Context,
    ) -> TakedownResult {
        self.process_mut(node).kills += 1;
        if self.is_alive(node) {
            self.take_down(node, takedown, cx);
            return TakedownResult::Affected;
        }

        // The node is not alive, but the fault can still cancel a queued start or cut a graceful
        // shutdown short.
        let process = ProcessId::of_node(node);
        let state = &self.processes[process];
        let result = if state.status == Status::Waiting {
            self.set_status(process, Status::Down);
            cx.emit(Effect::DropQueued { node });
            TakedownResult::Affected
        } else if state.is_stopping && takedown.termination != Termination::Graceful {
            self.kill_if_stopping(node, cx);
            TakedownResult::Affected
        } else if state.has_failed() {
            TakedownResult::Crashed
        } else {
            TakedownResult::AlreadyDown
        };

        // Pass on a power failure even though the node is down, because an earlier incarnation may
        // have left unsynced changes.
        let power_loss = takedown.termination.power_loss();
        if power_loss.is_some() && self.process(node).starts > 0 {
            cx.output(Output::Kill {
                process,
                power_loss,
            });
        }
        result
    }

    /// Terminates a node that is alive. It restarts after its exit, unless it is being held down.
    pub(crate) fn take_down(&mut self, node: usize, takedown: Takedown, cx: &mut Context) {
        let process = ProcessId::of_node(node);
        self.set_status(process, Status::Dying);

        let is_graceful = takedown.termination == Termination::Graceful;
        self.process_mut(node).is_stopping = is_graceful;
        self.nodes[node].was_killed |= !is_graceful;
        if is_graceful {
            cx.output(Output::Terminate { process });
        } else {
            cx.output(Output::Kill {
                process,
                power_loss: takedown.termination.power_loss(),
            });
        }

        cx.emit(Effect::DropQueued { node });
        cx.emit(Effect::AbandonOperations {
            node,
            awaits_replies: takedown.awaits_replies,
        });
        self.spawn_queued(cx);
    }

    /// Undoes one call of [`Fleet::hold_down`].
    pub(crate) fn release(&mut self, node: usize, cx: &mut Context) {
        self.process_mut(node).kills -= 1;
        self.restart_if_released(ProcessId::of_node(node), cx);
    }

    /// Returns `true` if something keeps `process` from starting.
    pub(super) fn is_held(&self, process: ProcessId) -> bool {
        let state = &self.processes[process];
        let node = state.kind.node();
        let is_suspended = node.is_some_and(|node| self.nodes[node].is_suspended);
        state.kills > 0 || state.stays_down || is_suspended || self.is_withheld(process)
    }

    /// Starts a process that is down, unless something holds it down.
    pub(super) fn restart_if_released(&mut self, process: ProcessId, cx: &mut Context) {
        if self.is_held(process) {
            return;
        }

        let state = &self.processes[process];
        if state.status == Status::Down && state.deadline.is_none() {
            self.set_status(process, Status::Waiting);
            self.spawn_queued(cx);
        } else if let Some(node) = state.kind.node() {
            // The node restarts when its exit is reported.
            self.kill_if_stopping(node, cx);
        }
    }

    /// Kills a node that was sent `SIGTERM` and has not exited yet.
    pub(crate) fn kill_if_stopping(&mut self, node: usize, cx: &mut Context) {
        if std::mem::take(&mut self.process_mut(node).is_stopping) {
            cx.output(Output::Kill {
                process: ProcessId::of_node(node),
                power_loss: None,
            });
        }
    }

    /// Pauses a node until the matching call of [`Fleet::end_pause`]. A node that is down is paused
    /// when it starts.
    pub(crate) fn start_pause(&mut self, now: Time, node: usize, cx: &mut Context) {
        let state = self.process_mut(node);
        if state.pauses == 0 {
            state.paused_since = now;
        }
        state.pauses += 1;

        if self.is_alive(node) && !self.is_paused(node) {
            self.pause(ProcessId::of_node(node), cx);
        }
    }

    /// Pauses a process. Messages to it are queued until it resumes.
    pub(super) fn pause(&mut self, process: ProcessId, cx: &mut Context) {
        self.processes[process].is_paused = true;
        cx.output(Output::Pause { process });
    }

    /// Undoes one call of [`Fleet::start_pause`].
    pub(crate) fn end_pause(&mut self, now: Time, node: usize, cx: &mut Context) {
        let process = ProcessId::of_node(node);
        let state = &mut self.processes[process];
        state.pauses -= 1;
        if state.pauses > 0 || !state.is_paused {
            return;
        }

        // A node that is starting gets its full timeout again.
        state.is_paused = false;
        state.waiting_since = now;
        let paused = state.paused_since;
        cx.output(Output::Resume { process });
        self.renew_hold(now, process);
        self.extend_shutdown_period(now, node, paused);
        cx.emit(Effect::DeliverQueued { node });
    }
}
