//! Passes the events of simulated disks to the nemesis, and to the fleet, which tracks the nodes'
//! processes. A *crash point* is a disk call, or a send with unsynced changes, at which a fault can
//! be triggered.

use swelkie_checkers::liveness;
use swelkie_protocol::{CallPhase, Damage, FallibleCall, Intact, Time};

use super::Engine;
use crate::cluster::Cluster;
use crate::context::Effect;
use crate::io::{Exit, Output};
use crate::journal::Activity;
use crate::nemesis::DiskPoint;
use crate::process::{IncarnationId, ProcessId};

impl Engine {
    /// Returns `true` if a simulation must currently report the crash points of `process`.
    #[must_use]
    pub fn watches_disk(&self, process: ProcessId) -> bool {
        let Cluster { nemesis, fleet, .. } = &self.cluster;
        let node = self.cx.directory.kind(process).node();
        node.is_some_and(|node| nemesis.watches_disk(node) || fleet.awaits_disk_recovery(node))
    }

    /// Returns `true` if the crash points to report currently include completed calls.
    #[must_use]
    pub fn watches_completed_calls(&self) -> bool {
        self.cluster.nemesis.watches_completed_calls()
    }

    /// Evaluates the triggers for a crash point. At the start of a write or a sync, also decides
    /// whether the call fails.
    pub(super) fn on_crash_point(&mut self, now: Time, node: usize, point: DiskPoint) {
        self.cluster.observe_crash_point(now, node, point, &self.cx);
        // Execute the triggered steps first, so that a fault that this call starts or ends already
        // applies to the call itself.
        self.advance(now);

        let (Some(call), CallPhase::Started) = (FallibleCall::at(point.kind), point.phase) else {
            return;
        };
        if self.is_finished() || !self.cluster.fleet.is_alive(node) {
            return;
        }
        match self.cluster.nemesis.draw_disk_error(node, call) {
            Some((fault, error)) => {
                let command = Output::FailDiskCall {
                    process: ProcessId::of_node(node),
                    fault,
                    error,
                };
                self.outputs.push_back(command);
            }
            None => self.cluster.fleet.note_disk_success(now, node),
        }
    }

    pub(super) fn on_corrupted(
        &mut self,
        now: Time,
        (id, node): (IncarnationId, usize),
        fault: usize,
        result: Result<Damage, Intact>,
    ) {
        if let Ok(damage) = &result {
            let origin = self.origin(now, id);
            let activity = Activity::Damage(damage.clone());
            self.cx.journal.record_activity(&origin, activity);
            self.cluster.fleet.note_damage(now, node);
        }
        self.cluster.nemesis.note_corruption(fault, node, result);
    }

    /// Writes off each node that has damaged files and has left its last request unanswered, so
    /// that it counts as down for good.
    pub(super) fn write_off_silent_nodes(&mut self, now: Time) {
        let fleet = &self.cluster.fleet;
        for node in fleet.up_nodes().filter(|&node| fleet.is_damaged(node)) {
            if liveness::suspects(self.operations.history())[node] {
                self.cx.emit(Effect::WriteOff { node });
            }
        }
        self.apply_effects(now);
    }

    pub(super) fn on_gave_up(&mut self, now: Time, node: usize, fault: usize, exit: Option<Exit>) {
        let cluster = &mut self.cluster;
        let is_held_down = cluster.nemesis.note_gave_up(now, fault, node, exit);
        if !is_held_down {
            cluster.fleet.release(node, &mut self.cx);
            self.apply_effects(now);
        }
    }
}
