//! Translation between a strategy's integer ids and their external names.

use std::borrow::Cow;

use swelkie_protocol::NodeId;

use super::{Attributes, Peer, Rumor};

/// Maps rumors to JSON values and peers to node ids. In a process, the values come from clients and
/// the ids from the harness. The lab generates both.
pub trait Names {
    /// Returns the JSON text of the rumor's value.
    fn rumor_json(&self, rumor: Rumor) -> Cow<'_, str>;

    /// Returns the peer's node id.
    fn peer_id(&self, peer: Peer) -> NodeId;

    /// Returns the rumor for a JSON value, and assigns a new one if the value has not been seen.
    fn intern_rumor(&mut self, json: &str) -> Rumor;

    /// Returns the peer with this node id, which is given without quotes.
    fn find_peer(&self, name: &str) -> Option<Peer>;

    /// Returns a 64-bit hash of the rumor's value that is the same on every node. Different values
    /// have the same key only by chance.
    fn key(&self, rumor: Rumor) -> u64;

    /// Returns the rumor with this key, if its value has been seen.
    fn find(&self, key: u64) -> Option<Rumor>;

    /// Returns the priority and sensitivity of `rumor`.
    fn attributes(&self, rumor: Rumor) -> Attributes;
}
