//! A test harness for distributed systems whose nodes speak Maelstrom's protocol on stdio.
//!
//! This is the library behind the `swelkie` command. Use it to run the same tests from Rust.
//! [`Options`] describe a run. [`Options::run`] starts the nodes, generates client operations,
//! injects faults, checks the history, and returns a [`Report`](report::Report). Anomalies are
//! part of the report. An error means that the options are invalid or that the harness failed.
//!
//! # Real processes
//!
//! ```no_run
//! # fn my_node_survives_partitions() {
// In an integration test, the path is `env!("CARGO_BIN_EXE_my-node")`.
//! let mut options = swelkie::Options::binary("broadcast", "./my-node");
//! options.nemesis = vec!["partition".to_owned()];
//! options.run().unwrap().assert_valid();
//! # }
//! ```
//!
//! The nodes and a supervisor, which cleans up after them, run as child processes. The supervisor
//! and built-in nodes re-execute the current binary, where a hook takes over before `main`. A test
//! therefore needs no separate `swelkie` binary.
//!
//! A run blocks the calling thread, and works in both `#[test]` and `#[tokio::test]`. It emits
//! [`tracing`] events to the caller's subscriber.
//!
//! # Simulation
//!
//! Built-in nodes can also run in-process in virtual time. A one-minute run then takes
//! milliseconds, and is deterministic for a given seed.
//!
//! ```
//! use swelkie::options::{Options, Target};
//!
//! let mut options = Options::new("broadcast", Target::Builtin("flood".to_owned()));
//! options.sim = true;
//! options.no_store = true;
//! let report = options.run()?;
//! report.assert_valid();
//! let per_operation = report.metrics.get("net.servers.msgs-per-op").unwrap();
//! assert!(per_operation.as_f64() < 4.0);
//!
// `flood` never retries, so it loses values in a partition.
//! options.nemesis = vec!["partition".to_owned()];
//! let report = options.run()?;
//! assert_eq!(report.anomalies[0].kind, "lost");
//! # Ok::<(), swelkie::run::RunError>(())
//! ```
//!
//! # Architecture
//!
//! ```text
//!   options ─► plan ─► engine ◄─► driver: live | sim     engine: clients, network, faults,
//!                        │                               services; no clock, no I/O
//!                        ├─► journal ─► history.jsonl, messages.jsonl
//!                        └─► outcome ─► check ─► report ─► results.json, summary
//! ```
//!
//! [`options`] holds the configuration of a run, [`plan`] resolves and validates it, and [`run`]
//! executes the plan. [`suite`] executes many runs. The remaining parts are separate crates, each
//! of which depends only on those above it:
//!
//! | crate | contents |
//! |---|---|
//! | [`swelkie_network`] | the virtual network |
//! | [`swelkie_faults`] | fault schedules and random faults |
//! | [`swelkie_engine`] | the sans-I/O state machine of a run |
//! | [`swelkie_store`] | the files and the report of a run |
//! | [`swelkie_analysis`] | the overall verdict of a run, and its root causes |
//! | [`swelkie_drivers`] | the live and simulation drivers |
//! | [`swelkie_report`] | terminal summaries, HTML reports and CI output |
//! | [`swelkie_lab`] | large simulated experiments; of the crates above, uses only the network and the faults |

mod error;
pub mod hunt;
mod input;
mod labels;
mod netlog;
pub mod options;
pub mod plan;
pub mod replay;
pub mod run;
mod scratch;
pub mod shrink;
pub mod suite;
#[cfg(test)]
mod tests;
mod timeouts;

pub use input::InputFile;
pub use options::Options;
pub use swelkie_report::summary;
pub use swelkie_store::{ExitStatus, report};

/// Compiles the example in the guide as a doctest.
#[cfg(doctest)]
#[doc = include_str!("../guide/ci.md")]
struct Guide;
