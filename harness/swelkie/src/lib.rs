//! A test harness for distributed systems whose nodes speak Maelstrom's protocol on stdio.
//!
//! This is the library behind the `swelkie` command. Use it to run the same tests from Rust. If you
//! only want the command, run `cargo install swelkie-cli`. Both need Linux or macOS.
//!
//! A [`RunSpec`] describes a run. [`run()`] starts the nodes, generates client operations, injects
//! faults, checks the history, and returns a [`Report`]. Anomalies are part of the report. An error
//! means that the specification is invalid or that the harness failed.
//!
//! # Real processes
//!
//! ```no_run
//! use swelkie::{FaultKind, RunSpec};
//!
//! // In an integration test, the path is `env!("CARGO_BIN_EXE_my-node")`.
//! let spec = RunSpec::builder("broadcast")
//!     .bin("./my-node")
//!     .rate(20.0)
//!     .nemesis([FaultKind::Partition])
//!     .build();
//! swelkie::run(&spec)?.assert_valid();
//! # Ok::<(), swelkie::RunError>(())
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
//! With [`sim`](RunSpecBuilder::sim), a run takes place in virtual time, and its seed determines
//! it. Simulating a program requires Linux. Built-in nodes are simulated in process, on macOS too.
//!
//! ```
//! use swelkie::{FaultKind, RunSpec};
//!
//! let mut spec = RunSpec::builder("broadcast").builtin("flood").sim(true).no_store().build();
//! let report = swelkie::run(&spec)?;
//! report.assert_valid();
//! let per_operation = report.metrics.get("net.servers.msgs-per-op").unwrap();
//! assert!(per_operation.as_f64() < 4.0);
//!
//! // `flood` never retries, so it loses values in a partition.
//! spec.nemesis = Some(vec![FaultKind::Partition]);
//! let report = swelkie::run(&spec)?;
//! assert_eq!(report.anomalies[0].kind, "lost");
//! # Ok::<(), swelkie::RunError>(())
//! ```
//!
//! # Your own nodes
//!
//! A [`Registry`] gives names to your own [`Strategy`](strategy::Strategy) and
//! [`Node`](nodes::Node) types, which then run like built-in nodes. A panic in a simulated node is
//! reported as a crash of that node. A live run of your node needs [`Harness::node_program`].
//!
//! ```
//! # use swelkie::nodes::strategies::flood::Flood as Mine;
//! use swelkie::{Harness, Registry, RunSpec};
//!
//! let harness = Harness::new(Registry::new().strategy::<Mine>("mine")?);
//! let spec = RunSpec::builder("broadcast").builtin("mine").sim(true).no_store().build();
//! harness.run(&spec)?.assert_valid();
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # Where to go next
//!
//! | To | See |
//! |---|---|
//! | Set any option of `swelkie test` | The fields of [`RunSpec`]. Most other types here are their values. |
//! | Inject faults at chosen times | [`faults`] |
//! | Search for failures, and minimize them | [`search`] |
//! | Write a node or a gossip strategy | [`nodes`] and [`strategy`] |
//! | Check a history of your own, or against your own model | [`checkers`] |
//! | Add your nodes to the command line | The crate [`swelkie-cli`](https://docs.rs/swelkie-cli) |
//!
//! # Stability
//!
//! The public API is what this documentation shows. Hidden items serve Swelkie's other crates, and
//! can change in any release.
//! So can the crates that are described as internal: use their types only through this crate.
//!
//! Until 1.0, a minor release such as 0.2 may add options and kinds of fault. Create a [`RunSpec`]
//! with its [builder](RunSpec::builder), and other settings from their defaults.

#![forbid(unsafe_code)]

mod build_watch;
mod dropped;
mod environment;
pub mod faults;
mod harness;
mod host;
mod inputs;
mod interrupt;
mod maelstrom;
#[doc(hidden)]
pub mod names;
mod plan;
mod portable;
#[doc(hidden)]
pub mod replay;
mod run;
pub mod search;
#[doc(hidden)]
pub mod shards;
mod stored;
#[doc(hidden)]
pub mod suite;
#[cfg(test)]
mod tests;

pub use harness::Harness;
pub use run::run;

// The specification of a run, and the values of its options.
pub use swelkie_checkers::assertion::Assertion;
pub use swelkie_checkers::availability::Availability;
pub use swelkie_checkers::bank::NegativeBalances;
pub use swelkie_checkers::set::Duplicates;
pub use swelkie_engine::Rate;
pub use swelkie_faults::FaultKind;
pub use swelkie_network::{Latency, LatencyShape};
pub use swelkie_protocol::{Priority, Seed, Sensitivity};
pub use swelkie_spec::{
    Concurrency, Faults, InputFile, Keep, LatencyDistribution, ModelName, NodeList, NodePath, Role,
    RunSpec, RunSpecBuilder, TopologyChoice, TraceFormat, UsageError, Variable,
};
pub use swelkie_workloads::topology::Shape;

// The results of a run.
pub use swelkie_checkers::{Anomaly, AnomalyKind, Metric, Metrics, Validity};
pub use swelkie_store::report::{Cause, Report, Warning};
pub use swelkie_store::{ExitStatus, RunError};

// The other public crates, so that a test needs no second dependency.
#[doc(no_inline)]
pub use swelkie_checkers as checkers;
#[doc(no_inline)]
pub use swelkie_nodes::{self as nodes, Registry, strategy};

/// Helpers of the command line. Like the other hidden modules, they are not part of the public API.
#[doc(hidden)]
pub mod internal {
    pub use crate::build_watch::BuildWatch;
    pub use crate::dropped::dropped_variables;
    pub use crate::environment::Environment;
    pub use crate::harness::{SIMULATION_OPTIONS, SWELKIE_IN_CONTAINER, is_maelstrom_alias};
    pub use crate::interrupt::Interrupt;
    pub use crate::maelstrom::maelstrom_switches;
    pub use crate::plan::{
        Plan, ValueLabels, check_models, model_program, node_command, sampling_fanout,
    };
    pub use crate::run::postpone_html;
    pub use crate::stored::{
        MissingInitialData, changed_initial_data, check_registered, stored_harness, stored_spec,
        update_moved_run,
    };
}

/// Compiles the example in the guide as a doctest.
#[cfg(doctest)]
#[doc = include_str!("../guide/ci.md")]
struct Guide;
