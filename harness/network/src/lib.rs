//! A simulated network with latency, loss, duplication, reordering, bandwidth limits, partitions
//! and holds.
//!
//! [`Network`] performs no I/O and is deterministic. The caller passes in the time, all randomness
//! derives from one seed, and the payload is opaque.
//!
//! # Example
//! ```
//! use std::time::Duration;
//! use swelkie_network::{Arrival, Endpoint, Latency, Layout, Network, NetworkSettings, Packet};
//! use swelkie_protocol::{Seed, Time};
//!
//! let settings = NetworkSettings {
//!     layout: Layout { nodes: 2, services: 0 },
//!     latency: Latency::constant(Duration::from_millis(10)),
//!     client_latency: Latency::ZERO,
//!     fifo: false,
//! };
//! let mut network = Network::new(settings, Seed(7));
//! let packet = Packet { id: 1, src: Endpoint(0), dest: Endpoint(1), size: 5, payload: "hello" };
//! network.send(Time::ZERO, packet.clone());
//!
//! let due = network.next_deadline().unwrap();
//! assert_eq!(due, Time(10_000_000));
//! assert_eq!(network.poll(due), Some(Arrival::Delivered { packet, due }));
//! ```
//!
//! # Contract
//! Call [`Network::send`] at the time a message is written. Call [`Network::poll`] until it returns
//! `None`, no later than [`Network::next_deadline`]. Messages arrive ordered by due time, and ties
//! arrive in the order they were sent. Variable latency can therefore reorder messages, unless
//! [`NetworkSettings::fifo`] is set. [`Network::use_inboxes`] selects Maelstrom's order instead.
//!
//! Before starting or ending a fault, poll all messages that were due earlier. Messages due at
//! exactly that time may be polled before or after the change. The engine changes faults first.
//!
//! ```text
//!   send(t0) ─ loss? ─ duplicate? ─ bandwidth FIFO ─ latency + extra delays ─► due
//!                                                                             │
//!      hold ends at t1: due := max(t1, due) ◄── held? ◄──────────── poll ◄────┘
//!                                        │        └── no ─► partitioned? ─ no ─► delivered
//!                                        └─► poll                └─ yes ─► dropped
//! ```
//!
//! # Faults
//! Loss is decided when a message is sent. Partitions and holds are applied when it is due. A
//! message on a link that is both held and partitioned is held, and is dropped only if the
//! partition is still active when the last hold on that link ends. Released messages keep their
//! order and arrive before other messages that are due at the same time.
//!
//! Links to and from clients have a separate latency. Faults compose: ending one fault leaves the
//! others active. Each fault has its own random stream, so adding a fault changes neither the base
//! latencies nor the random decisions of other faults.
//!
//! A [`Filter`] can limit a fault to some of the messages on its links.
//!
//! # Performance
//! A message costs one queue entry and, unless links keep their order, no allocation. While no
//! fault is active, fault handling costs two emptiness checks.

#![forbid(unsafe_code)]

mod delivery;
mod fault;
mod inbox;
mod latency;
mod links;
mod ordering;
mod packet;
mod queue;
mod sending;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use rand::distr::Bernoulli;
use swelkie_protocol::{Rng, Seed, Time};

use delivery::DeliveryFaults;
use inbox::{Admission, Inboxes};
use ordering::LinkOrder;
use packet::InFlight;
use sending::{Outgoing, Route, SendEffect, SendFaults};

pub use fault::{FaultId, Filter, LinkFault, Unfiltered};
pub use latency::{Latency, LatencyShape, Sampler};
pub use links::{Endpoint, EndpointSet, Layout, Links, Role, node_names};
pub use packet::Packet;
pub use queue::Queue;

/// The result of [`Network::send`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SendOutcome {
    /// The message is in flight.
    Queued,
    /// The message and a duplicate, made by the given fault, are in flight.
    Duplicated(FaultId),
    /// The given fault dropped the message.
    Lost(FaultId),
}

