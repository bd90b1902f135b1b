//! The JSON encoding of a strategy's messages and stored records.
//!
//! A message is one flat object: `type`, then the fields. A message type derives `Serialize` and
//! `Deserialize`, and the name of the struct or enum variant becomes the `type`. Do not add
//! `#[serde(tag = "type")]`: serde would buffer the fields, which loses the text of values.
//!
//! A [`Rumor`](super::Rumor) or a [`Peer`](super::Peer) is an index that has meaning only within
//! one node. On the wire, a rumor is the client's value and a peer is a node id, so any program
//! that speaks the protocol can take part. The `#[serde(with)]` modules here translate them.
//!
//! ```
//! use serde::{Deserialize, Serialize};
//! use swelkie_nodes::strategy::{Rumor, Wire, wire};
//!
//! // {"type":"gossip","messages":[7,"x"]} or {"type":"ping"}
//! #[derive(Serialize, Deserialize)]
//! #[serde(rename_all = "snake_case")]
//! enum Message {
//!     Gossip {
//!         #[serde(with = "wire::rumors")]
//!         messages: Vec<Rumor>,
//!     },
//!     Ping,
//! }
//!
//! impl Wire for Message {}
//! ```

mod fields;
pub(crate) mod tagged;
#[cfg(test)]
mod tests;

use scoped_tls_hkt::scoped_thread_local;
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Serialize};

use super::Names;

pub use fields::{bytes, key, keys, peer, peers, rumor, rumors};

/// A message between nodes, or a stored record.
pub trait Wire: Serialize + DeserializeOwned {
    /// Returns the number of rumors that the message carries. An acknowledgment or a digest only
    /// refers to rumors, and carries none.
    fn rumor_count(&self) -> usize {
        0
    }

    /// Checks constraints that the field types do not express. A message that is decoded from JSON
    /// is ignored if it fails the check.
    fn is_valid(&self) -> bool {
        true
    }
}

/// The record type of a strategy that stores no records.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub enum NoRecord {}

impl Wire for NoRecord {}

// Serde's derives cannot pass context to a field, so the field codecs find the names here.
scoped_thread_local!(static ENCODING: for<'a> &'a dyn Names);
scoped_thread_local!(static mut DECODING: dyn Names);

/// Returns the JSON text of `message`.
///
/// # Panics
/// Panics if `message` cannot be written as a JSON object, for example because it is a number, a
/// list or a tuple.
#[doc(hidden)]
pub fn encode(message: &impl Wire, names: &dyn Names) -> String {
    ENCODING
        .set(names, || serde_json::to_string(&tagged::Tagged(message)))
        .expect("a message serializes to a JSON object")
}

/// Parses a message, and adds the values that it contains to `names`. Unknown fields are ignored.
///
/// # Errors
/// Returns an error if the `type` is unknown, a field is missing or malformed, or the message
/// fails [`Wire::is_valid`].
#[doc(hidden)]
pub fn decode<M: Wire>(json: &str, names: &mut (dyn Names + 'static)) -> serde_json::Result<M> {
    let message: M = DECODING.set(names, || tagged::from_str(json))?;
    if !message.is_valid() {
        return Err(serde_json::Error::custom("inconsistent message fields"));
    }
    Ok(message)
}
