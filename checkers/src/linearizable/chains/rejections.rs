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

use std::iter;
use std::ops::Range;

use super::{Access, Call, Chains, INITIAL, NONE, Position, Value, Zone};
use crate::linearizable::search::{SearchResult, search_register, with_limit};

/// The initial and the maximum number of calls on each side of a rejection that may be reordered.
/// Tests start with a small radius because their histories are short.
const INITIAL_RADIUS: u32 = if cfg!(test) { 1 } else { 16 };
const MAX_RADIUS: u32 = 1_024;
/// The maximum number of search steps for one segment.
const SEGMENT_BUDGET: u64 = 1_000_000;

/// A total order of the calls that took effect. A *gap* is a point between two calls, identified by
/// the number of calls before it.
struct Linearization<'a> {
    chains: &'a Chains<'a>,
    order: Vec<u32>,
    /// For each value, the gap after the last call that writes or reads it.
    value_end: Vec<u32>,
    /// For each call, the gap after it. For a rejected cas, the gap that it is assigned to.
    gaps: Vec<u32>,
}

/// A rejected cas that must lie in one of the gaps `first..=last`, but fits in none of them.
struct Misfit {
    rejection: u32,
    first: u32,
    last: u32,
    radius: u32,
}

/// The calls between two gaps, which a local search may reorder.
struct Segment {
    from: u32,
    to: u32,
    misfits: Range<usize>,
}

/// The indeterminate writes and cas that no completed operation needs.
struct SpareWrites {
    /// For each value, the first such cas that replaces it.
    cas: Vec<u32>,
    writes: Vec<u32>,
}

impl Chains<'_> {
    /// Returns `true` if a cas was rejected while the register certainly held the expected value.
    pub(super) fn has_impossible_rejection(&self) -> bool {
        self.calls.iter().any(|call| {
            let (Access::FailedCas(value), Some(end)) = (call.operation, call.end) else {
                return false;
            };
            let zone = self.zones[value as usize];
            zone.from < call.begin && end < zone.to
        })
    }

    /// Returns `true` if the rejections fit into the order that the zones give, or into a local
    /// variation of it. `false` is inconclusive.
    pub(super) fn rejections_fit(&self, budget: &mut u64) -> bool {
        let is_rejection = |call: &Call<Access>| call.operation.excluded().is_some();
        if !self.calls.iter().any(is_rejection) {
            return true;
        }
        let mut linearization = Linearization::new(self);
        let mut misfits = linearization.insert_rejections();
        while misfits.iter().all(|misfit| misfit.radius <= MAX_RADIUS) {
            if linearization.search_segments(&mut misfits, budget) {
                return true;
            }
        }
        false
    }

    /// Returns the values that the register held, in an order that is consistent with the zones.
    fn values_in_order(&self) -> Vec<Value> {
        let mut heads = Vec::new();
        for head in 0..self.values.len() as Value {
            let zone = self.zones[head as usize];
            if zone.from == Position::MAX || self.values[head as usize].previous != NONE {
                continue;
            }
            let last = self.chain(head).last().expect("the head");
            let to = self.zones[last as usize].to;
            let is_forward = Zone { to, ..zone }.is_forward();
            // A backward chain goes as late as possible, but not inside a forward zone.
            let enclosing = self.forward_zone_around(zone.from, zone.from);
            let enclosing = enclosing.filter(|_| !is_forward);
            heads.push((
                enclosing.map_or(zone.from, |forward| forward.from),
                is_forward,
                head,
            ));
        }
        heads.sort_unstable();
        let heads = heads.into_iter();
        heads.flat_map(|(_, _, head)| self.chain(head)).collect()
    }

    /// Returns the values of the chain that starts at `head`, in order.
    fn chain(&self, head: Value) -> impl Iterator<Item = Value> {
        iter::successors(Some(head), |&value| {
            Some(self.values[value as usize].next).filter(|&next| next != NONE)
        })
    }
}

