//! The general transport: the network of `swelkie test`, with support for fault schedules.
//!
//! Faults start and end before any other event at the same time, and ends come before starts. A
//! kill discards a node's state, timers and pending inputs. Its rumors (the broadcast values that
//! it knows) survive only if the strategy is durable, which means that it stores them. A pause
//! defers a node's messages, timers and broadcasts. When the node resumes, its overdue timers fire
//! first.

use std::collections::VecDeque;

use swelkie_faults::{Action, FaultEdge, FaultStep, Plan, ProcessFault};
use swelkie_network::{
    Arrival, Endpoint, EndpointSet, FaultId, Latency, Layout, LinkFault, Links, Network,
    NetworkSettings, Packet, SendOutcome,
};
use swelkie_nodes::lab::Multicast;
use swelkie_nodes::strategy::{Rumor, Tag};
use swelkie_protocol::{Peer, Seed, Time};

use super::{Admission, LOSS, Transport, Uplink};
use crate::conditions::Conditions;
use crate::members::{MemberTimer, Members};

/// A transport over the simulated network, with uplink limits and process faults.
#[derive(Debug)]
pub(crate) struct NetworkTransport {
    /// The limit on outgoing bandwidth, if there is one. Messages that are queued on an uplink are
    /// sent even if the node is killed, as with a real socket.
    uplink: Option<Uplink>,
    plan: Plan,
    /// The starts and ends of all faults, in order.
    steps: Vec<FaultStep>,
    next_step: usize,
    /// For each fault, `true` if it stops nodes permanently.
    permanent: Vec<bool>,
    /// The network. Its payloads are message handles.
    network: Network<u32>,
    states: Vec<NodeState>,
    /// The number of packets sent, which is also the id of the next one.
    packets: u64,
}

/// The fault state of a node, and its deferred inputs.
#[derive(Clone, Debug, Default)]
pub(super) struct NodeState {
    /// The number of active faults that keep the node down.
    pub kills: u32,
    /// The number of active pauses.
    pub pauses: u32,
    /// `true` if the node never restarts.
    pub forever: bool,
    /// The number of times the node has been killed.
    pub incarnation: u32,
    /// The timers that became due during a pause, in order.
    pub overdue: Vec<Tag>,
    /// The inputs that arrived during a pause, in order.
    pub deferred: VecDeque<DeferredInput>,
    /// The records that the node stored, as JSON, oldest first.
    pub store: Vec<String>,
}

/// The consequences of a kill, apart from the loss of the node's volatile state.
#[derive(Clone, Copy, Debug)]
struct Kill {
    /// `true` if the node never restarts.
    forever: bool,
    /// `true` if the node's stored records are lost.
    wipe: bool,
}

/// An input for a paused node.
#[derive(Clone, Copy, Debug)]
pub(crate) enum DeferredInput {
    /// A message, by handle.
    Message(u32),
    /// A rumor from a client.
    Broadcast(Rumor),
}

impl NodeState {
    /// Returns `true` if the node is running or paused.
    pub(super) fn is_up(&self) -> bool {
        self.kills == 0 && !self.forever
    }
}

impl NetworkTransport {
    /// Creates a transport for `conditions`.
    ///
    /// # Panics
    /// Panics if the loss is not a probability.
    pub(crate) fn new(conditions: &Conditions) -> Self {
        let plan = conditions.faults.as_deref().cloned().unwrap_or_default();
        let permanent = plan
            .schedule
            .faults
            .iter()
            .map(|fault| conditions.stops_permanently(fault))
            .collect();

        NetworkTransport {
            network: build_network(conditions, &plan),
            uplink: conditions
                .uplink
                .map(|rate| Uplink::new(conditions.nodes, rate)),
            steps: plan.schedule.steps(),
            next_step: 0,
            permanent,
            plan,
            states: vec![NodeState::default(); conditions.nodes as usize],
            packets: 0,
        }
    }