/// A message that has left the network, returned by [`Network::poll`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Arrival<P> {
    /// The message reached its recipient.
    Delivered {
        /// The message.
        packet: Packet<P>,
        /// The scheduled delivery time. If it is earlier than the poll time, the caller has polled
        /// late.
        due: Time,
    },
    /// A partition dropped the message.
    Dropped {
        /// The message.
        packet: Packet<P>,
        /// The partition that dropped the message.
        fault: FaultId,
    },
}

/// The configuration of a fault-free [`Network`].
#[derive(Clone, Debug, PartialEq)]
pub struct NetworkSettings {
    /// The number of nodes and services.
    pub layout: Layout,
    /// Latency of links without a client at either end.
    pub latency: Latency,
    /// Latency of links with a client at either end.
    pub client_latency: Latency,
    /// `true` if each link delivers in order and at most once, whatever the latency and the faults.
    /// A delayed or held message then blocks the later ones on its link, and duplication has no
    /// effect. Loss and partitions still drop messages.
    pub fifo: bool,
}

/// Totals over the messages that have been sent but not yet delivered or dropped.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct InFlightTotals {
    /// The number of messages. A duplicate counts as a separate message.
    pub messages: u64,
    /// The total size in bytes.
    pub bytes: u64,
}

/// A simulated network with payloads of type `P`. See the [crate documentation](crate).
#[derive(Clone, Debug)]
pub struct Network<P, F = Unfiltered> {
    /// The lowest endpoint index that belongs to a client.
    first_client: u32,
    link: LatencySource,
    client_link: LatencySource,
    in_flight: InFlightTotals,
    queue: Queue<InFlight<P>>,
    /// Held messages with their original due times, ordered by due time.
    held: Vec<(Time, InFlight<P>)>,
    /// `None` unless links keep their order.
    order: Option<LinkOrder<P>>,
    /// `None` unless recipients take one message at a time.
    inboxes: Option<Inboxes<P>>,
    send_faults: SendFaults,
    delivery_faults: DeliveryFaults,
    /// The number of messages affected by each fault that has ended.
    affected_by_ended: BTreeMap<FaultId, u64>,
    seed: Seed,
    filter: F,
}

const LATENCY_STREAM: &str = "latency";
const CLIENT_LATENCY_STREAM: &str = "client-latency";

/// The latency distribution and random stream of a class of links.
#[derive(Clone, Debug)]
struct LatencySource {
    latency: Sampler,
    mean: Duration,
    rng: Rng,
}

impl LatencySource {
    fn new(latency: Latency, rng: Rng) -> LatencySource {
        LatencySource {
            latency: latency.sampler(),
            mean: latency.mean,
            rng,
        }
    }
}

impl<P: Clone> Network<P> {
    /// Creates an empty, fault-free network. All of its randomness derives from `seed`.
    #[must_use]
    pub fn new(settings: NetworkSettings, seed: Seed) -> Network<P> {
        Network::with_filter(settings, seed, Unfiltered)
    }
}

impl<P: Clone, F: Filter<P>> Network<P, F> {
    /// Creates a network like [`Network::new`], whose faults consult `filter`.
    #[must_use]
    pub fn with_filter(settings: NetworkSettings, seed: Seed, filter: F) -> Network<P, F> {
        Network {
            first_client: settings.layout.nodes + settings.layout.services,
            link: LatencySource::new(settings.latency, seed.fork(LATENCY_STREAM)),
            client_link: LatencySource::new(
                settings.client_latency,
                seed.fork(CLIENT_LATENCY_STREAM),
            ),
            in_flight: InFlightTotals::default(),
            queue: Queue::default(),
            held: Vec::new(),
            order: settings.fifo.then(LinkOrder::new),
            inboxes: None,
            send_faults: SendFaults::default(),
            delivery_faults: DeliveryFaults::default(),
            affected_by_ended: BTreeMap::new(),
            seed,
            filter,
        }
    }

