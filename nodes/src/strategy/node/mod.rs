//! Runs any [`Strategy`] as a protocol [`Node`].
//!
//! ```text
//!   client: broadcast, read, topology │ add, read         peer: messages of S
//!        │                                                   │
//!        └─► values become rumors ─► S, typed ◄── JSON ──────┘
//!                                    │
//!            stored lines ◄──────────┼──► messages as JSON ──► peers
//! ```
//!
//! The node serves the `broadcast` and `g-set` workloads, which differ only in their field names.
//! A node that has received a `topology` replies to a read with `messages`, and any other node
//! with `value`. The node stores the strategy's own records and, if the strategy is durable, a line
//! `{"rumor":VALUE}` for each delivered value.
//!
//! The `topology` message sets the neighbors. If another client request arrives first, the node
//! assumes that the workload has no topology, and treats all other members as neighbors. The node
//! stores its neighbors in both cases, because it may be unable to learn them again after a kill:
//! not every harness resends the topology, and no other client request may arrive either.

mod admission;
mod handlers;
mod rumor_table;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use swelkie_protocol::{Body, Message, NodeId};

use super::{Effects, KnownRumors, Names, Peer, Scratch, Strategy, Tag};
use crate::node::{Context, Node, Timer};
use crate::requests::{self, Operation};
use crate::values::Values;
use handlers::{Handlers, StrategyInput, TypedHandlers};
use rumor_table::RumorTable;

/// A protocol node that runs the strategy `S` for the `broadcast` and `g-set` workloads.
pub struct StrategyNode<S: Strategy> {
    state: NodeState,
    strategy: TypedHandlers<S>,
}

/// The part of a node's state that does not depend on the strategy's type.
struct NodeState {
    table: RumorTable,
    known: KnownRumors,
    me: Peer,
    topology: Topology,
    timers: FxHashMap<Timer, Tag>,
    effects: Effects,
    /// Encoded records that are waiting to be stored.
    records: Vec<Vec<u8>>,
    /// Encoded messages that are waiting to be sent.
    messages: Vec<EncodedMulticast>,
    scratch: Scratch,
    /// `true` if delivered rumors are stored.
    durable: bool,
    /// `true` if the node is a spare (`--spares`) that has not been added to the cluster yet.
    is_spare: bool,
}

/// A message for the next `dest_count` entries of [`Effects::dests`].
struct EncodedMulticast {
    json: String,
    dest_count: u32,
}

/// The number of rumors that [`KnownRumors`] initially has room for: one word.
const INITIAL_RUMOR_CAPACITY: u32 = 64;

/// The node's row in its [`KnownRumors`] matrix, which has no other rows.
const ROW: Peer = Peer(0);

/// A node's knowledge of the topology.
#[derive(Debug, PartialEq, Eq)]
enum Topology {
    /// No client request has arrived yet.
    Unknown,
    /// The workload has no topology, so all other members are neighbors.
    Absent,
    Listed(Vec<Peer>),
}

/// A record that the node stores on disk, alongside the strategy's own records.
#[derive(Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
enum StoredLine<'a> {
    /// A delivered value.
    Rumor(#[serde(borrow)] &'a RawValue),
    #[serde(rename = "neighbors")]
    Neighbors(StoredNeighbors),
    /// The node was a spare, and has been added.
    Admitted,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
enum StoredNeighbors {
    /// The workload has no topology.
    All,
    #[serde(untagged)]
    Listed(Vec<NodeId>),
}

impl<S: Strategy> fmt::Debug for StrategyNode<S> {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.debug_struct("StrategyNode")
            .field("strategy", &std::any::type_name::<S>())
            .field("config", &self.strategy.config)
            .finish_non_exhaustive()
    }
}

impl<S: Strategy<Config: Default>> Default for StrategyNode<S> {
    fn default() -> Self {
        StrategyNode::new(S::Config::default())
    }
}

impl<S: Strategy> StrategyNode<S> {
    /// Creates a node with the given parameters.
    #[must_use]
    pub fn new(config: S::Config) -> StrategyNode<S> {
        let state = NodeState {
            table: RumorTable::default(),
            known: KnownRumors::new(1, INITIAL_RUMOR_CAPACITY),
            me: Peer(0),
            topology: Topology::Unknown,
            timers: FxHashMap::default(),
            effects: Effects::default(),
            records: Vec::new(),
            messages: Vec::new(),
            scratch: Scratch::default(),
            durable: S::DURABLE,
            is_spare: false,
        };
        let strategy = TypedHandlers::new(config);
        StrategyNode { state, strategy }
    }