    fn state(&mut self, node: Peer) -> &mut NodeState {
        &mut self.states[node.index()]
    }
}

/// Creates the network, with the link faults that last for a whole trial.
fn build_network(conditions: &Conditions, plan: &Plan) -> Network<u32> {
    let layout = Layout {
        nodes: conditions.nodes,
        services: 0,
    };
    let settings = NetworkSettings {
        layout,
        latency: plan.network.latency.unwrap_or(conditions.latency),
        client_latency: Latency::ZERO,
        fifo: plan.network.fifo.unwrap_or(false),
    };
    // The seed is a placeholder: `reset` reseeds the network before each trial.
    let mut network = Network::new(settings, Seed(0));

    if conditions.loss > 0.0 {
        let links = Links::Between {
            from: EndpointSet::nodes(layout),
            to: EndpointSet::nodes(layout),
        };
        network.start_fault(Time::ZERO, LOSS, links, LinkFault::Loss(conditions.loss));
    }

    // The id of a scheduled fault is its index. Permanent faults take the ids after those.
    let first_id = plan.schedule.faults.len();
    for (index, permanent) in plan.network.permanent.iter().enumerate() {
        let id = FaultId((first_id + index) as u32);
        network.start_fault(
            Time::ZERO,
            id,
            permanent.links.clone(),
            permanent.fault.clone(),
        );
    }
    network
}

/// Records that one copy of a message was dropped.
fn drop_copy(members: &mut Members, message: u32) {
    members.counters.trial.traffic.dropped += 1;
    members.nodes.adjust_copies(message, -1);
}

impl Transport for NetworkTransport {
    fn reset(&mut self, seed: Seed) {
        // The previous trial may have ended during a scheduled fault. Permanent faults stay.
        for index in 0..self.plan.schedule.faults.len() {
            self.network.end_fault(Time::ZERO, FaultId(index as u32));
        }
        self.network.reset(seed);

        if let Some(uplink) = &mut self.uplink {
            uplink.reset();
        }
        self.next_step = 0;
        self.packets = 0;
        self.states.fill_with(NodeState::default);
    }

    fn next_due(&self) -> Time {
        self.network.next_deadline().unwrap_or(Time::MAX)
    }

    /// Stores the records of `from`, and passes the messages that it has just sent to the network.
    fn send(&mut self, members: &mut Members, from: Peer) {
        let Members {
            nodes,
            shared,
            counters,
            ..
        } = members;
        let now = shared.now;
        let state = self.state(from);
        state.store.append(&mut shared.records);
        let incarnation = state.incarnation;

        // The destinations of all multicasts are stored consecutively.
        let mut dests = shared.effects.dests.iter();
        for multicast in &shared.messages {
            counters.record_sent(now, multicast);
            for dest in dests.by_ref().take(multicast.count as usize) {
                // The message is stored once, with a count of its copies that starts at the number
                // of destinations. A duplicate raises that count, and a loss lowers it.
                match self.send_packet(now, from, *dest, multicast) {
                    SendOutcome::Queued => {}
                    SendOutcome::Duplicated(_) => nodes.adjust_copies(multicast.message, 1),
                    SendOutcome::Lost(_) => {
                        counters.trial.traffic.dropped += 1;
                        nodes.adjust_copies(multicast.message, -1);
                    }
                }
            }
        }
        members.finish_effects(from, incarnation);
    }

    fn deliver(&mut self, members: &mut Members) {
        match self.network.poll(members.shared.now) {
            None => {}
            Some(Arrival::Dropped { packet, .. }) => drop_copy(members, packet.payload),
            // Before the first fault every node is up, so skip the check of the recipient's state,
            // which would cost a cache miss.
            Some(Arrival::Delivered { packet, .. }) if self.next_step == 0 => {
                self.deliver_to(members, Peer(packet.dest.0), packet.payload);
            }
            Some(Arrival::Delivered { packet, .. }) => {
                let node = Peer(packet.dest.0);
                let message = packet.payload;
                let state = self.state(node);
                if !state.is_up() {
                    drop_copy(members, message);
                } else if state.pauses > 0 {
                    state.deferred.push_back(DeferredInput::Message(message));
                } else {
                    self.deliver_to(members, node, message);
                }
            }
        }
    }

