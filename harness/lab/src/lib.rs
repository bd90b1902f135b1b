//! Monte Carlo simulation of gossip strategies.
//!
//! The lab runs the same strategies as a test does, but in virtual time and with typed messages
//! instead of JSON. A *trial* simulates one cluster with its own seed, so results do not depend on
//! the number of threads. In a trial, clients broadcast values, called *rumors*, which must reach
//! the *audience*: all nodes that no fault stops permanently.
//!
//! A [*cell*](cell::Cell) is one combination of conditions, which is run for many trials. The
//! [`experiment`] module reads experiment files, stores results and writes reports.
//!
//! ```
//! use std::time::Duration;
//!
//! use swelkie_lab::{Cluster, Conditions, Milestone};
//! use swelkie_network::Latency;
//! use swelkie_nodes::Registry;
//! use swelkie_protocol::Seed;
//!
//! // On a complete graph, flooding reaches every node in one hop.
//! let conditions = Conditions::new(100, Latency::constant(Duration::from_millis(100)));
//! let mut cluster = Cluster::new(&Registry::new(), "flood", &conditions).unwrap();
//! let trial = cluster.run(Seed(7));
//! assert!(trial.reached_all());
//! assert_eq!(trial.rumors[0].time_to(Milestone::P100), Some(Duration::from_millis(100)));
//! ```

#![forbid(unsafe_code)]

pub mod cell;
mod cluster;
mod conditions;
mod counters;
pub mod curve;
pub mod effect;
pub mod estimate;
mod executable;
pub mod experiment;
pub mod interval;
pub mod measure;
mod members;
mod overlap;
pub mod result;
pub mod runner;
pub mod spreadsheet;
pub mod sweep;
#[cfg(test)]
mod tests;
mod theory;
pub mod threshold;
mod transport;
mod trial;

pub use cluster::Cluster;
pub use conditions::{Broadcast, Conditions, Origin};
pub use swelkie_nodes::lab::Adjacency;
pub use trial::{EndReason, Milestone, Reach, Trial, TrialTraffic};

/// `true` if this crate was compiled with optimization. The program around it may not have been.
pub const IS_OPTIMIZED: bool = !cfg!(unoptimized);

/// Advice for a user who names a program where the lab expects a strategy.
pub const PROGRAM_HELP: &str = "to measure a program, use \
    `swelkie lab threshold --bin ./node.py --vary p=0..1 -- {p}` or `swelkie compare`";
