//! Message transport between the nodes of a cluster.
//!
//! [`NetworkTransport`] wraps the simulated network of `swelkie test` and supports all conditions.
//! [`Rounds`] is a fast path for a constant latency, which most experiments use. Both keep their
//! events in a [`Queue`](swelkie_network::Queue).
//!
//! The cluster calls [`Transport::send`] after every handler, and [`Transport::deliver`] when the
//! next message is due. Messages that are due at the same time arrive in the order in which they
//! were sent. Both transports draw losses from the same random stream, so a seed gives the same
//! trial with either one.

mod network;
mod rounds;
#[cfg(test)]
mod tests;

use swelkie_network::FaultId;
use swelkie_nodes::strategy::Rumor;
use swelkie_protocol::{Peer, Seed, Time};

use super::members::{MemberTimer, Members};

pub(crate) use network::NetworkTransport;
pub(crate) use rounds::Rounds;

/// The permanent fault that implements [`Conditions::loss`](crate::Conditions::loss).
const LOSS: FaultId = FaultId(u32::MAX);

/// A message transport. See the [module documentation](self) for the contract.
pub(crate) trait Transport {
    /// Prepares for a new trial.
    fn reset(&mut self, seed: Seed);

    /// Returns the due time of the next message, or [`Time::MAX`] if none is in flight.
    fn next_due(&self) -> Time;

    /// Applies the pending effects of `from`: sends its messages and sets its timers.
    fn send(&mut self, members: &mut Members, from: Peer);

    /// Delivers one or more messages that are due now, and applies the resulting effects.
    fn deliver(&mut self, members: &mut Members);

    /// Returns the next time at which a fault starts or ends.
    fn next_fault_time(&self) -> Time {
        Time::MAX
    }

    /// Starts and ends the faults that are due now.
    fn apply_faults(&mut self, _members: &mut Members) {}

    /// Offers a client's broadcast to `node`.
    fn offer_broadcast(&mut self, _node: Peer, _rumor: Rumor) -> Admission {
        Admission::Accepted
    }

    /// Returns `true` if `timer` may fire now. Otherwise the timer is deferred or discarded.
    fn admit_timer(&mut self, _timer: MemberTimer) -> bool {
        true
    }
}

/// The result of offering a broadcast to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Admission {
    /// The node can handle the broadcast now.
    Accepted,
    /// The node is paused, and receives the broadcast when it resumes.
    Deferred,
    /// The node is down.
    Rejected,
}

/// The outgoing bandwidth limit of each node. A node transmits one message at a time.
#[derive(Clone, Debug)]
struct Uplink {
    /// The transmission time per byte.
    nanos_per_byte: f64,
    /// For each node, the time at which it finishes its queued transmissions.
    busy_until: Vec<Time>,
}

impl Uplink {
    fn new(nodes: u32, bytes_per_second: f64) -> Uplink {
        Uplink {
            nanos_per_byte: 1e9 / bytes_per_second,
            busy_until: vec![Time::ZERO; nodes as usize],
        }
    }

    fn reset(&mut self) {
        self.busy_until.fill(Time::ZERO);
    }

    /// Queues a message and returns the time at which its transmission ends.
    fn transmit(&mut self, now: Time, from: Peer, bytes: u32) -> Time {
        let busy_until = &mut self.busy_until[from.index()];
        let transmission_time = (f64::from(bytes) * self.nanos_per_byte).round() as u64;
        *busy_until = Time(now.max(*busy_until).0.saturating_add(transmission_time));
        *busy_until
    }
}
