//! Any strategy as a protocol node.
//!
//! ```text
//!   client: broadcast, read, topology │ add, read         peer: what S says
//!        │                                                   │
//!        └─► values become rumors ─► S, typed ◄── JSON ──────┘
//!                                    │
//!            store lines ◄───────────┼──► messages as JSON ──► peers
//! ```
//!
//! Serves the workloads `broadcast` and `g-set`, which are the same in other words.
//! A node that was sent a `topology` answers a read with `messages`, any other with `value`.
//! Stored lines are `{"rumor":VALUE}` for what was delivered, if the strategy stores
//! that, and the strategy's own records.
//!
//! Neighbours come with `topology`. A workload without one never sends it; then, from
//! the first request of a client, everybody else is a neighbour. A strategy that stores
//! notes either, because after a kill perhaps no client speaks to it again, and not every
//! harness repeats the topology.

mod heard;
mod typed;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use swelkie_protocol::{Body, Message, NodeId};

use super::{Effects, Known, Names, Peer, Scratch, Strategy, Tag};
use crate::node::{Context, Node, Timer};
use crate::{requests, values::Values};
use heard::RumorTable;
use typed::{Handlers, StrategyInput, Typed};

/// A protocol node that runs a strategy. See the module.
pub struct StrategyNode<S: Strategy> {
    shared: Shared,
    strategy: Typed<S>,
}

/// Everything of a node but its strategy.
struct Shared {
    heard: RumorTable,
    known: Known,
    me: Peer,
    topology: Topology,
    timers: FxHashMap<Timer, Tag>,
    effects: Effects,
    /// Lines to be stored.
    records: Vec<Vec<u8>>,
    /// Messages, and how many of the destinations each is for.
    messages: Vec<(Vec<u8>, u32)>,
    scratch: Scratch,
    /// Whether what is delivered is stored.
    stores: bool,
}

/// A node alone with its knowledge has the first row of it.
const ROW: Peer = Peer(0);

/// What a node knows of its neighbours.
#[derive(Debug, PartialEq, Eq)]
enum Topology {
    Unknown,
    Absent,
    Told(Vec<Peer>),
}

/// A stored line other than the strategy's own records.
#[derive(Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
enum StoredLine<'a> {
    /// A delivered value.
    Rumor(#[serde(borrow)] &'a RawValue),
    Neighbours(StoredNeighbours),
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
enum StoredNeighbours {
    /// The workload has no topology.
    Everybody,
    #[serde(untagged)]
    Listed(Vec<NodeId>),
}

impl<S: Strategy> fmt::Debug for StrategyNode<S> {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.debug_struct("StrategyNode")
            .field("strategy", &S::ABOUT.name)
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
    /// A node with these parameters.
    #[must_use]
    pub fn new(config: S::Config) -> StrategyNode<S> {
        let shared = Shared {
            heard: RumorTable::default(),
            known: Known::new(1, 64),
            me: Peer(0),
            topology: Topology::Unknown,
            timers: FxHashMap::default(),
            effects: Effects::default(),
            records: Vec::new(),
            messages: Vec::new(),
            scratch: Scratch::default(),
            stores: S::STORES,
        };
        let strategy = Typed::new(config);
        StrategyNode { shared, strategy }
    }

    /// What this node has heard of.
    pub(crate) fn values(&self) -> &Values {
        self.shared.heard.values()
    }

    /// The field in which a read shows what is here.
    pub(crate) fn shown_as(&self) -> &'static str {
        self.shared.topology.shown_as()
    }
}

impl<S: Strategy> Node for StrategyNode<S> {
    fn init(&mut self, _members: &[NodeId], cx: &mut Context) {
        self.shared.init(&mut self.strategy, cx);
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        self.shared.receive(&mut self.strategy, message, cx);
    }

    fn timeout(&mut self, timer: Timer, cx: &mut Context) {
        self.shared.timeout(&mut self.strategy, timer, cx);
    }
}

impl Topology {
    fn shown_as(&self) -> &'static str {
        match self {
            Topology::Told(_) => "messages",
            Topology::Unknown | Topology::Absent => "value",
        }
    }
}

impl Shared {
    /// Lets the strategy act and carries out what it asked for, up to what is to be sent.
    fn call(&mut self, strategy: &mut dyn Handlers, cx: &mut Context, event: StrategyInput) {
        let now = cx.now();
        strategy.handle(self, now, cx.rng(), event);
        let asked = &self.effects;
        if asked.delivered.is_empty() && asked.withdrawn.is_empty() && self.records.is_empty() {
            return;
        }
        for rumor in self.effects.delivered.drain(..) {
            self.heard.show(rumor);
            if self.stores {
                let value = serde_json::from_str(self.heard.text(rumor)).expect("a value is JSON");
                cx.store(&StoredLine::Rumor(value));
            }
        }
        if !self.effects.withdrawn.is_empty() {
            self.heard.hide(&self.effects.withdrawn);
            self.effects.withdrawn.clear();
        }
        for line in self.records.drain(..) {
            cx.store_line(line);
        }
    }

