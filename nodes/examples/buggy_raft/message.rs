//! The wire format. A log index counts entries, so the first entry has index 1.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The body of a request from a client.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Request {
    pub(crate) msg_id: u64,
    #[serde(flatten)]
    pub(crate) operation: Operation,
}

/// An operation of the `lin-kv` workload, or an action of the operator.
#[derive(Clone, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "kebab-case")]
pub(crate) enum Operation {
    Read { key: Value },
    Write { key: Value, value: Value },
    Cas { key: Value, from: Value, to: Value },
    AddNode { node: String },
    RemoveNode { node: String },
    Compact,
}

/// A request, the client that sent it, and the node that received it.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Command {
    pub(crate) client: String,
    pub(crate) origin: String,
    pub(crate) request: Request,
}

/// A log entry. An entry without a command is a no-op.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub(crate) term: u64,
    pub(crate) command: Option<Command>,
    /// The new configuration, which a node uses as soon as the entry is in its log.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) members: Option<Vec<String>>,
}

/// The state that replaces the log up to an entry.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Snapshot {
    pub(crate) last_index: usize,
    pub(crate) last_term: u64,
    /// The configuration as of `last_index`.
    pub(crate) members: Option<Vec<String>>,
    pub(crate) values: BTreeMap<String, Value>,
    pub(crate) executed: BTreeSet<(String, u64)>,
}

/// The body of a message between nodes.
#[derive(Serialize, Deserialize)]
pub(crate) struct Message {
    /// The sender's current term.
    pub(crate) term: u64,
    #[serde(flatten)]
    pub(crate) rpc: Rpc,
}

/// The type and fields of a [`Message`].
#[derive(Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(crate) enum Rpc {
    RequestVote {
        last_index: usize,
        last_term: u64,
    },
    /// A granted vote. Denials are not sent.
    Vote,
    AppendEntries(Append),
    /// Replaces entries that the leader has compacted. The reply is `append_ok`.
    InstallSnapshot {
        snapshot: Snapshot,
        round: Round,
    },
    /// The follower's log matches the leader's up to `index`.
    AppendOk {
        index: usize,
        round: Round,
    },
    /// The follower's log does not match at `prev_index`, but may match at `retry_index`.
    AppendRejected {
        prev_index: usize,
        retry_index: usize,
        round: Round,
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

/// The fields of `append_entries`.
#[derive(Serialize, Deserialize)]
pub(crate) struct Append {
    pub(crate) prev_index: usize,
    pub(crate) prev_term: u64,
    pub(crate) entries: Vec<Entry>,
    pub(crate) commit: usize,
    pub(crate) round: Round,
}

/// A round of heartbeats. Followers echo the round to confirm the sender's leadership.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct Round {
    pub(crate) number: u64,
    /// The leader's lease clock at the start of the round, in microseconds.
    pub(crate) time: u64,
}
