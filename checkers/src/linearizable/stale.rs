//! Finds reads of values that were never written, or were certainly overwritten, without a search.

use super::register::{Call, INITIAL, Position, Value};
use super::slots::events;

/// A completed call that left the register with a known value. Sorts by invocation.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Completed {
    begin: Position,
    value: Value,
}

/// The completed call that was invoked last, and the last one that left a different value.
struct LatestResults {
    latest: Completed,
    different: Completed,
}

impl LatestResults {
    fn new() -> LatestResults {
        let initial = Completed {
            begin: 0,
            value: INITIAL,
        };
        LatestResults {
            latest: initial,
            different: initial,
        }
    }

    fn add(&mut self, completed: Completed) {
        if completed.value == self.latest.value {
            self.latest = self.latest.max(completed);
        } else if completed > self.latest {
            self.different = self.latest;
            self.latest = completed;
        } else {
            self.different = self.different.max(completed);
        }
    }

    /// Returns a position such that every write of `value` that completed before that position has
    /// been overwritten.
    fn overwritten_before(&self, value: Value) -> Position {
        if self.latest.value == value {
            self.different.begin
        } else {
            self.latest.begin
        }
    }
}

/// Returns the completion of the first read or cas whose expected value no write can have provided.
///
/// A write cannot provide its value if it was invoked after the read completed, or if a call that
/// left another value lies entirely between the two. Values must be below `value_count`.
pub(super) fn first_stale_read(calls: &[Call], value_count: usize) -> Option<Position> {
    let (events, slot_count) = events(calls);
    let mut detector = StaleReadDetector::new(value_count, slot_count);
    for event in events {
        let call = &calls[event.call as usize];
        let slot = event.slot as usize;
        if event.is_invocation {
            detector.on_invocation(call, slot);
        } else if detector.is_stale(call, slot) {
            return Some(event.position);
        } else {
            detector.on_completion(call);
        }
    }
    None
}

/// The state of a scan over the invocations and completions, in real-time order.
struct StaleReadDetector {
    results: LatestResults,
    /// For each value, the latest completion among the writes of it that were invoked so far. An
    /// indeterminate write counts as completing at `Position::MAX`.
    written_until: Vec<Option<Position>>,
    /// For the read or cas in each slot, the result of `LatestResults::overwritten_before` for its
    /// expected value, taken at its invocation.
    overwritten_before: Vec<Position>,
}

impl StaleReadDetector {
    fn new(value_count: usize, slot_count: usize) -> StaleReadDetector {
        // The initial value counts as a write that completed before every event.
        let mut written_until = vec![None; value_count];
        written_until[INITIAL as usize] = Some(0);

        StaleReadDetector {
            results: LatestResults::new(),
            written_until,
            overwritten_before: vec![0; slot_count],
        }
    }

    fn on_invocation(&mut self, call: &Call, slot: usize) {
        if let Some(value) = call.operation.expected() {
            self.overwritten_before[slot] = self.results.overwritten_before(value);
        }
        if let Some(value) = call.operation.written()
            && call.operation.provides(value)
        {
            let until = &mut self.written_until[value as usize];
            *until = Some(call.deadline()).max(*until);
        }
    }

    /// Returns `true` if `call`, which completes now, expects a value that no write can provide.
    fn is_stale(&self, call: &Call, slot: usize) -> bool {
        let Some(value) = call.operation.expected() else {
            return false;
        };
        self.written_until[value as usize].is_none_or(|until| until < self.overwritten_before[slot])
    }

    fn on_completion(&mut self, call: &Call) {
        if let Some(value) = call.operation.result() {
            self.results.add(Completed {
                begin: call.begin,
                value,
            });
        }
    }
}
