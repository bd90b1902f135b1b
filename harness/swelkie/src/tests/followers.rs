//! Tests of clusters in which only one node serves clients.

use std::time::Duration;

use serde_json::{Value, json};
use swelkie_nodes::{Context, Node};
use swelkie_protocol::{ErrorCode, Message, NodeId};

use crate::{Harness, RunSpec};

/// An echo server that serves only while it leads. The second node takes over after ten seconds.
#[derive(Default)]
struct Follower;

impl Node for Follower {
    fn init(&mut self, _members: &[NodeId], _cx: &mut Context) {}

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let term = usize::from(cx.now().nanos() > 10_000_000_000);
        if *cx.id() == cx.members()[term] {
            let body: Value = message.body.parse().unwrap();
            cx.reply(message, &json!({"type": "echo_ok", "echo": body["echo"]}));
        } else {
            cx.error(message, ErrorCode::TemporarilyUnavailable, "not the leader");
        }
    }
}

#[test]
fn sticky_clients_follow_the_leader_but_still_ask_the_others() {
    let registry = Harness::default().registry;
    let harness = Harness::new(registry.node::<Follower>("tested").unwrap());

    for (sticky_clients, expected_percent) in [(None, 15..25), (Some(true), 75..90)] {
        let mut spec = RunSpec::builder("echo")
            .builtin("tested")
            .sim(true)
            .node_count(5)
            .rate(100.0)
            .time_limit(Duration::from_secs(20))
            .build();
        spec.no_store = Some(true);
        spec.sticky_clients = sticky_clients;

        let metrics = harness.run(&spec).unwrap().metrics;
        let percent = 100 * metrics.count_of("ops.ok") / metrics.count_of("ops.count");
        assert!(expected_percent.contains(&percent), "{percent}");
    }
}
