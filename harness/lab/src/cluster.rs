//! A simulated cluster that runs trials sequentially.
//!
//! [`Cluster::run`] is deterministic: the same seed gives the same trial. Memory is reused between
//! trials, so after the first few, a fault-free trial does not allocate.
//!
//! Simultaneous events run in this order: faults end and start, clients broadcast, messages arrive
//! in send order, and timers fire in the order they were set. A message with zero latency arrives
//! before the next timer fires. `swelkie test --sim` uses the same order.
//!
//! ```text
//!   start all ─► ┌─► faults? ─► broadcast? ─► messages? ─► timers? ─► handler ─┐
//!                └── now := next due time ◄─────── transport ◄──── effects ◄───┘
//! ```
//!
//! All nodes of a trial share one random stream, and draw from it in event order.

use rand::RngExt;
use swelkie_network::Sampler;
use swelkie_nodes::registry::SpecError;
use swelkie_protocol::{Peer, Rng, Seed, Time};

use super::conditions::{Broadcast, Conditions, Origin};
use super::members::{MemberInput, Members, Nodes};
use super::transport::{Admission, NetworkTransport, Rounds, Transport};
use super::trial::{EndReason, Trial};
use super::typed;

/// A cluster whose nodes all run the same strategy.
pub struct Cluster {
    simulation: Simulation,
    transport: AnyTransport,
}

/// The transport that a cluster uses.
pub(super) enum AnyTransport {
    /// The fast path for a constant latency without uplink limits or faults.
    Rounds(Box<Rounds>),
    /// The transport that simulates the full network model.
    Network(Box<NetworkTransport>),
}

impl AnyTransport {
    /// Creates the fastest transport that supports `conditions`.
    fn fastest(conditions: &Conditions) -> AnyTransport {
        let constant = matches!(conditions.latency.sampler(), Sampler::Constant(_));
        if constant && conditions.uplink.is_none() && conditions.faults.is_none() {
            AnyTransport::Rounds(Box::new(Rounds::new(conditions)))
        } else {
            AnyTransport::Network(Box::new(NetworkTransport::new(conditions)))
        }
    }
}

impl Cluster {
    /// Creates a cluster that runs `strategy`, such as `sample:fanout=7`.
    ///
    /// # Errors
    /// Returns an error if the strategy is unknown or has invalid parameters.
    ///
    /// # Panics
    /// Panics if there are no nodes, if the broadcasts are not sorted by time or start at a node
    /// that does not exist, if the graph has a different number of nodes, or if the loss is outside
    /// `0.0..=1.0`.
    pub fn new(strategy: &str, conditions: &Conditions) -> Result<Cluster, SpecError> {
        let nodes = typed::create_nodes(strategy, conditions)?;
        Ok(Cluster::from_parts(
            nodes,
            AnyTransport::fastest(conditions),
            conditions,
        ))
    }

    /// Creates a cluster from its nodes and transport.
    pub(super) fn from_parts(
        nodes: Box<dyn Nodes>,
        transport: AnyTransport,
        conditions: &Conditions,
    ) -> Cluster {
        let (count, broadcasts) = (conditions.nodes, &conditions.broadcasts);
        assert!(count > 0, "a cluster needs at least one node");
        assert!(
            broadcasts.is_sorted_by_key(|broadcast| broadcast.at),
            "broadcasts must be sorted by time"
        );
        let exists = |broadcast: &Broadcast| match broadcast.origin {
            Origin::Node(node) => node.0 < count,
            Origin::Random => true,
        };
        assert!(
            broadcasts.iter().all(exists),
            "the origin of a broadcast does not exist"
        );
        if let Some(neighbors) = &conditions.neighbors {
            assert_eq!(
                neighbors.nodes(),
                count,
                "the graph does not match the cluster size"
            );
        }
        let idle = conditions.idle;
        Cluster {
            simulation: Simulation {
                members: Members::new(nodes, conditions),
                broadcasts: broadcasts.clone(),
                next_broadcast: 0,
                origins: Seed(0).rng(),
                horizon: Time::ZERO + conditions.horizon,
                idle: idle.map_or(u64::MAX, |timeout| (Time::ZERO + timeout).0),
            },
            transport,
        }
    }

