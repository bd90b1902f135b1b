//! Maelstrom's built-in services: three key-value stores and a timestamp oracle.
//!
//! Each service is a pure state machine that maps a request to a reply. Services reply to any node
//! at any time, including during `init`, and survive every fault.
//!
//! | service | guarantee |
//! |---|---|
//! | `lin-kv` | linearizability |
//! | `seq-kv` | sequential consistency: reads may be stale, but never go backward for a client |
//! | `lww-kv` | eventual consistency: two replicas merge at random, and the last write wins |
//! | `lin-tso` | strictly increasing timestamps |
//!
//! The stores support `read {key}` → `read_ok {value}`, `write {key, value}` → `write_ok` and
//! `cas {key, from, to}` → `cas_ok`. The oracle supports `ts` → `ts_ok {ts}`. Keys and values can
//! be any JSON, and a missing `key`, `value`, `from` or `to` is treated as null. An unknown type
//! results in error 10. A reply's `in_reply_to` is a verbatim copy of the request's `msg_id`, or null
//! if the request has none.

mod kv;
mod lin_kv;
mod lin_tso;
mod lww_kv;
mod request;
mod seq_kv;

use swelkie_network::Endpoint;
use swelkie_protocol::{Body, Rng};

pub use lin_kv::LinKv;
pub use lin_tso::LinTso;
pub use lww_kv::LwwKv;
pub use seq_kv::SeqKv;

/// A service that nodes can send requests to. It replies immediately and never loses state.
pub trait Service: Send {
    /// Returns the service's id on the network, such as `lin-kv`.
    fn name(&self) -> &'static str;

    /// Returns the types of the requests that the service supports.
    fn request_types(&self) -> &'static [&'static str];

    /// Handles a request from `client` and returns the reply, which is an error if the service does
    /// not support the request.
    ///
    /// `body` must be [compact](Body::compact). `rng` makes the choices that the service's
    /// consistency model leaves open.
    fn handle(&mut self, client: Endpoint, body: &Body, rng: &mut Rng) -> Body;
}

/// Returns every service in its initial state, in endpoint order.
#[must_use]
pub fn all() -> Vec<Box<dyn Service>> {
    vec![
        Box::new(LinKv::default()),
        Box::new(SeqKv::default()),
        Box::new(LwwKv::default()),
        Box::new(LinTso::default()),
    ]
}

#[cfg(test)]
mod tests;
