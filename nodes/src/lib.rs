//! Nodes and gossip strategies for [Swelkie](https://docs.rs/swelkie), a test harness for distributed
//! systems.
//!
//! Implement [`Node`] for any workload, or [`Strategy`](strategy::Strategy) for a gossip protocol.
//! Neither is required: Swelkie tests any program that speaks Maelstrom's protocol.
//!
//! A node is a sans-IO state machine: it receives messages and timeouts, and queues effects. It
//! performs no I/O and reads no clock. The same implementation can therefore run as a process that
//! speaks JSON lines on stdio ([`stdio`]), or in-process in a deterministic simulation.
//!
//! A node can be killed and started again during a run. Each of its lives is called an
//! *incarnation*, and only what the node has stored survives from one to the next.
//!
//! # Writing a node
//!
//! Implement [`Node`], and pass it to [`stdio::run`] to run it as a process. This node counts
//! greetings, and its count survives restarts:
//!
//! ```
//! use serde::Deserialize;
//! use serde_json::json;
//! use swelkie_nodes::{Body, Context, ErrorCode, Host, Message, Node, NodeId, Seed, Time};
//!
//! #[derive(Default)]
//! struct Greeter {
//!     greeted: u64,
//! }
//!
//! #[derive(Deserialize)]
//! struct Greet {
//!     name: String,
//! }
//!
//! impl Node for Greeter {
//!     fn init(&mut self, _members: &[NodeId], cx: &mut Context) {
//!         self.greeted = cx.stored().count() as u64; // stored by earlier incarnations
//!     }
//!
//!     fn receive(&mut self, message: &Message, cx: &mut Context) {
//!         let Ok(header) = message.body.header() else { return };
//!         match &*header.kind {
//!             "greet" => match message.body.parse::<Greet>() {
//!                 Ok(greet) => {
//!                     self.greeted += 1;
//!                     cx.store(&greet.name); // stored before the reply is sent
//!                     cx.reply(message, &json!({"type": "greet_ok", "greeted": self.greeted}));
//!                 }
//!                 Err(_) => cx.error(message, ErrorCode::MalformedRequest, "missing name"),
//!             },
//!             _ if header.in_reply_to.is_some() => {} // never reply to a reply
//!             _ => cx.error(message, ErrorCode::NotSupported, "unknown type"),
//!         }
//!     }
//! }
//!
//! // The `main` function of a process that Swelkie or Maelstrom can run:
//! fn run_as_process() -> std::io::Result<()> {
//!     swelkie_nodes::stdio::run(Box::new(Greeter::default()))
//! }
//!
//! // A test needs no process. It delivers messages and inspects the effects.
//! let mut host = Host::new(Box::new(Greeter::default()), Seed(1), b"\"Ada\"\n".to_vec());
//! let mut deliver = |body: serde_json::Value| {
//!     let src = "c1".into();
//!     let dest = "n0".into();
//!     host.deliver(Time::ZERO, &Message { src, dest, body: Body::encode(&body) });
//!     host.drain().map(|effect| format!("{effect:?}")).collect::<Vec<_>>()
//! };
//! deliver(json!({"type": "init", "msg_id": 1, "node_id": "n0", "node_ids": ["n0"]}));
//! let effects = deliver(json!({"type": "greet", "name": "Grace", "msg_id": 2}));
//! assert_eq!(effects.len(), 2);
//! assert!(effects[0].starts_with("Store"));
//! assert!(effects[1].contains(r#"{"greeted":2,"type":"greet_ok","in_reply_to":2}"#));
//! ```
//!
//! To simulate a node in process instead, add it to a [`Registry`].
//!
//! Nodes can use any protocol among themselves. [`Context::send`] sends a one-way message,
//! [`Context::request`] adds a `msg_id` for matching the reply, and [`Context::set_timer`]
//! schedules retries. The source directories `builtin` and `strategies` contain complete examples.
//!
//! # Stability
//!
//! The public API is what this documentation shows. Hidden items serve Swelkie's other crates, and
//! can change in any release.

#![forbid(unsafe_code)]

mod builtin;
mod file_error;
mod host;
#[doc(hidden)]
pub mod lab;
mod node;
mod panic;
mod parameters;
pub mod registry;
mod requests;
mod roster;
pub mod stdio;
#[doc(hidden)]
pub mod strategies;
pub mod strategy;
#[cfg(test)]
mod testing;
mod values;

pub use host::Host;
pub use node::{Context, Effect, Node, Timer};
#[doc(inline)]
pub use registry::Registry;
// The types of these crates appear in handlers, so a node's crate need not depend on them.
pub use swelkie_protocol::{Body, ErrorCode, Header, Message, NodeId, Rng, Seed, Time};
pub use {rand, serde_json};

// Further items that the drivers and the lab need.
#[doc(hidden)]
pub use {
    node::Clocks,
    panic::{Panic, catch_panic},
};
