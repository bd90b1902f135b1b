//! What carries messages between the nodes of a cluster: three transports with the same contract.
//!
//! - [`Rounds`]: every message takes equally long, whatever its size. What is sent first arrives first, so
//!   a list will do: four bytes a message.
//! - [`Random`]: latencies are drawn. A calendar queue: seventeen bytes a message.
//! - [`Faulty`]: the network of `swelkie test`, with all faults of a schedule.
//!
//! Contract: after every handler the cluster calls [`Transport::send`], which takes the
//! node's messages; [`Transport::deliver`] when the next of them is due. All three draw
//! from the same streams in the same order (latency, loss), and what is due at the same
//! moment arrives in the order in which it was sent: with the same seed the same
//! messages arrive in the same order, whichever transport there is.

mod faulty;
mod random;
mod rounds;
#[cfg(test)]
mod tests;

use rand::distr::{Bernoulli, Distribution};
use swelkie_nodes::strategy::Rumor;
use swelkie_protocol::{Peer, Rng, Seed, Time};

use super::conditions::Conditions;
use super::members::{MemberTimer, Members};

pub use faulty::Faulty;
pub use random::Random;
pub use rounds::Rounds;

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

/// Independent loss. The stream is that of a standing fault of the network.
#[derive(Clone, Debug)]
struct Loss {
    chance: Option<Bernoulli>,
    rng: Rng,
}

/// The name of the stream that losses are drawn from: that of [`faulty::LOSS`].
const LOSS_STREAM: &str = "fault 4294967295";

impl Loss {
    fn new(probability: f64) -> Loss {
        let chance = Bernoulli::new(probability).expect("a probability is in 0…1");
        Loss {
            chance: (probability > 0.0).then_some(chance),
            rng: Seed(0).rng(),
        }
    }

    fn reset(&mut self, seed: Seed) {
        if self.chance.is_some() {
            self.rng = seed.fork(LOSS_STREAM);
        }
    }

    fn is_none(&self) -> bool {
        self.chance.is_none()
    }

    fn loses(&mut self) -> bool {
        self.chance
            .is_some_and(|chance| chance.sample(&mut self.rng))
    }
}
