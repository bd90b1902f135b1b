//! Decides when a server is ready. A server is an unmodified program that does not speak Swelkie's
//! protocol, so it cannot answer `init`. An adapter translates the requests of clients for it:
//!
//! ```text
//!   client ─ request ─► adapter on its own host ─ sockets, over client links ─► server on n0
//! ```
//!
//! At its first start, a server is up once its adapter has answered `init`, or immediately if it
//! has no adapter. After a restart, the server is up once it has had as much time as the first
//! startup took, and listens again on a port that its adapter has used.

use std::collections::BTreeSet;

use swelkie_protocol::Time;

use super::Fleet;
use super::state::Status;
use crate::context::Context;
use crate::process::ProcessId;

/// The ports through which an adapter found its server to be ready.
#[derive(Default)]
pub(super) struct ClientPorts {
    /// The ports on which the server has listened before it was ready.
    opened: BTreeSet<u16>,
    /// The ports in `opened` that the adapter has contacted.
    pub used: BTreeSet<u16>,
    /// The time since which the current process has listened on one of `used`.
    pub open_since: Option<Time>,
    /// The latest time at which the adapter tried to reach any server.
    last_attempt: Option<Time>,
}

impl Fleet {
    /// Returns `true` if the node has an adapter that has not finished its initialization.
    pub(super) fn awaits_adapter(&self, node: usize) -> bool {
        let adapter = self.nodes[node].adapter;
        adapter.is_some_and(|adapter| self.processes[adapter].status != Status::Up)
    }

    /// Starts to wait for a server whose process has just started.
    pub(super) fn await_server(&mut self, now: Time, node: usize) {
        if self.awaits_adapter(node) {
            return;
        }
        let ports = &mut self.nodes[node].ports;
        if ports.used.is_empty() {
            ports.open_since = Some(now);
        }
        self.set_deadline(ProcessId::of_node(node), now + self.boot_time);
    }

    /// Marks a server as up because its adapter has just come up, unless the server is down.
    pub(super) fn on_adapter_up(&mut self, now: Time, node: usize, cx: &mut Context) {
        let server = ProcessId::of_node(node);
        if self.processes[server].status == Status::Init {
            self.nodes[node].ports.open_since = Some(now);
            self.mark_up(now, server, cx);
        }
    }

    /// Records that a node listens on a `port` that other hosts can reach.
    pub(crate) fn note_listener(&mut self, now: Time, node: usize, port: u16) {
        let awaits_adapter = self.awaits_adapter(node);
        let ports = &mut self.nodes[node].ports;
        if awaits_adapter {
            ports.opened.insert(port);
        } else if ports.used.contains(&port) && ports.open_since.is_none() {
            ports.open_since = Some(now);

            let server = self.process(node);
            if server.status == Status::Init {
                let booted = server.waiting_since + self.boot_time;
                self.set_deadline(ProcessId::of_node(node), booted.max(now));
            }
        }
    }

    /// Records that an adapter has contacted a `port` of its own server.
    pub(crate) fn note_adapter_contact(&mut self, node: usize, port: u16) {
        if self.awaits_adapter(node) && self.nodes[node].ports.opened.contains(&port) {
            self.nodes[node].ports.used.insert(port);
        }
    }

    /// Records that the adapter of `node` has tried to reach a server.
    pub(crate) fn note_adapter_attempt(&mut self, now: Time, node: usize) {
        self.nodes[node].ports.last_attempt = Some(now);
    }

    /// Returns the time since which a restarted server has been listening, if its adapter has not
    /// tried to connect since then. Returns `None` if the adapter has tried since, or has never
    /// tried at all.
    pub(crate) fn ignored_by_adapter_since(&self, node: usize) -> Option<Time> {
        let ports = &self.nodes[node].ports;
        let open_since = ports.open_since?;
        (ports.last_attempt? < open_since).then_some(open_since)
    }

    /// Returns `true` if the server has been listening for its adapter since `time`, without a
    /// restart.
    pub(crate) fn has_served_since(&self, node: usize, time: Time) -> bool {
        let open_since = self.nodes[node].ports.open_since;
        open_since.is_some_and(|since| since <= time)
    }
}
