//! The messages of the `leader` strategy.
//!
//! | type | fields | meaning |
//! |---|---|---|
//! | `gossip` | `messages`, `suspected` | rumors, and the members that the sender suspects |
//! | `gossip_ok` | `keys` | the sender has stored the rumors with these keys |
//! | `ping`, `pong` | | a liveness probe and its reply |

use serde::{Deserialize, Serialize};

use crate::strategy::{Peer, Rumor, Wire, wire};

/// A message between nodes of the hierarchy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Message {
    /// A batch of rumors.
    Gossip {
        /// The rumors.
        #[serde(rename = "messages", with = "wire::rumors")]
        rumors: Vec<Rumor>,
        /// The members that the sender suspects to have failed.
        #[serde(default, with = "wire::peers")]
        suspected: Vec<Peer>,
    },
    /// An acknowledgment that the sender has stored rumors.
    #[serde(rename = "gossip_ok")]
    Ack {
        /// The keys of the rumors.
        #[serde(with = "wire::keys")]
        keys: Vec<u64>,
    },
    /// A liveness probe.
    Ping,
    /// The reply to a ping.
    Pong,
}

impl Wire for Message {
    fn rumor_count(&self) -> usize {
        match self {
            Message::Gossip { rumors, .. } => rumors.len(),
            _ => 0,
        }
    }
}
