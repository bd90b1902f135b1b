//! Interleaves searches within a shared budget.
//!
//! The budget counts steps, not seconds, so verdicts are reproducible. A step is a few nanoseconds
//! of work: one application of the model, or one comparison of two configurations.

use std::collections::{BTreeMap, VecDeque};

use super::models::{Access, Register, Value};
use super::{Call, Model, Position, breadth_first, depth_first};

/// The result of a search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SearchResult {
    /// The history is linearizable.
    Linearizable,
    /// The history is not linearizable.
    NotLinearizable {
        /// The last event of a prefix that is not linearizable. The calls that are still open
        /// there count as indeterminate.
        prefix_end: Position,
    },
    /// The budget or the memory limit was exhausted.
    Unknown {
        /// A position before which the history is known to be linearizable.
        before: Position,
    },
}

/// A search that can be suspended.
pub(super) trait Search {
    /// Does a small amount of work and adds its cost to `steps`. Returns the result once there is
    /// one, and must not be called afterwards.
    fn advance(&mut self, steps: &mut u64) -> Option<SearchResult>;

    /// Returns a position before which the history is known to be linearizable.
    fn progress(&self) -> Position;
}

/// The number of steps that a search takes before it yields to the next search algorithm.
const STEPS_PER_TURN: u64 = 1 << 14;

/// Checks `calls` against any `model`, with a breadth-first search of each partition.
///
/// Subtracts the steps taken from `budget`. Returns [`SearchResult::Unknown`] if the budget runs
/// out, the search reaches its memory limit, or more than 4,096 calls are open at once.
pub fn search<M: Model>(model: &M, calls: &[Call<M::Operation>], budget: &mut u64) -> SearchResult {
    let mut partitions: BTreeMap<u64, Vec<_>> = BTreeMap::new();
    for call in calls {
        let partition = partitions.entry(model.partition(&call.operation));
        partition.or_default().push(call.clone());
    }
    let mut result = SearchResult::Linearizable;
    for calls in partitions.values() {
        match interleave(breadth_first::start(model, calls), budget) {
            SearchResult::Linearizable => {}
            violation @ SearchResult::NotLinearizable { .. } => return violation,
            unknown @ SearchResult::Unknown { .. } => result = unknown,
        }
    }
    result
}

/// Checks the history of a register with both searches. The depth-first search is usually first to
/// find a valid order, and the breadth-first search to show that there is none.
pub(super) fn search_register(
    initial: Value,
    calls: &[Call<Access>],
    budget: &mut u64,
) -> SearchResult {
    let register = Register { initial };
    let searches = [
        depth_first::start(initial, calls.iter().map(|call| (call, false))),
        breadth_first::start(&register, calls),
    ];
    interleave(searches.into_iter().flatten(), budget)
}

/// Runs `searches` round-robin until one has a definite result, all give up, or `budget` runs out.
pub(super) fn interleave<'a>(
    searches: impl IntoIterator<Item = Box<dyn Search + 'a>>,
    budget: &mut u64,
) -> SearchResult {
    let mut queue: VecDeque<_> = searches.into_iter().collect();
    let mut before = 0;
    while *budget > 0
        && let Some(mut search) = queue.pop_front()
    {
        let (mut steps, mut result) = (0, None);
        while result.is_none() && steps < STEPS_PER_TURN.min(*budget) {
            result = search.advance(&mut steps);
        }
        *budget = budget.saturating_sub(steps);
        before = before.max(search.progress());
        match result {
            None => queue.push_back(search),
            Some(SearchResult::Unknown { .. }) => {}
            Some(definite) => return definite,
        }
    }
    SearchResult::Unknown { before }
}

/// Runs `work` with at most `limit` steps of `budget`, and subtracts the steps that it used.
pub(super) fn with_limit<T>(budget: &mut u64, limit: u64, work: impl FnOnce(&mut u64) -> T) -> T {
    let granted = limit.min(*budget);
    let mut remaining = granted;
    let result = work(&mut remaining);
    *budget -= granted - remaining;
    result
}
