//! The way of a message: from the line a node wrote, through the network, to
//! whoever it is for.
//!
//! ```text
//!   line ─ parse ─► accept ─ known name? ─► send ─► network ─► arrive ─┬─► node: hand over, or wait
//!            │                    │                   │                ├─► service: answers at once
//!            └ offence            └ dropped           └ lost, cut      └─► client: completes an operation
//! ```
//!
//! A node that is starting hears only `init` and services; what else is due waits,
//! as it does for a paused node.

use bytes::Bytes;
use swelkie_network::{Arrival, Endpoint, Packet, Role, Sent};
use swelkie_protocol::text::excerpt;
use swelkie_protocol::{Body, NodeId, Time};

use super::wire;
use crate::lifecycle::NodeStatus;
use crate::{DropReason, Ended, Engine, Offence, Output, Payload, PeerMonitor};

impl Engine {
    /// A node wrote a line.
    pub(crate) fn read_line(&mut self, now: Time, node: usize, line: &Bytes) {
        let state = self.fleet.node_mut(node);
        state.unfinished = None;
        if let Some(spoke) = &mut state.spoke_at_end {
            *spoke = true;
            return;
        }
        match wire::parse(line) {
            Ok(parsed) => {
                let forged = parsed.src != self.config.nodes[node].as_str();
                let claimed = forged.then(|| self.forged(now, node, &parsed.src));
                if let Some(kind) = parsed.odd {
                    let name = &self.config.nodes[node];
                    self.conduct
                        .charge(kind, node, now, || format!("{name} {}", wire::oddity(line)));
                }
                self.accept(now, node, claimed, &parsed.dest, parsed.body);
            }
            Err((kind, story)) => {
                let name = &self.config.nodes[node];
                self.conduct
                    .charge(kind, node, now, || format!("{name} {story}"));
            }
        }
    }

    fn forged(&mut self, now: Time, node: usize, src: &str) -> Box<NodeId> {
        let name = &self.config.nodes[node];
        let (kind, whose) = match self.directory.find(src) {
            Some(_) => (Offence::ForgedSource, ""),
            None => (Offence::UnknownSource, ", a name that nobody has"),
        };
        self.conduct.charge(kind, node, now, || {
            let src = excerpt(src.as_bytes(), 60);
            format!("{name} sent a message as `{src}`{whose}; expected its own name as src: it travels over {name}'s link all the same")
        });
        Box::new(NodeId::from(src))
    }

    /// A node sends a message.
    pub(crate) fn accept(
        &mut self,
        now: Time,
        node: usize,
        claimed: Option<Box<NodeId>>,
        dest: &str,
        body: Body,
    ) {
        let src = Endpoint(node as u32);
        if let Some(dest) = self.directory.find(dest) {
            self.send(now, src, dest, Payload { body, claimed });
            return;
        }
        let id = self.next_message;
        self.next_message += 1;
        let name = &self.config.nodes[node];
        self.traffic.sent_to_nobody(body.len());
        self.traffic.dropped(DropReason::UnknownDestination);
        self.journal
            .sent(now, id, (name, dest), claimed.as_deref(), &body);
        let why = DropReason::UnknownDestination.word();
        self.journal.dropped(now, id, why);
        self.conduct.charge(Offence::UnknownDestination, node, now, || {
            let dest = excerpt(dest.as_bytes(), 60);
            let body = excerpt(body.as_bytes(), 120);
            format!("{name} sent to `{dest}`, which does not exist: `{body}`; expected one of the names in init's node_ids, a client it heard from, or a service")
        });
    }