    /// Sends what is to be sent and sets the timers.
    fn send(&mut self, cx: &mut Context) {
        if self.messages.is_empty() && self.effects.timers.is_empty() {
            return;
        }
        let mut dests = self.effects.dests.drain(..);
        for (text, count) in self.messages.drain(..) {
            let body = Body::from_json(text.into());
            for dest in dests.by_ref().take(count as usize) {
                cx.send_body(self.heard.name(dest), body.clone());
            }
        }
        drop(dests);
        for (after, tag) in self.effects.timers.drain(..) {
            let timer = cx.set_timer(Duration::from_nanos(after));
            self.timers.insert(timer, tag);
        }
    }

    /// Makes room for what was heard of last.
    fn make_room(&mut self) {
        self.known.reserve(self.heard.len());
    }

    /// A client hands in a value.
    fn broadcast(&mut self, strategy: &mut dyn Handlers, value: &RawValue, cx: &mut Context) {
        let rumor = self.heard.read_rumor(value.get());
        self.make_room();
        if !self.known.insert(ROW, rumor) {
            return;
        }
        self.effects.delivered.push(rumor);
        self.call(strategy, cx, StrategyInput::Broadcast(rumor));
    }

    fn client_asked(&mut self, strategy: &mut dyn Handlers, message: &Message, cx: &mut Context) {
        let Ok(request) = requests::Request::read(&message.body) else {
            return requests::malformed(cx, message, requests::TOPOLOGY);
        };
        let msg_id = request.msg_id;
        let kind = &*request.kind;
        if kind == "topology" {
            if let Some(neighbours) = requests::neighbours(cx, message, msg_id, request.topology)
                && self.is_news(&neighbours)
            {
                cx.store(&StoredLine::Neighbours(StoredNeighbours::Listed(
                    neighbours,
                )));
                self.meet(strategy, cx);
            }
            return;
        }
        if matches!(self.topology, Topology::Unknown) {
            self.topology = Topology::Absent;
            cx.store(&StoredLine::Neighbours(StoredNeighbours::Everybody));
            self.meet(strategy, cx);
        }
        match (kind, request.message, request.element) {
            ("broadcast", Some(value), _) => {
                self.broadcast(strategy, value, cx);
                requests::ok(cx, message, msg_id, "broadcast_ok");
                self.send(cx);
            }
            ("add", _, Some(value)) => {
                self.broadcast(strategy, value, cx);
                requests::ok(cx, message, msg_id, "add_ok");
                self.send(cx);
            }
            ("read", _, _) => {
                let listed = self.heard.listed();
                requests::list(cx, message, msg_id, self.topology.shown_as(), listed);
            }
            ("broadcast", None, _) => {
                requests::malformed(cx, message, "broadcast wants a field `message`");
            }
            ("add", _, None) => requests::malformed(cx, message, "add wants a field `element`"),
            _ => requests::unknown(cx, message),
        }
    }

    /// Takes these for the neighbours in the topology; whether that changes anything.
    fn is_news(&mut self, neighbours: &[NodeId]) -> bool {
        let peers = neighbours.iter().filter_map(|id| self.heard.peer(id));
        let told = Topology::Told(peers.filter(|&peer| peer != self.me).collect());
        std::mem::replace(&mut self.topology, told) != self.topology
    }

    fn meet(&mut self, strategy: &mut dyn Handlers, cx: &mut Context) {
        self.call(strategy, cx, StrategyInput::Neighbours);
        self.send(cx);
    }

    /// Takes back what earlier incarnations stored.
    fn restore(&mut self, strategy: &mut dyn Handlers, cx: &mut Context) {
        let lines: Vec<Vec<u8>> = cx.stored().map(<[u8]>::to_vec).collect();
        for line in lines {
            let Ok(line) = std::str::from_utf8(&line) else {
                continue;
            };
            match serde_json::from_str(line) {
                Ok(StoredLine::Rumor(value)) => {
                    let rumor = self.heard.read_rumor(value.get());
                    self.make_room();
                    if self.known.insert(ROW, rumor) {
                        self.heard.show(rumor);
                    }
                }
                Ok(StoredLine::Neighbours(StoredNeighbours::Everybody)) => {
                    self.topology = Topology::Absent
                }
                Ok(StoredLine::Neighbours(StoredNeighbours::Listed(neighbours))) => {
                    self.is_news(&neighbours);
                }
                Err(_) => self.call(strategy, cx, StrategyInput::Record(line)),
            }
        }
    }

    fn init(&mut self, strategy: &mut dyn Handlers, cx: &mut Context) {
        self.heard.meet(Arc::clone(&cx.members));
        self.me = self.heard.peer(cx.id()).unwrap_or_default();
        self.restore(strategy, cx);
        self.call(strategy, cx, StrategyInput::Start);
        self.send(cx);
        if self.topology != Topology::Unknown {
            self.meet(strategy, cx);
        }
    }

    fn receive(&mut self, strategy: &mut dyn Handlers, message: &Message, cx: &mut Context) {
        let Some(from) = self.heard.peer(&message.src) else {
            return self.client_asked(strategy, message, cx);
        };
        if let Ok(text) = std::str::from_utf8(message.body.as_bytes()) {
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
