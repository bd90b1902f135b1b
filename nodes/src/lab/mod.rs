//! The interface through which the gossip lab (`swelkie lab`) runs a strategy on a whole cluster.
//! Messages stay Rust values, and are not encoded as JSON. A *rumor* is a value that is being
//! broadcast.
//!
//! Only [`TypedNodes`] is generic over the strategy. The lab reaches the nodes through [`Nodes`],
//! and refers to a message by an integer handle. The author of a strategy does not need this
//! module.
//!
//! [`TypedNodes`] is compiled in the crate that registers the strategy. The functions that it and
//! the strategy's `Context` call for each message are therefore `#[inline]`, which makes a user's
//! strategy as fast as a built-in one.

mod adjacency;
mod names;
mod typed;

use std::ops::Range;

use swelkie_protocol::{Peer, Rng, Time};

use crate::node::Clocks;
use crate::strategy::{Effects, KnownRumors, Rumor, Scratch, Tag};

pub use adjacency::Adjacency;
pub use names::NumberedNames;
pub use typed::TypedNodes;

/// An input to a node, other than a message.
#[derive(Clone, Copy, Debug)]
pub enum MemberInput {
    /// The node starts.
    Start,
    /// The node's neighbors are available.
    Neighbors,
    /// A client broadcasts a rumor that is new to the node.
    Broadcast(Rumor),
    /// A timer is due.
    Timer(Tag),
}

/// The type-erased nodes of one strategy, and the storage for their messages.
///
/// After each call, the effects of the handlers are in [`Shared::effects`]. The caller must consume
/// them before the next call.
pub trait Nodes {
    /// Creates `count` fresh nodes and discards all messages.
    fn reset(&mut self, count: u32);

    /// Passes `event` to `nodes` in order. Stops at the first node with effects and returns it.
    fn handle(
        &mut self,
        shared: &mut Shared,
        nodes: Range<u32>,
        event: MemberInput,
    ) -> Option<Peer>;

    /// Starts a new incarnation of `node` with the records that earlier incarnations stored.
    fn restart(&mut self, shared: &mut Shared, node: Peer, records: &[String]);

    /// Delivers a message to `dests` in order, stopping after the first node with effects.
    fn receive(&mut self, shared: &mut Shared, dests: &[Peer], message: u32) -> Received;

    /// Changes the number of copies of a message in flight. The message is freed at zero.
    fn adjust_copies(&mut self, message: u32, change: i32);

    /// Returns the number of messages that have a copy in flight.
    fn in_flight(&self) -> usize;

    /// Returns `true` if the strategy persists delivered rumors across restarts.
    fn is_durable(&self) -> bool;
}

/// The result of [`Nodes::receive`].
#[derive(Clone, Copy, Debug)]
pub struct Received {
    /// The number of destinations that received the message.
    pub count: usize,
    /// `true` if the last of those destinations produced effects.
    pub has_effects: bool,
    /// The sender of the message.
    pub from: Peer,
}

/// The state that the handlers of all nodes share.
pub struct Shared {
    /// The time of the current event.
    pub now: Time,
    /// The number of nodes.
    pub size: u32,
    /// The rumors that each node knows.
    pub known: KnownRumors,
    /// The JSON names of rumors and peers.
    pub names: NumberedNames,
    /// The offsets of the nodes' clocks from `now`.
    pub clocks: Clocks,
    /// The random number generator that all nodes share.
    pub rng: Rng,
    /// Scratch memory for sampling peers.
    pub scratch: Scratch,
    /// The effects of the last handler.
    pub effects: Effects,
    /// The messages that the last handler sent.
    pub messages: Vec<Multicast>,
    /// The records that the last handler stored, as JSON.
    pub records: Vec<String>,
    /// `true` if message sizes are measured.
    pub measure_sizes: bool,
    /// The number of bytes that each rumor adds to a message's size, on top of its JSON.
    pub payload: u32,
}

impl Shared {
    /// Removes the effects, messages and records of the last handler.
    #[inline]
    pub fn clear_effects(&mut self) {
        self.effects.clear();
        self.messages.clear();
        self.records.clear();
    }
}

/// A message with one or more destinations.
#[derive(Clone, Copy, Debug)]
pub struct Multicast {
    /// The handle under which the message is stored.
    pub message: u32,
    /// The number of destinations.
    pub count: u32,
    /// The number of rumors in the message.
    pub rumors: u32,
    /// The size as JSON plus the `payload` of each rumor, or 0 if sizes are not measured.
    pub bytes: u32,
}