    fn next_fault_time(&self) -> Time {
        self.steps
            .get(self.next_step)
            .map_or(Time::MAX, |step| Time(step.at))
    }

    fn apply_faults(&mut self, members: &mut Members) {
        while let Some(&step) = self.steps.get(self.next_step)
            && step.at <= members.shared.now.0
        {
            self.next_step += 1;
            match step.edge {
                FaultEdge::Start => self.start_fault(members, step.fault),
                FaultEdge::End => self.end_fault(members, step.fault),
            }
        }
    }

    fn offer_broadcast(&mut self, node: Peer, rumor: Rumor) -> Admission {
        let state = self.state(node);
        if !state.is_up() {
            Admission::Rejected
        } else if state.pauses > 0 {
            state.deferred.push_back(DeferredInput::Broadcast(rumor));
            Admission::Deferred
        } else {
            Admission::Accepted
        }
    }

    fn admit_timer(&mut self, timer: MemberTimer) -> bool {
        let state = self.state(timer.node);
        // A kill leaves the timers of a node in the queue, so they are discarded here.
        if state.incarnation != timer.incarnation || !state.is_up() {
            return false;
        }
        if state.pauses > 0 {
            state.overdue.push(timer.tag);
            return false;
        }
        true
    }
}

impl NetworkTransport {
    /// Hands one copy of a message to the network, once it has left the sender's uplink.
    fn send_packet(
        &mut self,
        now: Time,
        from: Peer,
        dest: Peer,
        multicast: &Multicast,
    ) -> SendOutcome {
        let packet = Packet {
            id: self.packets,
            src: Endpoint(from.0),
            dest: Endpoint(dest.0),
            size: multicast.bytes,
            payload: multicast.message,
        };
        self.packets += 1;

        let departure = match &mut self.uplink {
            Some(uplink) => uplink.transmit(now, from, multicast.bytes),
            None => now,
        };
        self.network.send(departure, packet)
    }

    fn deliver_to(&mut self, members: &mut Members, node: Peer, message: u32) {
        let (active_node, _) = members.receive(&[node], message);
        if active_node.is_some() {
            self.send(members, node);
        }
    }

    /// Starts the fault at `index` in the schedule.
    fn start_fault(&mut self, members: &mut Members, index: usize) {
        let now = members.shared.now;
        match self.plan.schedule.faults[index].action.clone() {
            Action::Operator { .. } => unreachable!("a cell rejects operator faults"),
            Action::Link { links, fault } => {
                self.network
                    .start_fault(now, FaultId(index as u32), links, fault);
            }
            Action::Process {
                nodes,
                fault,
                forever,
                wipe,
            } => {
                self.update_audience(members, index, &nodes);
                let kill = Kill {
                    forever,
                    wipe: wipe == Some(true),
                };
                for node in peers(&nodes) {
                    self.start_process_fault(members, node, &fault, kill);
                }
            }
        }
    }

    /// Applies `fault` to one node. `kill` has the consequences of a fault that ends the process.
    fn start_process_fault(
        &mut self,
        members: &mut Members,
        node: Peer,
        fault: &ProcessFault,
        kill: Kill,
    ) {
        match fault {
            ProcessFault::Kill | ProcessFault::Stop => self.kill(members, node, kill),
            ProcessFault::Pause => self.state(node).pauses += 1,
            // A restart is a kill that ends immediately.
            ProcessFault::Restart if self.state(node).is_up() => {
                let temporary = Kill {
                    forever: false,
                    ..kill
                };
                self.kill(members, node, temporary);
                self.end_kill(members, node);
            }
            // A restart does not affect a node that is already down, and a cell rejects faults
            // of clocks and disks.
            _ => {}
        }
    }