    /// Returns all values that this node has seen, whether or not they were delivered.
    pub(crate) fn values(&self) -> &Values {
        self.state.table.values()
    }

    /// Returns the name of the field that holds the values in a `read_ok` reply.
    pub(crate) fn read_field(&self) -> &'static str {
        self.state.topology.read_field()
    }
}

impl<S: Strategy> Node for StrategyNode<S> {
    fn init(&mut self, _members: &[NodeId], cx: &mut Context) {
        self.state.init(&mut self.strategy, cx);
    }

    fn actions(&self, cx: &Context) -> &'static [&'static str] {
        if cx.spares().is_empty() {
            &[]
        } else {
            &["add-node"]
        }
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        self.state.receive(&mut self.strategy, message, cx);
    }

    fn timeout(&mut self, timer: Timer, cx: &mut Context) {
        self.state.timeout(&mut self.strategy, timer, cx);
    }
}

impl Topology {
    fn read_field(&self) -> &'static str {
        match self {
            Topology::Listed(_) => "messages",
            Topology::Unknown | Topology::Absent => "value",
        }
    }
}

impl NodeState {
    /// Calls a handler and applies its effects, except for messages and timers, which stay queued
    /// until `send` is called.
    fn call(&mut self, strategy: &mut dyn Handlers, cx: &mut Context, event: StrategyInput) {
        let now = cx.now();
        strategy.handle(self, now, cx.rng(), event);

        // Return early in the common case. Most messages are duplicates, which cause no effects.
        let effects = &self.effects;
        if effects.delivered.is_empty() && effects.withdrawn.is_empty() && self.records.is_empty() {
            return;
        }

        for rumor in self.effects.delivered.drain(..) {
            self.table.show(rumor);
            if self.durable {
                let value = serde_json::from_str(self.table.text(rumor))
                    .expect("interned values are valid JSON");
                cx.store(&StoredLine::Rumor(value));
            }
        }

        if !self.effects.withdrawn.is_empty() {
            self.table.hide(&self.effects.withdrawn);
            self.effects.withdrawn.clear();
        }

        for line in self.records.drain(..) {
            cx.store_line(line);
        }
    }

    /// Sends the queued messages and sets the queued timers.
    fn send(&mut self, cx: &mut Context) {
        if self.messages.is_empty() && self.effects.timers.is_empty() {
            return;
        }

        if self.is_spare {
            self.messages.clear();
        }

        // The destinations of all multicasts are stored consecutively.
        let mut dests = self.effects.dests.drain(..);
        for multicast in self.messages.drain(..) {
            let body = Body::from_json(multicast.json.into());
            for dest in dests.by_ref().take(multicast.dest_count as usize) {
                cx.send_body(self.table.name(dest), body.clone());
            }
        }

        for (delay_nanos, tag) in self.effects.timers.drain(..) {
            let timer = cx.set_timer(Duration::from_nanos(delay_nanos));
            self.timers.insert(timer, tag);
        }
    }

    /// Grows `known` to cover all interned rumors.
    fn reserve_rumors(&mut self) {
        self.known.reserve(self.table.len());
    }

    /// Handles a value that a client has broadcast or added.
    fn broadcast(&mut self, strategy: &mut dyn Handlers, value: &RawValue, cx: &mut Context) {
        let rumor = self.table.intern_rumor(value.get());
        self.reserve_rumors();
        // The strategy is not told about a value that the node already knows.
        if !self.known.insert(ROW, rumor) {
            return;
        }
        self.effects.delivered.push(rumor);
        self.call(strategy, cx, StrategyInput::Broadcast(rumor));
    }

    /// Handles a message from a sender that is not a member of the cluster.
    fn on_client_request(
        &mut self,
        strategy: &mut dyn Handlers,
        message: &Message,
        cx: &mut Context,
    ) {
        let Ok(request) = requests::Request::parse(&message.body) else {
            requests::malformed(cx, message, requests::INVALID_TOPOLOGY);
            return;
        };
        let operation = request.operation();

        // A workload that has a topology sends it before any other request.
        if self.topology == Topology::Unknown && !matches!(operation, Operation::Topology) {
            self.topology = Topology::Absent;
            cx.store(&StoredLine::Neighbors(StoredNeighbors::All));
            self.notify_neighbors(strategy, cx);
        }

        match operation {
            Operation::Topology => {
                let neighbors =
                    requests::reply_topology(cx, message, request.msg_id, request.topology);
                if let Some(neighbors) = neighbors {
                    self.on_topology(strategy, neighbors, cx);
                }
            }
            Operation::Insert { value, reply_type } => {
                // The value is stored first, then acknowledged, and then sent to peers.
                self.broadcast(strategy, value, cx);
                requests::ok(cx, message, request.msg_id, reply_type);
                self.send(cx);
            }
            Operation::Read => {
                let field = self.topology.read_field();
                requests::reply_list(
                    cx,
                    message,
                    request.msg_id,
                    field,
                    self.table.visible_json(),
                );
            }
            Operation::Malformed(text) => requests::malformed(cx, message, text),
            Operation::Unknown => requests::unknown(cx, message),
        }
    }