impl<'a> Linearization<'a> {
    fn new(chains: &'a Chains<'a>) -> Linearization<'a> {
        let effective = || {
            let calls = (0..).zip(chains.calls);
            let calls = calls.filter(|(_, call)| chains.took_effect(call));
            calls.filter_map(|(index, call)| Some((index, call, call.operation.result()?)))
        };
        let mut value_end = vec![0; chains.values.len()];
        for (_, _, value) in effective() {
            value_end[value as usize] += 1;
        }
        let mut count = 0;
        for value in chains.values_in_order() {
            let value_calls = std::mem::replace(&mut value_end[value as usize], count);
            count += value_calls;
        }
        let mut linearization = Linearization {
            chains,
            order: vec![NONE; count as usize],
            value_end,
            gaps: vec![NONE; chains.calls.len()],
        };
        // The write of a value precedes its reads, regardless of invocation order.
        for reads in [false, true] {
            let calls = effective();
            let calls =
                calls.filter(|(_, call, _)| reads == matches!(call.operation, Access::Read(_)));
            for (index, _, value) in calls {
                let value_end = &mut linearization.value_end[value as usize];
                linearization.order[*value_end as usize] = index;
                *value_end += 1;
                linearization.gaps[index as usize] = *value_end;
            }
        }
        linearization
    }

    /// Returns the value of the register at `gap`.
    fn value(&self, gap: u32) -> Value {
        let before = gap.checked_sub(1).map(|last| self.order[last as usize]);
        let value = before.and_then(|call| self.chains.calls[call as usize].operation.result());
        value.unwrap_or(INITIAL)
    }

    /// Assigns each rejected cas to the first gap in which it fits, and returns the misfits.
    fn insert_rejections(&mut self) -> Vec<Misfit> {
        let calls = self.chains.calls;
        let ends = (0..).zip(calls);
        let mut ends: Vec<(Position, u32)> = ends
            .filter_map(|(index, call)| Some((call.end?, index)))
            .collect();
        ends.sort_unstable();
        let mut ends = ends.into_iter().peekable();
        // For each call, the earliest gap that precedes this call or a call invoked later.
        let mut before = vec![self.order.len() as u32; calls.len() + 1];
        for (index, &gap) in self.gaps.iter().enumerate().rev() {
            let gap_before = if gap == NONE { NONE } else { gap - 1 };
            before[index] = before[index + 1].min(gap_before);
        }
        let (mut first, mut misfits) = (0, Vec::new());
        for (rejection, call) in (0..).zip(calls) {
            let (Some(value), Some(end)) = (call.operation.excluded(), call.end) else {
                continue;
            };
            while let Some((_, completed)) = ends.next_if(|&(end, _)| end < call.begin) {
                first = first.max(self.gaps[completed as usize]);
            }
            let last = before[calls.partition_point(|other| other.begin < end)];
            let gap = match self.value(first) == value {
                true => self.value_end[value as usize] + 1,
                false => first,
            };
            if gap <= last {
                self.gaps[rejection as usize] = gap;
                continue;
            }
            self.gaps[rejection as usize] = first;
            misfits.push(Misfit {
                rejection,
                first,
                last,
                radius: INITIAL_RADIUS,
            });
        }
        misfits
    }

    /// Searches for a linearization of the history segment around each [`Misfit`], and returns
    /// `true` if all searches succeed. If a search fails, widens that segment for the next attempt.
    fn search_segments(&self, misfits: &mut [Misfit], steps: &mut u64) -> bool {
        let mut all_succeeded = true;
        let calls = self.chains.calls;
        let rejections = (0..).zip(calls);
        let rejections = rejections
            .filter(|(_, call)| call.operation.excluded().is_some() && call.end.is_some());
        let mut rejections: Vec<(u32, u32)> = rejections
            .map(|(index, _)| (self.gaps[index as usize], index))
            .collect();
        rejections.sort_unstable();
        let mut spares = SpareWrites::new(self.chains);
        for segment in self.segments(misfits) {
            let misfits = &mut misfits[segment.misfits.clone()];
            let taken = spares.take(calls, misfits);
            // Rejections on the boundary of the segment keep their gaps.
            let first =
                rejections.partition_point(|&(gap, _)| gap <= segment.from && segment.from > 0);
            let len = self.order.len() as u32;
            let last =
                rejections.partition_point(|&(gap, _)| gap < segment.to || segment.to == len);
            let rejections = rejections[first..last].iter().map(|&(_, index)| index);
            let order = self.order[segment.from as usize..segment.to as usize]
                .iter()
                .copied();
            let local_calls = order.chain(rejections).chain(taken);
            let mut local_calls: Vec<_> = local_calls
                .map(|index| calls[index as usize].clone())
                .collect();
            if segment.to < len {
                local_calls.push(Call {
                    operation: Access::Read(self.value(segment.to)),
                    begin: Position::MAX - 1,
                    end: Some(Position::MAX),
                });
            }
            let initial = self.value(segment.from);
            let result = with_limit(steps, SEGMENT_BUDGET, |steps| {
                search_register(initial, &local_calls, steps)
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

    /// Returns the segments around `misfits` in order, merging those that overlap.
    fn segments(&self, misfits: &[Misfit]) -> Vec<Segment> {
        let mut segments: Vec<Segment> = Vec::new();
        for (index, misfit) in misfits.iter().enumerate() {
            let mut segment = Segment {
                from: misfit.first.saturating_sub(misfit.radius),
                to: (misfit.last + misfit.radius).min(self.order.len() as u32),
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
}

impl SpareWrites {
    fn new(chains: &Chains) -> SpareWrites {
        let mut spares = SpareWrites {
            cas: vec![NONE; chains.values.len()],
            writes: Vec::new(),
        };
        let unneeded = (0..)
            .zip(chains.calls)
            .filter(|(_, call)| !chains.took_effect(call));
        for (index, call) in unneeded {
            match call.operation {
                Access::Cas(from, _) if spares.cas[from as usize] == NONE => {
                    spares.cas[from as usize] = index;
                }
                Access::Write(_) => spares.writes.push(index),
                _ => {}
            }
        }
        spares
    }

    /// Removes and returns the calls that could explain `misfits`. For each misfit, these are the
    /// last write invoked before it completed, and a cas that replaces its expected value.
    fn take(&mut self, calls: &[Call<Access>], misfits: &[Misfit]) -> Vec<u32> {
        let mut taken = Vec::new();
        for rejected in misfits
            .iter()
            .map(|misfit| &calls[misfit.rejection as usize])
        {
            let is_invoked = |&write: &u32| Some(calls[write as usize].begin) < rejected.end;
            let count = self.writes.partition_point(is_invoked);
            taken.extend(count.checked_sub(1).map(|last| self.writes.remove(last)));
            let cas = rejected
                .operation
                .excluded()
                .map(|value| &mut self.cas[value as usize]);
            let cas = cas.map(|cas| std::mem::replace(cas, NONE));
            taken.extend(cas.filter(|&index| index != NONE));
        }
        taken
    }
}