    /// Removes `nodes` from the audience (the nodes that rumors must reach) if the fault at `index`
    /// stops them permanently.
    fn update_audience(&self, members: &mut Members, index: usize, nodes: &[usize]) {
        if self.permanent[index] {
            let Members {
                shared, counters, ..
            } = members;
            for node in peers(nodes) {
                counters.remove_from_audience(node, shared.known.rumors(node));
            }
        }
    }

    /// Ends the fault at `index` in the schedule. A process fault that lasts forever is not undone.
    fn end_fault(&mut self, members: &mut Members, index: usize) {
        match self.plan.schedule.faults[index].action.clone() {
            Action::Link { .. } => {
                let now = members.shared.now;
                self.network.end_fault(now, FaultId(index as u32));
            }
            Action::Process { forever: true, .. } | Action::Operator { .. } => {}
            Action::Process { nodes, fault, .. } => {
                for node in peers(&nodes) {
                    match fault {
                        ProcessFault::Kill | ProcessFault::Stop => self.end_kill(members, node),
                        ProcessFault::Pause => self.end_pause(members, node),
                        _ => {}
                    }
                }
            }
        }
    }

    /// Kills a node, discarding its volatile state and deferred inputs.
    fn kill(&mut self, members: &mut Members, node: Peer, Kill { forever, wipe }: Kill) {
        let state = self.state(node);
        let was_up = state.is_up();
        state.kills += 1;
        state.forever |= forever;
        if wipe {
            state.store.clear();
        }

        // Kills can overlap. Only the first one ends an incarnation.
        if was_up {
            state.incarnation += 1;
            state.overdue.clear();
            for deferred in std::mem::take(&mut state.deferred) {
                match deferred {
                    DeferredInput::Message(message) => drop_copy(members, message),
                    DeferredInput::Broadcast(_) => members.counters.record_rejected(),
                }
            }
        }

        // A durable strategy recovers its rumors from its records when it restarts.
        if forever || wipe || !members.nodes.is_durable() {
            let Members {
                shared, counters, ..
            } = members;
            for rumor in shared.known.rumors(node) {
                counters.record_forgotten(node, rumor);
            }
            shared.known.clear_node(node);
        }
    }

    /// Ends one of the faults that keep a node down, and restarts the node if it was the last.
    fn end_kill(&mut self, members: &mut Members, node: Peer) {
        let state = self.state(node);
        state.kills -= 1;
        if state.is_up() {
            members.restart(node, &state.store);
            self.send(members, node);
        }
    }

    /// Ends one of the pauses of a node, and resumes the node if it was the last.
    fn end_pause(&mut self, members: &mut Members, node: Peer) {
        let state = self.state(node);
        state.pauses -= 1;
        if state.is_up() && state.pauses == 0 {
            self.resume(members, node);
        }
    }

    /// Resumes a paused node: fires its overdue timers, then handles its deferred inputs.
    fn resume(&mut self, members: &mut Members, node: Peer) {
        let state = self.state(node);
        let incarnation = state.incarnation;
        let overdue = std::mem::take(&mut state.overdue);
        let deferred = std::mem::take(&mut state.deferred);

        for tag in overdue {
            members.fire(MemberTimer {
                node,
                tag,
                incarnation,
            });
            self.send(members, node);
        }

        for input in deferred {
            match input {
                DeferredInput::Message(message) => self.deliver_to(members, node, message),
                DeferredInput::Broadcast(rumor) => {
                    members.broadcast(node, rumor);
                    self.send(members, node);
                }
            }
        }
    }
}

fn peers(nodes: &[usize]) -> impl Iterator<Item = Peer> {
    nodes.iter().map(|&node| Peer(node as u32))
}
