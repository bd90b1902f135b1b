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

use std::sync::atomic::{AtomicBool, Ordering};

use rand::RngExt;
use swelkie_network::Sampler;
use swelkie_nodes::lab::{MemberInput, Nodes};
use swelkie_nodes::registry::{Registry, SpecError};
use swelkie_protocol::{Peer, Rng, Seed, Time};

use super::conditions::{Broadcast, Conditions, Origin};
use super::members::Members;
use super::transport::{Admission, NetworkTransport, Rounds, Transport};
use super::trial::{EndReason, Reach, Trial};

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
    /// Creates a cluster that runs a `strategy` of `registry`, such as `sample:fanout=7`.
    ///
    /// # Errors
    /// Returns an error if the strategy is unknown or has invalid parameters.
    ///
    /// # Panics
    /// Panics if there are no nodes, if the broadcasts are not sorted by time or start at a node
    /// that does not exist, if the graph has a different number of nodes, or if the loss is outside
    /// `0.0..=1.0`.
    pub fn new(
        registry: &Registry,
        strategy: &str,
        conditions: &Conditions,
    ) -> Result<Cluster, SpecError> {
        let nodes = registry.build_for_lab(strategy, conditions.neighbors.clone())?;
        let transport = AnyTransport::fastest(conditions);
        Ok(Cluster::from_parts(nodes, transport, conditions))
    }

    /// Creates a cluster from its nodes and transport.
    pub(super) fn from_parts(
        nodes: Box<dyn Nodes>,
        transport: AnyTransport,
        conditions: &Conditions,
    ) -> Cluster {
        conditions.assert_consistent();
        Cluster {
            simulation: Simulation {
                members: Members::new(nodes, conditions),
                broadcasts: conditions.broadcasts.clone(),
                next_broadcast: 0,
                origins: Seed(0).rng(),
                horizon: Time::ZERO + conditions.horizon,
                wait_start: Time::ZERO + conditions.wait_start(),
                is_endless: conditions.is_endless,
                idle_ns: conditions.idle.map(|timeout| (Time::ZERO + timeout).0),
            },
            transport,
        }
    }

    /// Runs one trial.
    pub fn run(&mut self, seed: Seed) -> &Trial {
        self.run_until(seed, &AtomicBool::new(false))
    }

    /// Like [`Cluster::run`], but returns early once `stop` is set. The trial is then meaningless.
    pub(crate) fn run_until(&mut self, seed: Seed, stop: &AtomicBool) -> &Trial {
        match &mut self.transport {
            AnyTransport::Rounds(transport) => self.simulation.run(&mut **transport, seed, stop),
            AnyTransport::Network(transport) => self.simulation.run(&mut **transport, seed, stop),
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
    /// See [`Conditions::wait_start`].
    wait_start: Time,
    /// See [`Conditions::is_endless`].
    is_endless: bool,
    /// The time without rumor traffic after which a trial ends, in nanoseconds.
    idle_ns: Option<u64>,
}

impl Simulation {
    /// Resets the state of the previous trial, and runs a trial with `seed` to its end.
    fn run(&mut self, transport: &mut impl Transport, seed: Seed, stop: &AtomicBool) -> &Trial {
        self.members.reset(seed, self.broadcasts.len());
        transport.reset(seed);
        self.next_broadcast = 0;
        if self
            .broadcasts
            .iter()
            .any(|broadcast| broadcast.origin == Origin::Random)
        {
            self.origins = seed.fork("origins");
        }

        // Start all nodes before any of them learns its neighbors.
        self.notify_all(transport, MemberInput::Start);
        self.notify_all(transport, MemberInput::Neighbors);

        let end_reason = self.run_to_end(transport, stop);
        // Use the counters to detect messages in flight. The transport's queue is not enough: if a
        // trial ends while a multicast (one message to several nodes) is being delivered, that
        // multicast has already left the queue.
        let traffic = &self.members.counters.trial.traffic;
        let is_in_flight = traffic.sent > traffic.received + traffic.dropped;
        // The trial was cut off if a message, timer or broadcast is pending. A pending fault does
        // not count, because the nodes have nothing left to do.
        let is_cut_off = (self.members.counters.finished && is_in_flight)
            || transport.next_due() != Time::MAX
            || self.members.timers.next_due().is_some()
            || self.next_broadcast < self.broadcasts.len();
        self.members
            .counters
            .finish(self.members.shared.now, end_reason, is_cut_off);

        // Blame the horizon if it left no time to wait, or if a rumor reached a new node in the
        // second half of the wait.
        let trial = &mut self.members.counters.trial;
        let midpoint = Time(self.wait_start.0.midpoint(self.horizon.0));
        let is_late = |rumor: &Reach| rumor.start + rumor.last_delivery >= midpoint;
        trial.is_timed_out = is_cut_off
            && end_reason == EndReason::Horizon
            && !trial.reached_all()
            && (self.wait_start >= self.horizon || trial.accepted().any(is_late));
        trial
    }

    /// Passes `input` to every node in order, and applies the effects.
    fn notify_all(&mut self, transport: &mut impl Transport, input: MemberInput) {
        let mut remaining = 0..self.members.shared.size;

        // `handle` stops at the first node with effects, so continue after that node.
        while let Some(node) = self.members.handle(remaining.clone(), input) {
            transport.send(&mut self.members, node);
            remaining.start = node.0 + 1;
        }
    }

    fn send(&mut self, transport: &mut impl Transport, node: Peer) {
        if self.members.has_effects() {
            transport.send(&mut self.members, node);
        }
    }

    /// Processes events until the cluster is quiescent or a stop condition is met.
    fn run_to_end(&mut self, transport: &mut impl Transport, stop: &AtomicBool) -> EndReason {
        while !self.members.counters.finished {
            let fault_due = transport.next_fault_time();
            let broadcast_due = self.next_broadcast_time();
            let message_due = transport.next_due();
            let timer_due = self.members.timers.next_due().unwrap_or(Time::MAX);
            let next = fault_due.min(broadcast_due).min(message_due).min(timer_due);

            // `Time::MAX` means that no event of any kind is pending.
            if next == Time::MAX {
                return EndReason::Quiescent;
            }
            if self.is_endless && fault_due > self.horizon && self.members.counters.is_complete() {
                return EndReason::ReachedAll;
            }
            if next > self.horizon || stop.load(Ordering::Relaxed) {
                return EndReason::Horizon;
            }
            if self.is_idle_at(next) {
                return EndReason::Idle;
            }

            // The order of these branches is the order of simultaneous events.
            self.members.shared.now = next;
            if fault_due == next {
                transport.apply_faults(&mut self.members);
            } else if broadcast_due == next {
                self.broadcast(transport);
            } else if message_due == next {
                transport.deliver(&mut self.members);
            } else if let Some((_, timer)) = self.members.timers.pop(next)
                && transport.admit_timer(timer)
            {
                self.members.fire(timer);
                self.send(transport, timer.node);
            }
        }
        self.members.counters.end_reason()
    }

    /// Returns the time of the next broadcast, or [`Time::MAX`] if none remains.
    fn next_broadcast_time(&self) -> Time {
        match self.broadcasts.get(self.next_broadcast) {
            Some(broadcast) => Time::ZERO + broadcast.at,
            None => Time::MAX,
        }
    }

    /// Returns `true` if the idle timeout expires before `time`.
    fn is_idle_at(&self, time: Time) -> bool {
        let Some(timeout) = self.idle_ns else {
            return false;
        };
        let silent_since = self.members.counters.last_activity.max(self.wait_start);
        time.0.saturating_sub(silent_since.0) > timeout
    }

    /// Draws a random node from those that rumors must reach, by rejection sampling.
    fn random_origin(&mut self) -> Peer {
        loop {
            let node = Peer(self.origins.random_range(0..self.members.shared.size));
            if self.members.counters.in_audience(node) {
                return node;
            }
        }
    }

    /// Performs the next broadcast.
    fn broadcast(&mut self, transport: &mut impl Transport) {
        let origin = match self.broadcasts[self.next_broadcast].origin {
            Origin::Node(node) => node,
            Origin::Random => self.random_origin(),
        };
        self.next_broadcast += 1;

        let members = &mut self.members;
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
