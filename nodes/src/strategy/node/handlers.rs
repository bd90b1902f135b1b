//! The part of a `StrategyNode` that is generic over the strategy. It calls the handlers and
//! encodes their messages and records as JSON.
//!
//! This code is compiled once for each of dozens of strategies, so everything that does not need
//! the strategy's types belongs in the parent module.

use swelkie_protocol::{Rng, Time};

use super::{EncodedMulticast, NodeState, ROW, Topology};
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
            let json = wire::encode(&record, &state.table);
            state.records.push(json.into_bytes());
        }
        for multicast in self.payloads.multicasts.drain(..) {
            state.messages.push(EncodedMulticast {
                json: wire::encode(&multicast.message, &state.table),
                dest_count: multicast.count,
            });
        }
    }
}

/// Returns the context in which a handler of this node runs.
fn context<'a, S: Strategy>(
    config: &'a S::Config,
    payloads: &'a mut Payloads<S>,
    state: &'a mut NodeState,
    now: Time,
    rng: &'a mut Rng,
) -> Context<'a, S> {
    let size = state.table.member_count();
    let neighbors = match &state.topology {
        Topology::Unknown => Neighbors::Listed(&[]),
        Topology::Absent => Neighbors::Others {
            except: state.me,
            size,
        },
        Topology::Listed(peers) => Neighbors::Listed(peers),
    };

    Context::new(ContextParts {
        config,
        id: state.me,
        size,
        now,
        // `now` is already a reading of this node's clock.
        clocks: Clocks::Synchronized,
        neighbors,
        rng,
        known: &mut state.known,
        row: ROW,
        names: &state.table,
        effects: &mut state.effects,
        payloads,
        scratch: &mut state.scratch,
    })
}

/// Decodes a message or a record. Returns `None` if it is malformed.
fn decode<T: Wire>(text: &str, state: &mut NodeState) -> Option<T> {
    let decoded = wire::decode(text, &mut state.table).ok();
    state.reserve_rumors();
    decoded
}

impl<S: Strategy> Handlers for TypedHandlers<S> {
    fn handle(&mut self, state: &mut NodeState, now: Time, rng: &mut Rng, event: StrategyInput) {
        let TypedHandlers {
            config,
            strategy,
            payloads,
        } = self;

        // Decoding interns values in `state`, so it must finish before the context borrows `state`.
        match event {
            StrategyInput::Start => strategy.start(&mut context(config, payloads, state, now, rng)),
            StrategyInput::Neighbors => {
                strategy.on_neighbors(&mut context(config, payloads, state, now, rng));
            }
            StrategyInput::Broadcast(rumor) => {
                strategy.on_broadcast(rumor, &mut context(config, payloads, state, now, rng));
            }
            StrategyInput::Timer(tag) => {
                strategy.on_timer(tag, &mut context(config, payloads, state, now, rng));
            }
            StrategyInput::Message(from, json) => {
                if let Some(message) = decode(json, state) {
                    let mut cx = context(config, payloads, state, now, rng);
                    strategy.on_receive(from, &message, &mut cx);
                }
            }
            StrategyInput::Record(json) => {
                if let Some(record) = decode(json, state) {
                    strategy.on_record(record, &mut context(config, payloads, state, now, rng));
                }
            }
        }

        // Skip the encoding in the common case. Most messages are duplicates, which cause no
        // effects.
        if !payloads.multicasts.is_empty() || !payloads.records.is_empty() {
            self.encode_payloads(state);
        }
    }
}
