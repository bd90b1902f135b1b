//! The identity and the effect of a fault, and the selection of the messages that it applies to.

use compact_str::format_compact;
use swelkie_protocol::{Rng, Seed};

use crate::latency::Latency;
use crate::packet::Packet;

/// Identifies a fault within a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FaultId(pub u32);

impl FaultId {
    /// Returns the random stream that this fault draws from in a network with `seed`.
    #[must_use]
    pub fn rng(self, seed: Seed) -> Rng {
        seed.fork(&format_compact!("fault {}", self.0))
    }
}

/// The effect of a fault on the links that it covers.
#[derive(Clone, Debug, PartialEq)]
pub enum LinkFault {
    /// Drops messages when they are due.
    Partition,
    /// Buffers messages when they are due, and releases them in order when the fault ends.
    Hold,
    /// Drops each message with this probability.
    Loss(f64),
    /// Delivers each message twice with this probability. The duplicate's latency is independent.
    Duplicate(f64),
    /// Delays some messages, so that later messages overtake them.
    Reorder {
        /// The probability that a message is delayed.
        probability: f64,
        /// The additional delay.
        delay: Latency,
    },
    /// Adds a delay to every message.
    Delay(Latency),
    /// Replaces the link's latency. If several such faults overlap, the most recent one applies.
    Latency(Latency),
    /// Limits each link to this many bytes per second, queueing messages in FIFO order. If several
    /// such faults overlap, the lowest limit applies.
    Bandwidth(f64),
    /// Resets the TCP connections on the links, in an instant. The network has no connections, so
    /// it leaves this to its caller.
    Reset,
}

/// Decides which of the messages on a fault's links the fault applies to. The network's caller
/// implements this.
pub trait Filter<P> {
    /// Returns `true` if `fault` applies to `packet`, which is on one of the fault's links.
    ///
    /// For a partition or a hold, the network calls this when the message is due. For any other
    /// fault, it calls this when the message is sent. It calls this again for a duplicated or held
    /// message, and must get the same answer.
    fn applies(&mut self, fault: FaultId, packet: &Packet<P>) -> bool;
}

/// The [`Filter`] with which every fault applies to all messages on its links.
#[derive(Clone, Copy, Debug, Default)]
pub struct Unfiltered;

impl<P> Filter<P> for Unfiltered {
    fn applies(&mut self, _: FaultId, _: &Packet<P>) -> bool {
        true
    }
}
