//! The laboratory: how a dissemination strategy behaves over thousands of clusters.
//!
//! The same strategies that run as processes run here typed, without JSON, in virtual
//! time; one trial is one cluster with a seed of its own, so no result depends on the cores that
//! play it. The [`experiment`] module reads experiment files, stores results and writes reports.
//!
//! ```
//! use std::time::Duration;
//!
//! use swelkie_lab::{Cluster, Conditions};
//! use swelkie_network::Latency;
//! use swelkie_protocol::Seed;
//!
//! // Flooding reaches everybody at once if everybody is everybody's neighbour.
//! let conditions = Conditions::new(100, Latency::constant(Duration::from_millis(100)));
//! let mut cluster = Cluster::new("flood", &conditions).expect("there is such a strategy");
//! let trial = cluster.run(Seed(7));
//! assert!(trial.everybody());
//! assert_eq!(trial.rumors[0].times[3], Some(Duration::from_millis(100)));
//! ```

pub mod cell;
mod cluster;
mod conditions;
mod counters;
pub mod estimate;
pub mod experiment;
pub mod interval;
pub mod measure;
mod members;
mod names;
mod neighbourhoods;
pub mod result;
pub mod runner;
#[cfg(test)]
mod tests;
mod theory;
pub mod threshold;
mod transport;
mod trial;
mod typed;

pub use cluster::Cluster;
pub use conditions::{Broadcast, Conditions, Origin};
pub use neighbourhoods::Neighbourhoods;
pub use trial::{End, Reach, SHARES, Trial, TrialTraffic};
