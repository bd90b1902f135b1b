//! A cluster in virtual time: thousands of trials, one after the other.
//!
//! Contract: [`Cluster::run`] plays one trial from its seed; the same seed gives the
//! same trial. Memory is kept from trial to trial, so that after the first few a trial
//! without faults allocates nothing of its own.
//!
//! What is due at the same moment happens in this order: faults end and begin, clients
//! broadcast, messages arrive in the order they were sent, timers fire in the order they
//! were set; a message that takes no time arrives before the next timer fires. The
//! simulated runs of `swelkie test --sim` keep the same order.
//!
//! ```text
//!   start all ─► ┌─► faults? ─► broadcast? ─► messages? ─► timers? ─► handler ─┐
//!                └── now := what is due first ◄──── transport ◄──── requests ◄───┘
//! ```
//!
//! All nodes of a trial draw from one random stream, in the order of events.

use rand::RngExt;
use swelkie_network::Sampler;
use swelkie_nodes::registry::SpecError;
use swelkie_protocol::{Peer, Rng, Seed, Time};

use super::conditions::{Broadcast, Conditions, Origin};
use super::members::{MemberInput, Members, Nodes};
use super::transport::{ClientAccess, NetworkTransport, Rounds, Transport};
use super::trial::{End, Trial};
use super::typed;

/// A cluster whose nodes all run the same strategy.
pub struct Cluster {
    simulation: Simulation,
    transport: AnyTransport,
}

/// What carries messages between the nodes.
pub(super) enum AnyTransport {
    /// For a constant latency, no uplinks, no faults.
    Rounds(Box<Rounds>),
    /// For all other conditions.
    Network(Box<NetworkTransport>),
}

impl AnyTransport {
    /// The fastest that can do what the conditions ask.
    fn fastest(conditions: &Conditions) -> AnyTransport {
        let constant = matches!(conditions.latency.sampler(), Sampler::Constant(_));
        if constant
            && conditions.uplink.is_none()
            && conditions.faults.is_none()
            && std::env::var_os("ONE").is_none()
        {
            AnyTransport::Rounds(Box::new(Rounds::new(conditions)))
        } else {
            AnyTransport::Network(Box::new(NetworkTransport::new(conditions)))
        }
    }
}

impl Cluster {
    /// A cluster of nodes that run a strategy, `sample:fanout=7`, under these conditions.
    ///
    /// # Errors
    /// If there is no such strategy.
    ///
    /// # Panics
    /// If there are no nodes, the broadcasts are not in the order of time or at a node that
    /// does not exist, the neighbourhoods are those of another number of nodes, or the loss
    /// is not in 0…1.
    pub fn new(strategy: &str, conditions: &Conditions) -> Result<Cluster, SpecError> {
        let nodes = typed::nodes(strategy, conditions)?;
        Ok(Cluster::of(
            nodes,
            AnyTransport::fastest(conditions),
            conditions,
        ))
    }

    /// A cluster of these nodes, with this transport.
    pub(super) fn of(
        nodes: Box<dyn Nodes>,
        transport: AnyTransport,
        conditions: &Conditions,
    ) -> Cluster {
        let (count, broadcasts) = (conditions.nodes, &conditions.broadcasts);
        assert!(count > 0, "a cluster has nodes");
        assert!(
            broadcasts.is_sorted_by_key(|broadcast| broadcast.at),
            "broadcasts are in the order of time"
        );
        let exists = |broadcast: &Broadcast| match broadcast.origin {
            Origin::Node(node) => node.0 < count,
            Origin::Random => true,
        };
        assert!(broadcasts.iter().all(exists), "a broadcast is at a node");
        if let Some(neighbours) = &conditions.neighbours {
            assert_eq!(neighbours.nodes(), count, "everybody has neighbours");
        }
        let idle = conditions.idle;
        Cluster {
            simulation: Simulation {
                members: Members::new(nodes, conditions),
                broadcasts: broadcasts.clone(),
                next_broadcast: 0,
                origins: Seed(0).rng(),
                horizon: Time::ZERO + conditions.horizon,
                idle: idle.map_or(u64::MAX, |span| (Time::ZERO + span).0),
            },
            transport,
        }
    }

    /// Plays one trial.
    pub fn run(&mut self, seed: Seed) -> &Trial {
        match &mut self.transport {
            AnyTransport::Rounds(transport) => self.simulation.run(&mut **transport, seed),
            AnyTransport::Network(transport) => self.simulation.run(&mut **transport, seed),
        }
    }

    /// How many messages are still on their way.
    #[cfg(test)]
    pub(super) fn underway(&self) -> usize {
        self.simulation.members.nodes.underway()
    }
}

/// All of a cluster but the transport.
struct Simulation {
    members: Members,
    broadcasts: Vec<Broadcast>,
    next_broadcast: usize,
    origins: Rng,
    horizon: Time,
    /// Nanoseconds without news after which nobody expects more.
    idle: u64,
}

impl Simulation {
    fn run(&mut self, transport: &mut impl Transport, seed: Seed) -> &Trial {
        self.members.reset(seed, self.broadcasts.len());
        transport.reset(seed);
        self.next_broadcast = 0;
        let random = |broadcast: &Broadcast| broadcast.origin == Origin::Random;
        if self.broadcasts.iter().any(random) {
            self.origins = seed.fork("origins");
        }
        // All are there before the first hears who its neighbours are.
        for event in [MemberInput::Start, MemberInput::Neighbours] {
            let (mut next, size) = (0, self.members.shared.size);
            while let Some(node) = self.members.handle(next..size, event) {
                transport.send(&mut self.members, node);
                next = node.0 + 1;
            }
        }
        let end = self.until_the_end(transport);
        let Members {
            counters, shared, ..
        } = &mut self.members;
        counters.finish(shared.now, end);
        &counters.trial
    }

    fn send(&mut self, transport: &mut impl Transport, node: Peer) {
        if self.members.asked() {
            transport.send(&mut self.members, node);
        }
    }

    /// Lets things happen until nothing does any more, or enough has.
    fn until_the_end(&mut self, transport: &mut impl Transport) -> End {
        loop {
            let members = &mut self.members;
            if members.counters.over {
                return members.counters.why();
            }
            let change = transport.next_change();
            let broadcast = self.broadcasts.get(self.next_broadcast);
            let broadcast = broadcast.map_or(Time::MAX, |broadcast| Time::ZERO + broadcast.at);
            let message = transport.next_due();
            let timer = members.timers.next_due().unwrap_or(Time::MAX);
            let next = change.min(broadcast).min(message).min(timer);
            if next == Time::MAX {
                return End::Quiet;
            }
            if next > self.horizon {
                return End::Horizon;
            }
            let quiet = next.0 - members.counters.news.0 > self.idle;
            if quiet && self.next_broadcast == self.broadcasts.len() {
                return End::Quiet;
            }
            members.shared.now = next;
            if change == next {
                transport.change(members);
            } else if broadcast == next {
                self.broadcast(transport);
            } else if message == next {
                transport.deliver(members);
            } else if let Some((_, timer)) = members.timers.pop(next)
                && transport.lets_fire(timer)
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
                if members.counters.counts(node) {
                    break node;
                }
            },
        };
        self.next_broadcast += 1;
        let rumor = members.counters.begin(members.shared.now);
        match transport.accept(origin, rumor) {
            ClientAccess::Open => {
                members.broadcast(origin, rumor);
                self.send(transport, origin);
            }
            ClientAccess::Waits => {}
            ClientAccess::Refused => members.counters.refuse(),
        }
    }
}
