//! What nodes of a hierarchy say to each other.
//!
//! | type | fields | means |
//! |---|---|---|
//! | `gossip` | `messages`, `suspected` | here is news; these members I take to be gone |
//! | `gossip_ok` | `keys` | I have stored the rumors of these keys |
//! | `ping`, `pong` | | are you there? I am |

use serde::{Deserialize, Serialize};

use crate::strategy::{Peer, Rumor, Wire, wire};

/// What nodes say. See the module.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Message {
    /// Here is news.
    #[serde(rename = "gossip")]
    News {
        /// The rumors.
        #[serde(rename = "messages", with = "wire::rumors")]
        rumors: Vec<Rumor>,
        /// Members whom the sender takes to be gone.
        #[serde(default, with = "wire::peers")]
        suspected: Vec<Peer>,
    },
    /// These rumors, given by key, are stored.
    #[serde(rename = "gossip_ok")]
    Stored {
        /// The keys of the rumors.
        #[serde(with = "wire::keys")]
        keys: Vec<u64>,
    },
    /// Are you there?
    Ping,
    /// I am.
    Pong,
}

impl Wire for Message {
    fn carried(&self) -> usize {
        match self {
            Message::News { rumors, .. } => rumors.len(),
            _ => 0,
        }
    }
}
