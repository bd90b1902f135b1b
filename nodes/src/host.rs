//! Runs a [`Node`] on behalf of a driver, which is the code that delivers its messages and carries
//! out its effects.
//!
//! Both drivers, the stdio runtime and the simulation, run nodes through a [`Host`], so a node
//! behaves the same in both. The host performs the `init` handshake on the node's behalf. A node
//! that is killed and started again gets a new host, and each of its lives is called an
//! *incarnation*.
//!
//! ```text
//!   deliver(init) ─► Node::init ─► effects: init_ok, then those that init queued
//!   deliver(any)  ─► Node::receive          (ignored before init)
//!   fire(timer)   ─► Node::timeout
//!   drain()       ─► the queued effects, which the driver applies in order
//! ```

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

use rand::Rng as _;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use swelkie_protocol::{Body, ErrorCode, Message, NodeId, Seed, Time};

use crate::node::{Context, Effect, Node, Timer};
use crate::roster::Roster;

/// The maximum size in bits of the random number at which an incarnation's `msg_id`s start. The ids
/// stay far below 2^53, so they are exact in every JSON library.
const MSG_ID_OFFSET_BITS: u32 = 40;

/// One incarnation of a [`Node`], together with its [`Context`].
///
/// A driver calls [`Host::deliver`] and [`Host::fire`], then applies the effects that
/// [`Host::drain`] returns.
pub struct Host {
    node: Box<dyn Node>,
    context: Context,
    started: bool,
}

/// An `init` request. It is parsed in a single pass, because it lists every node.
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
    members: Option<BTreeSet<NodeId>>,
}

impl<'a> Init<'a> {
    /// Parses `message`, or returns `None` if it is not an `init` request.
    fn parse(message: &'a Message) -> Option<Init<'a>> {
        let init: Init = message.body.parse().ok()?;
        (init.kind == "init").then_some(init)
    }

    /// Returns the node's own id and the ids of all nodes (`node_ids`), or `None` if either is
    /// missing or malformed.
    fn names(&self) -> Option<(NodeId, Arc<Roster>)> {
        let id = serde_json::from_str(self.node_id?.get()).ok()?;
        let members = Roster::parse(self.node_ids?.get()).ok()?;
        Some((id, members))
    }

    /// Returns the `init_ok` reply.
    fn reply(&self, actions: &'static [&'static str]) -> Body {
        let reply = InitOk {
            r#type: "init_ok",
            actions,
        };
        match self.msg_id {
            Some(id) => Body::encode_with(&reply, "in_reply_to", id.get()),
            None => Body::encode(&reply),
        }
    }
}

#[derive(Serialize)]
struct InitOk {
    r#type: &'static str,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    actions: &'static [&'static str],
}

/// Returns the node id that `message` assigns, or `None` if it is not a valid `init`.
pub(crate) fn assigned_id(message: &Message) -> Option<NodeId> {
    let (id, _members) = Init::parse(message)?.names()?;
    Some(id)
}

