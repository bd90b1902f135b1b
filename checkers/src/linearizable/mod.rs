//! Linearizability: every operation seems to happen at one moment between its invocation and
//! its completion (Herlihy and Wing, 1990).
//!
//! ```text
//!   c1  |---write 1---|                       fits: write 1, write 2, read 2, read 2
//!   c2      |----write 2 ·······                    (write 2 was never answered, and happened)
//!   c3                   |-read 2-|
//!   c4                              |-read 1-|    does not fit: 1 was gone when it was asked
//! ```
//!
//! A [`Model`] specifies an object, and [`search()`] checks a history against any model. [`keys`]
//! checks the history of a map of registers. For each key it uses, in this order:
//!
//! 1. [`chains`], which takes O(n log n) time if no value is written twice;
//! 2. a scan for reads of values that were never written, or were certainly overwritten;
//! 3. a depth-first and a breadth-first search, interleaved, until one has an answer;
//! 4. if both are stuck, a search of only the calls around that point.
//!
//! The problem is NP-complete, so the searches share a budget of steps and have memory limits.
//!
//! A [`Call`] knows its place among all events of the history, not its time: two events can have
//! the same time, and then it matters which came first.

mod accesses;
mod breadth_first;
pub mod chains;
mod depth_first;
mod evidence;
mod excerpt;
pub mod keys;
pub mod models;
mod search;
mod slots;
mod stale;

#[cfg(test)]
mod tests;

pub use search::{Answer, search};

/// A place among the events of a history.
pub type Position = u32;

/// An operation, with what it returned, and when it can have happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Call<O> {
    /// What was asked and returned.
    pub operation: O,
    /// Where it was invoked.
    pub begin: Position,
    /// Where it completed; none if it may have happened, may happen yet. What did not happen
    /// is no call.
    pub end: Option<Position>,
}

/// What an object does, one operation after the other.
pub trait Model {
    /// An operation with what it returned.
    type Operation: Clone + Ord;
    /// What the object remembers.
    type State: Clone + Ord + std::hash::Hash;

    /// What it remembers at first.
    fn init(&self) -> Self::State;

    /// What it remembers after this operation; none if it would not have returned that.
    fn step(&self, state: &Self::State, operation: &Self::Operation) -> Option<Self::State>;

    /// Whether an operation never changes anything, whatever the state.
    fn only_looks(&self, operation: &Self::Operation) -> bool {
        let _ = operation;
        false
    }

    /// Which part of the object it concerns: parts that know nothing of each other are judged
    /// one by one, which is much faster and says the same.
    fn partition(&self, operation: &Self::Operation) -> u64 {
        let _ = operation;
        0
    }
}
