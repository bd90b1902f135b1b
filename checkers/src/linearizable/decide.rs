//! Decides whether the history of one register is linearizable, with the cheapest algorithm that
//! applies.

use super::chains::{Chains, ZoneResult};
use super::register::{Call, INITIAL};
use super::search::{SearchResult, with_limit};
use super::{excerpt, search_register, stale};

/// The first attempt of the searches gets the budget divided by this number.
const FIRST_ATTEMPT_DIVISOR: u64 = 64;

/// Checks one register, and subtracts the steps taken from `budget`.
///
/// `calls` are in invocation order, and their values are below `value_count`.
pub(super) fn check_register(calls: &[Call], value_count: usize, budget: &mut u64) -> SearchResult {
    // If all written values are unique, the algorithm in `chains` usually decides without a search.
    // It compares *zones*, the periods in which the register must have held each value.
    let zone_result = match Chains::new(calls, value_count) {
        Some(chains) => with_limit(budget, *budget / 2, |steps| chains.check(steps)),
        None => ZoneResult::Inconclusive,
    };
    if zone_result == ZoneResult::Linearizable {
        return SearchResult::Linearizable;
    }

    // Look for a stale read even if the zones already conflict, because it is the simplest
    // evidence.
    if let Some(prefix_end) = stale::first_stale_read(calls, value_count) {
        return SearchResult::NotLinearizable { prefix_end };
    }
    if zone_result == ZoneResult::NotLinearizable {
        let prefix_end = Chains::locate_conflict(calls, value_count);
        return SearchResult::NotLinearizable { prefix_end };
    }

    // Make a short attempt first. `search` looks for a contradiction among the nearby calls only
    // after its main search has given up, and a small budget makes that happen early.
    let limit = *budget / FIRST_ATTEMPT_DIVISOR;
    match with_limit(budget, limit, |steps| search(calls, steps)) {
        SearchResult::Unknown { .. } => search(calls, budget),
        definite => definite,
    }
}

/// Searches the whole history with three quarters of the budget, and then the calls around the
/// point where that search got stuck.
fn search(calls: &[Call], budget: &mut u64) -> SearchResult {
    let limit = *budget - *budget / 4;
    let result = with_limit(budget, limit, |steps| {
        search_register(INITIAL, calls, steps)
    });

    if let SearchResult::Unknown { before } = result
        && let Some(prefix_end) = excerpt::refute_locally(calls, before, budget)
    {
        return SearchResult::NotLinearizable { prefix_end };
    }
    result
}
