//! The progress phase, which answers the question: does the cluster still work after the faults?
//!
//! A cluster that is stuck can still answer every request with an error such as "no leader". A run
//! therefore ends with the *progress phase*, which has no faults and follows the final reads. Its
//! requests are called *probes*. Each basic operation of the workload must succeed through at least
//! one node, and then each member of the cluster must answer. Last, the phase looks for a member
//! that has stopped answering one kind of request. The idea comes from TigerBeetle's simulator, the
//! VOPR.
//!
//! The probes must not change what the run has measured, so they count toward no statistic. With
//! `--availability majority`, each round of the *majority phase* (`engine/majority.rs`) also runs
//! this code, while a minority of the nodes is impaired.
//!
//! # Who sends the requests
//! 1. `workloads/src/progress.rs` says which probes a workload needs, and when one has succeeded.
//! 2. [`agenda`] groups the probes into *trials*, each of which has one of the [`goals`].
//! 3. [`phase`] runs the trials and sends their probes. Within a trial, [`prober`] decides which
//!    probe to retry, when, and through which node.
//! 4. [`load`] keeps a stalled cluster busy before the phase gives up.
//!
//! # Who notices a node that does not answer
//! Clients record each request that times out, in every phase. From that record, [`answers`] finds
//! a member that has stopped answering one kind of request. [`responsiveness`] detects whether a
//! node that ignores its clients still responds to its peers. If it does not, the node
//! [has hung](super::Operations::hung_nodes), and the phase gives up on it early.
//!
//! # Who judges the result
//! This module only collects evidence, in the history and in a [`ProgressRecord`]. The anomalies
//! are reported after the run:
//!
//! | anomaly | meaning | judged in |
//! |---|---|---|
//! | `unresponsive` | A node no longer answers any request. | `checkers/src/liveness.rs` |
//! | `stopped-answering` | A node ignores one kind of request. | `progress/stopped_answering.rs` |
//! | `not-serving` | A node rejects what the others serve. | `traffic/violations.rs` |
//! | `no-progress` | A probe succeeded through no node. | `progress/no_progress.rs` |
//! | `unavailable` | The same, in the majority phase. | `progress/no_progress.rs` |
//!
//! All but the first of these files are in `harness/analysis/src/check/`.

mod agenda;
pub(super) mod answers;
mod goals;
mod load;
mod phase;
mod prober;
pub(super) mod responsiveness;

pub use answers::{Hang, LastAnswer, StuckMember, TimedOutRequest};
pub use phase::ProgressRecord;
pub(crate) use phase::{ProgressConfig, ProgressPhase};
