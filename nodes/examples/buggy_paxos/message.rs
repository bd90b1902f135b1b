//! The wire format.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The body of a request from a client.
#[derive(Deserialize)]
pub(crate) struct Request {
    pub(crate) msg_id: u64,
    pub(crate) key: Value,
    #[serde(flatten)]
    pub(crate) operation: Operation,
}

/// An operation of the `lin-kv` workload.
#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(crate) enum Operation {
    Read,
    Write { value: Value },
    Cas { from: Value, to: Value },
}

/// The number of an attempt to change a register. The default is lower than any ballot in use.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Ballot {
    pub(crate) counter: u64,
    /// The index of the proposer, which makes the ballot unique.
    pub(crate) node: usize,
}

/// The replicated state of one key.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Register {
    pub(crate) value: Option<Value>,
    /// For each proposer, the ballot of its latest attempt from which this state descends.
    pub(crate) attempts: BTreeMap<String, Ballot>,
}

/// A state of a register, and the ballot in which an acceptor accepted it.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Accepted {
    pub(crate) ballot: Ballot,
    pub(crate) register: Register,
}

/// The body of a message between nodes.
#[derive(Serialize, Deserialize)]
pub(crate) struct Message {
    /// The client's key, as JSON text.
    pub(crate) key: String,
    /// The ballot of the request. A reply repeats it.
    pub(crate) ballot: Ballot,
    #[serde(flatten)]
    pub(crate) rpc: Rpc,
}

/// The type and fields of a [`Message`].
#[derive(Clone, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(crate) enum Rpc {
    Prepare,
    Promise { accepted: Accepted },
    Accept { register: Register },
    AcceptOk,
    Rejected { promised: Ballot },
}
