//! What refused cas say, once there is an order without them: that the value was another one.
//!
//! ```text
//!   the order    write 1   read 1   write 2   read 2   write 3
//!   cas 1                     └─ refused ─┘                        fits in behind write 2
//!   cas 2                                └─ refused ─┘             fits nowhere
//! ```
//!
//! Each is put into the order where the value is another one. What is around those that fit nowhere is put
//! into other orders until they do: as these begin and end with the same values, nothing changes elsewhere.
//! Unanswered writes that nothing needs may help there, each once.

use std::iter;
use std::ops::Range;

use super::{Access, Call, Chains, INITIAL, NONE, Position, Value, Zone};
use crate::linearizable::search::{Answer, search_register, with_limit};

/// How many calls before and after a refusal may change places, at first and at last. Tests have few.
const AROUND: u32 = if cfg!(test) { 1 } else { 16 };
const MOST_AROUND: u32 = 1_024;
/// The maximum number of search steps for one part.
const STEPS: u64 = 1_000_000;

/// An order of the calls that count. A gap in it has the number of calls before it.
struct Linearization<'a> {
    chains: &'a Chains<'a>,
    order: Vec<u32>,
    /// By value: the gap behind its last call.
    until: Vec<u32>,
    /// By call: the gap behind it, or that of a refusal.
    gaps: Vec<u32>,
}

/// A refused cas that must be somewhere between these gaps, and fits nowhere.
struct Misfit {
    refusal: u32,
    first: u32,
    last: u32,
    around: u32,
}

/// Calls that may change places, between two gaps.
struct Part {
    from: u32,
    to: u32,
    misfits: Range<usize>,
}

/// Unanswered changes that nothing needs.
struct Help {
    /// By value: the first cas that replaces it.
    cas: Vec<u32>,
    writes: Vec<u32>,
}

impl Chains<'_> {
    /// Returns whether a cas was refused while the register certainly held the expected value.
    pub(super) fn has_impossible_refusal(&self) -> bool {
        self.calls.iter().any(|call| {
            let (Access::Not(value), Some(end)) = (call.operation, call.end) else {
                return false;
            };
            let zone = self.zones[value as usize];
            zone.from < call.begin && end < zone.to
        })
    }

    /// Returns whether the refusals fit into the order that the zones give, or into a local
    /// variation of it. `false` is inconclusive.
    pub(super) fn refusals_fit(&self, budget: &mut u64) -> bool {
        let is_refusal = |call: &Call<Access>| call.operation.excluded().is_some();
        if !self.calls.iter().any(is_refusal) {
            return true;
        }
        let mut line = Linearization::new(self);
        let mut misfits = line.add_refusals();
        while misfits.iter().all(|one| one.around <= MOST_AROUND) {
            if line.mend(&mut misfits, budget) {
                return true;
            }
        }
        false
    }

    /// The values that are there, in an order that is possible.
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
            // A backward one comes as late as it can, but not in the midst of a forward one.
            let around = self.forward_zone_around(zone.from, zone.from);
            let around = around.filter(|_| !is_forward);
            heads.push((around.map_or(zone.from, |one| one.from), is_forward, head));
        }
        heads.sort_unstable();
        let heads = heads.into_iter();
        heads.flat_map(|(_, _, head)| self.chain(head)).collect()
    }

    /// A value and those that replaced it by cas, one after the other.
    fn chain(&self, head: Value) -> impl Iterator<Item = Value> {
        iter::successors(Some(head), |&value| {
            Some(self.values[value as usize].next).filter(|&next| next != NONE)
        })
    }
}

