//! Checks histories of concurrent operations for linearizability and transactional isolation.
//!
//! These are the checkers of [Swelkie](https://docs.rs/swelkie), a test harness for distributed
//! systems. A checker is a pure function from a [`History`] to a [`Verdict`]. It performs no I/O
//! and reads no clock. It never skips an operation that it cannot interpret: the verdict is then
//! [`Validity::Unknown`], with an explanation.
//!
//! # Checkers that you can use on their own
//!
//! These checkers also work without Swelkie. Record the operations of your own test with a
//! [`HistoryBuilder`], and pass the history to one of them.
//!
//! | Module | What it checks | Swelkie's workloads that use it |
//! |---|---|---|
//! | [`linearizable`] | Reads, writes and compare-and-sets of registers are linearizable. | `lin-kv` |
//! | [`transactions`] | Transactions satisfy an isolation level. | `txn-list-append`, `txn-rw-register` |
//! | [`model`] | The operations of any API are linearizable, given its sequential specification. | Any test with `--model` |
//!
//! # Checkers that are internal to Swelkie
//!
//! The remaining checkers are not part of the public API, so they have no pages here. To read
//! about one, open its module in the source code, which starts with the rules that it applies.
//! For example, the checker of the `broadcast` workload is in `src/set/mod.rs`.
//!
//! | Module | What it checks | Swelkie's workloads that use it |
//! |---|---|---|
//! | `set` | Every acknowledged value ends up on every node. | `broadcast`, `g-set` |
//! | `echo` | Every reply equals its request. | `echo` |
//! | `unique_ids` | No ID is generated twice. | `unique-ids` |
//! | `counter` | The final reads equal the sum of the additions. | `g-counter`, `pn-counter` |
//! | `logs` | Each acknowledged message is in its log exactly once, and is read in order. | `kafka` |
//! | `bank` | Transfers take effect, and preserve the total of all accounts. | `bank` |
//! | `queue` | Every item that was enqueued is eventually dequeued. | `queue` |
//! | `liveness` | Every node keeps answering its clients until the end of the run. | All workloads except `none` |
//! | `coverage` | The run had enough successful operations to test something. | Any test that has clients |
//! | `availability` | The required fraction of the operations succeeded. | Any test with `--availability` |
//! | `assertion` | The metrics of the run are within the user's limits. | Any test with `--assert` |
//! | `node_assertions` | The assertions that the nodes make about their own state hold. | All workloads |
//! | `races` | Go's race detector has reported no data race. | All workloads |
//!
//! Two more modules compute metrics. `stats` counts operations and measures their latencies.
//! For `broadcast` and `g-set`, `set_full` computes the statistics that Maelstrom reports.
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
// The modules form three layers, and none imports from a later one: the history, then the types of a
// verdict (`classes`, `counterexample`, `whereabouts` and `verdict`), then the checkers.
//
// Checkers report what happened. `excuses` decides what the nodes are to blame for.
//
// The checkers of most workloads are hidden because they depend on how the harness records a run.
// For example, `set` needs interned values and read diffs, which `HistoryBuilder` does not produce.
// When you add a checker, list it in one of the tables above.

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
mod classes;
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
mod numbering;
#[doc(hidden)]
pub mod queue;
#[doc(hidden)]
pub mod races;
mod range;
#[doc(hidden)]
pub mod set;
#[doc(hidden)]
pub mod set_full;
#[doc(hidden)]
pub mod shorten;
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
mod whereabouts;

pub use builder::HistoryBuilder;
pub use history::{History, Nanos, TieRule};
pub use kinds::{AnomalyKind, CauseKind, CaveatKind};
pub use metrics::{Metric, Metrics};
pub use numbering::Numbering;
pub use range::TimeRange;
pub use verdict::{Anomaly, Validity, Verdict, Warning};

// The further items that Swelkie's workloads, engine and reports need.
#[doc(hidden)]
pub use {
    canonical::{canonical, canonicalize},
    classes::Class,
    crash::Crash,
    history::{
        Cause, MAX_EXAMPLES, NodeRecord, Operation, Outcome, Phase, ReadDiff, ReadTracker, Value,
        intern_name,
    },
    kinds::{CycleKind, CycleOrder, OtherKind, Phenomenon},
    value_table::{ValueId, ValueTable},
    verdict::{MetricExample, MissingValue, StaleRead},
    violation_kind::ViolationKind,
};
