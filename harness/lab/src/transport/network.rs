//! The network of `swelkie test`, with all faults of a schedule.
//!
//! Faults begin and end at their times, before anything else that is due then, ends
//! first. A kill takes what the node remembers, its timers and what waits for it; what
//! it knows is kept only by a strategy that stores it. A paused node's messages, timers
//! and clients wait; when it resumes its overdue timers fire first.

use std::collections::VecDeque;

use swelkie_network::faults::{Action, FaultEdge, Plan, ProcessFault};
use swelkie_network::{
    Arrival, Endpoint, EndpointSet, FaultId, Latency, Layout, LinkFault, Links, Network,
    NetworkSettings, Packet, Sent,
};
use swelkie_nodes::strategy::{Rumor, Tag};
use swelkie_protocol::{Peer, Seed, Time};

use super::{ClientAccess, LOSS, Transport, Uplink};
use crate::conditions::Conditions;
use crate::members::{MemberTimer, Members};

/// A transport over the virtual network, with uplink limits and process faults.
#[derive(Debug)]
pub struct NetworkTransport {
    /// What is queued there leaves even if the node is killed, as from a real one.
    uplink: Uplink,
    plan: Plan,
    /// Begins and ends of faults, and how many of them happened.
    steps: Vec<(u64, FaultEdge, usize)>,
    next_step: usize,
    /// By fault: whether it stops nodes for good.
    for_good: Vec<bool>,
    /// What travels is a message's number.
    network: Network<u32>,
    states: Vec<NodeState>,
    /// Packets sent, for their numbers.
    packets: u64,
}

/// Who is up, down or paused, and what waits for whom.
#[derive(Clone, Debug, Default)]
pub struct NodeState {
    /// How many kills keep it down.
    pub kills: u32,
    /// How many pauses stop it.
    pub pauses: u32,
    /// Down for good.
    pub forever: bool,
    /// Counts up with every kill.
    pub incarnation: u32,
    /// Timers that fell due during a pause, in order.
    pub overdue: Vec<Tag>,
    /// What came during a pause, in order.
    pub waiting: VecDeque<Waiting>,
    /// Records it stored, as JSON, oldest first.
    pub store: Vec<String>,
}

/// What waits for a paused node.
#[derive(Clone, Copy, Debug)]
pub enum Waiting {
    /// A message.
    Message(u32),
    /// A rumor from a client.
    Broadcast(Rumor),
}

impl NodeState {
    /// Whether it is there at all.
    pub fn is_up(&self) -> bool {
        self.kills == 0 && !self.forever
    }
}

impl NetworkTransport {
    /// # Panics
    /// If the loss is not a probability.
    pub fn new(conditions: &Conditions) -> Self {
        let plan = conditions.faults.as_deref().cloned().unwrap_or_default();
        let layout = Layout {
            nodes: conditions.nodes,
            services: 0,
        };
        let settings = NetworkSettings {
            layout,
            latency: plan.network.latency.unwrap_or(conditions.latency),
            client_latency: Latency::ZERO,
        };
        let mut network = Network::new(settings, Seed(0));
        if conditions.loss > 0.0 {
            let (from, to) = (EndpointSet::nodes(layout), EndpointSet::nodes(layout));
            let loss = LinkFault::Loss(conditions.loss);
            network.begin(Time::ZERO, LOSS, Links::Between { from, to }, loss);
        }
        let first = plan.schedule.faults.len();
        for (index, standing) in plan.network.standing.iter().enumerate() {
            let id = FaultId((first + index) as u32);
            let (links, fault) = (standing.links.clone(), standing.fault.clone());
            network.begin(Time::ZERO, id, links, fault);
        }
        let faults = plan.schedule.faults.iter();
        let for_good = faults.map(|fault| conditions.stops_for_good(fault));
        NetworkTransport {
            network,
            uplink: Uplink::new(conditions),
            steps: plan.schedule.steps(),
            next_step: 0,
            for_good: for_good.collect(),
            plan,
            states: vec![NodeState::default(); conditions.nodes as usize],
            packets: 0,
        }
    }

