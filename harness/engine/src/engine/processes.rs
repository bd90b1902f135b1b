//! Passes each [`ProcessInput`] to the part of the engine that it concerns.

use swelkie_checkers::excuses::CircumstanceKind;
use swelkie_protocol::Time;

use super::Engine;
use crate::context::Context;
use crate::io::{ExitReport, ProcessInput};
use crate::journal::Activity;
use crate::lifecycle::Fleet;
use crate::nemesis::DiskPoint;
use crate::process::{IncarnationId, ProcessId};
use crate::stage::EndReason;
use crate::{circumstances, diagnostics};

impl Engine {
    #[expect(
        clippy::too_many_lines,
        reason = "one short arm for each kind of event"
    )]
    pub(super) fn on_process_input(&mut self, now: Time, id: IncarnationId, event: ProcessInput) {
        let process = id.process;
        match (event, self.cx.directory.kind(process).node()) {
            (ProcessInput::Line(line), _) => {
                if self.cluster.fleet.is_current(id) {
                    self.on_line(now, process, &line);
                }
            }
            (ProcessInput::Message { dest, body }, Some(node)) => {
                self.on_message(now, node, dest.as_str(), body);
            }
            (ProcessInput::Socket(command), _) => self.on_socket_command(now, id, command),

            // The life cycle of the process.
            (ProcessInput::Started, _) => {
                let origin = self.origin(now, id);
                diagnostics::log_start(&origin);
                self.cx.journal.record_activity(&origin, Activity::Start);
                self.tell_fleet(now, id, |fleet, cx| fleet.on_started(now, process, cx));
            }
            (ProcessInput::SpawnFailed(error), _) => {
                diagnostics::log_spawn_failure(&self.origin(now, id), &error);
                self.tell_fleet(now, id, |fleet, cx| {
                    fleet.on_spawn_failed(now, process, &error, cx);
                });
            }
            (ProcessInput::PartialLine { prefix, len }, _) => {
                self.tell_fleet(now, id, |fleet, _| {
                    fleet.on_partial_line(now, process, &prefix, len);
                });
            }
            (
                ProcessInput::DiscardedLine {
                    prefix,
                    len,
                    too_long,
                },
                _,
            ) => {
                self.tell_fleet(now, id, |fleet, cx| {
                    if too_long && let Some(node) = cx.directory.kind(process).speaks_for() {
                        circumstances::note_discarded_line(now, node, cx);
                    }
                    fleet.on_discarded_line(now, process, (&prefix, len), too_long, cx);
                });
            }
            (ProcessInput::StdoutClosed, _) => {
                self.tell_fleet(now, id, |fleet, cx| {
                    fleet.on_stdout_closed(now, process, cx);
                });
            }
            (ProcessInput::StdinClosed, _) => {
                self.tell_fleet(now, id, |fleet, cx| fleet.on_stdin_closed(now, process, cx));
            }
            (ProcessInput::Exited(report), _) => {
                self.on_exit(now, id, *report);
                self.settle(now);
            }

            // The node's disk.
            (ProcessInput::CrashPoint { point, phase, file }, Some(node)) => {
                let point = DiskPoint {
                    kind: point,
                    phase,
                    file: &file,
                };
                self.on_crash_point(now, node, point);
            }
            (ProcessInput::DiskCallFailed { fault, call }, Some(node)) => {
                self.cluster.fleet.note_disk_error(now, node, fault);
                self.cluster.nemesis.note_failed_call(fault, node, &call);

                // A node may retry in a tight loop, so these records count toward the size limit of
                // its log.
                let origin = self.origin(now, id);
                self.cx
                    .journal
                    .record_limited(process, &origin, || Activity::DiskError(call));
            }
            (ProcessInput::FailedWritesLost { fault, loss }, Some(node)) => {
                self.cluster.nemesis.note_lost_writes(fault, node, loss);
            }
            (ProcessInput::Corrupted { fault, result }, Some(node)) => {
                self.on_corrupted(now, (id, node), fault, result);
            }
            (ProcessInput::ChangesUndone(undone), Some(node)) => {
                self.cluster.nemesis.note_undone(node, &undone);
            }

            // The limits of a simulation.
            (ProcessInput::Runaway(behavior), Some(node)) => {
                let description = format!("{} {behavior}", self.cx.directory.node_name(node));
                self.finish(now, EndReason::Overload { description });
            }
            (ProcessInput::Runaway(behavior), None) => {
                self.tell_fleet(now, id, |fleet, cx| {
                    fleet.fail_client(now, process, &behavior, cx);
                });
            }
            (
                ProcessInput::SimulatorLimit {
                    reason,
                    stderr_tail,
                },
                Some(node),
            ) => {
                let reason = EndReason::SimulatorLimit {
                    node,
                    reason,
                    stderr_tail,
                };
                self.finish(now, reason);
            }
            (ProcessInput::SimulatorLimit { reason, .. }, None) => {
                let behavior = format!("cannot be simulated: {reason}");
                self.tell_fleet(now, id, |fleet, cx| {
                    fleet.fail_client(now, process, &behavior, cx);
                });
            }
            (ProcessInput::NeverIdle { is_throttled }, _) => {
                self.on_never_idle(now, process, is_throttled);
            }

            // These events mean nothing for an adapter or a client program.
            (
                ProcessInput::Message { .. }
                | ProcessInput::CrashPoint { .. }
                | ProcessInput::DiskCallFailed { .. }
                | ProcessInput::FailedWritesLost { .. }
                | ProcessInput::Corrupted { .. }
                | ProcessInput::ChangesUndone(_),
                None,
            ) => self.settle(now),
        }
    }

    /// Passes an event to the fleet by calling `tell`, unless its incarnation has been replaced.
    fn tell_fleet(
        &mut self,
        now: Time,
        id: IncarnationId,
        tell: impl FnOnce(&mut Fleet, &mut Context),
    ) {
        if self.cluster.fleet.is_current(id) {
            tell(&mut self.cluster.fleet, &mut self.cx);
        }
        self.settle(now);
    }

    fn on_exit(&mut self, now: Time, id: IncarnationId, report: ExitReport) {
        let origin = self.origin(now, id);
        diagnostics::log_exit(&origin, &report);
        let status = report.status;
        self.cx
            .journal
            .record_activity(&origin, Activity::Exit { status });

        // Use `is_latest` instead of `is_current`. An incarnation that has failed is no longer
        // current, but its exit must still be handled, because the report contains its stderr.
        let cluster = &mut self.cluster;
        if !cluster.fleet.is_latest(id) {
            return;
        }
        let last_fault = cluster.nemesis.last_active(now);
        cluster
            .fleet
            .on_exit(now, id.process, report, last_fault, &mut self.cx);

        if let Some(node) = self.cx.directory.kind(id.process).node() {
            cluster.transport.on_exit(now, node);
            self.drain_transport(now);
        }
    }

    fn on_never_idle(&mut self, now: Time, process: ProcessId, is_throttled: bool) {
        if is_throttled {
            if let Some(node) = self.cx.directory.kind(process).node()
                && !self.cx.circumstances.has(CircumstanceKind::Throttled, node)
            {
                let sampler = self.router.traffic_sampler_mut();
                sampler.on_throttled(now, &self.cx.directory);
            }
            circumstances::note_throttled(now, process, &mut self.cx);
        }

        // A process that is never idle may be healthy, so end the run only if there is also
        // a message storm.
        let detector = self.router.storm_detector();
        if let Some(storm) = detector.and_then(|detector| detector.storm_of_busy_node(now)) {
            self.finish(now, EndReason::Storm(storm.clone()));
        }
    }
}
