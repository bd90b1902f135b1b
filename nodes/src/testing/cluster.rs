//! An in-process cluster in virtual time, deterministic for a seed.
//!
//! The cluster owns the clock, the timers and the network. It runs either protocol nodes that
//! exchange JSON ([`ProtocolNodes`]) or one strategy with typed messages
//! ([`StrategyCluster`](super::StrategyCluster)), which is fast enough for thousands of trials.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use rand::RngExt as _;
use swelkie_protocol::{Peer, Rng, Time};

use super::protocol_nodes::ProtocolNodes;

/// The latency of every message between nodes.
pub(crate) const LATENCY: Duration = Duration::from_millis(1);

/// The nodes of a cluster. Handlers queue their messages and timers in the [`Network`].
pub(crate) trait Nodes: Sized {
    type Message;
    type Timer;

    fn receive(&mut self, packet: Packet<Self::Message>, network: &mut Network<Self>);

    fn fire(&mut self, node: Peer, timer: Self::Timer, network: &mut Network<Self>);
}

/// A message in flight.
pub(crate) struct Packet<M> {
    pub from: Peer,
    pub to: Peer,
    pub message: M,
}

/// The clock, the pending timers and the messages in flight.
pub(crate) struct Network<N: Nodes> {
    pub now: Time,
    pub rng: Rng,
    loss: f64,
    partitioned: bool,
    sends: Vec<(Time, Peer, Peer)>,
    /// Ordered by arrival time, because the latency is constant.
    in_flight: VecDeque<(Time, Packet<N::Message>)>,
    timers: BTreeMap<Time, Vec<(Peer, N::Timer)>>,
}

impl<N: Nodes> Network<N> {
    pub(crate) fn new(rng: Rng) -> Self {
        Network {
            now: Time::ZERO,
            rng,
            loss: 0.0,
            partitioned: false,
            sends: Vec::new(),
            in_flight: VecDeque::new(),
            timers: BTreeMap::new(),
        }
    }

    pub(crate) fn send(&mut self, from: Peer, to: Peer, message: N::Message) {
        self.sends.push((self.now, from, to));
        if self.loss == 0.0 || !self.rng.random_bool(self.loss) {
            let packet = Packet { from, to, message };
            self.in_flight.push_back((self.now + LATENCY, packet));
        }
    }

    pub(crate) fn set_timer(&mut self, node: Peer, at: Time, timer: N::Timer) {
        self.timers.entry(at).or_default().push((node, timer));
    }

    /// Cancels the timers of a node that was killed.
    pub(crate) fn cancel_timers(&mut self, node: Peer) {
        self.timers.retain(|_, timers| {
            timers.retain(|(owner, _)| *owner != node);
            !timers.is_empty()
        });
    }
}

/// Nodes and the network between them. Messages arrive in order. A timer fires before a message
/// that arrives at the same time.
pub(crate) struct Cluster<N: Nodes = ProtocolNodes> {
    pub nodes: N,
    pub(super) network: Network<N>,
}

impl<N: Nodes> Cluster<N> {
    /// Sets the probability that a message between nodes is lost.
    pub(crate) fn set_loss(&mut self, probability: f64) {
        self.network.loss = probability;
    }

    /// Isolates every node, or heals the partition.
    pub(crate) fn set_partitioned(&mut self, partitioned: bool) {
        self.network.partitioned = partitioned;
    }

    /// Returns the number of messages sent between nodes, including lost messages.
    pub(crate) fn sent(&self) -> usize {
        self.network.sends.len()
    }

    /// Returns the time, sender and destination of each message between nodes, including lost
    /// messages.
    pub(crate) fn sends(&self) -> &[(Time, Peer, Peer)] {
        &self.network.sends
    }

    /// Returns `true` if no message is in flight and no timer is set.
    pub(crate) fn is_idle(&self) -> bool {
        self.network.in_flight.is_empty() && self.network.timers.is_empty()
    }

    /// Advances the clock by `duration`, and processes every event up to and including the end.
    pub(crate) fn run_for(&mut self, duration: Duration) {
        let end = self.network.now + duration;
        loop {
            let network = &mut self.network;
            let next_timer = network.timers.keys().next().copied().unwrap_or(Time::MAX);
            let next_arrival = network.in_flight.front().map_or(Time::MAX, |(at, _)| *at);
            let next = next_timer.min(next_arrival);
            if next > end {
                break;
            }
            network.now = next;
            if let Some(due) = network.timers.remove(&next) {
                for (node, timer) in due {
                    self.nodes.fire(node, timer, network);
                }
            } else if let Some((_, packet)) = network.in_flight.pop_front() {
                self.deliver(packet);
            }
        }
        self.network.now = end;
    }

    /// Delivers messages until none is in flight, without advancing the clock. Drops the messages
    /// for which `is_lost` returns `true`.
    pub(crate) fn deliver_all(&mut self, mut is_lost: impl FnMut(&N::Message) -> bool) {
        while let Some((_, packet)) = self.network.in_flight.pop_front() {
            if !is_lost(&packet.message) {
                self.deliver(packet);
            }
        }
    }

    fn deliver(&mut self, packet: Packet<N::Message>) {
        if !self.network.partitioned {
            self.nodes.receive(packet, &mut self.network);
        }
    }
}