    fn state(&mut self, node: Peer) -> &mut NodeState {
        &mut self.states[node.index()]
    }
}

/// A copy of a message comes to nothing.
fn drop_copy(members: &mut Members, message: u32) {
    members.counters.trial.traffic.dropped += 1;
    members.nodes.copies(message, -1);
}

impl Transport for NetworkTransport {
    fn reset(&mut self, seed: Seed) {
        // The previous trial may have ended during a scheduled fault. Permanent faults stay.
        for index in 0..self.plan.schedule.faults.len() {
            self.network.end(Time::ZERO, FaultId(index as u32));
        }
        self.network.reset(seed);
        self.uplink.reset();
        self.next_step = 0;
        self.packets = 0;
        self.states.fill_with(NodeState::default);
    }

    fn next_due(&self) -> Time {
        self.network.next_deadline().unwrap_or(Time::MAX)
    }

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
        let mut dests = shared.effects.dests.iter();
        for multicast in &shared.messages {
            counters.sent(now, multicast);
            for dest in dests.by_ref().take(multicast.count as usize) {
                let packet = Packet {
                    id: self.packets,
                    src: Endpoint(from.0),
                    dest: Endpoint(dest.0),
                    size: multicast.bytes,
                    payload: multicast.message,
                };
                self.packets += 1;
                let left = self.uplink.leaves(now, from, multicast.bytes);
                match self.network.send(left, packet) {
                    Sent::Queued => {}
                    Sent::Duplicated(_) => nodes.copies(multicast.message, 1),
                    Sent::Lost(_) => {
                        counters.trial.traffic.dropped += 1;
                        nodes.copies(multicast.message, -1);
                    }
                }
            }
        }
        members.finish(from, incarnation);
    }

    fn deliver(&mut self, members: &mut Members) {
        match self.network.poll(members.shared.now) {
            None => {}
            Some(Arrival::Cut { packet, .. }) => drop_copy(members, packet.payload),
            // Before the first fault every node is up. Not reading its state avoids a cache miss.
            Some(Arrival::Delivered { packet, .. }) if self.next_step == 0 => {
                self.hand_over(members, Peer(packet.dest.0), packet.payload);
            }
            Some(Arrival::Delivered { packet, .. }) => {
                let (node, message) = (Peer(packet.dest.0), packet.payload);
                let state = self.state(node);
                if !state.is_up() {
                    drop_copy(members, message);
                } else if state.pauses > 0 {
                    state.waiting.push_back(Waiting::Message(message));
                } else {
                    self.hand_over(members, node, message);
                }
            }
        }
    }

    fn next_change(&self) -> Time {
        self.steps
            .get(self.next_step)
            .map_or(Time::MAX, |step| Time(step.0))
    }

    fn change(&mut self, members: &mut Members) {
        while let Some(&(at, edge, index)) = self.steps.get(self.next_step)
            && at <= members.shared.now.0
        {
            self.next_step += 1;
            match edge {
                FaultEdge::Begin => self.begin(members, index),
                FaultEdge::End => self.end(members, index),
            }
        }
    }

    fn accept(&mut self, node: Peer, rumor: Rumor) -> ClientAccess {
        let state = self.state(node);
        if !state.is_up() {
            ClientAccess::Refused
        } else if state.pauses > 0 {
            state.waiting.push_back(Waiting::Broadcast(rumor));
            ClientAccess::Waits
        } else {
            ClientAccess::Open
        }
    }

    fn lets_fire(&mut self, timer: MemberTimer) -> bool {
        let state = self.state(timer.node);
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

/// What faults do to nodes.
impl NetworkTransport {
    fn hand_over(&mut self, members: &mut Members, node: Peer, message: u32) {
        let (acts, _) = members.receive(&[node], message);
        if acts.is_some() {
            self.send(members, node);
        }
    }

    fn begin(&mut self, members: &mut Members, index: usize) {
        let now = members.shared.now;
        match self.plan.schedule.faults[index].action.clone() {
            Action::Link { links, fault } => {
                self.network.begin(now, FaultId(index as u32), links, fault);
            }
            Action::Process {
                nodes,
                fault,
                forever,
            } => {
                self.leave(members, index, &nodes);
                for node in peers(nodes) {
                    match fault {
                        _ if fault.takes_down() => self.kill(members, node, forever),
                        ProcessFault::Pause => self.state(node).pauses += 1,
                        // What is down already stays down.
                        ProcessFault::Restart if self.state(node).is_up() => {
                            self.kill(members, node, false);
                            self.revive(members, node);
                        }
                        // What else there is, no strategy notices.
                        _ => {}
                    }
                }
            }
        }
    }

    /// Whom a fault stops for good is not among everybody any more.
    fn leave(&self, members: &mut Members, index: usize, nodes: &[usize]) {
        if self.for_good[index] {
            let Members {
                shared, counters, ..
            } = members;
            for node in peers(nodes.to_vec()) {
                counters.leave(node, shared.known.of(node));
            }
        }
    }

    fn end(&mut self, members: &mut Members, index: usize) {
        match self.plan.schedule.faults[index].action.clone() {
            Action::Link { .. } => {
                let now = members.shared.now;
                self.network.end(now, FaultId(index as u32));
            }
            Action::Process { forever: true, .. } => {}
            Action::Process { nodes, fault, .. } => {
                for node in peers(nodes) {
                    match fault {
                        _ if fault.takes_down() => self.revive(members, node),
                        ProcessFault::Pause => {
                            let state = self.state(node);
                            state.pauses -= 1;
                            if state.is_up() && state.pauses == 0 {
                                self.resume(members, node);
                            }
                        }
                        // What else there is, no strategy notices.
                        _ => {}
                    }
                }
            }
        }
    }

    /// A node is gone, with all it remembers and all that waits for it.
    fn kill(&mut self, members: &mut Members, node: Peer, forever: bool) {
        let state = self.state(node);
        let was_up = state.is_up();
        state.kills += 1;
        state.forever |= forever;
        if was_up {
            state.incarnation += 1;
            state.overdue.clear();
            for waiting in std::mem::take(&mut state.waiting) {
                match waiting {
                    Waiting::Message(message) => drop_copy(members, message),
                    Waiting::Broadcast(_) => members.counters.refuse(),
                }
            }
        }
        if forever || !members.nodes.stores() {
            let Members {
                shared, counters, ..
            } = members;
            let known = shared.known.of(node);
            known.for_each(|rumor| counters.forgot(node, rumor));
            shared.known.forget(node);
        }
    }

    /// One kill less keeps a node down; it starts again if that was the last.
    fn revive(&mut self, members: &mut Members, node: Peer) {
        let state = self.state(node);
        state.kills -= 1;
        if state.is_up() {
            members.restart(node, &state.store);
            self.send(members, node);
        }
    }

    /// A node acts again: first what it wanted to do, then what others wanted of it.
    fn resume(&mut self, members: &mut Members, node: Peer) {
        let state = self.state(node);
        let incarnation = state.incarnation;
        let overdue = std::mem::take(&mut state.overdue);
        let waiting = std::mem::take(&mut state.waiting);
        for tag in overdue {
            members.fire(MemberTimer {
                node,
                tag,
                incarnation,
            });
            self.send(members, node);
        }
        for waiting in waiting {
            match waiting {
                Waiting::Message(message) => self.hand_over(members, node, message),
                Waiting::Broadcast(rumor) => {
                    members.broadcast(node, rumor);
                    self.send(members, node);
                }
            }
        }
    }
}

fn peers(nodes: Vec<usize>) -> impl Iterator<Item = Peer> {
    nodes.into_iter().map(|node| Peer(node as u32))
}
