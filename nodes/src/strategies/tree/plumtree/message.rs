//! What nodes of a Plumtree say to each other.

use serde::{Deserialize, Serialize};

use crate::strategy::{Peer, Rumor, Wire, wire};

/// What nodes say.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Message {
    /// I am new here.
    Join,
    /// This one is new here; pass it on so many more times.
    ForwardJoin {
        /// The joining node.
        #[serde(with = "wire::peer")]
        node: Peer,
        /// The remaining steps of the random walk.
        steps: u64,
    },
    /// Let us be neighbours; if urgent, there is no saying no.
    Neighbour {
        /// I have no other.
        urgent: bool,
    },
    /// Whether we are neighbours.
    Accept {
        /// Whether the request is accepted.
        yes: bool,
    },
    /// We are neighbours no longer.
    Disconnect,
    /// On a walk of so many more steps: this one knows these, and would know others.
    Shuffle {
        /// The node where the message originated.
        #[serde(with = "wire::peer")]
        origin: Peer,
        /// A sample of known nodes.
        #[serde(with = "wire::peers")]
        nodes: Vec<Peer>,
        /// The remaining steps of the random walk.
        steps: u64,
    },
    /// Here are others.
    ShuffleReply {
        /// A sample of known nodes.
        #[serde(with = "wire::peers")]
        nodes: Vec<Peer>,
    },
    /// A rumor along the tree, and where it was born.
    Gossip {
        /// The rumor.
        #[serde(with = "wire::rumor")]
        rumor: Rumor,
        /// The node where the message originated.
        #[serde(with = "wire::peer")]
        origin: Peer,
    },
    /// Rumors that were missed.
    Missed {
        /// The rumors.
        #[serde(with = "wire::rumors")]
        rumors: Vec<Rumor>,
    },
    /// I have the rumors with these keys.
    #[serde(rename = "ihave")]
    IHave {
        /// The keys of the rumors.
        #[serde(with = "wire::keys")]
        keys: Vec<u64>,
    },
    /// I want the rumors with these keys, and to be told along the tree from now on.
    Graft {
        /// The keys of the rumors.
        #[serde(with = "wire::keys")]
        keys: Vec<u64>,
    },
    /// I had that from somebody else: just announce in the future.
    Prune,
    /// I am here.
    Alive {
        /// All that I know: the keys, exclusive-or.
        #[serde(with = "wire::key")]
        sum: u64,
        /// I heard nothing new for a while.
        quiet: bool,
        /// You are in my active view.
        linked: bool,
    },
    /// The keys of all that I know.
    Inventory {
        /// The keys of the rumors.
        #[serde(with = "wire::keys")]
        keys: Vec<u64>,
    },
}

impl Wire for Message {
    fn carried(&self) -> usize {
        match self {
            Message::Gossip { .. } => 1,
            Message::Missed { rumors } => rumors.len(),
            _ => 0,
        }
    }
}
