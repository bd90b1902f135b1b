//! Passes the events of simulated disks to the nemesis and the fleet.

use swelkie_protocol::{CallPhase, FailedCall, FallibleCall, Time};

use super::Engine;
use crate::io::{Exit, Output};
use crate::journal::Activity;
use crate::nemesis::DiskPoint;

impl Engine {
    /// Returns `true` if a simulation must currently report the crash points of `node`.
    #[must_use]
    pub fn watches_disk(&self, node: usize) -> bool {
        let cluster = &self.cluster;
        // Client programs follow the nodes, and have no crash points.
        node < cluster.fleet.len()
            && (cluster.nemesis.watches_disk(node) || cluster.fleet.awaits_disk_recovery(node))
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
        // The faults that this call starts or ends already count for the call itself.
        self.advance(now);

        let (Some(call), CallPhase::Started) = (FallibleCall::at(point.kind), point.phase) else {
            return;
        };
        if self.is_finished() || !self.cluster.fleet.is_alive(node) {
            return;
        }
        match self.cluster.nemesis.draw_disk_error(node, call) {
            Some((fault, error)) => {
                let command = Output::FailDiskCall { node, fault, error };
                self.outputs.push_back(command);
            }
            None => self.cluster.fleet.note_disk_success(now, node),
        }
    }

    pub(super) fn on_failed_disk_call(
        &mut self,
        now: Time,
        node: usize,
        fault: usize,
        call: FailedCall,
    ) {
        self.cluster.fleet.note_disk_error(now, node, fault);
        self.cluster.nemesis.note_failed_call(fault, node, &call);

        // A node may retry in a tight loop, so these records are limited like log lines.
        let origin = self.origin(now, node, self.cluster.fleet.incarnation(node));
        let activity = Activity::DiskError(call);
        self.cx.journal.record_limited(node, &origin, || activity);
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
