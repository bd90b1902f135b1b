//! The sans-IO [`Node`] trait and the [`Context`] in which its handlers queue effects.
//!
//! A *driver* is the code that calls the handlers and carries out their effects, in a process or in
//! a simulation. An *incarnation* is one life of a node, from its start until it is killed.

use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;
use swelkie_protocol::{Body, ErrorCode, Message, NodeId, Rng, Seed, Time};

use crate::roster::Roster;

/// The size in bits of a clock offset in nanoseconds.
const CLOCK_OFFSET_BITS: u32 = 40;

/// The clock offsets of simulated nodes.
///
/// Round-based strategies start their rounds at multiples of an interval on the local clock, so
/// the offsets determine whether rounds are synchronous.
#[derive(Clone, Copy, Debug)]
pub enum Clocks {
    /// All clocks show the run's time, so rounds are synchronous, as many papers assume.
    Synchronized,
    /// Each clock has its own random offset, as the clocks of separate processes would. The offsets
    /// are derived from this seed.
    Skewed(Seed),
}

impl Clocks {
    /// Returns how far the clock of the node with index `node` is ahead of the run's time.
    ///
    /// The offset is at most about 18 minutes. That is much longer than any round, so a node is
    /// equally likely to be at any point of its round at a given time.
    #[must_use]
    #[inline]
    pub fn offset(self, node: u32) -> Duration {
        match self {
            Clocks::Synchronized => Duration::ZERO,
            Clocks::Skewed(Seed(seed)) => {
                let Seed(random) = Seed(seed ^ u64::from(node)).child("clock");
                Duration::from_nanos(random >> (u64::BITS - CLOCK_OFFSET_BITS))
            }
        }
    }
}

/// A token that identifies a timer within one incarnation of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Timer(pub u64);

/// A node, written as a sans-IO state machine.
///
/// The driver calls [`Node::init`] once per incarnation, then [`Node::receive`] for each message
/// and [`Node::timeout`] for each timer that expires. A handler only queues effects in its
/// [`Context`]. The driver applies them in order after the handler returns, so if you store a
/// record and then reply, the record is stored before the reply is sent.
///
/// ```text
///   driver            node
///     │  receive(m)    │
///     ├───────────────►│ cx.store(record)      queued
///     │                │ cx.reply(m, ok)       queued
///     │◄───────────────┤
///     │ append the record, then write the reply
/// ```
///
/// Timers cannot be canceled. A node ignores the tokens of timers that it no longer needs.
pub trait Node: Send {
    /// Initializes the node. `members` lists the cluster, including this node ([`Context::id`]).
    ///
    /// Restore state from [`Context::stored`] here. `init_ok` is sent before any effect that this
    /// method queues.
    fn init(&mut self, members: &[NodeId], cx: &mut Context);

    /// Returns the operator actions that the node supports, such as `add-node`. They are listed in
    /// `init_ok`, and the default is none. Requests for these actions arrive like the requests of
    /// clients.
    fn actions(&self, cx: &Context) -> &'static [&'static str] {
        let _ = cx;
        &[]
    }

    /// Handles a message from a client, a service or a peer.
    fn receive(&mut self, message: &Message, cx: &mut Context);

    /// Handles the expiry of a timer set by [`Context::set_timer`]. Does nothing by default.
    fn timeout(&mut self, timer: Timer, cx: &mut Context) {
        let _ = (timer, cx);
    }
}

/// An action that a node has queued for its driver.
#[derive(Debug, PartialEq, Eq)]
pub enum Effect {
    /// Send a message.
    Send {
        /// The recipient.
        dest: NodeId,
        /// The body, which contains no newline.
        body: Body,
    },
    /// Call [`Node::timeout`] at a later time.
    SetTimer {
        /// The token to pass.
        timer: Timer,
        /// The time at which the timer expires, on the node's clock.
        at: Time,
    },
    /// Append this line, which includes its newline, to the node's store.
    Store(Vec<u8>),
    /// Sync the store to disk.
    Sync,
}

/// The interface through which a handler reads its environment and queues effects.
pub struct Context {
    pub(crate) id: NodeId,
    pub(crate) members: Arc<Roster>,
    pub(crate) spares: Vec<NodeId>,
    pub(crate) now: Time,
    pub(crate) rng: Rng,
    pub(crate) stored: Vec<u8>,
    pub(crate) effects: Vec<Effect>,
    pub(crate) last_msg_id: u64,
    pub(crate) last_timer: u64,
}

