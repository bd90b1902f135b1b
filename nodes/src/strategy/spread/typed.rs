//! The one part of a protocol node that is compiled for each strategy: it calls handlers
//! and turns what they say into JSON.
//!
//! There are dozens of strategies, so whatever need not know their types is elsewhere.

use swelkie_protocol::{Rng, Time};

use super::{ROW, Shared, Topology};
use crate::node::Clocks;
use crate::strategy::{
    Context, Neighbours, Payloads, Peer, Rumor, Strategy, Surroundings, Tag, Wire, wire,
};

/// What a strategy is told.
#[derive(Clone, Copy)]
pub enum StrategyInput<'a> {
    /// The cluster is there.
    Start,
    /// Its neighbours are known.
    Neighbours,
    /// A client gave it a rumor that it did not know.
    Broadcast(Rumor),
    /// A timer is due.
    Timer(Tag),
    /// A peer said this; nothing happens if the strategy does not understand it.
    Message(Peer, &'a str),
    /// An earlier incarnation stored this.
    Record(&'a str),
}

/// A strategy whose type need not be known. Contract: what its handlers ask for is added to
/// [`Shared`].
pub trait Handlers {
    /// Lets the strategy act.
    fn handle(&mut self, shared: &mut Shared, now: Time, rng: &mut Rng, event: StrategyInput);
}

/// One node of the strategy `S`.
pub struct Typed<S: Strategy> {
    pub config: S::Config,
    strategy: S,
    payloads: Payloads<S>,
}

impl<S: Strategy> Typed<S> {
    /// One that remembers nothing.
    pub fn new(config: S::Config) -> Typed<S> {
        Typed {
            strategy: S::new(&config),
            config,
            payloads: Payloads::default(),
        }
    }

    /// Hands over what the strategy asked for.
    fn hand_over(&mut self, shared: &mut Shared) {
        for record in self.payloads.records.drain(..) {
            shared
                .records
                .push(wire::encode(&record, &shared.heard).into_bytes());
        }
        for multicast in self.payloads.multicasts.drain(..) {
            let text = wire::encode(&multicast.message, &shared.heard).into_bytes();
            shared.messages.push((text, multicast.count));
        }
    }
}

/// Reads a message or a record.
fn read<T: Wire>(text: &str, shared: &mut Shared) -> Option<T> {
    let read = wire::decode(text, &mut shared.heard).ok();
    shared.make_room();
    read
}

impl<S: Strategy> Handlers for Typed<S> {
    fn handle(&mut self, shared: &mut Shared, now: Time, rng: &mut Rng, event: StrategyInput) {
        let (mut said, mut record) = (None, None);
        match event {
            StrategyInput::Message(_, text) => said = read::<S::Message>(text, shared),
            StrategyInput::Record(line) => record = read::<S::Record>(line, shared),
            _ => {}
        }
        let (me, size) = (shared.me, shared.heard.members());
        let mut cx = Context::new(Surroundings {
            config: &self.config,
            id: me,
            size,
            now,
            // The node's own already.
            clocks: Clocks::InStep,
            neighbours: match &shared.topology {
                Topology::Unknown => Neighbours::Listed(&[]),
                Topology::Absent => Neighbours::Others { but: me, size },
                Topology::Told(peers) => Neighbours::Listed(peers),
            },
            rng,
            known: &mut shared.known,
            row: ROW,
            names: &shared.heard,
            effects: &mut shared.effects,
            payloads: &mut self.payloads,
            scratch: &mut shared.scratch,
        });
        let strategy = &mut self.strategy;
        match event {
            StrategyInput::Start => strategy.start(&mut cx),
            StrategyInput::Neighbours => strategy.on_neighbours(&mut cx),
            StrategyInput::Broadcast(rumor) => strategy.on_broadcast(rumor, &mut cx),
            StrategyInput::Timer(tag) => strategy.on_timer(tag, &mut cx),
            StrategyInput::Message(from, _) => {
                if let Some(said) = &said {
                    strategy.on_receive(from, said, &mut cx);
                }
            }
            StrategyInput::Record(_) => {
                if let Some(record) = record.take() {
                    strategy.on_record(record, &mut cx);
                }
            }
        }
        // Most messages are copies, which ask for nothing.
        if !(self.payloads.multicasts.is_empty() && self.payloads.records.is_empty()) {
            self.hand_over(shared);
        }
    }
}