    /// Makes each recipient take one message at a time, as in Maelstrom. It takes the message that is
    /// due first, and receives nothing else until that message has arrived. Messages that a fault
    /// affects neither wait nor block. Call this before the first message is sent.
    pub fn use_inboxes(&mut self) {
        self.inboxes = Some(Inboxes::new(self.link.mean.max(self.client_link.mean)));
    }

    /// Returns the filter.
    pub fn filter(&self) -> &F {
        &self.filter
    }

    /// Returns the filter mutably.
    pub fn filter_mut(&mut self) -> &mut F {
        &mut self.filter
    }

    /// Returns to time zero with a new seed, keeping allocated memory.
    ///
    /// Discards all messages. Active faults stay active, as if they had just begun.
    pub fn reset(&mut self, seed: Seed) {
        self.seed = seed;
        self.link.rng = seed.fork(LATENCY_STREAM);
        self.client_link.rng = seed.fork(CLIENT_LATENCY_STREAM);

        self.in_flight = InFlightTotals::default();
        self.queue.clear();
        self.held.clear();
        if let Some(order) = &mut self.order {
            order.clear();
        }
        if let Some(inboxes) = &mut self.inboxes {
            inboxes.clear();
        }

        self.send_faults.reset(seed);
        self.delivery_faults.reset();
        self.affected_by_ended.clear();
    }

    /// Sends a message at time `now`.
    pub fn send(&mut self, now: Time, packet: Packet<P>) -> SendOutcome {
        // Clients are numbered after all other endpoints.
        let involves_client = packet.src.0.max(packet.dest.0) >= self.first_client;
        let link = if involves_client {
            &mut self.client_link
        } else {
            &mut self.link
        };

        // The base latency is drawn even if a fault discards it, so that faults never change the
        // latencies of other messages.
        let latency = link.latency.sample(&mut link.rng);
        let usual_due = Time(now.0.saturating_add(latency));
        if self.send_faults.is_empty() {
            return self.follow_route(Route::Once(usual_due), now..usual_due, packet);
        }

        self.send_faults.select(&packet, &mut self.filter);
        let route = self.send_faults.route(Outgoing {
            now,
            src: packet.src,
            dest: packet.dest,
            size: packet.size,
            sampler: &link.latency,
            latency,
        });
        self.follow_route(route, now..usual_due, packet)
    }

    /// Queues as many copies of `packet` as its `route` has. `flight` lasts from the send until the
    /// packet would be due without any fault.
    #[inline]
    fn follow_route(
        &mut self,
        route: Route,
        flight: Range<Time>,
        packet: Packet<P>,
    ) -> SendOutcome {
        match route {
            Route::Lost(fault) => SendOutcome::Lost(fault),
            Route::Once(due) => {
                self.enqueue(due, flight, packet, false);
                SendOutcome::Queued
            }
            Route::Twice {
                fault,
                due,
                copy_due,
            } => {
                self.enqueue(due, flight.clone(), packet.clone(), true);
                self.enqueue(copy_due, flight, packet, true);
                SendOutcome::Duplicated(fault)
            }
        }
    }

    /// Returns the next message that is delivered or dropped at or before `now`.
    pub fn poll(&mut self, now: Time) -> Option<Arrival<P>> {
        loop {
            let (due, mut message) = self.queue.pop(now)?;
            if message.uses_inbox {
                match self.pass_inbox(now, due, message) {
                    Some(admitted) => message = admitted,
                    None => continue,
                }
            }

            // Apply the holds first. A held message is checked against the partitions only when it
            // is released.
            if self.delivery_faults.apply_holds(&message, &mut self.filter) {
                self.held.push((due, message));
                continue;
            }
            if let Some(order) = &mut self.order {
                if !order.is_next(&message.packet) {
                    order.wait(due, message);
                    continue;
                }
                if let Some(successor) = order.advance(&message.packet) {
                    self.queue.push_first(due, successor);
                }
            }

            let partition = self
                .delivery_faults
                .apply_partitions(&message, &mut self.filter);
            let packet = self.take(message);
            return Some(match partition {
                Some(fault) => Arrival::Dropped { packet, fault },
                None => Arrival::Delivered { packet, due },
            });
        }
    }

