//! The driver's face of a node: deliver, fire, drain.
//!
//! Both drivers, the stdio process and the simulation, run a node through a
//! [`Host`], so that a node behaves alike in both. The host speaks the `init`
//! handshake for it.
//!
//! ```text
//!   deliver(init) ─► Node::init ─► effects: init_ok, then what init queued
//!   deliver(any)  ─► Node::receive          (before init: ignored)
//!   fire(timer)   ─► Node::timeout
//!   drain()       ─► effects in order; the driver carries them out
//! ```

use std::borrow::Cow;
use std::sync::Arc;

use rand::Rng as _;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use swelkie_protocol::{Body, ErrorCode, Message, NodeId, Seed, Time};

use crate::node::{Context, Effect, Node, Timer};
use crate::roster::Roster;

/// One incarnation of a node with its surroundings.
pub struct Host {
    node: Box<dyn Node>,
    context: Context,
    started: bool,
}

/// The first message, read at one go: it has the names of all nodes in it.
#[derive(Deserialize)]
struct Init<'a> {
    #[serde(rename = "type", borrow, default)]
    kind: Cow<'a, str>,
    #[serde(borrow, default)]
    msg_id: Option<&'a RawValue>,
    #[serde(borrow, default)]
    node_id: Option<&'a RawValue>,
    #[serde(borrow, default)]
    node_ids: Option<&'a RawValue>,
}

impl Init<'_> {
    /// The node's name, and everybody's.
    fn names(&self) -> Option<(NodeId, Arc<Roster>)> {
        let id = serde_json::from_str(self.node_id?.get()).ok()?;
        Some((id, Roster::read(self.node_ids?.get()).ok()?))
    }
}

#[derive(Serialize)]
struct InitOk {
    r#type: &'static str,
}

/// What an `init` calls the node it is for; none if the message is none.
pub(crate) fn named(message: &Message) -> Option<NodeId> {
    let init = message.body.parse::<Init>().ok()?;
    let (id, _) = (init.kind == "init").then(|| init.names())??;
    Some(id)
}

impl Host {
    /// A node that has not seen its `init` yet. `stored` is what earlier
    /// incarnations stored, lines of JSON; the node's random stream comes from `seed`, which
    /// every incarnation of a node needs anew: what is unique by chance
    /// (ids, request numbers) would otherwise repeat after a restart.
    #[must_use]
    pub fn new(node: Box<dyn Node>, seed: Seed, stored: Vec<u8>) -> Host {
        let mut rng = seed.rng();
        // Each incarnation counts its requests from a random number below 2^40, so
        // that a reply to an earlier incarnation is not taken for one to this.
        let last_msg_id = rng.next_u64() >> 24;
        let context = Context {
            id: NodeId::default(),
            members: Arc::default(),
            now: Time::ZERO,
            rng,
            stored,
            effects: Vec::new(),
            last_msg_id,
            last_timer: 0,
        };
        Host {
            node,
            context,
            started: false,
        }
    }

    /// What earlier incarnations stored, for a driver that has to know the node's name to
    /// find it: before the `init` is delivered.
    pub(crate) fn restore(&mut self, stored: Vec<u8>) {
        self.context.stored = stored;
    }

    /// A message arrived at time `now`.
    pub fn deliver(&mut self, now: Time, message: &Message) {
        self.context.now = now;
        if self.started {
            self.node.receive(message, &mut self.context);
        } else {
            self.start(message);
        }
    }

    /// A timer is due at time `now`.
    pub fn fire(&mut self, now: Time, timer: Timer) {
        self.context.now = now;
        self.node.timeout(timer, &mut self.context);
    }

    /// The node's name, empty before its `init`.
    #[must_use]
    pub fn id(&self) -> &NodeId {
        &self.context.id
    }

    /// What the node asked for since the last call, in order.
    pub fn drain(&mut self) -> std::vec::Drain<'_, Effect> {
        self.context.effects.drain(..)
    }

    fn start(&mut self, message: &Message) {
        let init = message.body.parse::<Init>();
        let Some(init) = init.ok().filter(|init| init.kind == "init") else {
            return;
        };
        // Until it knows better it has the name it is called by.
        self.context.id = message.dest.clone();
        let Some((id, members)) = init.names() else {
            let text = "init wants node_id and node_ids";
            self.context
                .error(message, ErrorCode::MalformedRequest, text);
            return;
        };
        self.started = true;
        self.context.id = id;
        self.context.members = Arc::clone(&members);
        let ok = InitOk { r#type: "init_ok" };
        let ok = match init.msg_id {
            Some(id) => Body::encode_with(&ok, "in_reply_to", id.get()),
            None => Body::encode(&ok),
        };
        self.context.send_body(&message.src, ok);
        self.node.init(members.names(), &mut self.context);
        self.context.stored = Vec::new();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::message;

    /// Asks `n2` for something when told to.
    struct Asker;

    impl Node for Asker {
        fn init(&mut self, _members: &[NodeId], _cx: &mut Context) {}

        fn receive(&mut self, _message: &Message, cx: &mut Context) {
            cx.request(&"n2".into(), &serde_json::json!({"type": "ask"}));
        }
    }

    const INIT: &str = r#"{"type":"init","msg_id":1,"node_id":"n1","node_ids":["n1","n2"]}"#;

    fn sent(host: &mut Host, body: &str) -> Vec<String> {
        host.deliver(Time::ZERO, &message("c0", "n1", body));
        host.drain().map(|effect| format!("{effect:?}")).collect()
    }

    #[test]
    fn a_node_hears_nothing_before_its_init() {
        let mut host = Host::new(Box::new(Asker), Seed(1), Vec::new());
        assert!(sent(&mut host, r#"{"type":"go"}"#).is_empty());
        let refused = sent(&mut host, r#"{"type":"init","msg_id":1}"#);
        assert!(refused[0].contains(r#""code":12"#), "{refused:?}");
        assert!(sent(&mut host, INIT)[0].contains("init_ok"));
        assert_eq!(sent(&mut host, r#"{"type":"go"}"#).len(), 1);
        assert_eq!(host.context.members(), ["n1".into(), "n2".into()]);
    }

    #[test]
    fn requests_of_two_incarnations_have_different_numbers_that_every_runtime_can_hold() {
        let number = |seed| {
            let mut host = Host::new(Box::new(Asker), Seed(seed), Vec::new());
            sent(&mut host, INIT);
            host.deliver(Time::ZERO, &message("c0", "n1", r#"{"type":"go"}"#));
            let Some(Effect::Send { body, .. }) = host.drain().next() else {
                panic!("a request")
            };
            let number: u64 = body
                .header()
                .unwrap()
                .msg_id
                .unwrap()
                .get()
                .parse()
                .unwrap();
            number
        };
        assert!(number(1).abs_diff(number(2)) > 1_000_000);
        assert!((0..100).all(|seed| number(seed) < 1 << 53));
    }
}
