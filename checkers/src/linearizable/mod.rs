//! Checks linearizability: every operation appears to take effect atomically at some point between
//! its invocation and its completion (Herlihy and Wing, 1990).
//!
//! ```text
//!   c1  |---write 1---|
//!   c2      |----write 2 ·······                 indeterminate
//!   c3                   |-read 2-|              valid: write 1, write 2, read 2
//!   c4                              |-read 1-|   invalid: 1 was overwritten before the read
//! ```
//!
//! A [`Model`] specifies an object, and [`search()`] checks a history against any model. [`keys`]
//! checks the history of a map of registers. For each key it uses, in this order:
//!
//! 1. `chains`, which takes O(n log n) time if no value is written twice;
//! 2. a scan for reads of values that were never written, or were certainly overwritten;
//! 3. a depth-first and a breadth-first search, interleaved, until one has a result;
//! 4. if both are stuck, a search of only the calls around that point.
//!
//! The problem is NP-complete, so the searches share a budget of steps and have memory limits.
//!
//! A [`Call`] records positions in the sequence of events instead of timestamps, because the order
//! of two events matters even if their timestamps are equal.

mod accesses;
mod blame;
mod breadth_first;
pub(crate) mod chains;
mod depth_first;
mod evidence;
mod excerpt;
mod failed;
pub mod keys;
pub mod models;
mod order;
mod search;
mod session_guarantees;
mod slots;
mod stale;
mod timeline;

#[cfg(test)]
mod tests;

pub use search::{SearchResult, search};

/// The position of an event in a history. Later events have greater positions.
pub(crate) type Position = u32;

/// An operation and the interval in which it can have taken effect.
///
/// Operations that definitely had no effect and revealed nothing are not represented.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Call<O> {
    /// The operation, including its result.
    pub operation: O,
    /// The position of the invocation.
    pub begin: Position,
    /// The position of the completion, or `None` if the operation is indeterminate: it may take
    /// effect at any point after its invocation, or never.
    pub end: Option<Position>,
}

/// The sequential specification of an object.
pub trait Model {
    /// An operation, including its result.
    type Operation: Clone + Ord;
    /// The state of the object.
    type State: Clone + Ord + std::hash::Hash;

    /// Returns the initial state.
    fn init(&self) -> Self::State;

    /// Returns the state after `operation`, or `None` if its result is impossible in `state`.
    fn step(&self, state: &Self::State, operation: &Self::Operation) -> Option<Self::State>;

    /// Returns `true` if `operation` never changes the state. The default is `false`.
    fn is_read_only(&self, operation: &Self::Operation) -> bool {
        let _ = operation;
        false
    }

    /// Returns the independent part of the object that `operation` acts on, such as a key.
    ///
    /// Partitions are checked separately, which is much faster and gives the same result. By
    /// default there is a single partition.
    fn partition(&self, operation: &Self::Operation) -> u64 {
        let _ = operation;
        0
    }
}
