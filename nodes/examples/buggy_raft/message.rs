//! The wire format. A log index counts entries, so the first entry has index 1.

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The body of a request from a client.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Request {
    pub(crate) msg_id: u64,
    #[serde(flatten)]
    pub(crate) operation: Operation,
}

/// An operation of the `lin-kv` workload.
#[derive(Clone, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(crate) enum Operation {
    Read { key: Value },
    Write { key: Value, value: Value },
    Cas { key: Value, from: Value, to: Value },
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