    /// Returns `message` if it is its turn to arrive. Otherwise the message stays in flight.
    fn pass_inbox(&mut self, now: Time, due: Time, message: InFlight<P>) -> Option<InFlight<P>> {
        let inboxes = self.inboxes.as_mut();
        let inboxes = inboxes.expect("a message uses an inbox only if there are inboxes");
        match inboxes.admit(now, due, message) {
            Admission::Now { message, successor } => {
                if let Some((next_due, next)) = successor {
                    self.queue.push(next_due, next);
                }
                Some(message)
            }
            Admission::Later(ready, message) => {
                self.queue.push(ready, message);
                None
            }
            Admission::Waiting => None,
        }
    }

    /// Returns the time at which the next message is due. That message may then be held.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Time> {
        self.queue.next_due()
    }

    /// Returns the time at which the last queued message is due.
    #[must_use]
    pub fn last_deadline(&self) -> Option<Time> {
        self.queue.last_due()
    }

    /// Starts a fault on `links`.
    ///
    /// Partitions and holds also apply to messages already in flight. Other faults apply only to
    /// messages sent from now on.
    ///
    /// Call [`poll`](Self::poll) until it returns `None` before starting a fault. Otherwise, a
    /// partition or hold also catches messages that were due before it started.
    ///
    /// # Panics
    /// Panics if fault `id` is already active, if a probability is outside `0.0..=1.0`, or if a
    /// bandwidth is not positive.
    pub fn start_fault(&mut self, now: Time, id: FaultId, links: Links, fault: LinkFault) {
        assert!(
            self.affected_by_active(id).is_none(),
            "cannot start fault {} at {now}: it is already active",
            id.0
        );

        // Partitions and holds apply when a message is due, and all other faults when it is sent.
        let effect = match fault {
            LinkFault::Partition => {
                self.delivery_faults.start_partition(id, links);
                return;
            }
            LinkFault::Hold => {
                let held = self.held.iter().map(|(_, message)| message);
                self.delivery_faults
                    .start_hold(id, links, held, &mut self.filter);
                return;
            }
            LinkFault::Reset => return,
            LinkFault::Loss(probability) => SendEffect::Loss(bernoulli(probability, id)),
            LinkFault::Duplicate(_) if self.order.is_some() => {
                SendEffect::Duplicate(bernoulli(0.0, id))
            }
            LinkFault::Duplicate(probability) => SendEffect::Duplicate(bernoulli(probability, id)),
            LinkFault::Reorder { probability, delay } => {
                SendEffect::Reorder(bernoulli(probability, id), delay.sampler())
            }
            LinkFault::Delay(latency) => SendEffect::Delay(latency.sampler()),
            LinkFault::Latency(latency) => SendEffect::Latency(latency.sampler()),
            LinkFault::Bandwidth(rate) => {
                assert!(rate > 0.0, "fault {} has invalid bandwidth {rate}", id.0);
                SendEffect::Bandwidth(rate)
            }
        };
        self.send_faults.start(id, links, effect, id.rng(self.seed));
    }

    /// Ends a fault. Returns `false` if the fault is not active.
    ///
    /// Ending a hold releases the messages that no other hold covers. They become due at `now` and
    /// keep their order. Call [`poll`](Self::poll) until it returns `None` both before and after.
    pub fn end_fault(&mut self, now: Time, id: FaultId) -> bool {
        let send_fault_count = self.send_faults.end(now, id);
        let Some(affected) = send_fault_count.or_else(|| self.delivery_faults.end(id)) else {
            return false;
        };
        *self.affected_by_ended.entry(id).or_default() += affected;

        let released = self.held.extract_if(.., |(_, message)| {
            !self.delivery_faults.is_held(message, &mut self.filter)
        });
        for (due, message) in released {
            self.queue.push_first(due.max(now), message);
        }
        true
    }

    /// Returns the number of messages that the fault has dropped, held, duplicated or delayed.
    ///
    /// A message and its duplicate count once per fault. A message counts toward every fault that
    /// affected it: if two partitions cover a link, both count the messages dropped on it.
    #[must_use]
    pub fn affected(&self, id: FaultId) -> u64 {
        let while_active = self.affected_by_active(id).unwrap_or(0);
        let earlier = self.affected_by_ended.get(&id).copied().unwrap_or(0);
        while_active + earlier
    }

    /// Returns the number of messages affected since the fault last started, if it is active.
    fn affected_by_active(&self, id: FaultId) -> Option<u64> {
        self.send_faults
            .affected(id)
            .or_else(|| self.delivery_faults.affected(id))
    }

    /// Returns the totals of the messages in flight, including held messages.
    #[must_use]
    pub fn in_flight(&self) -> InFlightTotals {
        self.in_flight
    }

    /// Iterates over all messages in flight, in unspecified order.
    pub fn packets(&self) -> impl Iterator<Item = &Packet<P>> {
        let held = self.held.iter().map(|(_, message)| &message.packet);
        let blocked = self.order.iter().flat_map(LinkOrder::waiting);
        let in_inboxes = self.inboxes.iter().flat_map(Inboxes::waiting);
        held.chain(blocked).chain(in_inboxes).chain(self.queued())
    }

    /// Iterates over the messages in flight that are neither held nor blocked by an earlier
    /// message, in unspecified order.
    pub fn queued(&self) -> impl Iterator<Item = &Packet<P>> {
        self.queue.iter().map(|message| &message.packet)
    }

    /// Removes all messages in flight and returns them with their due times, at the end of a run.
    ///
    /// Held and blocked messages come first, in unspecified order, followed by the others in the
    /// order of their due times.
    pub fn drain(&mut self) -> Vec<(Time, Packet<P>)> {
        self.in_flight = InFlightTotals::default();
        let queued = std::iter::from_fn(|| self.queue.pop(Time::MAX));
        let on_links = self.order.iter_mut().flat_map(LinkOrder::clear);
        let blocked = on_links.chain(self.inboxes.iter_mut().flat_map(Inboxes::clear));
        let messages = self.held.drain(..).chain(blocked).chain(queued);
        messages
            .map(|(due, message)| (due, message.packet))
            .collect()
    }

    fn enqueue(&mut self, due: Time, flight: Range<Time>, packet: Packet<P>, duplicated: bool) {
        self.in_flight.messages += 1;
        self.in_flight.bytes += u64::from(packet.size);
        if let Some(order) = &mut self.order {
            order.push(&packet);
        }

        let mut uses_inbox = false;
        if let Some(inboxes) = &mut self.inboxes
            && due == flight.end
            && !duplicated
            && !self.delivery_faults.is_active_on(packet.src, packet.dest)
        {
            uses_inbox = inboxes.push(flight.start, due, &packet);
        }

        let message = InFlight {
            packet,
            duplicated,
            uses_inbox,
        };
        self.queue.push(due, message);
    }

    /// Removes a message that has left the queue from the in-flight totals.
    fn take(&mut self, message: InFlight<P>) -> Packet<P> {
        self.in_flight.messages -= 1;
        self.in_flight.bytes -= u64::from(message.packet.size);
        message.packet
    }
}

/// Returns the distribution for the `probability` of a fault, and panics if it is out of range.
fn bernoulli(probability: f64, fault: FaultId) -> Bernoulli {
    Bernoulli::new(probability)
        .unwrap_or_else(|_| panic!("fault {} has invalid probability {probability}", fault.0))
}
