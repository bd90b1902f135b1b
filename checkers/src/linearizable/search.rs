//! Interleaves searches within a shared budget.
//!
//! The budget counts steps, not seconds, so verdicts are reproducible. A step is a few nanoseconds
//! of work: one application of an operation, or one comparison of two configurations.

use std::collections::VecDeque;

use super::register::Position;

/// The result of a search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SearchResult {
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

/// Runs `searches` round-robin until one has a definite result, all give up, or `budget` runs out.
pub(super) fn interleave<'a>(
    searches: impl IntoIterator<Item = Box<dyn Search + 'a>>,
    budget: &mut u64,
) -> SearchResult {
    let mut queue: VecDeque<_> = searches.into_iter().collect();
    let mut furthest_progress = 0;

    while *budget > 0
        && let Some(mut search) = queue.pop_front()
    {
        let result = take_turn(search.as_mut(), budget);
        furthest_progress = furthest_progress.max(search.progress());

        match result {
            None => queue.push_back(search),
            // The search gave up, and leaves the remaining budget to the others.
            Some(SearchResult::Unknown { .. }) => {}
            Some(definite) => return definite,
        }
    }
    SearchResult::Unknown {
        before: furthest_progress,
    }
}

/// Advances `search` for one turn, and subtracts its steps from `budget`.
fn take_turn(search: &mut dyn Search, budget: &mut u64) -> Option<SearchResult> {
    let mut steps = 0;
    let mut result = None;
    while result.is_none() && steps < STEPS_PER_TURN.min(*budget) {
        result = search.advance(&mut steps);
    }
    *budget = budget.saturating_sub(steps);
    result
}

/// Runs `work` with at most `limit` steps of `budget`, and subtracts the steps that it used.
pub(super) fn with_limit<T>(budget: &mut u64, limit: u64, work: impl FnOnce(&mut u64) -> T) -> T {
    let granted = limit.min(*budget);
    let mut remaining = granted;
    let result = work(&mut remaining);
    *budget -= granted - remaining;
    result
}