    /// Runs one trial.
    pub fn run(&mut self, seed: Seed) -> &Trial {
        match &mut self.transport {
            AnyTransport::Rounds(transport) => self.simulation.run(&mut **transport, seed),
            AnyTransport::Network(transport) => self.simulation.run(&mut **transport, seed),
        }
    }

    /// Returns the number of distinct messages that still have a copy in flight.
    #[cfg(test)]
    pub(super) fn in_flight(&self) -> usize {
        self.simulation.members.nodes.in_flight()
    }
}

/// The state of a cluster, apart from its transport.
struct Simulation {
    members: Members,
    broadcasts: Vec<Broadcast>,
    next_broadcast: usize,
    origins: Rng,
    horizon: Time,
    /// The time without rumor traffic after which a trial ends, in nanoseconds.
    idle: u64,
}

impl Simulation {
    fn run(&mut self, transport: &mut impl Transport, seed: Seed) -> &Trial {
        self.members.reset(seed, self.broadcasts.len());
        transport.reset(seed);
        self.next_broadcast = 0;
        let has_random_origin = |broadcast: &Broadcast| broadcast.origin == Origin::Random;
        if self.broadcasts.iter().any(has_random_origin) {
            self.origins = seed.fork("origins");
        }
        // Start all nodes before any of them learns its neighbors.
        for event in [MemberInput::Start, MemberInput::Neighbors] {
            let (mut next, size) = (0, self.members.shared.size);
            while let Some(node) = self.members.handle(next..size, event) {
                transport.send(&mut self.members, node);
                next = node.0 + 1;
            }
        }
        let end = self.run_to_end(transport);
        let Members {
            counters, shared, ..
        } = &mut self.members;
        counters.finish(shared.now, end);
        &counters.trial
    }

    fn send(&mut self, transport: &mut impl Transport, node: Peer) {
        if self.members.has_effects() {
            transport.send(&mut self.members, node);
        }
    }

    /// Processes events until the cluster is quiescent or a stop condition is met.
    fn run_to_end(&mut self, transport: &mut impl Transport) -> EndReason {
        loop {
            let members = &mut self.members;
            if members.counters.finished {
                return members.counters.end_reason();
            }
            let fault = transport.next_fault_time();
            let broadcast = self.broadcasts.get(self.next_broadcast);
            let broadcast = broadcast.map_or(Time::MAX, |broadcast| Time::ZERO + broadcast.at);
            let message = transport.next_due();
            let timer = members.timers.next_due().unwrap_or(Time::MAX);
            let next = fault.min(broadcast).min(message).min(timer);
            if next == Time::MAX {
                return EndReason::Quiescent;
            }
            if next > self.horizon {
                return EndReason::Horizon;
            }
            let is_idle = next.0 - members.counters.last_activity.0 > self.idle;
            if is_idle && self.next_broadcast == self.broadcasts.len() {
                return EndReason::Quiescent;
            }
            members.shared.now = next;
            if fault == next {
                transport.apply_faults(members);
            } else if broadcast == next {
                self.broadcast(transport);
            } else if message == next {
                transport.deliver(members);
            } else if let Some((_, timer)) = members.timers.pop(next)
                && transport.admit_timer(timer)
            {
                members.fire(timer);
                self.send(transport, timer.node);
            }
        }
    }

    fn broadcast(&mut self, transport: &mut impl Transport) {
        let members = &mut self.members;
        let origin = match self.broadcasts[self.next_broadcast].origin {
            Origin::Node(node) => node,
            Origin::Random => loop {
                let node = Peer(self.origins.random_range(0..members.shared.size));
                if members.counters.in_audience(node) {
                    break node;
                }
            },
        };
        self.next_broadcast += 1;
        let rumor = members.counters.record_broadcast(members.shared.now);
        match transport.offer_broadcast(origin, rumor) {
            Admission::Accepted => {
                members.broadcast(origin, rumor);
                self.send(transport, origin);
            }
            Admission::Deferred => {}
            Admission::Rejected => members.counters.record_rejected(),
        }
    }
}
