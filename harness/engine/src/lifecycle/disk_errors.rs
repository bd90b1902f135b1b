//! Decides whether a node that stops is reacting to a disk error, which is correct, or has crashed.
//!
//! ```text
//!   disk error ─────────► next successful write or sync ── 5 s ──►│
//!   │◄──────────────── an exit is caused by the error ───────────►│◄── an exit is a crash
//! ```
//!
//! A program may notice an error late, for example when a request needs the thread that got the
//! error. An exit is therefore attributed to the error until shortly after the next successful
//! write or sync. A process that keeps running beyond that has coped with the error. The error
//! never excuses the next incarnation, which must be able to read what its predecessor left.

use std::time::Duration;

use swelkie_faults::Termination;
use swelkie_protocol::Time;

use super::{Fleet, Takedown};
use crate::context::{Context, Effect};
use crate::io::Exit;

/// The time for an orderly shutdown, which may itself write to the disk.
const SHUTDOWN_PERIOD: Duration = Duration::from_secs(5);

/// The latest disk error of a node's current process.
#[derive(Clone, Copy)]
pub(super) struct LatestDiskError {
    /// The index of the *activation*, or start of a fault, that caused the error.
    fault: usize,
    time: Time,
    /// The start of the [`SHUTDOWN_PERIOD`], once the process has used its disk again.
    recovered: Option<Time>,
}

impl LatestDiskError {
    fn explains_stop_at(self, now: Time) -> bool {
        self.recovered
            .is_none_or(|recovered| now <= recovered + SHUTDOWN_PERIOD)
    }
}

impl Fleet {
    /// Records that the activation with the index `fault` has made a call of the node fail.
    pub(crate) fn note_disk_error(&mut self, now: Time, node: usize, fault: usize) {
        self.nodes[node].disk_error = Some(LatestDiskError {
            fault,
            time: now,
            recovered: None,
        });
    }

    /// Records that the node has started a write or a sync that no fault affects.
    pub(crate) fn note_disk_success(&mut self, now: Time, node: usize) {
        if let Some(error) = &mut self.nodes[node].disk_error {
            error.recovered.get_or_insert(now);
        }
    }

    /// Returns `true` if the node has not used its disk successfully since a disk error.
    pub(crate) fn awaits_disk_recovery(&self, node: usize) -> bool {
        let error = self.nodes[node].disk_error;
        error.is_some_and(|error| error.recovered.is_none())
    }

    /// Returns `true` if a disk error would explain that the node stops at `now`.
    pub(crate) fn may_give_up(&self, now: Time, node: usize) -> bool {
        let error = self.nodes[node].disk_error;
        error.is_some_and(|error| error.explains_stop_at(now))
    }

    /// Returns `true` if the node may still be waiting for its disk in order to initialize.
    pub(super) fn is_delayed_by_disk_error(&self, now: Time, node: usize) -> bool {
        let error = self.nodes[node].disk_error;
        error.is_some_and(|error| now < error.time + self.init_timeout)
    }

    /// Restarts the [`SHUTDOWN_PERIOD`] of a node that resumes at `now`, unless the period had
    /// already ended when the node was paused at `paused`.
    pub(super) fn extend_shutdown_period(&mut self, now: Time, node: usize, paused: Time) {
        if let Some(error) = &mut self.nodes[node].disk_error
            && error.recovered.is_some()
            && error.explains_stop_at(paused)
        {
            error.recovered = Some(now);
        }
    }

    /// Keeps a node down that has exited on a disk error, until the nemesis releases it.
    pub(super) fn on_exit_on_disk_error(&mut self, node: usize, exit: Exit, cx: &mut Context) {
        self.process_mut(node).kills += 1;
        self.mark_exited(node, cx);
        self.report_gave_up(node, Some(exit), cx);
    }

    /// Kills and holds down a node that has replied to `init` or `topology` with an error because of
    /// a disk error.
    pub(super) fn on_refusal_on_disk_error(&mut self, node: usize, cx: &mut Context) {
        let takedown = Takedown {
            termination: Termination::Forced,
            awaits_replies: true,
        };
        self.hold_down(node, takedown, cx);
        self.report_gave_up(node, None, cx);
    }

    fn report_gave_up(&self, node: usize, exit: Option<Exit>, cx: &mut Context) {
        let error = self.nodes[node].disk_error;
        let fault = error.expect("the node had a disk error").fault;
        cx.emit(Effect::GaveUp { node, fault, exit });
    }
}
