//! What handlers asked for: the driver's face.

use super::{Peer, Rumor, Strategy, Tag};

/// What a strategy's handlers asked for since the driver carried it out last, apart from
/// [`Payloads`]: a driver needs no type of the strategy for it.
#[derive(Debug, Default)]
pub struct Effects {
    /// What the node knows now and did not before, in order.
    pub delivered: Vec<Rumor>,
    /// What clients are no longer shown, although the node goes on knowing it.
    pub withdrawn: Vec<Rumor>,
    /// To whom: the destinations of all multicasts, one after the other.
    pub dests: Vec<Peer>,
    /// The timers to be set: nanoseconds from now, and what for.
    pub timers: Vec<(u64, Tag)>,
}

/// What they said in the strategy's own types. A message is here once however many it is for.
#[derive(Debug)]
pub struct Payloads<S: Strategy> {
    /// What is to be stored, after what was delivered if the strategy stores that.
    pub records: Vec<S::Record>,
    /// What is to be sent.
    pub multicasts: Vec<Multicast<S::Message>>,
}

/// One message to some peers.
#[derive(Debug)]
pub struct Multicast<M> {
    /// The message.
    pub message: M,
    /// How many of [`Effects::dests`] it is for; at least one.
    pub count: u32,
}

impl<S: Strategy> Default for Payloads<S> {
    fn default() -> Self {
        Payloads {
            records: Vec::new(),
            multicasts: Vec::new(),
        }
    }
}

impl Effects {
    /// Whether there is nothing to carry out.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        // One branch instead of four: this is asked after every delivery.
        let rumors = self.delivered.len() | self.withdrawn.len();
        rumors | self.dests.len() | self.timers.len() == 0
    }

    /// Forgets all of it, keeping the memory.
    pub fn clear(&mut self) {
        self.delivered.clear();
        self.withdrawn.clear();
        self.dests.clear();
        self.timers.clear();
    }
}
