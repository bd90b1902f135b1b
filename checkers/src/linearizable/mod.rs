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
//! What an object does is a [`Model`]. [`search()`] decides for any of them, in a time that grows
//! with how much happens at once. For a register whose values are all different [`chains`] does
//! it in n log n, whatever happens at once. [`keys`] judges the history of a map of registers.
//!
//! A [`Call`] knows its place among all events of the history, not its time: two events can have
//! the same time, and then it matters which came first.

mod accesses;
pub mod chains;
mod evidence;
pub mod keys;
pub mod models;
mod search;

#[cfg(test)]
mod tests;

pub use search::{Answer, Contradiction, search};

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
