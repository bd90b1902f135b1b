//! The nodes of a cluster and all they share, without the transport between them.
//!
//! No strategy is known here, nor anywhere else but in [`typed`](super::typed): nodes act
//! behind [`Nodes`], and a message is the number under which they keep it.
//!
//! ```text
//!   transport ── message 7 to n3, n5 ──► Members ──► Nodes ──► handlers
//!      ▲                                                        │
//!      └──────────── Requests: message 8 to n1, n2, n9 ◄────────┘
//! ```

use std::ops::Range;

use swelkie_network::Queue;
use swelkie_nodes::Clocks;
use swelkie_nodes::strategy::{Effects, Known, Rumor, Scratch, Tag};
use swelkie_protocol::{Peer, Rng, Seed, Time};

use super::conditions::Conditions;
use super::counters::{Counters, Multicast};
use super::names::Numbered;

/// What a node is told, apart from messages.
#[derive(Clone, Copy, Debug)]
pub enum MemberInput {
    /// The cluster is there.
    Start,
    /// Its neighbours are known.
    Neighbours,
    /// A client gives it a rumor that it did not know.
    Broadcast(Rumor),
    /// A timer is due.
    Timer(Tag),
}

/// Nodes that all run one strategy, and the messages between them.
///
/// Contract: what handlers ask for lies in [`Shared::effects`] after the call, and is taken
/// from there before the next one.
pub trait Nodes {
    /// Makes new nodes that know nothing; nothing is on its way.
    fn reset(&mut self, count: u32);

    /// Lets these nodes act, up to the first that asks for something: that one.
    fn handle(
        &mut self,
        shared: &mut Shared,
        nodes: Range<u32>,
        event: MemberInput,
    ) -> Option<Peer>;

    /// Another incarnation of a node starts, with what the one before stored.
    fn restart(&mut self, shared: &mut Shared, node: Peer, records: &[String]);

    /// Delivers a message to these nodes, up to the first that asks for something.
    fn receive(&mut self, shared: &mut Shared, dests: &[Peer], message: u32) -> Received;

    /// So many more copies of a message are on their way, or fewer. The last one takes it along.
    fn copies(&mut self, message: u32, change: i32);

    /// How many messages have a copy on its way.
    #[cfg(test)]
    fn underway(&self) -> usize;

    /// Whether what a node delivers survives its kill.
    fn stores(&self) -> bool;
}

/// What came of a delivery.
#[derive(Clone, Copy, Debug)]
pub struct Received {
    /// How many of the nodes heard the message.
    pub count: usize,
    /// Whether the last of them asked for something.
    pub acts: bool,
    /// Who sent it.
    pub from: Peer,
}

/// What handlers see and change beside their own node.
pub struct Shared {
    pub now: Time,
    pub size: u32,
    pub known: Known,
    pub names: Numbered,
    pub clocks: Clocks,
    pub rng: Rng,
    pub scratch: Scratch,
    /// What a handler asked for.
    pub effects: Effects,
    /// The messages that it sent.
    pub messages: Vec<Multicast>,
    /// What it stored.
    pub records: Vec<String>,
    /// Whether the sizes of messages are measured.
    pub sizes: bool,
    /// Bytes that each rumor adds to a message.
    pub payload: u32,
}

impl Shared {
    fn clear_effects(&mut self) {
        self.effects.clear();
        self.messages.clear();
        self.records.clear();
    }
}

/// A timer that was set.
#[derive(Clone, Copy, Debug)]
pub struct MemberTimer {
    pub node: Peer,
    pub tag: Tag,
    /// Which incarnation of the node set it.
    pub incarnation: u32,
}

/// All nodes of a cluster.
pub struct Members {
    pub nodes: Box<dyn Nodes>,
    pub shared: Shared,
    pub counters: Counters,
    pub timers: Queue<MemberTimer>,
    in_step: bool,
}