impl Context {
    /// Returns the nodes that were not members at the start of the run (`--spares`).
    #[must_use]
    pub fn spares(&self) -> &[NodeId] {
        &self.spares
    }

    /// Returns this node's id.
    #[must_use]
    pub fn id(&self) -> &NodeId {
        &self.id
    }

    /// Returns the nodes of the cluster, including this one, in the order of `init`. Any other
    /// sender is a client or a service.
    #[must_use]
    pub fn members(&self) -> &[NodeId] {
        self.members.names()
    }

    /// Returns the time of the current event on the node's clock, which starts with its process.
    #[must_use]
    pub fn now(&self) -> Time {
        self.now
    }

    /// Returns this node's random number generator.
    pub fn rng(&mut self) -> &mut Rng {
        &mut self.rng
    }

    /// Sends a message. `body` must serialize to a JSON object with a `type`.
    ///
    /// # Panics
    /// Panics if `body` cannot be serialized as JSON.
    pub fn send(&mut self, dest: &NodeId, body: &(impl Serialize + ?Sized)) {
        self.send_body(dest, Body::encode(body));
    }

    /// Sends an encoded body. Use this to encode a body once for many recipients.
    pub fn send_body(&mut self, dest: &NodeId, body: Body) {
        let body = body.on_one_line();
        let dest = dest.clone();
        self.effects.push(Effect::Send { dest, body });
    }

    /// Sends a request with a new `msg_id`, and returns that id for matching the reply.
    ///
    /// Each incarnation starts its ids at a random offset, so late replies to an earlier
    /// incarnation do not match.
    pub fn request(&mut self, dest: &NodeId, body: &(impl Serialize + ?Sized)) -> u64 {
        self.last_msg_id += 1;
        let id = self.last_msg_id;
        self.send_body(dest, Body::encode_with(body, "msg_id", &id.to_string()));
        id
    }

    /// Replies to `request`. Its `msg_id`, which can be any JSON value, is copied to `in_reply_to`.
    /// If it has no `msg_id`, the reply has no `in_reply_to`.
    pub fn reply(&mut self, request: &Message, body: &(impl Serialize + ?Sized)) {
        let msg_id = request.body.header().ok().and_then(|header| header.msg_id);
        let body = match msg_id {
            Some(id) => Body::encode_with(body, "in_reply_to", id.get()),
            None => Body::encode(body),
        };
        self.send_body(&request.src, body);
    }

    /// Replies to `request` with an `error` message.
    pub fn error(&mut self, request: &Message, code: ErrorCode, text: &str) {
        #[derive(Serialize)]
        struct Error<'a> {
            r#type: &'static str,
            code: u64,
            text: &'a str,
        }

        let error = Error {
            r#type: "error",
            code: code.code(),
            text,
        };
        self.reply(request, &error);
    }

    /// Schedules a call of [`Node::timeout`] after the given delay, and returns its token.
    pub fn set_timer(&mut self, after: Duration) -> Timer {
        self.last_timer += 1;
        let timer = Timer(self.last_timer);
        let at = self.now + after;
        self.effects.push(Effect::SetTimer { timer, at });
        timer
    }

    /// Appends a record to the node's store, where it survives a kill. The record is written before
    /// any effect that is queued later.
    ///
    /// # Panics
    /// Panics if `record` cannot be serialized as JSON.
    pub fn store(&mut self, record: &(impl Serialize + ?Sized)) {
        self.store_line(serde_json::to_vec(record).expect("a stored record serializes"));
    }

    /// Syncs the store to disk, so that its records also survive a power failure. Effects that are
    /// queued later wait for the sync to finish.
    pub fn sync(&mut self) {
        self.effects.push(Effect::Sync);
    }

    /// Appends a record that is already encoded as JSON.
    pub(crate) fn store_line(&mut self, mut json: Vec<u8>) {
        // A raw value may contain newlines as whitespace, but a record must be one line.
        for byte in &mut json {
            if *byte == b'\n' {
                *byte = b' ';
            }
        }
        json.push(b'\n');
        self.effects.push(Effect::Store(json));
    }

    /// Returns the JSON text of each record that earlier incarnations stored, oldest first.
    ///
    /// If a kill has cut the last record short, that record is omitted. The records are only
    /// available during [`Node::init`].
    pub fn stored(&self) -> impl Iterator<Item = &[u8]> {
        let last_newline = self.stored.iter().rposition(|&byte| byte == b'\n');
        let lines = &self.stored[..last_newline.unwrap_or(0)];
        lines
            .split(|&byte| byte == b'\n')
            .filter(|line| !line.is_empty())
    }
}