    /// Puts a message into the network.
    pub(crate) fn send(&mut self, now: Time, src: Endpoint, dest: Endpoint, letter: Payload) {
        let id = self.next_message;
        self.next_message += 1;
        let size = letter.body.len();
        self.traffic.sent(src, dest, size);
        if let Some(monitor) = self.monitor(src, dest) {
            monitor.on_send(now, dest.index(), &letter.body);
        }
        if let Some(watch) = &mut self.storm
            && self.directory.role(src) == Role::Node
        {
            match self.directory.role(dest) {
                Role::Node => watch.said(src),
                Role::Client => watch.answered(src, dest),
                Role::Service => {}
            }
        }
        let ends = (self.directory.name(src), self.directory.name(dest).as_str());
        self.journal
            .sent(now, id, ends, letter.claimed.as_deref(), &letter.body);
        let packet = Packet {
            id,
            src,
            dest,
            size: u32::try_from(size).unwrap_or(u32::MAX),
            payload: letter,
        };
        // What starts a node is not part of the experiment: no fault acts on it.
        if src == self.control.client || dest == self.control.client {
            let due = now;
            self.arrive(now, Arrival::Delivered { packet, due });
            return;
        }
        match self.network.send(now, packet) {
            Sent::Queued => {}
            Sent::Duplicated(fault) => {
                self.traffic.duplicates += 1;
                self.journal.duplicated(now, id, self.nemesis.name(fault));
            }
            Sent::Lost(fault) => {
                self.traffic.dropped(DropReason::Loss);
                self.lost_between(src, dest);
                let names = (self.directory.name(src), self.directory.name(dest));
                let (why, fault) = (DropReason::Loss.word(), self.nemesis.name(fault));
                self.journal.lost(now, id, names, why, fault);
            }
        }
        self.look_for_storm(now);
    }

    /// Returns the monitor of `node`, if it has one and `peer` is another node.
    fn monitor(&mut self, node: Endpoint, peer: Endpoint) -> Option<&mut PeerMonitor> {
        let monitor = self.monitors.get_mut(&node.index())?;
        (peer != node && self.directory.role(peer) == Role::Node).then_some(monitor)
    }

    /// Looks at what is on its way to nodes, each time there is twice as much.
    fn look_for_storm(&mut self, now: Time) {
        let messages = self.network.in_flight().messages + self.outputs.len() as u64;
        if self
            .storm
            .as_ref()
            .is_some_and(|one| one.wants_to_see(messages))
        {
            self.show_to_watch(now, messages);
        }
    }

    #[cold]
    fn show_to_watch(&mut self, now: Time, messages: u64) {
        let Some(watch) = &mut self.storm else { return };
        let network = self.network.underway();
        let network = network.map(|packet| (packet.src, packet.dest, &packet.payload.body));
        // Without latency all of it waits for the driver.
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
        let is_node = |end| self.directory.role(end) == Role::Node;
        let between = network.chain(outputs);
        let between = between.filter(|&(src, dest, _)| is_node(src) && is_node(dest));
        if let Some(sighting) = watch.see(now, messages, between) {
            self.finish(now, Ended::Storm(sighting));
        }
    }

    /// The network lost a message: if it was a request or an answer, a client waits in vain.
    fn lost_between(&mut self, src: Endpoint, dest: Endpoint) {
        let client = src.max(dest);
        if self.directory.role(client) == Role::Client
            && let Some(slot) = self.clients.slot_of(self.directory.client_index(client))
            && let Some(flight) = self.clients.flight(slot)
        {
            flight.underway = true;
        }
    }

    /// A message reached the end of its way.
    pub(crate) fn arrive(&mut self, now: Time, arrival: Arrival<Payload>) {
        let (packet, due) = match arrival {
            Arrival::Delivered { packet, due } => (packet, due),
            Arrival::Cut { packet, fault } => {
                self.traffic.dropped(DropReason::Cut);
                let names = [packet.src, packet.dest].map(|end| self.directory.name(end));
                let (why, fault) = (DropReason::Cut.word(), self.nemesis.name(fault));
                self.journal.lost(now, packet.id, names.into(), why, fault);
                return;
            }
        };
        match self.directory.role(packet.dest) {
            Role::Node => self.arrive_at_node(now, packet, due),
            Role::Service => self.arrive_at_service(now, packet),
            Role::Client => self.arrive_at_client(now, &packet),
        }
    }