    /// Stores the neighbors from a `topology` request and notifies the strategy, if they changed.
    fn on_topology(
        &mut self,
        strategy: &mut dyn Handlers,
        neighbors: Vec<NodeId>,
        cx: &mut Context,
    ) {
        let topology = self.resolve_neighbors(&neighbors);
        if topology == self.topology {
            return;
        }

        self.topology = topology;
        cx.store(&StoredLine::Neighbors(StoredNeighbors::Listed(neighbors)));
        self.notify_neighbors(strategy, cx);
    }

    /// Returns the topology with these neighbors, ignoring this node and ids that are not members.
    fn resolve_neighbors(&self, neighbors: &[NodeId]) -> Topology {
        let peers = neighbors
            .iter()
            .filter_map(|id| self.table.peer(id))
            .filter(|&peer| peer != self.me)
            .collect();
        Topology::Listed(peers)
    }

    fn notify_neighbors(&mut self, strategy: &mut dyn Handlers, cx: &mut Context) {
        self.call(strategy, cx, StrategyInput::Neighbors);
        self.send(cx);
    }

    /// Restores the state that earlier incarnations stored.
    fn restore(&mut self, strategy: &mut dyn Handlers, cx: &mut Context) {
        // The lines are copied because the strategy's handler needs `cx` mutably.
        let lines: Vec<Vec<u8>> = cx.stored().map(<[u8]>::to_vec).collect();
        for line in &lines {
            if let Ok(json) = std::str::from_utf8(line) {
                self.restore_line(strategy, json, cx);
            }
        }
    }

    fn restore_line(&mut self, strategy: &mut dyn Handlers, json: &str, cx: &mut Context) {
        match serde_json::from_str(json) {
            Ok(StoredLine::Rumor(value)) => {
                let rumor = self.table.intern_rumor(value.get());
                self.reserve_rumors();
                if self.known.insert(ROW, rumor) {
                    self.table.show(rumor);
                }
            }
            Ok(StoredLine::Neighbors(StoredNeighbors::All)) => self.topology = Topology::Absent,
            Ok(StoredLine::Neighbors(StoredNeighbors::Listed(neighbors))) => {
                self.topology = self.resolve_neighbors(&neighbors);
            }
            Ok(StoredLine::Admitted) => self.is_spare = false,
            // Any other line is one of the strategy's own records.
            Err(_) => self.call(strategy, cx, StrategyInput::Record(json)),
        }
    }

    fn init(&mut self, strategy: &mut dyn Handlers, cx: &mut Context) {
        self.table.set_members(Arc::clone(&cx.members));
        self.me = self.table.peer(cx.id()).unwrap_or_default();
        self.is_spare = cx.spares().contains(cx.id());
        self.restore(strategy, cx);

        self.call(strategy, cx, StrategyInput::Start);
        self.send(cx);

        // If the topology was restored from the store, tell the strategy now, because the harness
        // may not send it again.
        if self.topology != Topology::Unknown {
            self.notify_neighbors(strategy, cx);
        }
    }

    fn receive(&mut self, strategy: &mut dyn Handlers, message: &Message, cx: &mut Context) {
        if !cx.spares().is_empty() && self.on_admission(message, cx) {
            return;
        }
        let Some(from) = self.table.peer(&message.src) else {
            return self.on_client_request(strategy, message, cx);
        };
        if !self.is_spare
            && let Ok(text) = std::str::from_utf8(message.body.as_bytes())
        {
            self.call(strategy, cx, StrategyInput::Message(from, text));
            self.send(cx);
        }
    }

    fn timeout(&mut self, strategy: &mut dyn Handlers, timer: Timer, cx: &mut Context) {
        if let Some(tag) = self.timers.remove(&timer) {
            self.call(strategy, cx, StrategyInput::Timer(tag));
            self.send(cx);
        }
    }
}
