//! History in, verdict out.
//!
//! A checker is a function from a [`History`] to a [`Verdict`]. It does no IO,
//! reads no clock and skips nothing: what it cannot judge is
//! [`Validity::Unknown`], with why. A false "valid" is the worst bug it can
//! have, a false "invalid" the second.

//!
//! One property per module; a workload calls those that apply and merges their
//! verdicts. The figures each of them sets are listed by its `names`, so that an
//! [`Assertion`](assertion::Assertion) on a figure that does not exist is refused
//! before a node starts.
//!
//! | module | property |
//! |---|---|
//! | [`set`] | broadcast and g-set: every known element on every node, for ever, once |
//! | [`set_full`] | the same history by the reference's rule, for comparison |
//! | [`seen`] | how long elements take to show on every node |
//! | [`unique_ids`] | no id twice |
//! | [`logs`] | logs keep what was sent, once and in order |
//! | [`counter`] | final reads are sums of what was added |
//! | [`transactions`] | transactions are isolated as promised |
//! | [`linearizable`] | every operation seems to happen at one moment |
//! | [`echo`] | replies equal requests |
//! | [`silence`] | every node answers up to the end |
//! | [`availability`] | enough operations succeed |
//! | [`coverage`] | the run exercised its workload |
//! | [`stats`] | how operations ended and how long they took |
//! | [`assertion`] | what the user wants of any figure |

pub mod assertion;
pub mod availability;
mod canonical;
pub mod catalogue;
pub mod counter;
pub mod coverage;
pub mod echo;
mod elements;
mod history;
pub mod linearizable;
pub mod logs;
pub mod seen;
pub mod set;
pub mod set_full;
pub mod silence;
pub mod stats;
#[cfg(test)]
mod testing;
pub mod transactions;
pub mod unique_ids;
mod verdict;

pub use canonical::{canonical, canonicalize};
pub use elements::{Element, Elements};
pub use history::{
    Cause, History, Nanos, NodeRecord, Operation, Outcome, Phase, Value, View, Views,
};
pub use verdict::{Anomaly, EVIDENCE, Figure, Figures, Missing, Validity, Verdict, Warning};
