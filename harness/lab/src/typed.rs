//! The one part of the laboratory that is compiled for each strategy: it calls handlers and
//! keeps their messages.
//!
//! There are dozens of strategies, so whatever need not know their types is elsewhere.

use std::ops::Range;
use std::sync::Arc;

use swelkie_nodes::registry::{self, SpecError, Visitor};
use swelkie_nodes::strategy::{
    Context, Neighbours, Payloads, SharedContext, Strategy, Surroundings, Wire, wire,
};
use swelkie_protocol::Peer;

use super::Neighbourhoods;
use super::conditions::Conditions;
use super::counters::Multicast;
use super::members::{MemberInput, Nodes, Received, Shared};

/// The nodes of a strategy, `sample:fanout=7`, under these conditions.
///
/// # Errors
/// If there is no such strategy.
pub fn nodes(strategy: &str, conditions: &Conditions) -> Result<Box<dyn Nodes>, SpecError> {
    struct Make<'a>(&'a Conditions);
    impl Visitor for Make<'_> {
        type Output = Box<dyn Nodes>;
        fn visit<S: Strategy + 'static>(self, config: S::Config) -> Box<dyn Nodes> {
            Box::new(Typed::<S>::new(config, self.0))
        }
    }
    registry::visit(strategy, Make(conditions))
}

/// Nodes of the strategy `S`.
pub struct Typed<S: Strategy> {
    config: S::Config,
    neighbours: Option<Arc<Neighbourhoods>>,
    nodes: Vec<S>,
    payloads: Payloads<S>,
    messages: Vec<SharedMessage<S::Message>>,
    /// Numbers of messages that have arrived everywhere, to be used again.
    free: Vec<u32>,
}

/// A message, once however many it is for.
struct SharedMessage<M> {
    message: M,
    from: Peer,
    /// How many copies are on their way.
    copies: u32,
}

impl<S: Strategy> Typed<S> {
    /// Nodes of this strategy, none of which is there yet.
    pub fn new(config: S::Config, conditions: &Conditions) -> Typed<S> {
        Typed {
            config,
            neighbours: conditions.neighbours.clone(),
            nodes: Vec::with_capacity(conditions.nodes as usize),
            payloads: Payloads::default(),
            messages: Vec::new(),
            free: Vec::new(),
        }
    }

    fn call(
        &mut self,
        shared: &mut Shared,
        node: Peer,
        handler: impl FnOnce(&mut S, &mut Context<S>),
    ) {
        let at = neighbours(self.neighbours.as_deref(), node, shared.size);
        let at = surroundings(shared, &self.config, &mut self.payloads, node, at);
        handler(&mut self.nodes[node.index()], &mut Context::new(at));
    }

    /// Hands over what `from` asked for; its messages stay here under their numbers.
    fn hand_over(&mut self, shared: &mut Shared, from: Peer) {
        let payloads = &mut self.payloads;
        // There is mostly one, for which `drain` costs more than all the rest.
        payloads.multicasts.reverse();
        while let Some(multicast) = payloads.multicasts.pop() {
            let (message, copies) = (multicast.message, multicast.count);
            let carried = message.carried() as u32;
            let mut bytes = 0;
            if shared.sizes {
                let text = wire::encode(&message, &shared.names);
                let payload = carried.saturating_mul(shared.payload);
                bytes = payload.saturating_add(text.len() as u32);
            }
            let underway = SharedMessage {
                message,
                from,
                copies,
            };
            // 2³² messages would not fit into memory.
            let number = match self.free.pop() {
                Some(number) => {
                    self.messages[number as usize] = underway;
                    number
                }
                None => {
                    self.messages.push(underway);
                    self.messages.len() as u32 - 1
                }
            };
            shared.messages.push(Multicast {
                message: number,
                count: copies,
                carried,
                bytes,
            });
        }
        for record in &payloads.records {
            shared.records.push(wire::encode(record, &shared.names));
        }
        payloads.records.clear();
    }
}

