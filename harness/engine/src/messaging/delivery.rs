//! Message routing, from a line that a node wrote to its recipient.
//!
//! ```text
//!   line ─ parse ─► accept ─ known dest? ─► send ─► network ─► arrive ─┬─► node: deliver, or queue
//!            │                    │                   │                ├─► service: reply
//!            └ violation          └ dropped           └ dropped        └─► client: complete
//! ```
//!
//! A node that is initializing receives only `init` and replies from services. Other messages are
//! queued, as they are for a paused node.

use bytes::Bytes;
use swelkie_network::{Arrival, Endpoint, Packet, Role, SendOutcome};
use swelkie_protocol::text::excerpt;
use swelkie_protocol::{Body, NodeId, Time};

use super::wire;
use crate::lifecycle::NodeStatus;
use crate::{DropReason, EndReason, Engine, Output, Payload, PeerMonitor, Stage, ViolationKind};

impl Engine {
    /// Parses and routes a line that a node wrote to stdout.
    pub(crate) fn handle_line(&mut self, now: Time, node: usize, line: &Bytes) {
        self.fleet.node_mut(node).partial_line = None;
        if self.skip_banner(node, line) {
            return;
        }
        if let Some(wrote) = &mut self.fleet.node_mut(node).wrote_after_eof {
            *wrote = true;
            return;
        }
        match wire::parse(line) {
            Ok(parsed) => {
                let is_forged = parsed.src != self.config.nodes[node].as_str();
                let claimed_src = is_forged.then(|| self.report_forged_src(now, node, &parsed.src));
                if let Some(kind) = parsed.violation {
                    let name = &self.config.nodes[node];
                    self.violations.record(kind, node, now, || {
                        format!("{name} {}", wire::describe_violation(line))
                    });
                }
                self.accept(now, node, claimed_src, &parsed.dest, parsed.body);
            }
            Err((kind, description)) => {
                let name = &self.config.nodes[node];
                self.violations
                    .record(kind, node, now, || format!("{name} {description}"));
            }
        }
    }

    fn report_forged_src(&mut self, now: Time, node: usize, src: &str) -> Box<NodeId> {
        let name = &self.config.nodes[node];
        let (kind, detail) = match self.directory.find(src) {
            Some(_) => (ViolationKind::ForgedSource, ""),
            None => (ViolationKind::UnknownSource, ", which does not exist"),
        };
        self.violations.record(kind, node, now, || {
            let src = excerpt(src.as_bytes(), 60);
            format!("{name} sent a message as `{src}`{detail}; expected its own id as `src` (the message still travels over {name}'s link)")
        });
        Box::new(NodeId::from(src))
    }

    /// Routes a message from a node, or drops it if `dest` does not exist.
    pub(crate) fn accept(
        &mut self,
        now: Time,
        node: usize,
        claimed_src: Option<Box<NodeId>>,
        dest: &str,
        body: Body,
    ) {
        let src = Endpoint(node as u32);
        if let Some(dest) = self.directory.find(dest) {
            self.send(now, src, dest, Payload { body, claimed_src });
            return;
        }
        let id = self.next_message_id;
        self.next_message_id += 1;
        let name = &self.config.nodes[node];
        self.traffic.record_unroutable(body.len());
        self.traffic.record_drop(DropReason::UnknownDestination);
        self.journal
            .record_send(now, id, (name, dest), claimed_src.as_deref(), &body);
        let reason = DropReason::UnknownDestination;
        self.journal.record_drop(now, id, reason);
        self.violations.record(ViolationKind::UnknownDestination, node, now, || {
            let dest = excerpt(dest.as_bytes(), 60);
            let body = excerpt(body.as_bytes(), 120);
            format!("{name} sent to `{dest}`, which does not exist: `{body}`; expected an id from `node_ids` in init, a client that sent it a request, or a service")
        });
    }