impl Host {
    /// Creates a host for a node that has not received `init` yet.
    ///
    /// `stored` holds the JSON lines that earlier incarnations stored. `seed` seeds the node's
    /// random number generator. It must differ between incarnations, or values that rely on
    /// randomness for uniqueness, such as generated IDs and `msg_id`s, would repeat.
    #[must_use]
    pub fn new(node: Box<dyn Node>, seed: Seed, stored: Vec<u8>) -> Host {
        let mut rng = seed.rng();
        // Each incarnation starts its `msg_id`s at a random number, so that it does not mistake a
        // late reply to an earlier incarnation for one of its own.
        let last_msg_id = rng.next_u64() >> (u64::BITS - MSG_ID_OFFSET_BITS);

        let context = Context {
            id: NodeId::default(),
            members: Arc::default(),
            spares: Vec::new(),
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

    /// Sets the stored records, for a driver that needs the node's id to locate them. Must be
    /// called before `init` is delivered.
    pub(crate) fn restore(&mut self, stored: Vec<u8>) {
        self.context.stored = stored;
    }

    /// Delivers a message at time `now`. Messages that arrive before `init` are ignored.
    pub fn deliver(&mut self, now: Time, message: &Message) {
        self.context.now = now;
        if self.started {
            self.node.receive(message, &mut self.context);
        } else {
            self.start(message);
        }
    }

    /// Fires a timer at time `now`.
    pub fn fire(&mut self, now: Time, timer: Timer) {
        self.context.now = now;
        self.node.timeout(timer, &mut self.context);
    }

    /// Returns the node's id, which is empty before `init`.
    #[must_use]
    pub fn id(&self) -> &NodeId {
        &self.context.id
    }

    /// Removes and returns the effects queued since the last call, in order.
    pub fn drain(&mut self) -> std::vec::Drain<'_, Effect> {
        self.context.effects.drain(..)
    }

    /// Initializes the node if `message` is a valid `init`.
    fn start(&mut self, message: &Message) {
        let Some(init) = Init::parse(message) else {
            return;
        };
        let cx = &mut self.context;

        let Some((id, members)) = init.names() else {
            // Without a valid `node_id`, the error is sent from the message's destination.
            cx.id = message.dest.clone();
            let text = "missing field `node_id` or `node_ids`";
            cx.error(message, ErrorCode::MalformedRequest, text);
            return;
        };

        self.started = true;
        cx.id = id;
        cx.members = Arc::clone(&members);
        if let Some(founders) = &init.members {
            cx.spares = members.names().to_vec();
            cx.spares.retain(|node| !founders.contains(node));
        }
        cx.send_body(&message.src, init.reply(self.node.actions(cx)));
        self.node.init(members.names(), cx);

        // The records are available only during `init`, so free their memory.
        cx.stored = Vec::new();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::message;

    /// A node that sends a request to `n2` whenever it receives a message.
    struct Requester;

    impl Node for Requester {
        fn init(&mut self, _members: &[NodeId], _cx: &mut Context) {}

        fn receive(&mut self, _message: &Message, cx: &mut Context) {
            cx.request(&"n2".into(), &serde_json::json!({"type": "ask"}));
        }
    }

    const INIT: &str = r#"{"type":"init","msg_id":1,"node_id":"n1","node_ids":["n1","n2"]}"#;

    fn deliver(host: &mut Host, body: &str) -> Vec<String> {
        host.deliver(Time::ZERO, &message("c0", "n1", body));
        host.drain().map(|effect| format!("{effect:?}")).collect()
    }

    #[test]
    fn ignores_messages_before_init() {
        let mut host = Host::new(Box::new(Requester), Seed(1), Vec::new());
        assert!(deliver(&mut host, r#"{"type":"go"}"#).is_empty());
        let rejected = deliver(&mut host, r#"{"type":"init","msg_id":1}"#);
        assert!(rejected[0].contains(r#""code":12"#), "{rejected:?}");
        assert!(deliver(&mut host, INIT)[0].contains("init_ok"));
        assert_eq!(deliver(&mut host, r#"{"type":"go"}"#).len(), 1);
        assert_eq!(host.context.members(), ["n1".into(), "n2".into()]);
    }

    #[test]
    fn msg_ids_are_distinct_and_fit_doubles() {
        fn first_msg_id(seed: u64) -> u64 {
            let mut host = Host::new(Box::new(Requester), Seed(seed), Vec::new());
            deliver(&mut host, INIT);
            host.deliver(Time::ZERO, &message("c0", "n1", r#"{"type":"go"}"#));
            let Some(Effect::Send { body, .. }) = host.drain().next() else {
                panic!("expected a request")
            };
            let msg_id = body.header().unwrap().msg_id.unwrap();
            msg_id.get().parse().unwrap()
        }

        assert!(first_msg_id(1).abs_diff(first_msg_id(2)) > 1_000_000);
        assert!((0..100).all(|seed| first_msg_id(seed) < 1 << 53));
    }
}
