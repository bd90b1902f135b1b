//! Test fixtures: a [`TestBench`] for one node, and a [`Cluster`] for many nodes in virtual time.

mod cluster;
mod protocol_nodes;
mod stats;
mod strategy_nodes;

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::json;
use swelkie_protocol::{Body, Message, Seed, Time};

use crate::host::Host;
use crate::node::{Effect, Node, Timer};

pub(crate) use cluster::{Cluster, LATENCY};
pub(crate) use stats::Mean;
pub(crate) use strategy_nodes::StrategyCluster;

/// A driver for one node that returns effects as text: `<dest> <body>` or `store <record>`.
pub(crate) struct TestBench {
    host: Host,
    now: Time,
    timers: BTreeSet<(Time, Timer)>,
    /// The contents of the node's store.
    pub stored: Vec<u8>,
}

impl TestBench {
    /// Starts `node` as `n1` in a cluster of `n1`, `n2` and `n3`.
    pub(crate) fn new(node: impl Node + 'static) -> TestBench {
        TestBench::start(node, "n1", &["n1", "n2", "n3"], Seed(1), Vec::new())
    }

    pub(crate) fn start(
        node: impl Node + 'static,
        name: &str,
        members: &[&str],
        seed: Seed,
        stored: Vec<u8>,
    ) -> TestBench {
        let mut bench = TestBench {
            host: Host::new(Box::new(node), seed, stored.clone()),
            now: Time::ZERO,
            timers: BTreeSet::new(),
            stored,
        };
        let sent = bench.receive("c0", &init(name, members));
        assert_eq!(sent[0], r#"c0 {"type":"init_ok","in_reply_to":1}"#);
        bench
    }

    pub(crate) fn receive(&mut self, src: &str, body: &str) -> Vec<String> {
        let message = message(src, self.host.id().as_str(), body);
        self.host.deliver(self.now, &message);
        self.effects()
    }

    /// Advances the clock to the earliest timer and fires it.
    pub(crate) fn wait(&mut self) -> Vec<String> {
        let (time, timer) = self.timers.pop_first().expect("a timer is set");
        self.now = time;
        self.host.fire(time, timer);
        self.effects()
    }

    pub(crate) fn has_timer(&self) -> bool {
        !self.timers.is_empty()
    }

    pub(crate) fn now(&self) -> Duration {
        self.now.since(Time::ZERO)
    }

    fn effects(&mut self) -> Vec<String> {
        let mut texts = Vec::new();
        for effect in self.host.drain() {
            match effect {
                Effect::Send { dest, body } => texts.push(format!("{dest} {body:?}")),
                Effect::SetTimer { timer, at } => {
                    self.timers.insert((at, timer));
                }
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

pub(crate) fn message(src: &str, dest: &str, body: &str) -> Message {
    Message {
        src: src.into(),
        dest: dest.into(),
        body: Body::from_json(body.to_owned().into()),
    }
}

fn init(name: &str, members: &[&str]) -> String {
    json!({"type": "init", "msg_id": 1, "node_id": name, "node_ids": members}).to_string()
}

/// Returns the neighbors of each node in a line topology.
pub(crate) fn line(nodes: usize) -> Vec<Vec<usize>> {
    (0..nodes)
        .map(|node| {
            (0..nodes)
                .filter(|other| other.abs_diff(node) == 1)
                .collect()
        })
        .collect()
}
