//! The only part of the lab that is generic over the strategy. It calls handlers and stores their
//! messages.
//!
//! This code is compiled once for each of dozens of strategies, so it should stay small.

use std::ops::Range;
use std::sync::Arc;

use swelkie_protocol::Peer;

use super::{Adjacency, MemberInput, Multicast, Nodes, Received, Shared};
use crate::strategy::{
    Context, ContextParts, Neighbors, Payloads, SharedContext, Strategy, Wire, wire,
};

/// The nodes and messages of strategy `S`.
pub struct TypedNodes<S: Strategy> {
    config: S::Config,
    neighbors: Option<Arc<Adjacency>>,
    nodes: Vec<S>,
    payloads: Payloads<S>,
    messages: Vec<SharedMessage<S::Message>>,
    /// Indices in `messages` that have no copies in flight and can be reused.
    free: Vec<u32>,
}

/// A message, stored once for all of its destinations.
struct SharedMessage<M> {
    message: M,
    from: Peer,
    /// The number of copies in flight.
    copies: u32,
}

impl<S: Strategy> TypedNodes<S> {
    /// Creates an empty set of nodes. [`Nodes::reset`] populates it.
    ///
    /// Without `neighbors`, the graph is complete.
    #[must_use]
    pub fn new(config: S::Config, neighbors: Option<Arc<Adjacency>>) -> TypedNodes<S> {
        TypedNodes {
            config,
            neighbors,
            nodes: Vec::new(),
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
        let node_neighbors = neighbors(self.neighbors.as_deref(), node, shared.size);
        let parts = context_parts(
            shared,
            &self.config,
            &mut self.payloads,
            node,
            node_neighbors,
        );
        handler(&mut self.nodes[node.index()], &mut Context::new(parts));
    }

    /// Stores the messages that the node `from` sent. Adds the messages' handles and the node's
    /// records to `shared`.
    fn publish_effects(&mut self, shared: &mut Shared, from: Peer) {
        // Reverse and `pop` instead of using `drain`. There is usually just one multicast, and
        // `drain` would then cost more than everything else. `pop` takes from the end, so the
        // reversal keeps the multicasts in the order in which their destinations were queued.
        self.payloads.multicasts.reverse();
        while let Some(multicast) = self.payloads.multicasts.pop() {
            let rumors = multicast.message.rumor_count() as u32;
            let bytes = if shared.measure_sizes {
                let json = wire::encode(&multicast.message, &shared.names);
                rumors
                    .saturating_mul(shared.payload)
                    .saturating_add(json.len() as u32)
            } else {
                0
            };

            let handle = self.store(SharedMessage {
                message: multicast.message,
                from,
                copies: multicast.count,
            });
            shared.messages.push(Multicast {
                message: handle,
                count: multicast.count,
                rumors,
                bytes,
            });
        }

        for record in &self.payloads.records {
            shared.records.push(wire::encode(record, &shared.names));
        }
        self.payloads.records.clear();
    }

    /// Stores a message, in a free slot if there is one, and returns its handle.
    fn store(&mut self, message: SharedMessage<S::Message>) -> u32 {
        if let Some(handle) = self.free.pop() {
            self.messages[handle as usize] = message;
            return handle;
        }
        self.messages.push(message);
        // The cast cannot overflow, because 2³² messages would not fit in memory.
        self.messages.len() as u32 - 1
    }
}

impl<S: Strategy> Nodes for TypedNodes<S> {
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
        let size = shared.size;
        let adjacency = self.neighbors.as_deref();
        let mut context = shared_context(shared, &self.config, &mut self.payloads);

        for node in nodes.map(Peer) {
            let cx = context.for_node(node, neighbors(adjacency, node, size));
            let strategy = &mut self.nodes[node.index()];
            match event {
                MemberInput::Start => strategy.start(cx),
                MemberInput::Neighbors => strategy.on_neighbors(cx),
                MemberInput::Broadcast(rumor) => strategy.on_broadcast(rumor, cx),
                MemberInput::Timer(tag) => strategy.on_timer(tag, cx),
            }
            if context.has_effects() {
                self.publish_effects(shared, node);
                return Some(node);
            }
        }
        None
    }

    fn restart(&mut self, shared: &mut Shared, node: Peer, records: &[String]) {
        self.nodes[node.index()] = S::new(&self.config);
        for json in records {
            let mut names = shared.names.clone();
            let record =
                wire::decode(json, &mut names).expect("a strategy can decode its own records");
            self.call(shared, node, |strategy, cx| strategy.on_record(record, cx));
        }

        self.call(shared, node, |strategy, cx| {
            strategy.start(cx);
            strategy.on_neighbors(cx);
        });
        self.publish_effects(shared, node);
    }

    /// Delivers the message in `slot` to a prefix of `dests`. Frees the slot after its last copy.
    fn receive(&mut self, shared: &mut Shared, dests: &[Peer], slot: u32) -> Received {
        let stored = &mut self.messages[slot as usize];
        let from = stored.from;
        let size = shared.size;
        let adjacency = self.neighbors.as_deref();
        let mut batch = shared_context(shared, &self.config, &mut self.payloads);

        // The nodes share one context, so delivery stops at the first node that has effects. Those
        // effects must be published as that node's before the next node runs.
        let mut count = 0;
        let mut acting_node = None;
        for &node in dests {
            let cx = batch.for_node(node, neighbors(adjacency, node, size));
            self.nodes[node.index()].on_receive(from, &stored.message, cx);
            count += 1;
            if batch.has_effects() {
                acting_node = Some(node);
                break;
            }
        }

        stored.copies -= count as u32;
        if stored.copies == 0 {
            self.free.push(slot);
        }
        if let Some(node) = acting_node {
            self.publish_effects(shared, node);
        }
        Received {
            count,
            has_effects: acting_node.is_some(),
            from,
        }
    }

    fn adjust_copies(&mut self, message: u32, change: i32) {
        let copies = &mut self.messages[message as usize].copies;
        *copies = copies.saturating_add_signed(change);
        if *copies == 0 {
            self.free.push(message);
        }
    }

    fn in_flight(&self) -> usize {
        self.messages.len() - self.free.len()
    }

    fn is_durable(&self) -> bool {
        S::DURABLE
    }
}

#[inline]
fn neighbors(adjacency: Option<&Adjacency>, node: Peer, size: u32) -> Neighbors<'_> {
    match adjacency {
        None => Neighbors::Others { except: node, size },
        Some(adjacency) => Neighbors::Listed(adjacency.neighbors(node)),
    }
}

/// Creates a context for calling many nodes in a row, which is cheaper than one context per call.
fn shared_context<'a, S: Strategy>(
    shared: &'a mut Shared,
    config: &'a S::Config,
    payloads: &'a mut Payloads<S>,
) -> SharedContext<'a, S> {
    // `SharedContext::for_node` replaces the node and its neighbors before each call.
    SharedContext::new(context_parts(
        shared,
        config,
        payloads,
        Peer(0),
        Neighbors::Listed(&[]),
    ))
}

fn context_parts<'a, S: Strategy>(
    shared: &'a mut Shared,
    config: &'a S::Config,
    payloads: &'a mut Payloads<S>,
    node: Peer,
    neighbors: Neighbors<'a>,
) -> ContextParts<'a, S> {
    ContextParts {
        config,
        id: node,
        size: shared.size,
        now: shared.now,
        clocks: shared.clocks,
        neighbors,
        rng: &mut shared.rng,
        known: &mut shared.known,
        row: node,
        names: &shared.names,
        effects: &mut shared.effects,
        payloads,
        scratch: &mut shared.scratch,
    }
}