impl<S: Strategy> Nodes for Typed<S> {
    fn reset(&mut self, count: u32) {
        self.messages.clear();
        self.free.clear();
        self.nodes.clear();
        let config = &self.config;
        self.nodes.extend((0..count).map(|_| S::new(config)));
    }

    fn handle(
        &mut self,
        shared: &mut Shared,
        nodes: Range<u32>,
        event: MemberInput,
    ) -> Option<Peer> {
        let (size, neighbourhoods) = (shared.size, self.neighbours.as_deref());
        let nobody = Neighbours::Listed(&[]);
        let at = surroundings(shared, &self.config, &mut self.payloads, Peer(0), nobody);
        let mut context = SharedContext::new(at);
        for node in nodes.map(Peer) {
            let cx = context.of(node, neighbours(neighbourhoods, node, size));
            let strategy = &mut self.nodes[node.index()];
            match event {
                MemberInput::Start => strategy.start(cx),
                MemberInput::Neighbours => strategy.on_neighbours(cx),
                MemberInput::Broadcast(rumor) => strategy.on_broadcast(rumor, cx),
                MemberInput::Timer(tag) => strategy.on_timer(tag, cx),
            }
            if context.asked() {
                self.hand_over(shared, node);
                return Some(node);
            }
        }
        None
    }

    fn restart(&mut self, shared: &mut Shared, node: Peer, records: &[String]) {
        self.nodes[node.index()] = S::new(&self.config);
        for record in records {
            let mut names = shared.names.clone();
            let record = wire::decode(record, &mut names);
            let record = record.expect("a strategy reads the records that it writes");
            self.call(shared, node, |strategy, cx| strategy.on_record(record, cx));
        }
        self.call(shared, node, |strategy, cx| {
            strategy.start(cx);
            strategy.on_neighbours(cx);
        });
        self.hand_over(shared, node);
    }

    fn receive(&mut self, shared: &mut Shared, dests: &[Peer], message: u32) -> Received {
        let underway = &mut self.messages[message as usize];
        let (from, mut count, mut acts) = (underway.from, 0, false);
        let (size, neighbourhoods) = (shared.size, self.neighbours.as_deref());
        let nobody = Neighbours::Listed(&[]);
        let at = surroundings(shared, &self.config, &mut self.payloads, from, nobody);
        let mut context = SharedContext::new(at);
        for &node in dests {
            let cx = context.of(node, neighbours(neighbourhoods, node, size));
            self.nodes[node.index()].on_receive(from, &underway.message, cx);
            count += 1;
            if context.asked() {
                acts = true;
                break;
            }
        }
        underway.copies -= count as u32;
        if underway.copies == 0 {
            self.free.push(message);
        }
        if acts {
            self.hand_over(shared, dests[count - 1]);
        }
        Received { count, acts, from }
    }

    fn copies(&mut self, message: u32, change: i32) {
        let copies = &mut self.messages[message as usize].copies;
        *copies = copies.saturating_add_signed(change);
        if *copies == 0 {
            self.free.push(message);
        }
    }

    #[cfg(test)]
    fn underway(&self) -> usize {
        self.messages.len() - self.free.len()
    }

    fn stores(&self) -> bool {
        S::STORES
    }
}

fn neighbours(all: Option<&Neighbourhoods>, node: Peer, size: u32) -> Neighbours<'_> {
    match all {
        None => Neighbours::Others { but: node, size },
        Some(all) => Neighbours::Listed(all.of(node)),
    }
}

fn surroundings<'a, S: Strategy>(
    shared: &'a mut Shared,
    config: &'a S::Config,
    payloads: &'a mut Payloads<S>,
    node: Peer,
    neighbours: Neighbours<'a>,
) -> Surroundings<'a, S> {
    Surroundings {
        config,
        id: node,
        size: shared.size,
        now: shared.now,
        clocks: shared.clocks,
        neighbours,
        rng: &mut shared.rng,
        known: &mut shared.known,
        row: node,
        names: &shared.names,
        effects: &mut shared.effects,
        payloads,
        scratch: &mut shared.scratch,
    }
}
