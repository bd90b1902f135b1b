//! Test fixtures: a [`Bench`] for one node, and a [`Cluster`] for many nodes in virtual time.

mod cluster;
mod protocol_nodes;
mod stats;
mod strategy_nodes;

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::json;
use swelkie_protocol::{Body, Message, Seed, Time};

use crate::host::Host;
use crate::node::{Effect, Node, Timer};

pub use cluster::{Cluster, LATENCY};
pub use stats::Mean;
pub use strategy_nodes::StrategyCluster;

/// One node; what it asks for comes back as text, `dest body` or `store record`.
pub struct Bench {
    host: Host,
    now: Time,
    timers: BTreeMap<(Time, Timer), ()>,
    /// What a driver would have on disk.
    pub stored: Vec<u8>,
}

impl Bench {
    /// `n1` of a cluster of `n1`, `n2`, `n3`.
    pub fn new(node: impl Node + 'static) -> Bench {
        Bench::start(node, "n1", &["n1", "n2", "n3"], Seed(1), Vec::new())
    }

    pub fn start(
        node: impl Node + 'static,
        name: &str,
        members: &[&str],
        seed: Seed,
        stored: Vec<u8>,
    ) -> Bench {
        let mut bench = Bench {
            host: Host::new(Box::new(node), seed, stored.clone()),
            now: Time::ZERO,
            timers: BTreeMap::new(),
            stored,
        };
        let sent = bench.receive("c0", &init(name, members));
        assert_eq!(sent[0], r#"c0 {"type":"init_ok","in_reply_to":1}"#);
        bench
    }

    pub fn receive(&mut self, src: &str, body: &str) -> Vec<String> {
        let message = message(src, self.host.id().as_str(), body);
        self.host.deliver(self.now, &message);
        self.effects()
    }

    /// Jumps to the earliest timer and fires it.
    pub fn wait(&mut self) -> Vec<String> {
        let ((at, timer), ()) = self.timers.pop_first().expect("a timer is set");
        self.now = at;
        self.host.fire(at, timer);
        self.effects()
    }

    pub fn has_timer(&self) -> bool {
        !self.timers.is_empty()
    }

    pub fn now(&self) -> Duration {
        self.now.since(Time::ZERO)
    }

    fn effects(&mut self) -> Vec<String> {
        let mut texts = Vec::new();
        for effect in self.host.drain() {
            match effect {
                Effect::Send { dest, body } => texts.push(format!("{dest} {body:?}")),
                Effect::SetTimer { timer, at } => drop(self.timers.insert((at, timer), ())),
                Effect::Sync => {}
                Effect::Store(line) => {
                    self.stored.extend_from_slice(&line);
                    let record = String::from_utf8(line).expect("records are text");
                    texts.push(format!("store {}", record.trim_end()));
                }
            }
        }
        texts
    }
}

pub fn message(src: &str, dest: &str, body: &str) -> Message {
    Message {
        src: src.into(),
        dest: dest.into(),
        body: Body::from_json(body.to_owned().into()),
    }
}

fn init(name: &str, members: &[&str]) -> String {
    json!({"type": "init", "msg_id": 1, "node_id": name, "node_ids": members}).to_string()
}

/// The neighbours of each node of a line.
pub fn line(nodes: usize) -> Vec<Vec<usize>> {
    let near = |node: usize| [node.checked_sub(1), (node + 1 < nodes).then_some(node + 1)];
    (0..nodes)
        .map(|node| near(node).into_iter().flatten().collect())
        .collect()
}