impl<'a> Linearization<'a> {
    fn new(chains: &'a Chains<'a>) -> Linearization<'a> {
        let counted = || {
            let calls = (0..).zip(chains.calls);
            let calls = calls.filter(|(_, call)| chains.counts(call));
            calls.filter_map(|(index, call)| Some((index, call, call.operation.result()?)))
        };
        let mut until = vec![0; chains.values.len()];
        for (_, _, value) in counted() {
            until[value as usize] += 1;
        }
        let mut count = 0;
        for value in chains.values_in_order() {
            let of_value = std::mem::replace(&mut until[value as usize], count);
            count += of_value;
        }
        let mut line = Linearization {
            chains,
            order: vec![NONE; count as usize],
            until,
            gaps: vec![NONE; chains.calls.len()],
        };
        // Who wrote a value comes before those who read it, whenever it was invoked.
        for reads in [false, true] {
            let calls = counted();
            let calls =
                calls.filter(|(_, call, _)| reads == matches!(call.operation, Access::Read(_)));
            for (index, _, value) in calls {
                let until = &mut line.until[value as usize];
                line.order[*until as usize] = index;
                *until += 1;
                line.gaps[index as usize] = *until;
            }
        }
        line
    }

    /// The value in a gap.
    fn value(&self, gap: u32) -> Value {
        let before = gap.checked_sub(1).map(|last| self.order[last as usize]);
        let value = before.and_then(|call| self.chains.calls[call as usize].operation.result());
        value.unwrap_or(INITIAL)
    }

    /// Puts refused cas into the first gaps in which they fit; gives those that do not.
    fn add_refusals(&mut self) -> Vec<Misfit> {
        let calls = self.chains.calls;
        let ends = (0..).zip(calls);
        let mut ends: Vec<(Position, u32)> = ends
            .filter_map(|(index, call)| Some((call.end?, index)))
            .collect();
        ends.sort_unstable();
        let mut ends = ends.into_iter().peekable();
        // By call: the gap before it, or before one that was invoked later.
        let mut before = vec![self.order.len() as u32; calls.len() + 1];
        for (index, &gap) in self.gaps.iter().enumerate().rev() {
            let own = if gap == NONE { NONE } else { gap - 1 };
            before[index] = before[index + 1].min(own);
        }
        let (mut first, mut misfits) = (0, Vec::new());
        for (refusal, call) in (0..).zip(calls) {
            let (Some(value), Some(end)) = (call.operation.excluded(), call.end) else {
                continue;
            };
            while let Some((_, ended)) = ends.next_if(|&(end, _)| end < call.begin) {
                first = first.max(self.gaps[ended as usize]);
            }
            let last = before[calls.partition_point(|one| one.begin < end)];
            let gap = match self.value(first) == value {
                true => self.until[value as usize] + 1,
                false => first,
            };
            if gap <= last {
                self.gaps[refusal as usize] = gap;
                continue;
            }
            self.gaps[refusal as usize] = first;
            misfits.push(Misfit {
                refusal,
                first,
                last,
                around: AROUND,
            });
        }
        misfits
    }

    /// Whether everything has a place if the calls around misfits change theirs. Where they do not, more of
    /// them may the next time.
    fn mend(&self, misfits: &mut [Misfit], steps: &mut u64) -> bool {
        let mut mended = true;
        let calls = self.chains.calls;
        let refusals = (0..).zip(calls);
        let refusals =
            refusals.filter(|(_, call)| call.operation.excluded().is_some() && call.end.is_some());
        let mut refusals: Vec<(u32, u32)> = refusals
            .map(|(index, _)| (self.gaps[index as usize], index))
            .collect();
        refusals.sort_unstable();
        let mut help = Help::new(self.chains);
        for part in self.parts(misfits) {
            let misfits = &mut misfits[part.misfits.clone()];
            let helping = help.take(calls, misfits);
            // Those at the edge stay where they are.
            let first = refusals.partition_point(|&(gap, _)| gap <= part.from && part.from > 0);
            let len = self.order.len() as u32;
            let last = refusals.partition_point(|&(gap, _)| gap < part.to || part.to == len);
            let refusals = refusals[first..last].iter().map(|&(_, index)| index);
            let order = self.order[part.from as usize..part.to as usize]
                .iter()
                .copied();
            let within = order.chain(refusals).chain(helping);
            let mut within: Vec<_> = within.map(|index| calls[index as usize].clone()).collect();
            if part.to < len {
                within.push(Call {
                    operation: Access::Read(self.value(part.to)),
                    begin: Position::MAX - 1,
                    end: Some(Position::MAX),
                });
            }
            let initial = self.value(part.from);
            let answer = with_limit(steps, STEPS, |steps| {
                search_register(initial, &within, steps)
            });
            if answer != Answer::Linearizable {
                mended = false;
                for one in misfits {
                    one.around *= 2;
                }
            }
        }
        mended
    }

    /// What is around the misfits, in order.
    fn parts(&self, misfits: &[Misfit]) -> Vec<Part> {
        let mut parts: Vec<Part> = Vec::new();
        for (index, one) in misfits.iter().enumerate() {
            let mut part = Part {
                from: one.first.saturating_sub(one.around),
                to: (one.last + one.around).min(self.order.len() as u32),
                misfits: index..index + 1,
            };
            while let Some(last) = parts.pop_if(|last| part.from <= last.to) {
                part.from = part.from.min(last.from);
                part.to = part.to.max(last.to);
                part.misfits.start = last.misfits.start;
            }
            parts.push(part);
        }
        parts
    }
}

impl Help {
    fn new(chains: &Chains) -> Help {
        let mut help = Help {
            cas: vec![NONE; chains.values.len()],
            writes: Vec::new(),
        };
        let unneeded = (0..)
            .zip(chains.calls)
            .filter(|(_, call)| !chains.counts(call));
        for (index, call) in unneeded {
            match call.operation {
                Access::Cas(from, _) if help.cas[from as usize] == NONE => {
                    help.cas[from as usize] = index;
                }
                Access::Write(_) => help.writes.push(index),
                _ => {}
            }
        }
        help
    }

    /// What may help these, and nobody else: for each the last write that was invoked by then, and a cas that
    /// replaces the value.
    fn take(&mut self, calls: &[Call<Access>], misfits: &[Misfit]) -> Vec<u32> {
        let mut helping = Vec::new();
        for refused in misfits.iter().map(|one| &calls[one.refusal as usize]) {
            let begun = |&one: &u32| Some(calls[one as usize].begin) < refused.end;
            let count = self.writes.partition_point(begun);
            helping.extend(count.checked_sub(1).map(|last| self.writes.remove(last)));
            let cas = refused
                .operation
                .excluded()
                .map(|value| &mut self.cas[value as usize]);
            let cas = cas.map(|cas| std::mem::replace(cas, NONE));
            helping.extend(cas.filter(|&one| one != NONE));
        }
        helping
    }
}
