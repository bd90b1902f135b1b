//! The nodes of a cluster and their shared state, without the transport.
//!
//! The lab is not generic over the strategy. It reaches the nodes through [`Nodes`], and refers to
//! a message by an integer handle.
//!
//! ```text
//!   transport ── message 7 to n3, n5 ──► Members ──► Nodes ──► handlers
//!      ▲                                                        │
//!      └───────────── effects: message 8 to n1, n2, n9 ◄────────┘
//! ```

use std::ops::Range;

use swelkie_network::Queue;
use swelkie_nodes::Clocks;
use swelkie_nodes::lab::{MemberInput, Nodes, NumberedNames, Shared};
use swelkie_nodes::strategy::{Effects, KnownRumors, Rumor, Scratch, Tag};
use swelkie_protocol::{Peer, Seed, Time};

use super::conditions::Conditions;
use super::counters::Counters;

/// A pending timer.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MemberTimer {
    pub node: Peer,
    pub tag: Tag,
    /// The incarnation of the node that set the timer. Each restart begins a new incarnation.
    pub incarnation: u32,
}

/// All nodes of a cluster.
pub(crate) struct Members {
    pub nodes: Box<dyn Nodes>,
    pub shared: Shared,
    pub counters: Counters,
    pub timers: Queue<MemberTimer>,
    synchronized: bool,
}

impl Members {
    /// Allocates the state of `nodes` for trials under `conditions`.
    ///
    /// The clocks and the random number generator are placeholders. They depend on the seed of a
    /// trial, so [`Members::reset`] sets them up.
    pub(crate) fn new(nodes: Box<dyn Nodes>, conditions: &Conditions) -> Members {
        let size = conditions.nodes;
        let rumors = conditions.broadcasts.len() as u32;

        Members {
            nodes,
            shared: Shared {
                now: Time::ZERO,
                size,
                known: KnownRumors::new(size, rumors),
                names: NumberedNames::new(size, rumors),
                clocks: Clocks::Synchronized,
                rng: Seed(0).rng(),
                scratch: Scratch::default(),
                effects: Effects::default(),
                messages: Vec::new(),
                records: Vec::new(),
                measure_sizes: conditions.needs_sizes(),
                payload: conditions.payload,
            },
            counters: Counters::new(conditions),
            timers: Queue::default(),
            synchronized: conditions.synchronized,
        }
    }

    /// Creates fresh nodes and resets the time to zero.
    pub(crate) fn reset(&mut self, seed: Seed, rumors: usize) {
        let Members { shared, nodes, .. } = self;
        shared.now = Time::ZERO;
        shared.known.clear();
        shared.clear_effects();
        shared.rng = seed.fork("nodes");
        if !self.synchronized {
            shared.clocks = Clocks::Skewed(seed);
        }

        nodes.reset(shared.size);
        self.counters.reset(seed, rumors);
        self.timers.clear();
    }

    /// Returns `true` if a handler produced effects that have not been applied yet.
    pub(crate) fn has_effects(&self) -> bool {
        !(self.shared.effects.is_empty() && self.shared.records.is_empty())
    }

    /// Passes `event` to `nodes` in order. Stops at the first node with effects and returns it.
    ///
    /// If the node learns a rumor while it handles `event`, there is no sender, so the node itself
    /// counts as the sender.
    pub(crate) fn handle(&mut self, nodes: Range<u32>, event: MemberInput) -> Option<Peer> {
        let active_node = self.nodes.handle(&mut self.shared, nodes, event)?;
        self.count_delivered(active_node, active_node);
        Some(active_node)
    }

    /// Starts a new incarnation of `node` with the records that earlier incarnations stored.
    pub(crate) fn restart(&mut self, node: Peer, records: &[String]) {
        self.nodes.restart(&mut self.shared, node, records);
        self.count_delivered(node, node);
    }

    /// Delivers a message to `dests` in order, stopping after the first node with effects. Returns
    /// that node and the remaining destinations.
    pub(crate) fn receive<'d>(
        &mut self,
        dests: &'d [Peer],
        message: u32,
    ) -> (Option<Peer>, &'d [Peer]) {
        let received = self.nodes.receive(&mut self.shared, dests, message);
        let (delivered_to, remaining) = dests.split_at(received.count);
        self.counters.record_received(self.shared.now, delivered_to);

        if received.has_effects
            && let Some(&node) = delivered_to.last()
        {
            self.count_delivered(node, received.from);
            return (Some(node), remaining);
        }
        (None, remaining)
    }

    /// Passes a client's broadcast to `node`.
    pub(crate) fn broadcast(&mut self, node: Peer, rumor: Rumor) {
        if self.shared.known.insert(node, rumor) {
            self.counters.record_accepted(self.shared.now, node, rumor);
            self.handle(node.0..node.0 + 1, MemberInput::Broadcast(rumor));
        }
    }

    /// Runs the handler of a timer.
    pub(crate) fn fire(&mut self, timer: MemberTimer) {
        self.counters.record_timer();
        self.handle(
            timer.node.0..timer.node.0 + 1,
            MemberInput::Timer(timer.tag),
        );
    }

    fn count_delivered(&mut self, node: Peer, from: Peer) {
        for &rumor in &self.shared.effects.delivered {
            self.counters
                .record_delivered(self.shared.now, node, from, rumor);
        }
    }

    /// Sets the timers that `node` requested and clears its effects. Call after sending its
    /// messages.
    pub(crate) fn finish_effects(&mut self, node: Peer, incarnation: u32) {
        let Members { shared, timers, .. } = self;
        for &(delay, tag) in &shared.effects.timers {
            let due = Time(shared.now.0.saturating_add(delay));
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
