//! Finds reads of values that were never written, or were certainly overwritten, without a search.

use super::chains::INITIAL;
use super::models::{Access, Value};
use super::slots::events;
use super::{Call, Position};

/// Returns the completion of the first read or cas whose expected value no write can have provided.
///
/// A write cannot provide its value if it was invoked after the read completed, or if a call that
/// left another value lies entirely between the two. Values must be below `values`.
pub(super) fn first_stale_read(calls: &[Call<Access>], values: usize) -> Option<Position> {
    // For each value, the latest completion of the writes invoked so far.
    let mut written_until: Vec<Option<Position>> = vec![None; values];
    written_until[INITIAL as usize] = Some(0);
    // The invocation and result of the completed call that was invoked last, and of the last one
    // with a different result.
    let mut latest: [(Position, Value); 2] = [(0, INITIAL); 2];
    // For each slot, the position before which a completed write is overwritten when the call
    // begins.
    let (events, slots) = events(calls);
    let mut overwritten_before = vec![0; slots];
    for event in events {
        let call = &calls[event.call as usize];
        let (expected, written) = (call.operation.expected(), call.operation.written());
        let barrier = &mut overwritten_before[event.slot as usize];
        if event.is_invocation {
            *barrier = latest[usize::from(Some(latest[0].1) == expected)].0;
            if let Some(value) = written.filter(|_| written != expected) {
                let until = &mut written_until[value as usize];
                *until = (*until).max(Some(call.end.unwrap_or(Position::MAX)));
            }
            continue;
        }
        if expected.is_some_and(|value| written_until[value as usize] < Some(*barrier)) {
            return Some(event.position);
        }
        if let Some(value) = call.operation.result() {
            let completed = (call.begin, value);
            if value == latest[0].1 {
                latest[0] = latest[0].max(completed);
            } else if completed > latest[0] {
                latest = [completed, latest[0]];
            } else {
                latest[1] = latest[1].max(completed);
            }
        }
    }
    None
}
