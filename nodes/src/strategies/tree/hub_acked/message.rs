//! What nodes of the acknowledged hub say to each other.

use serde::{Deserialize, Serialize};

use crate::strategy::{Rumor, Wire, wire};

/// Up to where a node has a hub's log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogPosition {
    /// Which life of the hub's.
    pub epoch: u64,
    /// Everything before this position.
    pub have: u64,
}

/// What nodes say.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Message {
    /// To a hub: take these over. And: I have your log up to here.
    Up {
        /// The rumors.
        #[serde(with = "wire::rumors")]
        rumors: Vec<Rumor>,
        /// The sender's position in the hub's log.
        #[serde(flatten)]
        upto: LogPosition,
    },
    /// To a hub: I have your log up to here; if `more`, tell me what follows.
    Ack {
        /// Up to where.
        #[serde(flatten)]
        upto: LogPosition,
        /// Something follows that did not arrive.
        more: bool,
    },
    /// From a hub: these you need not care for any more, I knew them.
    Taken {
        /// The rumors.
        #[serde(with = "wire::rumors")]
        rumors: Vec<Rumor>,
    },
    /// From a hub: a part of my log.
    Down {
        /// Which life of mine.
        epoch: u64,
        /// The position of the first.
        from: u64,
        /// They.
        #[serde(with = "wire::rumors")]
        rumors: Vec<Rumor>,
        /// Up to where I told everybody.
        flushed: u64,
        /// To you alone: what is before `from` you have acknowledged.
        again: bool,
    },
}

impl Wire for Message {
    fn carried(&self) -> usize {
        match self {
            Message::Up { rumors, .. } | Message::Down { rumors, .. } => rumors.len(),
            Message::Ack { .. } | Message::Taken { .. } => 0,
        }
    }
}

/// A record: this node took something over as a hub.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "was-hub")]
pub struct WasHub;

impl Wire for WasHub {}
