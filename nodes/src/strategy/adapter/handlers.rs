//! The part of a protocol node that is generic over the strategy. It calls the handlers and encodes
//! their messages and records as JSON.
//!
//! This code is compiled once for each of dozens of strategies, so everything that does not need
//! the strategy's types belongs in the parent module.

use swelkie_protocol::{Rng, Time};

use super::{NodeState, ROW, Topology};
use crate::node::Clocks;
use crate::strategy::{
    Context, ContextParts, Neighbors, Payloads, Peer, Rumor, Strategy, Tag, Wire, wire,
};

/// An event for a strategy to handle.
#[derive(Clone, Copy)]
pub(super) enum StrategyInput<'a> {
    /// The incarnation starts.
    Start,
    /// The neighbors are known, or have changed.
    Neighbors,
    /// A client broadcast a new rumor.
    Broadcast(Rumor),
    /// A timer expired.
    Timer(Tag),
    /// A message from a peer, as JSON. It is ignored if it cannot be decoded.
    Message(Peer, &'a str),
    /// A record that an earlier incarnation stored, as JSON.
    Record(&'a str),
}

/// A type-erased strategy.
pub(super) trait Handlers {
    /// Calls the handler for `event`, and appends its effects to the [`NodeState`].
    fn handle(&mut self, state: &mut NodeState, now: Time, rng: &mut Rng, event: StrategyInput);
}

/// The [`Handlers`] of one node that runs the strategy `S`.
pub(super) struct TypedHandlers<S: Strategy> {
    pub config: S::Config,
    strategy: S,
    payloads: Payloads<S>,
}

impl<S: Strategy> TypedHandlers<S> {
    /// Creates the strategy in its initial state.
    pub(super) fn new(config: S::Config) -> TypedHandlers<S> {
        TypedHandlers {
            strategy: S::new(&config),
            config,
            payloads: Payloads::default(),
        }
    }

    /// Encodes the queued records and messages, and moves them to `state`.
    fn encode_payloads(&mut self, state: &mut NodeState) {
        for record in self.payloads.records.drain(..) {
            state
                .records
                .push(wire::encode(&record, &state.table).into_bytes());
        }
        for multicast in self.payloads.multicasts.drain(..) {
            let text = wire::encode(&multicast.message, &state.table).into_bytes();
            state.messages.push((text, multicast.count));
        }
    }
}

/// Decodes a message or a record. Returns `None` if it is malformed.
fn decode<T: Wire>(text: &str, state: &mut NodeState) -> Option<T> {
    let decoded = wire::decode(text, &mut state.table).ok();
    state.reserve_rumors();
    decoded
}

impl<S: Strategy> Handlers for TypedHandlers<S> {
    fn handle(&mut self, state: &mut NodeState, now: Time, rng: &mut Rng, event: StrategyInput) {
        let (mut message, mut record) = (None, None);
        match event {
            StrategyInput::Message(_, text) => message = decode::<S::Message>(text, state),
            StrategyInput::Record(line) => record = decode::<S::Record>(line, state),
            _ => {}
        }
        let (me, size) = (state.me, state.table.member_count());
        let mut cx = Context::new(ContextParts {
            config: &self.config,
            id: me,
            size,
            now,
            // `now` is already a reading of this node's clock.
            clocks: Clocks::Synchronized,
            neighbors: match &state.topology {
                Topology::Unknown => Neighbors::Listed(&[]),
                Topology::Absent => Neighbors::Others { except: me, size },
                Topology::Listed(peers) => Neighbors::Listed(peers),
            },
            rng,
            known: &mut state.known,
            row: ROW,
            names: &state.table,
            effects: &mut state.effects,
            payloads: &mut self.payloads,
            scratch: &mut state.scratch,
        });
        let strategy = &mut self.strategy;
        match event {
            StrategyInput::Start => strategy.start(&mut cx),
            StrategyInput::Neighbors => strategy.on_neighbors(&mut cx),
            StrategyInput::Broadcast(rumor) => strategy.on_broadcast(rumor, &mut cx),
            StrategyInput::Timer(tag) => strategy.on_timer(tag, &mut cx),
            StrategyInput::Message(from, _) => {
                if let Some(message) = &message {
                    strategy.on_receive(from, message, &mut cx);
                }
            }
            StrategyInput::Record(_) => {
                if let Some(record) = record.take() {
                    strategy.on_record(record, &mut cx);
                }
            }
        }
        // Most messages are duplicates, which cause no effects.
        if !(self.payloads.multicasts.is_empty() && self.payloads.records.is_empty()) {
            self.encode_payloads(state);
        }
    }
}
