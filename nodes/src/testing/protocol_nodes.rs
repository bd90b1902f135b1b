//! A [`Cluster`] of protocol nodes `n0`, `n1`, … and one client, `c0`.
//!
//! The client's messages arrive immediately and are never lost.

use std::collections::BTreeMap;
use std::fmt::Display;

use serde_json::json;
use swelkie_protocol::{Body, Message, NodeId, Peer, Seed};

use super::cluster::{Cluster, Network, Nodes, Packet};
use super::{init, message};
use crate::host::Host;
use crate::node::{Effect, Node, Timer};

const CLIENT: &str = "c0";

/// Nodes that run in a [`Host`] and exchange JSON.
pub(crate) struct ProtocolNodes {
    make: Box<dyn Fn() -> Box<dyn Node>>,
    seed: Seed,
    ids: Vec<NodeId>,
    members: Vec<Member>,
    /// The `topology` request, which is repeated after a restart.
    topology: Option<String>,
    last_msg_id: u64,
    /// Replies to the client, by `in_reply_to`.
    replies: BTreeMap<u64, Body>,
}

struct Member {
    host: Host,
    stored: Vec<u8>,
    incarnation: u64,
}

impl ProtocolNodes {
    fn spawn(&self, node: usize, incarnation: u64, stored: Vec<u8>) -> Member {
        let seed = self.seed.child(&format!("n{node}/{incarnation}"));
        Member {
            host: Host::new((self.make)(), seed, stored.clone()),
            stored,
            incarnation,
        }
    }

    fn deliver(&mut self, node: Peer, message: &Message, network: &mut Network<Self>) {
        self.members[node.index()]
            .host
            .deliver(network.now, message);
        self.apply_effects(node, network);
    }

    fn apply_effects(&mut self, node: Peer, network: &mut Network<Self>) {
        let member = &mut self.members[node.index()];
        for effect in member.host.drain() {
            match effect {
                Effect::Store(line) => member.stored.extend_from_slice(&line),
                Effect::Sync => {}
                Effect::SetTimer { timer, at } => network.set_timer(node, at, timer),
                Effect::Send { dest, body } if dest.as_str() == CLIENT => {
                    let in_reply_to = body.header().unwrap().in_reply_to().expect("a reply");
                    self.replies.insert(in_reply_to, body);
                }
                Effect::Send { dest, body } => {
                    let to = self
                        .ids
                        .iter()
                        .position(|id| *id == dest)
                        .expect("a member");
                    network.send(node, Peer(to as u32), body);
                }
            }
        }
    }
}

impl Nodes for ProtocolNodes {
    type Message = Body;
    type Timer = Timer;

    fn receive(&mut self, packet: Packet<Body>, network: &mut Network<Self>) {
        let message = Message {
            src: self.ids[packet.from.index()].clone(),
            dest: self.ids[packet.to.index()].clone(),
            body: packet.message,
        };
        self.deliver(packet.to, &message, network);
    }

    fn fire(&mut self, node: Peer, timer: Timer, network: &mut Network<Self>) {
        self.members[node.index()].host.fire(network.now, timer);
        self.apply_effects(node, network);
    }
}

impl Cluster<ProtocolNodes> {
    /// Returns a cluster of `size` initialized nodes.
    pub(crate) fn new(seed: u64, size: usize, make: impl Fn() -> Box<dyn Node> + 'static) -> Self {
        println!("seed {seed}");
        let seed = Seed(seed);
        let mut nodes = ProtocolNodes {
            make: Box::new(make),
            seed,
            ids: (0..size).map(|node| format!("n{node}").into()).collect(),
            members: Vec::new(),
            topology: None,
            last_msg_id: 0,
            replies: BTreeMap::new(),
        };
        nodes.members = (0..size)
            .map(|node| nodes.spawn(node, 0, Vec::new()))
            .collect();

        let network = Network::new(seed.fork("network"));
        let mut cluster = Cluster { nodes, network };
        for node in 0..size {
            cluster.init(node);
        }
        cluster
    }

    /// Sends `topology` to every node.
    pub(crate) fn topology(&mut self, neighbors: &[Vec<usize>]) {
        let ids = &self.nodes.ids;
        let mut map: BTreeMap<&NodeId, Vec<&NodeId>> = BTreeMap::new();
        for (id, listed) in ids.iter().zip(neighbors) {
            map.insert(id, listed.iter().map(|&node| &ids[node]).collect());
        }

        let body = json!({"type": "topology", "topology": map}).to_string();
        for node in 0..self.nodes.ids.len() {
            self.request(node, &body);
        }
        self.nodes.topology = Some(body);
    }

    /// Adds a `msg_id` to `body` and sends it from the client. Returns the immediate reply, if any.
    pub(crate) fn request(&mut self, node: usize, body: &str) -> Option<Body> {
        self.nodes.last_msg_id += 1;
        let msg_id = self.nodes.last_msg_id;
        let body =
            Body::from_json(body.to_owned().into()).with_field("msg_id", &msg_id.to_string());
        self.send_from_client(node, body.text());
        self.nodes.replies.remove(&msg_id)
    }

    /// Broadcasts `value`, which must be JSON, and asserts that the node acknowledges it.
    pub(crate) fn broadcast(&mut self, node: usize, value: impl Display) {
        let body = format!(r#"{{"type":"broadcast","message":{value}}}"#);
        assert!(self.request(node, &body).is_some(), "no reply to {body}");
    }

    /// Reads a node, and returns the integers in the reply's `field`, sorted.
    pub(crate) fn read(&mut self, node: usize, field: &str) -> Vec<i64> {
        let mut values: Vec<i64> = serde_json::from_value(self.read_value(node, field)).unwrap();
        values.sort_unstable();
        values
    }

    pub(crate) fn read_value(&mut self, node: usize, field: &str) -> serde_json::Value {
        let body = self
            .request(node, r#"{"type":"read"}"#)
            .expect("a read is answered");
        body.parse::<serde_json::Value>().unwrap()[field].take()
    }

    /// Kills a node and restarts it with its store.
    pub(crate) fn restart(&mut self, node: usize) {
        let killed = &self.nodes.members[node];
        let restarted = self
            .nodes
            .spawn(node, killed.incarnation + 1, killed.stored.clone());
        self.nodes.members[node] = restarted;
        self.network.cancel_timers(Peer(node as u32));

        self.init(node);
        if let Some(topology) = self.nodes.topology.clone() {
            self.request(node, &topology);
        }
    }

    /// Kills a node and restarts it with an empty store.
    pub(crate) fn wipe(&mut self, node: usize) {
        self.nodes.members[node].stored.clear();
        self.restart(node);
    }

    fn init(&mut self, node: usize) {
        let ids: Vec<&str> = self.nodes.ids.iter().map(NodeId::as_str).collect();
        let body = init(ids[node], &ids);
        self.send_from_client(node, &body);
    }

    fn send_from_client(&mut self, node: usize, body: &str) {
        let message = message(CLIENT, self.nodes.ids[node].as_str(), body);
        self.nodes
            .deliver(Peer(node as u32), &message, &mut self.network);
    }
}
