//! Fits rejected cas operations into a linearization of the other operations.
//!
//! ```text
//!   order    write 1   read 1   write 2   read 2   write 3
//!   cas 1                 └─ rejected ─┘                       fits after write 2
//!   cas 2                            └─ rejected ┘             fits nowhere
//! ```
//!
//! A rejected cas must be linearized where the register holds a value other than the expected one.
//! If there is no such point, the surrounding calls are searched for another order. The new order
//! starts and ends with the same values as the old one, so the rest of the history is unaffected.
//! The local searches may use indeterminate writes that are otherwise unneeded, each at most once.
//!
//! A *gap* is a point between two consecutive calls of the linearization.

use std::ops::Range;

use super::Chains;
use super::linearization::{Gap, Linearization};
use crate::linearizable::register::{Access, Call, Position, Value};
use crate::linearizable::search::{SearchResult, with_limit};
use crate::linearizable::search_register;

/// The initial and the maximum number of calls on each side of a rejection that may be reordered.
/// Tests start with a small radius because their histories are short.
const INITIAL_RADIUS: u32 = if cfg!(test) { 1 } else { 16 };
const MAX_RADIUS: u32 = 1_024;
/// The maximum number of search steps for one segment.
const SEGMENT_BUDGET: u64 = 1_000_000;

/// A rejected cas that must lie in one of the gaps `first..=last`, but fits in none of them.
struct Misfit {
    /// The index of the call.
    rejection: usize,
    first: Gap,
    last: Gap,
    radius: u32,
}

/// The calls between two gaps, which a local search may reorder.
struct Segment {
    from: Gap,
    to: Gap,
    misfits: Range<usize>,
}

/// A sweep over the completions of a history, which finds the first gap that real time allows for
/// each call.
struct EarliestGap {
    /// The position and the call of each completion, in real-time order.
    completions: Vec<(Position, u32)>,
    /// The number of completions that the sweep has passed.
    passed: usize,
    /// The first gap that follows the calls of all those completions.
    gap: Gap,
}

impl EarliestGap {
    fn new(calls: &[Call]) -> EarliestGap {
        EarliestGap {
            completions: completions(calls),
            passed: 0,
            gap: 0,
        }
    }

    /// Returns the first gap that follows every call that completed before `invocation`.
    /// Invocations must be passed in ascending order.
    fn advance_to(&mut self, invocation: Position, gaps: &[Option<Gap>]) -> Gap {
        while let Some(&(end, call)) = self.completions.get(self.passed)
            && end < invocation
        {
            let gap = gaps[call as usize].expect("a completed call has a gap");
            self.gap = self.gap.max(gap);
            self.passed += 1;
        }
        self.gap
    }
}

impl Chains<'_> {
    /// Returns `true` if a cas was rejected while the register certainly held the expected value.
    pub(super) fn has_impossible_rejection(&self) -> bool {
        self.calls.iter().any(|call| {
            let Some(value) = call.operation.excluded() else {
                return false;
            };
            let zone = self.zones[value as usize];
            zone.from < call.begin && call.ends_before(zone.to)
        })
    }

    /// Returns `true` if the rejections fit into the order that the zones give, or into a local
    /// variation of it. `false` is inconclusive.
    pub(super) fn rejections_fit(&self, budget: &mut u64) -> bool {
        if self
            .calls
            .iter()
            .all(|call| call.operation.excluded().is_none())
        {
            return true;
        }

        let mut linearization = Linearization::new(self);
        let mut misfits = linearization.insert_rejections();
        // Each failed round doubles the radius of some misfit, so the loop ends.
        while misfits.iter().all(|misfit| misfit.radius <= MAX_RADIUS) {
            if linearization.search_segments(&mut misfits, budget) {
                return true;
            }
        }
        false
    }
}

