//! The `g-set` workload: an eventually consistent grow-only set.
//!
//! `add {element: any}` → `add_ok`; `read` → `read_ok {value: [any]}`. Half of the operations are
//! adds of 0, 1, 2, …, and the others are reads.

use swelkie_checkers::set::Rules;

use crate::options::Options;
use crate::reply::ReplyFormat;
use crate::set::{SetProtocol, SetWorkload};

const PROTOCOL: SetProtocol = SetProtocol {
    name: "g-set",
    uses_topology: false,
    value_field: "element",
    add_description: "an add",
    add_reply: ReplyFormat {
        kind: "add_ok",
        field: None,
        description: "an `add_ok`",
    },
    read_reply: ReplyFormat {
        kind: "read_ok",
        field: Some("value"),
        description: "a `read_ok` with a list in `value`",
    },
};

/// Creates the `g-set` workload.
pub(crate) fn workload(options: &Options) -> SetWorkload {
    SetWorkload::new(&PROTOCOL, Rules::G_SET, options)
}
