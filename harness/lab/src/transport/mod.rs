//! Message transport between the nodes of a cluster.
//!
//! [`NetworkTransport`] wraps the virtual network of `swelkie test` and supports all conditions.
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

use super::conditions::Conditions;
use super::members::{MemberTimer, Members};

pub use network::NetworkTransport;
pub use rounds::Rounds;

/// The permanent fault that implements [`Conditions::loss`].
const LOSS: FaultId = FaultId(u32::MAX);

/// Carries messages between nodes. See the module's contract.
pub trait Transport {
    /// A new trial begins.
    fn reset(&mut self, seed: Seed);

    /// When the next message is due, [`Time::MAX`] if none is on its way.
    fn next_due(&self) -> Time;

    /// Takes what `from` wants to be sent, and the timers it sets.
    fn send(&mut self, members: &mut Members, from: Peer);

    /// Delivers what is due now: one message at least, perhaps several that were sent
    /// together, and carries out what comes of it.
    fn deliver(&mut self, members: &mut Members);

    /// When a fault begins or ends next.
    fn next_change(&self) -> Time {
        Time::MAX
    }

    /// Begins or ends the faults that are due now.
    fn change(&mut self, members: &mut Members) {
        let _ = members;
    }

    /// Whether a client can give a node a rumor now.
    fn accept(&mut self, node: Peer, rumor: Rumor) -> ClientAccess {
        let _ = (node, rumor);
        ClientAccess::Open
    }

    /// Whether a timer may fire now; if not, it is kept for later or for never.
    fn lets_fire(&mut self, timer: MemberTimer) -> bool {
        let _ = timer;
        true
    }
}

/// Whether a client can give a node a rumor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientAccess {
    /// Yes.
    Open,
    /// It is handed over later.
    Waits,
    /// The node is down.
    Refused,
}

/// What a node sends leaves one message after the other, each taking its size over this rate.
#[derive(Clone, Debug)]
struct Uplink {
    /// 0 if messages leave at once.
    nanos_per_byte: f64,
    /// Until when each node's uplink is busy.
    busy: Vec<Time>,
}

impl Uplink {
    fn new(conditions: &Conditions) -> Uplink {
        let nodes = conditions.uplink.map_or(0, |_| conditions.nodes);
        Uplink {
            nanos_per_byte: conditions.uplink.map_or(0.0, |rate| 1e9 / rate),
            busy: vec![Time::ZERO; nodes as usize],
        }
    }

    fn reset(&mut self) {
        self.busy.fill(Time::ZERO);
    }

    /// When a message of this size has left.
    fn leaves(&mut self, now: Time, from: Peer, bytes: u32) -> Time {
        let Some(busy) = self.busy.get_mut(from.index()) else {
            return now;
        };
        let takes = (f64::from(bytes) * self.nanos_per_byte).round() as u64;
        *busy = Time(now.max(*busy).0.saturating_add(takes));
        *busy
    }
}
