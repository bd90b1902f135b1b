//! Fault schedules: parsing, random generation, resolution and serialization.
//!
//! Random faults are expanded into a concrete [`Schedule`] before the run starts, and the engine
//! executes only that schedule. Every run can therefore save the schedule it executed, and the
//! saved file reproduces the faults.
//!
//! ```text
//!   faults.toml ─► parse ─┐
//!   Document ────► new ───┴► ScheduleSpec ─ resolve (nodes, seed, --nemesis) ─► Plan ─► engine
//!                                                                                └─► to_toml
//! ```
//!
//! A [`ScheduleSpec`] selects targets by name, by group or with a keyword for a random choice, and
//! its faults may repeat. A [`Plan`] has concrete nodes and times. Each fault draws from a random
//! stream derived from its name, so adding a fault does not change the others. [`to_toml`] writes
//! an ordinary schedule file without random choices, which resolves to the same plan for any seed.
//!
//! A fault can also depend on the course of the run: see [`Reactive`]. A plan keeps those parts
//! unresolved, and the engine evaluates them. They include a random side that must avoid a node
//! such as the leader ([`Reference::Random`]), which the engine chooses with the seed of the run.
//!
//! Time zero is when operations start. After the time limit, the *final heal* ends the faults that
//! are still active, except those with `forever`. Faults compose: ending one leaves the others
//! active.
//!
//! # Example
//! ```
//! use std::time::Duration;
//! use swelkie_faults::{Participants, parse, resolve};
//! use swelkie_protocol::Seed;
//!
//! let file = parse(
//!     "faults.toml",
//!     r#"
//!     [network]                          # conditions for the whole run
//!     latency = "100ms exponential"
//!
//!     [groups]
//!     left = ["n0", "n1"]
//!
//!     [[fault]]
//!     kind = "partition"
//!     at = "5s"                          # relative to the start of operations
//!     for = "10s"                        # default: until the final heal
//!     targets = "left"                   # isolated from all other nodes
//!
//!     [[fault]]
//!     kind = "kill"
//!     at = "2s"
//!     for = "1s"
//!     every = "8s"
//!     targets = "one"                    # chosen at random each time
//!     "#,
//! )?;
//! let cluster = Participants {
//!     nodes: ["n0", "n1", "n2"].map(Into::into).to_vec(),
//!     services: Vec::new(),
//!     time_limit: Duration::from_secs(20),
//! };
//! let plan = resolve(&file, &cluster, Seed(7))?;
//! assert_eq!(plan.schedule.faults[1].summary, "partition n0 n1 | n2");
//! assert_eq!(plan.schedule.faults[2].name, "kill-1.2");
//! # Ok::<(), swelkie_protocol::diagnostic::Diagnostic>(())
//! ```

#![forbid(unsafe_code)]

mod action;
mod bind;
mod cluster;
mod describe;
mod diagnostics;
mod disk_errors;
mod dynamic;
mod entries;
pub mod format;
mod keyword;
mod kinds;
mod minority;
mod nemesis;
mod operator;
mod pattern;
mod plan;
mod reactive;
mod read;
mod resolve;
mod resolved;
mod restrict;
mod scope;
mod spec;
#[cfg(test)]
mod tests;
mod write;

pub use action::Action;
pub use bind::{BindError, Binding, NoLinks};
pub use cluster::Participants;
pub use disk_errors::DiskErrors;
pub use dynamic::{DynamicTargets, Members, Reference, victim_rank};
pub use format::schema;
pub use keyword::is_reserved;
pub use kinds::{FaultKind, ProcessFault, Termination};
pub use nemesis::{DEFAULT_INTERVAL, Nemesis, NemesisError, RandomOptions};
pub use operator::{Change, Request};
pub use pattern::{LogPattern, Pattern};
pub use plan::{
    Fault, FaultEdge, FaultStep, NetworkPlan, Origin, PermanentFault, Plan, Schedule,
    ScheduledOperation,
};
pub use reactive::{MessageFilter, Reactive, Trigger, TriggerEvent};
pub use resolve::{resolve, resolve_with};
pub use resolved::ResolvedFaults;
pub use scope::Scope;
pub use spec::{ScheduleSpec, parse};
pub use write::to_toml;