    fn arrive_at_service(&mut self, now: Time, packet: Packet<Payload>) {
        let body = &packet.payload.body;
        // To answer an answer would start a loop that never ends.
        let answer = body
            .header()
            .is_ok_and(|header| header.in_reply_to.is_some() || header.kind == "error");
        if answer {
            let why = DropReason::NotARequest;
            self.traffic.dropped(why);
            self.journal.dropped(now, packet.id, why.word());
            return;
        }
        self.record_arrival(now, &packet);
        self.traffic.delivered(packet.src, packet.dest, 0);
        let index = packet.dest.index() - self.config.nodes.len();
        let service = &mut self.config.services[index];
        let body = service.handle(packet.src, body, &mut self.services_rng);
        let claimed = None;
        self.send(now, packet.dest, packet.src, Payload { body, claimed });
    }

    fn arrive_at_node(&mut self, now: Time, packet: Packet<Payload>, due: Time) {
        let node = packet.dest.index();
        let gone = matches!(
            self.fleet.node(node).life,
            NodeStatus::Dying | NodeStatus::Down | NodeStatus::Crashed
        );
        if gone {
            let why = DropReason::NodeDown;
            self.traffic.dropped(why);
            self.journal.dropped(now, packet.id, why.word());
        } else if self.hears(node, packet.src) {
            self.hand_over(now, packet, due);
        } else {
            self.fleet.wait(node, packet);
        }
    }

    /// Whether a node is to be given now what this sender sent it.
    fn hears(&self, node: usize, src: Endpoint) -> bool {
        let state = self.fleet.node(node);
        match state.life {
            NodeStatus::Up | NodeStatus::Topology => !state.paused,
            // Services answer during init; everybody else waits for init_ok.
            NodeStatus::Init => {
                let early = src == self.control.client || self.directory.role(src) == Role::Service;
                early && !state.paused
            }
            NodeStatus::Waiting
            | NodeStatus::Spawning
            | NodeStatus::Dying
            | NodeStatus::Down
            | NodeStatus::Crashed => false,
        }
    }

    /// Gives a message to the driver.
    fn hand_over(&mut self, now: Time, packet: Packet<Payload>, due: Time) {
        self.record_arrival(now, &packet);
        self.traffic
            .delivered(packet.src, packet.dest, now.nanos() - due.nanos());
        let ends = (packet.src, packet.dest);
        let letter = packet.payload;
        if let Some(monitor) = self.monitor(packet.dest, packet.src) {
            monitor.on_receive(now, packet.src.index(), &letter.body);
        }
        let sighting = match (&mut self.storm, self.directory.role(packet.src)) {
            (Some(watch), Role::Node) => watch.heard(now, ends, &letter.body),
            (Some(watch), Role::Client) => {
                watch.asked(now, packet.dest, packet.src);
                None
            }
            _ => None,
        };
        let src = match letter.claimed {
            Some(claimed) => *claimed,
            None => self.directory.name(packet.src).clone(),
        };
        self.outputs.push_back(Output::Deliver {
            node: packet.dest.index(),
            id: packet.id,
            src,
            body: letter.body,
        });
        if let Some(sighting) = sighting {
            self.finish(now, Ended::Storm(sighting));
        }
    }

    fn record_arrival(&mut self, now: Time, packet: &Packet<Payload>) {
        // What starts a node brings nothing.
        if packet.src == self.control.client {
            return self.journal.delivered(now, packet.id);
        }
        let names = [packet.src, packet.dest].map(|end| self.directory.name(end));
        let (receiver, elements) = (packet.dest.0, self.history.elements.len());
        let body = &packet.payload.body;
        self.journal
            .arrived(now, packet.id, names.into(), receiver, body, elements);
    }

    /// Gives a node what waited for it, as far as it is to hear that now.
    pub(crate) fn release_waiting(&mut self, now: Time, node: usize) {
        for packet in self.fleet.take_waiting(node) {
            if self.hears(node, packet.src) {
                // Waiting was not the harness being late.
                self.hand_over(now, packet, now);
            } else {
                self.fleet.wait(node, packet);
            }
        }
    }
}
