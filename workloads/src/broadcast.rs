//! The `broadcast` workload: a value that is broadcast at one node must reach every node.
//!
//! `broadcast {message: any}` → `broadcast_ok`; `read` → `read_ok {messages: [any]}`.
//! Nodes first receive a `topology` request. Half of the operations are broadcasts of 0, 1, 2, …,
//! and the others are reads.

use swelkie_checkers::set::Rules;

use crate::options::Options;
use crate::reply::ReplyFormat;
use crate::set::{SetProtocol, SetWorkload};

const PROTOCOL: SetProtocol = SetProtocol {
    name: "broadcast",
    uses_topology: true,
    value_field: "message",
    add_description: "a broadcast",
    add_reply: ReplyFormat {
        kind: "broadcast_ok",
        field: None,
        description: "a `broadcast_ok`",
    },
    read_reply: ReplyFormat {
        kind: "read_ok",
        field: Some("messages"),
        description: "a `read_ok` with a list in `messages`",
    },
};

/// Creates the `broadcast` workload.
pub(crate) fn workload(options: &Options) -> SetWorkload {
    SetWorkload::new(&PROTOCOL, Rules::BROADCAST, options)
}
