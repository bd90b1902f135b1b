//! Workloads: they generate operations, encode requests, parse replies and check histories.
//!
//! A [`Workload`] performs no I/O and reads no clock. The engine drives it:
//!
//! ```text
//!   generate(cx)          returns the next operation of an idle process
//!   request(invocation)   returns the request body, if any; the engine adds `msg_id`
//!      … the node replies …
//!   interpret(reply)      returns the result, or an error if the reply is malformed
//!   completed(operation)  updates the generator with the outcome
//!      … faults are healed, and final reads are made …
//!   recovered(history)    returns `true` if the final reads are correct
//!   has_caught_up(…)      returns `true` if they need not be repeated for a replica that lags
//!   probes(history)       returns the operations that must now succeed again
//!   probe(kind, cx)       returns an attempt at one of them
//!   check(history)        returns the verdict
//!   describe_valid(…)     returns the headline, if the verdict is valid
//! ```
//!
//! Each workload has its own module. The [`registry`] creates workloads by name. Other crates ask
//! for the [`Properties`] of a workload, and never compare its name.
//!
//! # Examples
//!
//! ```
//! use swelkie_checkers::ValueTable;
//! use swelkie_protocol::Seed;
//! use swelkie_workloads::GeneratorContext;
//! use swelkie_workloads::registry::{self, Options};
//!
//! let mut workload = registry::build("unique-ids", &Options::default())?;
//! let mut values = ValueTable::default();
//! let invocation = workload.generate(&mut GeneratorContext {
//!     process: 0,
//!     slot: 0,
//!     node: 0,
//!     frontends: &[0],
//!     slots: 1,
//!     values: &mut values,
//!     rng: &mut Seed(1).rng(),
//! });
//! let request = workload.request(&invocation.unwrap(), &values).unwrap();
//! assert_eq!(request.text(), r#"{"type":"generate"}"#);
//! # Ok::<(), registry::UnknownWorkload>(())
//! ```

#![forbid(unsafe_code)]

mod bank;
mod broadcast;
mod counter;
mod echo;
mod g_set;
mod headline;
mod imported;
mod json;
mod kafka;
mod keys;
pub mod labels;
mod lin_kv;
mod none;
mod options;
pub mod progress;
mod properties;
mod queue;
pub mod recorded;
pub mod registry;
mod reply;
mod script;
mod set;
mod steps;
pub mod topology;
mod transactions;
mod unique_ids;
mod workload;

pub use headline::FinalReads;
pub use imported::ImportedHistory;
pub use keys::KeyConfig;
pub use properties::{FinalState, Independence, Keys, Properties, SearchHints};
pub use reply::{MalformedReply, ReplyFields, ReplyValue};
pub use script::AdoptError;
pub use workload::{GeneratorContext, Inconsistency, Invocation, Reply, Workload};
