//! A test harness for distributed systems whose nodes speak Maelstrom's protocol on stdio.
//!
//! This is the library behind the `swelkie` command. Use it to run the same tests from Rust. A
//! [`RunSpec`] describes a run. [`run()`] starts the nodes, generates client operations, injects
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
//! Built-in nodes can also run in-process in virtual time. A one-minute run then takes
//! milliseconds, and is deterministic for a given seed.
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
//! [`Node`](nodes::Node) types, which then run like built-in nodes. Pass its [`Harness`] to hunts
//! and shrinking too. A panic in a simulated node is reported as a crash of that node.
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
//! # Architecture
//!
//! ```text
//!   RunSpec ─► Plan ─► engine ◄─► driver                 engine: clients, network, faults,
//!                        │                               services; no clock, no I/O
//!                        ├─► journal ─► history.jsonl, messages.jsonl
//!                        └─► outcome ─► check ─► Report ─► results.json, summary
//! ```
//!
//! A [`Plan`] is a validated and resolved specification. [`suite`] executes many runs,
//! [`search`] hunts for failures and shrinks them, and [`shards`] merges results from several
//! machines. The remaining parts are separate crates. Their most common types are re-exported
//! here, and the others are in [`crates`], so a test needs no second dependency.

#![forbid(unsafe_code)]

mod dropped;
mod environment;
mod harness;
mod host;
mod inputs;
pub mod names;
mod plan;
mod portable;
pub mod replay;
mod run;
pub mod search;
pub mod shards;
mod stored;
pub mod suite;
#[cfg(test)]
mod tests;

pub use dropped::dropped_variables;
pub use environment::Environment;
pub use harness::{Harness, SIMULATION_OPTIONS, SWELKIE_IN_CONTAINER};
pub use plan::{Plan, ValueLabels, check_models, model_program, node_command};
pub use run::run;
pub use stored::{
    MissingInitialData, changed_initial_data, check_registered, stored_harness, stored_spec,
    update_moved_run,
};

pub use swelkie_checkers::availability::Availability;
pub use swelkie_checkers::bank::NegativeBalances;
pub use swelkie_checkers::set::Duplicates;
pub use swelkie_checkers::transactions::Model;
pub use swelkie_checkers::{Anomaly, Metric, Metrics, Validity};
pub use swelkie_engine::{Progress, Rate};
pub use swelkie_faults::{self as faults, FaultKind, ScheduleSpec};
pub use swelkie_network::{Latency, LatencyShape};
pub use swelkie_nodes::{self as nodes, Registry, strategy};
pub use swelkie_protocol::{Priority, Seed, Sensitivity, Time};
pub use swelkie_report::summary;
pub use swelkie_spec::{
    Concurrency, Faults, InputFile, Keep, Key, LatencyDistribution, ModelName, NodeList, NodePath,
    Role, RunSpec, RunSpecBuilder, TopologyChoice, TraceFormat, UsageError, Variable,
};
pub use swelkie_store::archive::Archive;
pub use swelkie_store::report::{self, Report};
pub use swelkie_store::{ExitStatus, RunError, Watcher};
pub use swelkie_workloads::topology::{Shape, Topology};

/// The crates whose types appear in the API of this one.
pub mod crates {
    pub use {
        swelkie_checkers as checkers, swelkie_drivers as drivers, swelkie_engine as engine,
        swelkie_lab as lab, swelkie_network as network, swelkie_protocol as protocol,
        swelkie_report as report, swelkie_search as search, swelkie_spec as spec,
        swelkie_store as store, swelkie_workloads as workloads,
    };
}

/// Compiles the example in the guide as a doctest.
#[cfg(doctest)]
#[doc = include_str!("../guide/ci.md")]
struct Guide;