    /// Puts a message into the network.
    pub(crate) fn send(&mut self, now: Time, src: Endpoint, dest: Endpoint, payload: Payload) {
        let id = self.next_message_id;
        self.next_message_id += 1;
        let size = payload.body.len();
        self.traffic.record_send(src, dest, size);
        // Clients have the highest endpoints.
        if self.stage == Stage::Recovering && self.directory.role(src.max(dest)) != Role::Client {
            self.recovery.convergence.on_server_send(now);
        }
        if let Some(monitor) = self.monitor(src, dest) {
            monitor.on_send(now, dest.index(), &payload.body);
        }
        if let Some(detector) = &mut self.storm
            && self.directory.role(src) == Role::Node
        {
            match self.directory.role(dest) {
                Role::Node => detector.on_peer_send(src),
                Role::Client => detector.on_client_reply(src, dest),
                Role::Service => {}
            }
        }
        let endpoints = (self.directory.name(src), self.directory.name(dest).as_str());
        self.journal.record_send(
            now,
            id,
            endpoints,
            payload.claimed_src.as_deref(),
            &payload.body,
        );
        let packet = Packet {
            id,
            src,
            dest,
            size: u32::try_from(size).unwrap_or(u32::MAX),
            payload,
        };
        self.observe_send(now, &packet);
        // `init` and `topology` are not part of the test, so they bypass faults.
        if src == self.control.client || dest == self.control.client {
            let due = now;
            self.arrive(now, Arrival::Delivered { packet, due });
            return;
        }
        match self.network.send(now, packet) {
            SendOutcome::Queued => {}
            SendOutcome::Duplicated(fault) => {
                self.traffic.duplicates += 1;
                self.journal
                    .record_duplicate(now, id, self.nemesis.name(fault));
            }
            SendOutcome::Lost(fault) => {
                self.traffic.record_drop(DropReason::Loss);
                self.mark_undelivered(src, dest);
                let names = (self.directory.name(src), self.directory.name(dest));
                let (reason, fault) = (DropReason::Loss, self.nemesis.name(fault));
                self.journal
                    .record_fault_drop(now, id, names, reason, fault);
            }
        }
        self.maybe_scan_for_storm(now);
    }

    /// Returns the monitor of `node`, if it has one and `peer` is another node.
    fn monitor(&mut self, node: Endpoint, peer: Endpoint) -> Option<&mut PeerMonitor> {
        let monitor = self.monitors.get_mut(&node.index())?;
        (peer != node && self.directory.role(peer) == Role::Node).then_some(monitor)
    }

    /// Scans the messages in flight for a storm each time their number has doubled.
    fn maybe_scan_for_storm(&mut self, now: Time) {
        let messages = self.network.in_flight().messages + self.outputs.len() as u64;
        if self
            .storm
            .as_ref()
            .is_some_and(|detector| detector.should_scan(messages))
        {
            self.scan_for_storm(now, messages);
        }
    }

    #[cold]
    fn scan_for_storm(&mut self, now: Time, messages: u64) {
        let Some(detector) = &mut self.storm else {
            return;
        };
        let network = self.network.queued();
        let network = network.map(|packet| (packet.src, packet.dest, &packet.payload.body));
        // With zero latency, the messages are in the output queue instead of the network.
        let outputs = self.outputs.iter().filter_map(|output| match output {
            Output::Deliver {
                node, src, body, ..
            } => Some((
                self.directory.find(src.as_str())?,
                Endpoint(*node as u32),
                body,
            )),
            _ => None,
        });
        let is_node = |endpoint| self.directory.role(endpoint) == Role::Node;
        let between_nodes = network.chain(outputs);
        let between_nodes = between_nodes.filter(|&(src, dest, _)| is_node(src) && is_node(dest));
        if let Some(evidence) = detector.scan(now, messages, between_nodes) {
            self.finish(now, EndReason::Storm(evidence));
        }
    }

    /// If a lost message was a client's request or reply, marks that operation as undelivered.
    fn mark_undelivered(&mut self, src: Endpoint, dest: Endpoint) {
        let client = src.max(dest);
        if self.directory.role(client) == Role::Client
            && let Some(slot) = self.clients.slot_of(self.directory.client_index(client))
            && let Some(pending) = self.clients.pending_mut(slot)
        {
            pending.undelivered = true;
        }
    }

    /// Handles a message that the network delivered or dropped at a partition.
    pub(crate) fn arrive(&mut self, now: Time, arrival: Arrival<Payload>) {
        let (packet, due) = match arrival {
            Arrival::Delivered { packet, due } => (packet, due),
            Arrival::Dropped { packet, fault } => {
                self.traffic.record_drop(DropReason::Partition);
                let names = [packet.src, packet.dest].map(|endpoint| self.directory.name(endpoint));
                let (reason, fault) = (DropReason::Partition, self.nemesis.name(fault));
                self.journal
                    .record_fault_drop(now, packet.id, names.into(), reason, fault);
                return;
            }
        };
        match self.directory.role(packet.dest) {
            Role::Node => self.arrive_at_node(now, packet, due),
            Role::Service => self.arrive_at_service(now, packet),
            Role::Client => {
                self.observe_delivery(now, &packet);
                self.arrive_at_client(now, &packet);
            }
        }
    }

