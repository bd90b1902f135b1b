//! Checkers that decide whether a history satisfies the properties of a workload.
//!
//! A checker is a pure function from a [`History`] to a [`Verdict`]. It performs no I/O and reads
//! no clock. It never skips an operation that it cannot interpret: the verdict is then
//! [`Validity::Unknown`], with an explanation. A false "valid" is the worst bug that a checker can
//! have, followed by a false "invalid".
//!
//! Each module checks one property. A workload calls the checkers that apply to it and merges their
//! verdicts. Each checker also registers its metric names in a
//! [`MetricCatalog`](catalog::MetricCatalog), so that an [`Assertion`](assertion::Assertion) on an
//! unknown metric is rejected before any node starts.
//!
//! | module | property or measurement |
//! |---|---|
//! | [`set`] | broadcast and g-set: every known value is on every node, permanently and once |
//! | [`set_full`] | Jepsen's `set-full` analysis as used by Maelstrom, for comparison |
//! | [`visibility`] | the time until a value is visible on every node |
//! | [`unique_ids`] | generated ids are unique |
//! | [`logs`] | logs retain every acknowledged record, once and in order |
//! | [`counter`] | final reads equal a possible sum of the adds |
//! | [`transactions`] | transactions satisfy an isolation level |
//! | [`bank`] | every read has the same total, and the final balances follow from the transfers |
//! | [`queue`] | every acknowledged item is dequeued, and no other |
//! | [`linearizable`] | register operations are linearizable |
//! | [`model`] | the operations of any API are linearizable, given its sequential specification |
//! | [`echo`] | replies equal requests |
//! | [`liveness`] | every node responds to clients until the end of the run |
//! | [`availability`] | enough operations succeed |
//! | [`coverage`] | the run exercised its workload |
//! | [`stats`] | operation counts and latencies |
//! | [`assertion`] | user-defined conditions on metrics |
//! | [`node_assertions`] | invariants that nodes check themselves and report on stderr |
//!
//! Checkers report what happened. [`excuses`] decides what the nodes are to blame for.
//!
//! # Examples
//! ```
//! use swelkie_checkers::{History, Validity, echo};
//!
//! let history = History::builder().invoke(0, "echo", "ping").ok(0, "pong").build();
//!
//! let verdict = echo::check(&history);
//! assert_eq!(verdict.validity, Validity::Invalid);
//! assert_eq!(verdict.anomalies[0].kind, "mismatch");
//! ```

#![forbid(unsafe_code)]

pub mod assertion;
pub mod availability;
pub mod bank;
mod builder;
mod canonical;
pub mod catalog;
pub mod counter;
pub mod counterexample;
pub mod coverage;
mod crash;
mod diagram;
pub mod echo;
pub mod excuses;
mod history;
mod index;
mod kinds;
pub mod linearizable;
pub mod liveness;
pub mod logs;
mod metrics;
pub mod model;
pub mod node_assertions;
pub mod queue;
pub mod set;
pub mod set_full;
pub mod stats;
#[cfg(test)]
mod testing;
pub mod transactions;
pub mod unique_ids;
mod value_table;
mod verdict;
mod violation_kind;
pub mod visibility;

pub use builder::HistoryBuilder;
pub use canonical::{canonical, canonicalize};
pub use crash::Crash;
pub use excuses::Class;
pub use history::{
    Cause, History, Nanos, NodeRecord, Operation, Outcome, Phase, ReadDiff, ReadTracker, Value,
    intern_name,
};
pub use kinds::{AnomalyKind, CauseKind, CycleKind, CycleOrder, OtherKind, Phenomenon};
pub use metrics::{Metric, Metrics};
pub use value_table::{ValueId, ValueTable};
pub use verdict::{Anomaly, MAX_EXAMPLES, MissingValue, StaleRead, Validity, Verdict, Warning};
pub use violation_kind::ViolationKind;
