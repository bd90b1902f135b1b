//! Finds a failed write or cas that accounts for a value that no linearization allows.
//!
//! A failed operation must never take effect, so the search ignores its new value. If the node
//! applied the operation anyway, the counterexample would show a read of that value, but not where
//! the value came from.

use super::accesses::{Accesses, FailedWrite, KeyAccess};
use super::decide::check_register;
use super::register::{Call, INITIAL, Position, sources};
use super::search::SearchResult;
use crate::history::History;

/// The maximum number of failed writes that are tried, and the search steps for each.
const MAX_CANDIDATES: usize = 4;
const BUDGET: u64 = 10_000_000;

/// A failed write of the value that the blamed operation observed.
pub(super) struct FailedSource {
    pub write: FailedWrite,
    /// `true` if no write that can have taken effect provides the value. If `false`, the calls
    /// would be linearizable if this write had succeeded, but the value may instead be a stale one
    /// from another write.
    pub is_only_source: bool,
}

/// Returns a failed write that accounts for the value that `calls[blamed]` observed.
///
/// `calls` are the calls of one key, and are not linearizable up to `prefix_end`. `entry` is the
/// access of the blamed call.
pub(super) fn find_source(
    history: &History,
    accesses: &Accesses,
    entry: &KeyAccess,
    calls: &[Call],
    blamed: usize,
    prefix_end: Position,
) -> Option<FailedSource> {
    let observed = entry.call.operation.expected()?;
    let mut latest_first = accesses
        .failed_writes(history, entry.key, observed)
        .into_iter()
        .rev()
        .filter(|write| write.call.begins_before_end_of(&entry.call));

    let is_only_source = observed != INITIAL && sources(calls, blamed).next().is_none();
    let write = if is_only_source {
        latest_first.next()?
    } else {
        latest_first
            .take(MAX_CANDIDATES)
            .find(|write| is_linearizable_with(calls, &write.call, prefix_end, accesses))?
    };
    Some(FailedSource {
        write,
        is_only_source,
    })
}

/// Returns `true` if `calls` and `extra` are proved linearizable up to `prefix_end`.
fn is_linearizable_with(
    calls: &[Call],
    extra: &Call,
    prefix_end: Position,
    accesses: &Accesses,
) -> bool {
    let mut prefix = Vec::new();
    for call in calls.iter().chain([extra]) {
        // A call that is still open is indeterminate, and matters only if it writes.
        let truncated = call.truncated(prefix_end);
        if truncated.end.is_some() || !call.operation.is_read_only() {
            prefix.push(truncated);
        }
    }
    prefix.sort_by_key(|call| call.begin);

    let mut budget = BUDGET;
    check_register(&prefix, accesses.values.len(), &mut budget) == SearchResult::Linearizable
}
