//! Writes messages to the stdin of the nodes. Until then, they wait in each node's *outbox*.
//!
//! If a node does not read its messages fast enough, the driver slows down the nodes that send to
//! it. It *throttles* such a sender by reading its stdout only once every 10 ms, instead of
//! whenever there is output. Reading never stops completely, because two nodes that are blocked on
//! full pipes would deadlock.

use std::io::ErrorKind;
use std::task::{Context, Poll};

use swelkie_engine::{Input, ProcessId, ProcessInput};
use swelkie_protocol::{Body, NodeId, Time};
use tracing::debug;

use super::Core;
use super::driver::Driver;
use super::pipes::{Event, Flow, GRACE_PERIOD, THROTTLE_INTERVAL};
use super::process::LiveNode;
use crate::programs::Error;

/// Returns `Ready` if the stdin of any of the `unflushed` nodes may be writable.
pub(super) fn poll_writable(
    nodes: &[LiveNode],
    unflushed: &[ProcessId],
    cx: &mut Context,
) -> Poll<()> {
    let mut stdins = unflushed
        .iter()
        .filter_map(|process_id| nodes[process_id.0].stdin());
    if stdins.any(|stdin| stdin.poll_write_ready(cx).is_ready()) {
        Poll::Ready(())
    } else {
        Poll::Pending
    }
}

impl<C: Core> Driver<'_, C> {
    /// Queues a message for a node. Drops the message if the node has exited or closed its stdin.
    pub(super) fn deliver(&mut self, process_id: ProcessId, id: u64, src: &NodeId, body: &Body) {
        let LiveNode { process, files, .. } = &mut self.nodes[process_id];
        let Some(process) = process.as_mut().filter(|process| process.stdin.is_some()) else {
            return;
        };
        if process.outbox.len() == 0 {
            self.unflushed.push(process_id);
        }
        let bytes = process.outbox.push(id, src, &files.name, body);
        self.backlog.add(process_id.0, src, bytes);
    }

    /// Writes each outbox until it is empty or the pipe is full. A pipe that is known to be full
    /// costs no system call.
    pub(super) fn flush(&mut self) {
        let mut unflushed = std::mem::take(&mut self.unflushed);
        unflushed.retain(|&process_id| self.flush_node(process_id));
        self.unflushed = unflushed;
    }

    /// Writes one node's outbox. Returns `true` if some of it is left for later.
    fn flush_node(&mut self, process_id: ProcessId) -> bool {
        let Some(process) = &mut self.nodes[process_id].process else {
            return false;
        };
        let Some(stdin) = &process.stdin else {
            return false;
        };

        let queued_bytes = process.outbox.len();
        let result = process.outbox.flush(|bytes| stdin.try_write(bytes));
        let written_bytes = queued_bytes - process.outbox.len();
        self.backlog.remove(process_id.0, written_bytes);

        match result {
            Ok(()) => false,
            Err(error) if error.kind() == ErrorKind::WouldBlock => true,
            Err(_broken_pipe) => {
                // An exit also closes stdin, so wait to see whether the process is still running
                // before reporting the closed pipe.
                let id = process.incarnation_id;
                let input = Input::Process(id, ProcessInput::StdinClosed);
                self.close_stdin(process_id);
                self.send_after(GRACE_PERIOD, Event::Closed(id, input));
                false
            }
        }
    }

    /// Closes a node's stdin and discards its outbox.
    pub(super) fn close_stdin(&mut self, process_id: ProcessId) {
        if let Some(process) = &mut self.nodes[process_id].process {
            process.stdin = None;
            let outbox = std::mem::take(&mut process.outbox);
            self.backlog.remove(process_id.0, outbox.len());
            self.unflushed.retain(|&other| other != process_id);
        }
    }

    /// Updates the set of throttled nodes, and ends the run if the queue limit is exceeded. Acts
    /// every 10 ms. It also acts as soon as the bytes in an outbox or in the network exceed the
    /// backlog limit, because a fast writer can produce more than 10 MiB in one interval.
    pub(super) fn apply_backpressure(&mut self, now: Time) -> Result<(), Error> {
        let in_flight = self.core.in_flight_bytes();
        let network_overflowed = !self.network_full && in_flight > self.settings.backlog_limit;
        let backlog_overflowed = self.backlog.take_overflow();
        let is_due = now >= self.next_throttle_update || backlog_overflowed || network_overflowed;
        if !is_due {
            return Ok(());
        }

        self.next_throttle_update = now + THROTTLE_INTERVAL;
        self.check_queue_limit(in_flight, now)?;

        // All nodes are throttled once the bytes in the network exceed the limit, and until they
        // have fallen to half of it.
        let threshold = if self.network_full {
            self.settings.backlog_limit / 2
        } else {
            self.settings.backlog_limit
        };
        self.network_full = in_flight > threshold;

        let senders = self.backlog.senders_to_throttle();
        for process_id in ProcessId::all(self.nodes.len()) {
            self.set_throttled(
                process_id,
                self.network_full || senders.contains(&process_id.0),
            );
        }
        Ok(())
    }

    fn check_queue_limit(&mut self, in_flight: u64, now: Time) -> Result<(), Error> {
        let limit = self.settings.queue_limit;
        if self.overloaded || self.backlog.total() + in_flight <= limit {
            return Ok(());
        }
        self.overloaded = true;
        let description = self.backlog.describe_overload(in_flight, limit);
        self.input(now, Input::Overload { description })
    }

    pub(super) fn set_throttled(&self, process_id: ProcessId, throttled: bool) {
        let LiveNode { process, files, .. } = &self.nodes[process_id];
        let Some(process) = process else {
            return;
        };

        let wanted = if throttled {
            Flow::Throttled
        } else {
            Flow::Normal
        };
        let current = *process.flow.borrow();
        if current != wanted && current != Flow::Exited {
            debug!(node = files.name.as_str(), throttled, "backpressure");
            process.flow.send_replace(wanted);
        }
    }
}
