//! Checks histories of concurrent operations for linearizability and transactional isolation.
//!
//! These are the checkers of [Swelkie](https://docs.rs/swelkie), a test harness for distributed
//! systems. They also work without it: record the operations of your own test with a
//! [`HistoryBuilder`], and pass the history to one of them.
//!
//! | Module | Property |
//! |---|---|
//! | [`model`] | The operations of any API are linearizable, given its sequential specification |
//! | [`linearizable`] | Reads, writes and compare-and-sets of registers are linearizable |
//! | [`transactions`] | Transactions satisfy an isolation level |
//!
//! A checker is a pure function from a [`History`] to a [`Verdict`]. It performs no I/O and reads
//! no clock. It never skips an operation that it cannot interpret: the verdict is then
//! [`Validity::Unknown`], with an explanation.
//!
//! # Examples
//! ```
//! use swelkie_checkers::{History, Validity, linearizable};
//!
//! // Process 0 writes 1 and then 2 to the key "x". Afterwards, process 1 still reads 1.
//! let mut history = History::builder();
//! history.invoke(0, "write", ("x", 1)).ok(0, ("x", 1));
//! history.invoke(0, "write", ("x", 2)).ok(0, ("x", 2));
//! history.invoke(1, "read", ("x", ())).ok(1, ("x", 1));
//!
//! let verdict = linearizable::keys::check(&history.build());
//! assert_eq!(verdict.validity, Validity::Invalid);
//! assert_eq!(verdict.anomalies[0].kind, "not-linearizable");
//! ```
//!
//! # Stability
//!
//! The public API is what this documentation shows. Hidden items serve Swelkie's other crates, and
//! can change in any release.

#![forbid(unsafe_code)]

// A false "valid" is the worst bug that a checker can have, followed by a false "invalid".
//
// Each module checks one property. A workload calls the checkers that apply to it and merges their
// verdicts. Each checker also registers its metric names in a `MetricCatalog`, so that an `Assertion`
// on an unknown metric is rejected before any node starts.
//
// Checkers report what happened. `excuses` decides what the nodes are to blame for.

#[doc(hidden)]
pub mod assertion;
#[doc(hidden)]
pub mod availability;
#[doc(hidden)]
pub mod bank;
mod builder;
mod canonical;
#[doc(hidden)]
pub mod catalog;
#[doc(hidden)]
pub mod counter;
#[doc(hidden)]
pub mod counterexample;
#[doc(hidden)]
pub mod coverage;
mod crash;
mod diagram;
#[doc(hidden)]
pub mod echo;
#[doc(hidden)]
pub mod excuses;
mod history;
mod index;
mod kinds;
pub mod linearizable;
#[doc(hidden)]
pub mod liveness;
#[doc(hidden)]
pub mod logs;
mod metrics;
pub mod model;
#[doc(hidden)]
pub mod node_assertions;
#[doc(hidden)]
pub mod queue;
#[doc(hidden)]
pub mod races;
#[doc(hidden)]
pub mod set;
#[doc(hidden)]
pub mod set_full;
#[doc(hidden)]
pub mod stats;
#[cfg(test)]
mod testing;
pub mod transactions;
#[doc(hidden)]
pub mod unique_ids;
mod value_table;
mod verdict;
mod violation_kind;
#[doc(hidden)]
pub mod visibility;

pub use builder::HistoryBuilder;
pub use history::{History, Nanos, TieRule};
pub use kinds::{AnomalyKind, CauseKind};
pub use metrics::{Metric, Metrics};
pub use verdict::{Anomaly, Validity, Verdict, Warning};

// What the workloads, the engine and the reports need besides.
#[doc(hidden)]
pub use {
    canonical::{canonical, canonicalize},
    crash::Crash,
    excuses::Class,
    history::{
        Cause, NodeRecord, Operation, Outcome, Phase, ReadDiff, ReadTracker, Value, intern_name,
    },
    kinds::{CycleKind, CycleOrder, OtherKind, Phenomenon},
    value_table::{ValueId, ValueTable},
    verdict::{MAX_EXAMPLES, MetricExample, MissingValue, StaleRead},
    violation_kind::ViolationKind,
};
