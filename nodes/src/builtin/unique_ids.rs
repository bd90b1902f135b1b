//! A node for the `unique-ids` workload.
//!
//! An ID consists of the node's id, 64 random bits per incarnation and a counter, as in
//! `n1-9f86d081884c7d65-12`. An *incarnation* is one life of a node, from its start until it is
//! killed. The three parts distinguish nodes, incarnations and requests, so nothing needs to be
//! stored.
//!
//! - Cost: one reply per request, and no messages between nodes.
//! - Fault tolerance: tolerates loss, partitions, kills and wiped stores. The driver must give each
//!   incarnation a different seed (see [`Host::new`](crate::Host::new)), or IDs would repeat.

use std::borrow::Cow;

use rand::Rng as _;
use serde::Deserialize;
use serde_json::value::RawValue;
use swelkie_protocol::{Message, NodeId};

use crate::node::{Context, Node};
use crate::requests;

/// A generator of globally unique IDs. See the [module documentation](self).
#[derive(Debug, Default)]
pub(crate) struct UniqueIds {
    /// The prefix of every id of this incarnation.
    prefix: String,
    counter: u64,
}

#[derive(Deserialize)]
struct Request<'a> {
    #[serde(rename = "type", borrow, default)]
    kind: Cow<'a, str>,
    #[serde(borrow)]
    msg_id: Option<&'a RawValue>,
}

impl Node for UniqueIds {
    fn init(&mut self, _members: &[NodeId], cx: &mut Context) {
        let incarnation = cx.rng().next_u64();
        self.prefix = format!("{}-{incarnation:016x}", cx.id());
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let Ok(request) = message.body.parse::<Request>() else {
            return requests::malformed(cx, message, "duplicate field in request");
        };
        if request.kind != "generate" {
            return requests::unknown(cx, message);
        }

        self.counter += 1;
        let id = format!("{}-{}", self.prefix, self.counter);
        requests::reply(cx, message, request.msg_id, "generate_ok", ("id", id));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::testing::TestBench;
    use swelkie_protocol::Seed;

    #[test]
    fn ids_differ_between_requests_nodes_and_incarnations() {
        let mut ids = BTreeSet::new();
        for (name, seed) in [("n1", 1), ("n1", 2), ("n2", 3), ("n2", 4)] {
            let mut node = TestBench::start(
                UniqueIds::default(),
                name,
                &["n1", "n2"],
                Seed(seed),
                vec![],
            );
            for _ in 0..100 {
                let sent = node.receive("c1", r#"{"type":"generate","msg_id":1}"#);
                assert!(ids.insert(sent[0].clone()), "duplicate ID: {}", sent[0]);
            }
        }
    }
}