impl Linearization<'_> {
    /// Assigns each rejected cas to the first gap between the ordered calls that real time allows,
    /// and in which the register has another value. Returns the rejections without such a gap.
    fn insert_rejections(&mut self) -> Vec<Misfit> {
        let calls = self.chains.calls;
        let mut earliest_gap = EarliestGap::new(calls);
        let latest_gaps = self.latest_gaps();

        let mut misfits = Vec::new();
        for (rejection, call) in calls.iter().enumerate() {
            let (Some(excluded), Some(end)) = (call.operation.excluded(), call.end) else {
                continue;
            };

            // The rejection must follow every call that completed before it was invoked, and
            // precede every call that was invoked after it completed.
            let first = earliest_gap.advance_to(call.begin, &self.gaps);
            let first_later_call = calls.partition_point(|other| other.begin < end);
            let last = latest_gaps[first_later_call];

            let fit = self.first_gap_without(excluded, first);
            if fit <= last {
                self.gaps[rejection] = Some(fit);
            } else {
                // A misfit needs a gap too, because later rejections may have to follow it.
                self.gaps[rejection] = Some(first);
                misfits.push(Misfit {
                    rejection,
                    first,
                    last,
                    radius: INITIAL_RADIUS,
                });
            }
        }
        misfits
    }

    /// Returns the first gap from `start` on in which the register does not hold `value`.
    fn first_gap_without(&self, value: Value, start: Gap) -> Gap {
        if self.value_at(start) == value {
            // This is the gap after the write of the next value.
            self.value_end[value as usize] + 1
        } else {
            start
        }
    }

    /// Returns, for each call, the last gap that precedes this call and all that are invoked later.
    /// The result has one more entry, for the end of the history.
    fn latest_gaps(&self) -> Vec<Gap> {
        let mut latest = vec![self.end(); self.gaps.len() + 1];
        for (index, gap_after) in self.gaps.iter().enumerate().rev() {
            latest[index] = match gap_after {
                Some(gap) => latest[index + 1].min(gap - 1),
                None => latest[index + 1],
            };
        }
        latest
    }

    /// Searches for a linearization of the history segment around each [`Misfit`], and returns
    /// `true` if all searches succeed. If a search fails, widens that segment for the next attempt.
    fn search_segments(&self, misfits: &mut [Misfit], budget: &mut u64) -> bool {
        let rejections = self.rejections_by_gap();
        let mut spares = SpareWrites::new(self.chains);

        let mut all_succeeded = true;
        for segment in self.segments(misfits) {
            let misfits = &mut misfits[segment.misfits.clone()];
            let spare_calls = spares.take(self.chains.calls, misfits);
            let calls = self.segment_calls(&segment, &rejections, &spare_calls);

            let initial = self.value_at(segment.from);
            let result = with_limit(budget, SEGMENT_BUDGET, |steps| {
                search_register(initial, &calls, steps)
            });
            if result != SearchResult::Linearizable {
                all_succeeded = false;
                for misfit in misfits {
                    misfit.radius *= 2;
                }
            }
        }
        all_succeeded
    }

    /// Returns the gap and the index of each rejected cas, sorted.
    fn rejections_by_gap(&self) -> Vec<(Gap, u32)> {
        let mut rejections = Vec::new();
        for (index, call) in (0..).zip(self.chains.calls) {
            if call.operation.excluded().is_some()
                && let Some(gap) = self.gaps[index as usize]
            {
                rejections.push((gap, index));
            }
        }
        rejections.sort_unstable();
        rejections
    }

    /// Returns the segments around `misfits` in order, merging those that overlap.
    fn segments(&self, misfits: &[Misfit]) -> Vec<Segment> {
        let mut segments: Vec<Segment> = Vec::new();
        for (index, misfit) in misfits.iter().enumerate() {
            let mut segment = Segment {
                from: misfit.first.saturating_sub(misfit.radius),
                to: self.end().min(misfit.last + misfit.radius),
                misfits: index..index + 1,
            };

            while let Some(last) = segments.pop_if(|last| segment.from <= last.to) {
                segment.from = segment.from.min(last.from);
                segment.to = segment.to.max(last.to);
                segment.misfits.start = last.misfits.start;
            }
            segments.push(segment);
        }
        segments
    }

    /// Returns those of the sorted `rejections` that a search of `segment` may move. The rejections
    /// on a boundary with the rest of the history keep their gaps.
    fn rejections_within<'r>(
        &self,
        segment: &Segment,
        rejections: &'r [(Gap, u32)],
    ) -> &'r [(Gap, u32)] {
        let mut within = rejections;
        if segment.to != self.end() {
            within = &within[..within.partition_point(|&(gap, _)| gap < segment.to)];
        }
        if segment.from != 0 {
            within = &within[within.partition_point(|&(gap, _)| gap <= segment.from)..];
        }
        within
    }

    /// Returns the history that the local search of `segment` has to linearize: its ordered calls,
    /// its `rejections`, and the indeterminate `spare_calls` that may explain those.
    fn segment_calls(
        &self,
        segment: &Segment,
        rejections: &[(Gap, u32)],
        spare_calls: &[u32],
    ) -> Vec<Call> {
        let inner_rejections = self
            .rejections_within(segment, rejections)
            .iter()
            .map(|(_, index)| index);
        let mut calls: Vec<Call> = self.order[segment.from as usize..segment.to as usize]
            .iter()
            .chain(inner_rejections)
            .chain(spare_calls)
            .map(|&index| self.chains.calls[index as usize])
            .collect();

        // A read after all other calls forces the new order to end with the same value.
        if segment.to != self.end() {
            calls.push(Call {
                operation: Access::Read(self.value_at(segment.to)),
                begin: Position::MAX - 1,
                end: Some(Position::MAX),
            });
        }
        calls
    }
}

/// Returns the position and the call of each completion, in order.
fn completions(calls: &[Call]) -> Vec<(Position, u32)> {
    let mut completions: Vec<(Position, u32)> = (0..)
        .zip(calls)
        .filter_map(|(index, call)| Some((call.end?, index)))
        .collect();
    completions.sort_unstable();
    completions
}

/// The indeterminate writes and cas that no completed operation needs, as indices of calls.
struct SpareWrites {
    /// For each value, the first such cas that replaces it.
    cas: Vec<Option<u32>>,
    /// The writes, in invocation order.
    writes: Vec<u32>,
}

impl SpareWrites {
    fn new(chains: &Chains) -> SpareWrites {
        let mut spares = SpareWrites {
            cas: vec![None; chains.values.len()],
            writes: Vec::new(),
        };
        for (index, call) in (0..).zip(chains.calls) {
            if chains.took_effect(call) {
                continue;
            }
            match call.operation {
                Access::Cas(from, _) => {
                    spares.cas[from as usize].get_or_insert(index);
                }
                Access::Write(_) => spares.writes.push(index),
                Access::Read(_) | Access::FailedCas(_) => {}
            }
        }
        spares
    }

    /// Removes and returns the calls that could explain `misfits`. For each misfit, these are the
    /// last write invoked before it completed, and a cas that replaces its expected value.
    fn take(&mut self, calls: &[Call], misfits: &[Misfit]) -> Vec<u32> {
        let mut taken = Vec::new();
        for misfit in misfits {
            let rejected = &calls[misfit.rejection];

            let invoked = self
                .writes
                .partition_point(|&write| calls[write as usize].begins_before_end_of(rejected));
            if invoked > 0 {
                taken.push(self.writes.remove(invoked - 1));
            }

            if let Some(value) = rejected.operation.excluded()
                && let Some(cas) = self.cas[value as usize].take()
            {
                taken.push(cas);
            }
        }
        taken
    }
}
