//! The messages of Plumtree, and of HyParView, the membership protocol that maintains its overlay.
//!
//! A node's *active view* holds its neighbors, and its *passive view* holds backup peers. An
//! *eager* link carries rumors, whereas a *lazy* link only announces their keys (64-bit hashes).

use serde::{Deserialize, Serialize};

use crate::strategy::{Peer, Rumor, Wire, wire};

/// A message of the `plumtree` strategy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Message {
    /// A request to join the overlay through the receiver.
    Join,
    /// A join request on a random walk through the overlay.
    ForwardJoin {
        /// The joining node.
        #[serde(with = "wire::peer")]
        node: Peer,
        /// The remaining steps of the random walk.
        steps: u64,
    },
    /// A request to add the sender to the receiver's active view.
    #[serde(rename = "neighbor")]
    Neighbor {
        /// `true` for a high-priority request, which the receiver must accept.
        urgent: bool,
    },
    /// The reply to a neighbor request.
    Accept {
        /// `true` if the request is accepted.
        #[serde(rename = "yes")]
        accepted: bool,
    },
    /// A notice that the receiver is not in the sender's active view.
    Disconnect,
    /// An offer to exchange passive view entries, on a random walk through the overlay.
    Shuffle {
        /// The node that started the shuffle.
        #[serde(with = "wire::peer")]
        origin: Peer,
        /// A sample of the origin's views.
        #[serde(with = "wire::peers")]
        nodes: Vec<Peer>,
        /// The remaining steps of the random walk.
        steps: u64,
    },
    /// The reply to a shuffle, from the node at the end of the walk.
    ShuffleReply {
        /// A sample of the sender's passive view.
        #[serde(with = "wire::peers")]
        nodes: Vec<Peer>,
    },
    /// A rumor that is pushed eagerly along the tree.
    Gossip {
        /// The rumor.
        #[serde(with = "wire::rumor")]
        rumor: Rumor,
        /// The node that received the rumor from a client.
        #[serde(with = "wire::peer")]
        origin: Peer,
    },
    /// Rumors that the receiver has missed, sent in response to a graft or an inventory. The
    /// receiver forwards the new ones over its eager links in the same kind of message.
    Missed {
        /// The rumors.
        #[serde(with = "wire::rumors")]
        rumors: Vec<Rumor>,
    },
    /// A lazy announcement of rumors that the sender has.
    #[serde(rename = "ihave")]
    IHave {
        /// The keys of the rumors.
        #[serde(with = "wire::keys")]
        keys: Vec<u64>,
    },
    /// A request for missing rumors, which also makes the link eager.
    Graft {
        /// The keys of the rumors.
        #[serde(with = "wire::keys")]
        keys: Vec<u64>,
    },
    /// A request to make the link lazy, because it delivered a duplicate.
    Prune,
    /// A heartbeat.
    Alive(Heartbeat),
    /// The keys of all rumors that the sender knows.
    Inventory {
        /// The keys of the rumors.
        #[serde(with = "wire::keys")]
        keys: Vec<u64>,
    },
}

/// The periodic message that shows that its sender is up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Heartbeat {
    /// The XOR of the keys of all rumors that the sender knows.
    #[serde(with = "wire::key")]
    pub sum: u64,
    /// `true` if the sender has received no new rumor recently.
    pub quiet: bool,
    /// `true` if the receiver is in the sender's active view.
    pub linked: bool,
}

impl Wire for Message {
    fn rumor_count(&self) -> usize {
        match self {
            Message::Gossip { .. } => 1,
            Message::Missed { rumors } => rumors.len(),
            _ => 0,
        }
    }
}
