//! The `broadcast` workload: a value that is broadcast at one node must reach every node.
//!
//! Each node first receives a `topology` request that lists its neighbors. About half of the
//! operations then broadcast the values 0, 1, 2, …, and the others read all values of a node:
//!
//! | Request | Reply |
//! |---|---|
//! | `broadcast`, with the value in `message` | `broadcast_ok` |
//! | `read` | `read_ok`, with a list of values in `messages` |
//!
//! This file defines only those messages. The rest of the workload is shared with `g-set`, and is
//! in [`SetWorkload`]. The checker is the module `set` of `swelkie_checkers`.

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
