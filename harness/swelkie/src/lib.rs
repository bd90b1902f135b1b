//! Swelkie: test any stdio node binary under an unfriendly network.
//!
//! This is the library behind the `swelkie` program: the same run, from a test of
//! your own crate. [`Options`](options::Options) say what to run; `run` starts the
//! nodes, plays clients and network, judges, and returns a [`Report`](report::Report).
//! A promise that a node broke is in the report; an error is what was asked for
//! wrongly, or a failure of the harness.
//!
//! # Real processes
//!
//! ```no_run
//! # fn my_node_survives_partitions() {
//! // In an integration test: env!("CARGO_BIN_EXE_my-node")
//! let mut options = swelkie::Options::binary("broadcast", "./my-node");
//! options.nemesis = vec!["partition".to_owned()];
//! options.run().unwrap().assert_valid();
//! # }
//! ```
//!
//! Nodes and a supervisor that outlives nobody are child processes. Built-in nodes
//! and the supervisor are this very program started again: a function that runs
//! before `main` turns it into one of them, so a test needs no second binary.
//!
//! # Simulation
//!
//! Built-in nodes also run in this process and in virtual time, a minute in
//! milliseconds; a seed gives the same bytes every time.
//!
//! ```
//! use swelkie::options::{Options, Target};
//!
//! let mut options = Options::new("broadcast", Target::Builtin("flood".to_owned()));
//! options.sim = true;
//! options.no_store = true;
//! let report = options.run()?;
//! report.assert_valid();
//! let per_operation = report.figures.get("net.servers.msgs-per-op").expect("counted");
//! assert!(per_operation.as_f64() < 4.0);
//!
//! // It tells its neighbours once: a partition is too much for it.
//! options.nemesis = vec!["partition".to_owned()];
//! let report = options.run()?;
//! assert_eq!(report.anomalies[0].kind, "lost");
//! # Ok::<(), swelkie::run::RunError>(())
//! ```
//!
//! # How a run goes
//!
//! ```text
//!   options ─► plan ─► engine ◄─► driver: live | sim     engine: clients, network, faults,
//!                        │                               services; no clock, no IO
//!                        ├─► journal ─► history.jsonl, messages.jsonl
//!                        └─► outcome ─► judge ─► report ─► results.json, summary
//! ```
//!
//! [`options`] is what a user asks for, [`plan`] what that comes to, [`run`] carries it out;
//! [`suite`] plays many runs. The crates beside
//! this one hold the rest, each knowing only those before it:
//!
//! | crate | holds |
//! |---|---|
//! | [`network`](swelkie_network) | the virtual network, faults and their schedules |
//! | [`engine`](swelkie_engine) | the pure state machine of a run |
//! | [`record`](swelkie_store) | a run's files, its verdict and report |
//! | [`drivers`](swelkie_drivers) | child processes by the clock, or virtual time |
//! | [`views`](swelkie_report) | how a run looks |
//! | [`lab`](swelkie_lab) | experiments over thousands of simulated clusters; knows nothing after `network` |

// Here and not in the program, which is compiled only when all else is done.
#[doc(hidden)]
pub mod cli;
pub mod hunt;
mod input;
mod labels;
mod netlog;
pub mod options;
pub mod plan;
pub mod replay;
pub mod run;
pub mod shrink;
pub mod suite;
#[cfg(test)]
mod tests;
mod waits;

pub use input::InputFile;
pub use options::Options;
pub use swelkie_report::summary;
pub use swelkie_store::report;

/// The guide's example compiles.
#[cfg(doctest)]
#[doc = include_str!("../../guide/suites.md")]
struct Guide;
