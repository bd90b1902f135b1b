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
//! [`keys`] checks the history of a map of registers. For each key it uses, in this order:
//!
//! 1. an algorithm that takes O(n log n) time if no value is written twice;
//! 2. a scan for reads of values that were never written, or were certainly overwritten;
//! 3. a depth-first and a breadth-first search, interleaved, until one has a result;
//! 4. if both are stuck, a search of only the calls around that point.
//!
//! The problem is NP-complete, so the searches share a budget of steps and have memory limits.

mod accesses;
mod blame;
mod breadth_first;
mod chains;
mod decide;
mod depth_first;
mod evidence;
mod excerpt;
mod failed;
pub mod keys;
mod order;
mod register;
mod search;
mod session_guarantees;
mod slots;
mod stale;
mod timeline;
mod violation;

#[cfg(test)]
mod tests;

use depth_first::Obligation;
use register::{Call, Value};
use search::{SearchResult, interleave};

/// Checks the history of a register with both searches. The depth-first search is usually first to
/// find a valid order, and the breadth-first search to show that there is none.
fn search_register(initial: Value, calls: &[Call], budget: &mut u64) -> SearchResult {
    let searches = [
        depth_first::start(
            initial,
            calls.iter().map(|&call| (call, Obligation::Required)),
        ),
        breadth_first::start(initial, calls),
    ];
    interleave(searches.into_iter().flatten(), budget)
}
