//! Records each [`Observation`], whichever incarnation or stage it is from.

use swelkie_checkers::node_assertions::{LineKind, Origin};
use swelkie_protocol::Time;

use super::{Engine, MAX_SHUTDOWN_LOG_LINES};
use crate::io::Observation;
use crate::journal::Activity;
use crate::process::{IncarnationId, ProcessId};

impl Engine {
    pub(super) fn record_observation(
        &mut self,
        now: Time,
        id: IncarnationId,
        observation: &Observation,
    ) {
        let process = id.process;
        let node = self.cx.directory.kind(process).node();
        let mut origin = self.origin(now, id);

        match (observation, node) {
            (
                Observation::Log {
                    line,
                    spans_shutdown,
                },
                _,
            ) => {
                let kind = self.record_assertions(&origin, node, line);

                // An assertion is final if it was completed after the test, but the journal labels
                // a line by its start. A line without a newline may have been written long before.
                origin.is_at_shutdown &= !spans_shutdown;
                if kind == LineKind::Log {
                    self.record_plain_log(process, &origin, line);
                } else {
                    self.cx.journal.record_log(process, &origin, line, kind);
                }
            }
            (Observation::AntithesisRecord(line), _) => {
                // Do not log an SDK's records unless they are assertions. The others are meant for
                // the Antithesis platform.
                let kind = self.record_assertions(&origin, node, line);
                if kind != LineKind::Log {
                    self.cx.journal.record_log(process, &origin, line, kind);
                }
            }
            (Observation::AssertionsLost(reason), _) => {
                self.assertions.record_loss(&origin, reason);
            }
            (Observation::DiskCall(call), _) => {
                let journal = &mut self.cx.journal;
                journal.record_limited(process, &origin, || Activity::Disk(call.clone()));
            }
            (Observation::BusyWaiting, _) => {
                self.busy_waiter.get_or_insert(origin.node);
            }
            (Observation::ThreadDied(report), Some(node)) if !self.is_finished() => {
                let fleet = &mut self.cluster.fleet;
                fleet.on_thread_death(now, node, id.incarnation, report);
            }
            (Observation::DataRace(race), Some(node)) => self.races.record(node, &origin, race),
            (Observation::DataStored, Some(node)) => self.cluster.fleet.note_stored_data(node),
            (
                Observation::ThreadDied(_) | Observation::DataRace(_) | Observation::DataStored,
                _,
            ) => {}
        }
    }

    /// Returns the node of `id`, if that is a current incarnation whose logs can trigger a fault.
    pub(super) fn node_with_log_triggers(&self, id: IncarnationId) -> Option<usize> {
        let node = self.cx.directory.kind(id.process).node()?;
        (self.cluster.fleet.is_current(id) && self.cluster.nemesis.interests().logs).then_some(node)
    }

    /// Records the assertions in `line`, and returns the kind of the line. Shows a line without any
    /// to the fleet, if it comes from a `node`.
    fn record_assertions(&mut self, origin: &Origin, node: Option<usize>, line: &[u8]) -> LineKind {
        let kind = self.assertions.record(origin, line);
        if kind != LineKind::Log {
            self.has_assertions_at_eof |= self.is_shutting_down;
        } else if let Some(node) = node {
            self.cluster.fleet.note_log(node, line);
        }
        kind
    }

    /// Records a log line that is not an assertion, unless it exceeds [`MAX_SHUTDOWN_LOG_LINES`].
    fn record_plain_log(&mut self, process: ProcessId, origin: &Origin, line: &[u8]) {
        if self.has_exceeded_shutdown_log_limit(process) {
            return;
        }

        let journal = &mut self.cx.journal;
        if origin.is_at_shutdown
            && let Some(counts) = &mut self.shutdown_log_lines
        {
            counts[process] += 1;
            if counts[process] > MAX_SHUTDOWN_LOG_LINES {
                journal.record_limited(process, origin, || Activity::LogsOmitted);
                return;
            }
        }
        journal.record_log(process, origin, line, LineKind::Log);
    }
}