impl Members {
    pub fn new(nodes: Box<dyn Nodes>, conditions: &Conditions) -> Members {
        let (size, rumors) = (conditions.nodes, conditions.broadcasts.len() as u32);
        Members {
            nodes,
            shared: Shared {
                now: Time::ZERO,
                size,
                known: Known::new(size, rumors),
                names: Numbered::new(size, rumors),
                clocks: Clocks::InStep,
                rng: Seed(0).rng(),
                scratch: Scratch::default(),
                effects: Effects::default(),
                messages: Vec::new(),
                records: Vec::new(),
                sizes: conditions.sizes(),
                payload: conditions.payload,
            },
            counters: Counters::new(conditions),
            timers: Queue::default(),
            in_step: conditions.in_step,
        }
    }

    /// New nodes that know nothing, at time 0.
    pub fn reset(&mut self, seed: Seed, rumors: usize) {
        let Members { shared, nodes, .. } = self;
        shared.now = Time::ZERO;
        shared.known.clear();
        shared.clear_effects();
        shared.rng = seed.fork("nodes");
        if !self.in_step {
            shared.clocks = Clocks::Apart(seed);
        }
        nodes.reset(shared.size);
        self.counters.reset(seed, rumors);
        self.timers.clear();
    }

    /// Whether a handler asked for something that nobody carried out yet.
    pub fn asked(&self) -> bool {
        !(self.shared.effects.is_empty() && self.shared.records.is_empty())
    }

    /// Lets these nodes act, up to the first that asks for something: that one. What it
    /// delivers without being told just then it learned from itself.
    pub fn handle(&mut self, nodes: Range<u32>, event: MemberInput) -> Option<Peer> {
        let acts = self.nodes.handle(&mut self.shared, nodes, event)?;
        self.count_delivered(acts, acts);
        Some(acts)
    }

    /// Another incarnation of a node starts, with what the one before stored.
    pub fn restart(&mut self, node: Peer, records: &[String]) {
        self.nodes.restart(&mut self.shared, node, records);
        self.count_delivered(node, node);
    }

    /// These nodes receive a message, one after the other up to the first that asks for
    /// something: that one, and who is left.
    pub fn receive<'d>(&mut self, dests: &'d [Peer], message: u32) -> (Option<Peer>, &'d [Peer]) {
        let received = self.nodes.receive(&mut self.shared, dests, message);
        let (heard, left) = dests.split_at(received.count);
        self.counters.received(self.shared.now, heard);
        let acts = heard.last().copied().filter(|_| received.acts);
        if let Some(node) = acts {
            self.count_delivered(node, received.from);
        }
        (acts, left)
    }

    /// A client gives a node a rumor.
    pub fn broadcast(&mut self, node: Peer, rumor: Rumor) {
        if self.shared.known.insert(node, rumor) {
            self.counters.accepted(self.shared.now, node, rumor);
            self.handle(node.0..node.0 + 1, MemberInput::Broadcast(rumor));
        }
    }

    /// A timer fires.
    pub fn fire(&mut self, timer: MemberTimer) {
        self.counters.fired();
        self.handle(
            timer.node.0..timer.node.0 + 1,
            MemberInput::Timer(timer.tag),
        );
    }

    fn count_delivered(&mut self, node: Peer, from: Peer) {
        for &rumor in &self.shared.effects.delivered {
            self.counters.delivered(self.shared.now, node, from, rumor);
        }
    }

    /// The messages are on their way: sets the timers that the node asked for and forgets
    /// the rest.
    pub fn finish(&mut self, node: Peer, incarnation: u32) {
        let Members { shared, timers, .. } = self;
        for &(after, tag) in &shared.effects.timers {
            let due = Time(shared.now.0.saturating_add(after));
            let timer = MemberTimer {
                node,
                tag,
                incarnation,
            };
            timers.push(due, timer);
        }
        shared.clear_effects();
    }
}
