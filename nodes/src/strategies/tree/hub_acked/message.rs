//! The messages and stored records of the `hub-acked` strategy.

use serde::{Deserialize, Serialize};

use crate::strategy::{Rumor, Wire, wire};

/// A node's position in a hub's log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LogPosition {
    /// The incarnation of the hub that the log belongs to, or 0 if the node has not heard from it.
    pub epoch: u64,
    /// The node has all entries before this position.
    pub have: u64,
}

/// A message of the `hub-acked` strategy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Message {
    /// Rumors for a hub to take responsibility for, with a piggybacked acknowledgment.
    Up {
        /// The rumors.
        #[serde(with = "wire::rumors")]
        rumors: Vec<Rumor>,
        /// The sender's position in the hub's log.
        #[serde(flatten)]
        position: LogPosition,
    },
    /// A standalone acknowledgment of a hub's log.
    Ack {
        /// The sender's position in the hub's log.
        #[serde(flatten)]
        position: LogPosition,
        /// `true` if the sender has detected a gap, and requests the entries after its position.
        more: bool,
    },
    /// A hub's reply that it already knew these rumors, so the receiver can stop resending them.
    Taken {
        /// The rumors.
        #[serde(with = "wire::rumors")]
        rumors: Vec<Rumor>,
    },
    /// A segment of a hub's log.
    Down(Down),
}

/// A segment of a hub's log, as the hub sends it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Down {
    /// The incarnation of the hub.
    pub epoch: u64,
    /// The position of the first rumor.
    pub from: u64,
    /// The rumors.
    #[serde(with = "wire::rumors")]
    pub rumors: Vec<Rumor>,
    /// The position before which the hub has sent all entries to every node.
    pub flushed: u64,
    /// `true` if this is a resend to one node. That node has acknowledged everything before `from`.
    #[serde(rename = "again")]
    pub resent: bool,
}

impl Wire for Message {
    fn rumor_count(&self) -> usize {
        match self {
            Message::Up { rumors, .. } | Message::Down(Down { rumors, .. }) => rumors.len(),
            Message::Ack { .. } | Message::Taken { .. } => 0,
        }
    }
}

/// A stored record that this node has taken responsibility for rumors as a hub.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "was-hub")]
pub(crate) struct WasHub;

impl Wire for WasHub {}
