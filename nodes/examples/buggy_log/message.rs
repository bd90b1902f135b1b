//! The wire format. A log index counts entries, so the first entry has index 1.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::state::State;

/// An offset for each key.
pub(crate) type Offsets = BTreeMap<String, usize>;

/// The body of a request from a client.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Request {
    pub(crate) msg_id: u64,
    #[serde(flatten)]
    pub(crate) operation: Operation,
}

/// An operation of the `kafka` workload.
#[derive(Clone, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(crate) enum Operation {
    Send { key: String, msg: Value },
    CommitOffsets { offsets: Offsets },
    Poll { offsets: Offsets },
    ListCommittedOffsets { keys: Vec<String> },
}

/// A request, the client that sent it, and the node that received it.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Command {
    pub(crate) client: String,
    pub(crate) origin: String,
    pub(crate) request: Request,
}

/// A log entry, with the epoch of the primary that created it.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub(crate) epoch: u64,
    pub(crate) command: Command,
}

/// The identity of an entry. Two logs with the same position are equal up to that position.
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Position {
    pub(crate) index: usize,
    pub(crate) epoch: u64,
}

/// The roles of the nodes, as stored in `lin-kv`.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Config {
    /// The number of changes so far.
    pub(crate) version: u64,
    /// The number of takeovers so far. At most one incarnation of one node leads each epoch.
    pub(crate) epoch: u64,
    pub(crate) primary: String,
    /// The nodes that have every committed entry, including the primary.
    pub(crate) in_sync: BTreeSet<String>,
}

/// The body of a message between nodes.
#[derive(Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(crate) enum Message {
    /// Entries for a backup. Without entries, this is a heartbeat.
    Append {
        config: Config,
        previous: Position,
        entries: Vec<Entry>,
        commit: usize,
    },
    /// The primary's state, for a backup that needs compacted entries.
    Snapshot {
        config: Config,
        state: State,
    },
    /// The backup's log matches the primary's up to `index`.
    AppendOk {
        epoch: u64,
        index: usize,
    },
    /// The backup's log does not contain `previous`, but matches up to its `commit` index.
    AppendRejected {
        epoch: u64,
        commit: usize,
    },
    Forward {
        command: Command,
    },
    ForwardReply {
        client: String,
        msg_id: u64,
        reply: Value,
    },
}