    fn arrive_at_service(&mut self, now: Time, packet: Packet<Payload>) {
        let body = &packet.payload.body;
        // Replying to a reply could start an endless loop.
        let is_reply = body
            .header()
            .is_ok_and(|header| header.in_reply_to.is_some() || header.kind == "error");
        if is_reply {
            let reason = DropReason::NotARequest;
            self.traffic.record_drop(reason);
            self.journal.record_drop(now, packet.id, reason);
            return;
        }
        self.record_arrival(now, &packet);
        self.traffic.record_delivery(packet.src, packet.dest, 0);
        let index = packet.dest.index() - self.config.nodes.len();
        let service = &mut self.config.services[index];
        let body = service.handle(packet.src, body, &mut self.services_rng);
        let claimed_src = None;
        self.send(now, packet.dest, packet.src, Payload { body, claimed_src });
    }

    fn arrive_at_node(&mut self, now: Time, packet: Packet<Payload>, due: Time) {
        let node = packet.dest.index();
        let is_down = matches!(
            self.fleet.node(node).status,
            NodeStatus::Dying | NodeStatus::Down | NodeStatus::Crashed
        );
        if is_down {
            let reason = DropReason::NodeDown;
            self.traffic.record_drop(reason);
            self.journal.record_drop(now, packet.id, reason);
        } else if self.can_receive(node, packet.src) {
            self.deliver(now, packet, due);
        } else {
            self.fleet.queue_message(node, packet);
        }
    }

    /// Returns `true` if `node` can currently receive a message from `src`.
    fn can_receive(&self, node: usize, src: Endpoint) -> bool {
        let state = self.fleet.node(node);
        match state.status {
            NodeStatus::Up | NodeStatus::Topology => !state.paused,
            // Services can reply during init. All other senders must wait for `init_ok`.
            NodeStatus::Init => {
                let allowed =
                    src == self.control.client || self.directory.role(src) == Role::Service;
                allowed && !state.paused
            }
            NodeStatus::Waiting
            | NodeStatus::Spawning
            | NodeStatus::Dying
            | NodeStatus::Down
            | NodeStatus::Crashed => false,
        }
    }

    /// Passes a message to the driver for delivery.
    fn deliver(&mut self, now: Time, packet: Packet<Payload>, due: Time) {
        self.record_arrival(now, &packet);
        self.traffic
            .record_delivery(packet.src, packet.dest, now.nanos() - due.nanos());
        let endpoints = (packet.src, packet.dest);
        let payload = packet.payload;
        if let Some(monitor) = self.monitor(packet.dest, packet.src) {
            monitor.on_receive(now, packet.src.index(), &payload.body);
        }
        let evidence = match (&mut self.storm, self.directory.role(packet.src)) {
            (Some(detector), Role::Node) => detector.on_peer_receive(now, endpoints, &payload.body),
            (Some(detector), Role::Client) => {
                detector.on_client_request(now, packet.dest, packet.src);
                None
            }
            _ => None,
        };
        let src = match payload.claimed_src {
            Some(claimed_src) => *claimed_src,
            None => self.directory.name(packet.src).clone(),
        };
        self.outputs.push_back(Output::Deliver {
            node: packet.dest.index(),
            id: packet.id,
            src,
            body: payload.body,
        });
        if let Some(evidence) = evidence {
            self.finish(now, EndReason::Storm(evidence));
        }
    }

    fn record_arrival(&mut self, now: Time, packet: &Packet<Payload>) {
        self.observe_delivery(now, packet);
        if self.stage == Stage::Recovering {
            self.recovery.convergence.on_delivery(now);
        }
        // `init` and `topology` carry no values.
        if packet.src == self.control.client {
            return self.journal.record_delivery(now, packet.id);
        }
        let names = [packet.src, packet.dest].map(|endpoint| self.directory.name(endpoint));
        let (receiver, value_count) = (packet.dest.0, self.history.values.len());
        let body = &packet.payload.body;
        self.journal
            .record_arrival(now, packet.id, names.into(), receiver, body, value_count);
    }

    /// Delivers the queued messages that a node can now receive.
    pub(crate) fn deliver_queued(&mut self, now: Time, node: usize) {
        for packet in self.fleet.take_queued(node) {
            if self.can_receive(node, packet.src) {
                // Time spent in the queue does not count as harness lateness.
                self.deliver(now, packet, now);
            } else {
                self.fleet.queue_message(node, packet);
            }
        }
    }
}
