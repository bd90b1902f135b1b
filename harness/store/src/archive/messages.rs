//! A table of a run's messages, read from `messages.jsonl`.
//!
//! ```text
//!   send 12 ─┬─────────────────► deliver 12        one row
//!            duplicate 12 ──────► drop 12          a second row, for the duplicate
//! ```
//!
//! Rows are in send order. Bodies stay in the file and are read on demand, so a million messages
//! take about 80 MB of memory.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;

use rustc_hash::FxHashMap;
use serde::Deserialize;
use swelkie_checkers::Nanos;
use swelkie_engine::Omitted;

/// The sentinel for an absent index, such as that of a row or a fault.
pub const NONE: u32 = u32::MAX;

/// A selection of messages by send time and count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Window {
    /// The earliest send time, inclusive.
    pub from: Nanos,
    /// The latest send time, exclusive.
    pub to: Nanos,
    /// The number of rows after which further messages are skipped. Duplicates of the messages that
    /// were kept still get rows, so the table can be longer.
    pub limit: usize,
}

impl Window {
    /// The window that selects every message.
    pub const ALL: Window = Window {
        from: 0,
        to: Nanos::MAX,
        limit: usize::MAX,
    };

    /// Returns a window that selects the first `limit` messages.
    #[must_use]
    pub fn first(limit: usize) -> Window {
        Window {
            limit,
            ..Window::ALL
        }
    }
}

/// The messages of a run. Rows refer to names by their index in the lists of this struct.
#[derive(Debug, Default)]
pub struct Messages {
    /// The names of senders and recipients: the run's nodes, then others in order of appearance.
    pub endpoints: Vec<String>,
    /// The role of each endpoint.
    pub roles: Vec<Role>,
    /// The message types. The empty string is used for bodies that lack one or were not recorded.
    pub kinds: Vec<String>,
    /// The drop reasons, such as `partition`, `loss` and `node-down`.
    pub reasons: Vec<String>,
    /// The names of the faults that dropped messages.
    pub faults: Vec<String>,
    /// One row per message and per duplicate, in send order.
    pub rows: Vec<Row>,
    /// The parts of the run that the rows do not cover.
    pub omissions: Omissions,
    pub(super) file: Option<File>,
}

/// The role of a message's sender or recipient.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// A node under test.
    Node,
    /// One of Swelkie's services, such as `lin-kv`.
    Service,
    /// A client.
    Client,
    /// An adapter: a program that translates the clients' requests into a server's own protocol.
    Adapter,
    /// An id that belongs to no endpoint. Messages to it are dropped.
    Unknown,
}

/// A message, or a duplicate of one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Row {
    /// The message's id in the journal. A duplicate has the id of its original.
    pub id: u64,
    /// The send time.
    pub sent: Nanos,
    /// The time of the delivery or drop, if one was recorded.
    pub completed: Option<Nanos>,
    /// The actual sender, regardless of the `src` it claims, as an index into the endpoints.
    pub src: u32,
    /// The recipient, as an index into the endpoints.
    pub dest: u32,
    /// The message type, as an index into [`Messages::kinds`].
    pub kind: u32,
    /// The outcome of the transmission.
    pub outcome: MessageOutcome,
    /// The row of the request that `in_reply_to` refers to, or [`NONE`].
    pub request: u32,
    /// The size of the body in bytes, or 0 if the body was not recorded.
    pub size: u32,
    /// The size of the transmitted data in bytes. It differs from `size` if the body was not
    /// recorded, or if the body only describes the data of a TCP segment or a UDP datagram.
    pub wire_size: u32,
    /// `true` if a fault created this message by duplicating another.
    pub is_duplicate: bool,
    /// The file offset of the body, or `None` if the body was not recorded.
    pub(super) body_offset: Option<u64>,
}

impl Row {
    /// Returns `true` if the body was recorded.
    #[must_use]
    pub fn has_body(&self) -> bool {
        self.body_offset.is_some()
    }
}

/// The outcome of sending a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageOutcome {
    /// The message was still in flight when the recording ended.
    InFlight,
    /// The message was delivered.
    Delivered,
    /// The message was dropped.
    Dropped {
        /// An index into [`Messages::reasons`].
        reason: u32,
        /// An index into [`Messages::faults`], or [`NONE`] if no fault dropped the message.
        fault: u32,
    },
}

/// The data that is missing from a [`Messages`] table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Omissions {
    /// The send time of the first message that was skipped because of [`Window::limit`].
    pub since: Option<Nanos>,
    /// The number of messages that were recorded without a body, to save space.
    pub bodies: u64,
    /// The time from which the journal omits some or all messages, and what it omits.
    pub messages: Option<(Nanos, Omitted)>,
    /// The number of malformed lines, including a truncated last line.
    pub lines: u64,
}

#[derive(Deserialize)]
struct TopologyRequest {
    topology: BTreeMap<String, Option<Vec<String>>>,
}

impl Messages {
    /// Returns the topology as `(node, neighbor)` pairs of node indices.
    ///
    /// All nodes receive the same topology, so this reads the first `topology` request. Returns
    /// `None` if there is no such request or its body cannot be read.
    #[must_use]
    pub fn topology(&self) -> Option<BTreeSet<(usize, usize)>> {
        let request = self.first_topology_request()?;
        let nodes: FxHashMap<&str, usize> = (0..self.endpoints.len())
            .filter(|&endpoint| self.roles[endpoint] == Role::Node)
            .map(|node| (self.endpoints[node].as_str(), node))
            .collect();

        let mut links = BTreeSet::new();
        for (name, neighbors) in &request.topology {
            let Some(&node) = nodes.get(name.as_str()) else {
                continue;
            };
            for name in neighbors.iter().flatten() {
                if let Some(&neighbor) = nodes.get(name.as_str()) {
                    links.insert((node, neighbor));
                }
            }
        }
        Some(links)
    }

    fn first_topology_request(&self) -> Option<TopologyRequest> {
        let kind = self.kinds.iter().position(|kind| kind == "topology")?;
        let row = self.rows.iter().find(|row| {
            row.kind as usize == kind && self.roles[row.src as usize] == Role::Client
        })?;

        let Ok(Some(body)) = self.body(row) else {
            return None;
        };
        serde_json::from_str(&body).ok()
    }

    /// Returns the body of a message as JSON text, or `None` if the body was not recorded.
    ///
    /// # Errors
    /// Returns an error if the journal cannot be read.
    pub fn body(&self, row: &Row) -> io::Result<Option<String>> {
        let (Some(file), Some(offset)) = (&self.file, row.body_offset) else {
            return Ok(None);
        };
        let mut body = vec![0; row.size as usize];
        file.read_exact_at(&mut body, offset)?;
        Ok(Some(String::from_utf8_lossy(&body).into_owned()))
    }
}
