//! What clients do: generate operations, encode requests, interpret replies,
//! and say what the history they made means.
//!
//! A [`Workload`] is pure: the engine calls it, it touches no network, clock or
//! file. One file per workload; [`registry`] knows them by name.
//!
//! ```text
//!   engine                       workload
//!     │ generate(turn)             │  what to do next
//!     │ request(invocation)        │  its body (the engine adds msg_id), if it sends any
//!     │ ── node answers ──         │
//!     │ interpret(reply)           │  the value it returned, or what is wrong with it
//!     │ completed(operation)       │  how it ended, for what comes next
//!     │ … recovered(history)?      │  does the last round of final reads satisfy the rule?
//!     │ check(history)             │  verdict
//! ```

mod broadcast;
mod counter;
mod echo;
mod g_set;
mod growing;
mod json;
mod kafka;
mod keys;
pub mod labels;
mod lin_kv;
pub mod recorded;
pub mod registry;
mod reply;
pub mod topology;
mod transactions;
mod unique_ids;
mod workload;

pub use keys::KeyRange;
pub use reply::ReplyFields;
pub use workload::{Invocation, Malformed, Reply, ReplyValue, Turn, Workload};
