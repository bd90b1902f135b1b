//! Writes messages to nodes, and applies backpressure if they do not read them.
//!
//! A throttled node's stdout is read once every 10 ms instead of whenever it is readable. Reading
//! never stops completely, because two nodes that are blocked on full pipes would deadlock.

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use swelkie_engine::Input;
use swelkie_protocol::{Body, NodeId, Time};

use super::Core;
use super::driver::{Driver, EventSource, poll_error};
use super::outbox::Outbox;
use super::process::LiveNode;
use crate::programs::Error;

/// The interval at which throttled nodes are read and the set of throttled nodes is updated.
const THROTTLE_INTERVAL: Duration = Duration::from_millis(10);
/// The time to wait for a process to exit after `EPIPE` on its stdin.
const GRACE_PERIOD: Duration = Duration::from_millis(100);

impl<C: Core> Driver<'_, C> {
    /// Queues a message for a node. Drops the message if the node has exited or closed its stdin.
    pub(super) fn deliver(&mut self, node: usize, id: u64, src: &NodeId, body: &Body) {
        let LiveNode { process, files, .. } = &mut self.nodes[node];
        let Some(process) = process.as_mut().filter(|process| process.stdin.is_some()) else {
            return;
        };
        let bytes = process.outbox.push(id, src, &files.name, body);
        self.backlog.add(node, src, bytes);
        if !process.dirty && !process.blocked {
            process.dirty = true;
            self.dirty.push(node);
        }
    }

    /// Schedules a flush of a node's outbox, after its stdin has become writable or was closed.
    pub(super) fn mark_dirty(&mut self, node: usize) {
        if let Some(process) = &mut self.nodes[node].process
            && !process.dirty
        {
            process.dirty = true;
            self.dirty.push(node);
        }
    }

    /// Flushes each dirty outbox once.
    pub(super) fn flush(&mut self) -> Result<(), Error> {
        let mut dirty = std::mem::take(&mut self.dirty);
        for &node in &dirty {
            self.write_stdin(node)?;
        }
        dirty.clear();
        self.dirty = dirty;
        Ok(())
    }

    fn write_stdin(&mut self, node: usize) -> Result<(), Error> {
        let Some(process) = &mut self.nodes[node].process else {
            return Ok(());
        };
        process.dirty = false;
        let Some(stdin) = &process.stdin else {
            return Ok(());
        };
        let before = process.outbox.len();
        match process.outbox.write_to(stdin) {
            Ok(written) => self.backlog.remove(node, written),
            Err(_broken_pipe) => {
                self.backlog.remove(node, before);
                process.outbox = Outbox::default();
                process.stdin = None;
                process.blocked = false;
                let deadline = self.clock.now() + GRACE_PERIOD;
                self.start_grace_period(node, deadline);
                return Ok(());
            }
        }
        let blocked = process.outbox.len() > 0;
        if blocked != process.blocked {
            process.blocked = blocked;
            let changed: io::Result<()> = if blocked {
                self.poller
                    .add_writer(stdin, EventSource::Stdin(node).token())
            } else {
                self.poller.remove(stdin)
            };
            changed.map_err(poll_error)?;
        }
        Ok(())
    }

    /// Updates the set of throttled nodes, reads from them, and ends the run if the queue limit is
    /// exceeded. Acts every 10 ms, and as soon as a backlog crosses its limit, because a fast
    /// writer can produce more than 10 MiB in one interval.
    pub(super) fn apply_backpressure(&mut self, now: Time) -> Result<(), Error> {
        let in_flight = self.core.in_flight_bytes();
        let network_overflowed = !self.network_full && in_flight > self.settings.backlog_limit;
        if !self.backlog.take_overflow() && !network_overflowed && now < self.next_throttle_update {
            return Ok(());
        }
        self.next_throttle_update = now + THROTTLE_INTERVAL;
        self.check_queue_limit(in_flight, now)?;
        let threshold = if self.network_full {
            self.settings.backlog_limit / 2
        } else {
            self.settings.backlog_limit
        };
        self.network_full = in_flight > threshold;
        self.update_throttled()?;
        for node in self.throttled.clone() {
            self.read_stdout(node, now)?;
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

    fn update_throttled(&mut self) -> Result<(), Error> {
        let to_throttle: BTreeSet<usize> = if self.network_full {
            (0..self.nodes.len()).collect()
        } else {
            self.backlog.senders_to_throttle()
        };
        if to_throttle == self.throttled {
            return Ok(());
        }
        let was_throttled = std::mem::take(&mut self.throttled);
        for (node, LiveNode { process, .. }) in self.nodes.iter().enumerate() {
            let running = process.as_ref().filter(|process| process.pid.is_some());
            let Some(stdout) = running.and_then(|process| process.stdout.as_ref()) else {
                continue;
            };
            let changed = match (was_throttled.contains(&node), to_throttle.contains(&node)) {
                (false, true) => self.poller.remove(stdout),
                (true, false) => self
                    .poller
                    .add_reader(stdout, EventSource::Stdout(node).token()),
                _ => Ok(()),
            };
            changed.map_err(poll_error)?;
            if to_throttle.contains(&node) {
                self.throttled.insert(node);
            }
        }
        Ok(())
    }
}
