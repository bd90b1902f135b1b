//! Checks a register with unique values in O(n log n) time, following Gibbons and Korach (1997).
//!
//! The register holds each value for one interval, from its write until the next write. A cas links
//! its new value to the value that it replaces, so the values form *chains* that no other write can
//! interrupt. The *zone* of a chain lies between the earliest completion and the latest invocation
//! of its operations:
//!
//! ```text
//!   write 1 |------|                    Forward zone: the register holds 1 at least from the
//!   read 1             |-----|          completion of the write to the invocation of the read.
//!                  <--->
//!   write 2          |-----------|      Backward zone: the register only needs to hold 2 for an
//!   read 2              |----|          instant, anywhere in the zone.
//!                       <---->
//! ```
//!
//! The history is linearizable if the order within each chain agrees with real time, no two forward
//! zones overlap, and no backward zone lies within a forward zone. An indeterminate write is
//! included only if a completed operation needs its value, directly or through a sequence of cas.
//!
//! A rejected cas implies that the register held a different value. Nearly all rejections fit into
//! the order that the zones give, or into a local variation of it, which may use an otherwise
//! unneeded indeterminate write. The remaining cases require a full search.

mod rejections;
mod sessions;

pub(crate) use sessions::is_sequentially_consistent;

use super::models::{Access, Value};
use super::{Call, Position};

/// The result of comparing the zones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ZoneResult {
    /// The history is linearizable.
    Linearizable,
    /// The history is not linearizable.
    NotLinearizable,
    /// The history is linearizable without its rejected cas. Checking those requires a search.
    Inconclusive,
}

/// The initial value of a register.
pub(crate) const INITIAL: Value = 0;

const NONE: u32 = u32::MAX;

/// The operations on one value.
#[derive(Clone, Copy)]
struct ValueFacts {
    /// The index of the call that wrote the value, or [`NONE`].
    writer: u32,
    /// `true` if a completed operation depends on the value having been written.
    needed: bool,
    /// The value's successor and predecessor in its chain, or [`NONE`].
    next: Value,
    previous: Value,
    /// The earliest completion and the latest invocation among the reads of the value.
    first_end: Position,
    last_begin: Position,
}

/// The zone of a value or chain. If the zone is forward, the register holds the value at least from
/// `from` to `to`. If it is backward, the register holds it at some point between `to` and `from`.
#[derive(Clone, Copy, Debug)]
struct Zone {
    from: Position,
    to: Position,
}

impl Zone {
    fn is_forward(self) -> bool {
        self.from < self.to
    }
}

/// The history of one register with unique values, grouped into chains.
pub(crate) struct Chains<'a> {
    calls: &'a [Call<Access>],
    values: Vec<ValueFacts>,
    /// The zone of each value.
    zones: Vec<Zone>,
    /// The forward zones of the chains, sorted by start.
    forward: Vec<Zone>,
    /// The intervals in which the zones of different chains conflict.
    conflicts: Vec<Zone>,
}

impl<'a> Chains<'a> {
    /// Indexes `calls`. Returns `None` if some value was, or may have been, written more than once.
    ///
    /// `calls` must be in invocation order, with positions starting at 1. All values must be less
    /// than `values`, and the register starts with [`INITIAL`].
    #[must_use]
    pub(crate) fn new(calls: &'a [Call<Access>], values: usize) -> Option<Chains<'a>> {
        let unwritten = ValueFacts {
            writer: NONE,
            needed: false,
            next: NONE,
            previous: NONE,
            first_end: Position::MAX,
            last_begin: 0,
        };
        let mut facts = vec![unwritten; values.max(1)];
        for (index, call) in (0..).zip(calls) {
            if let Access::Write(value) | Access::Cas(_, value) = call.operation {
                let writer = &mut facts[value as usize].writer;
                if value == INITIAL || *writer != NONE {
                    return None;
                }
                *writer = index;
            }
        }
        Some(Chains {
            calls,
            values: facts,
            zones: Vec::new(),
            forward: Vec::new(),
            conflicts: Vec::new(),
        })
    }

    /// Checks the history. The local searches around rejected cas subtract their steps from
    /// `budget`.
    #[must_use]
    pub(crate) fn check(mut self, budget: &mut u64) -> ZoneResult {
        if self.has_conflict() {
            ZoneResult::NotLinearizable
        } else if self.rejections_fit(budget) {
            ZoneResult::Linearizable
        } else {
            ZoneResult::Inconclusive
        }
    }

    /// Returns the end of a short prefix that is not linearizable, by bisection. The result for
    /// `calls` must be [`ZoneResult::NotLinearizable`].
    pub(super) fn locate_conflict(calls: &[Call<Access>], values: usize) -> Position {
        let mut ends: Vec<Position> = calls.iter().filter_map(|call| call.end).collect();
        ends.sort_unstable();
        let mut prefix = Vec::new();
        let first = ends.partition_point(|&prefix_end| {
            let invoked = calls.iter().take_while(|call| call.begin < prefix_end);
            prefix.clear();
            prefix.extend(invoked.map(|call| Call {
                end: call.end.filter(|&end| end <= prefix_end),
                ..*call
            }));
            let mut chains = Chains::new(&prefix, values).expect("values are unique");
            !chains.has_conflict()
        });
        ends[first]
    }

    /// Computes the zones, and returns `true` if they rule out every order.
    fn has_conflict(&mut self) -> bool {
        self.link_chains()
            .and_then(|()| self.compare_zones())
            .is_none()
            || self.has_impossible_rejection()
    }

    /// Marks the needed values and links them into chains. Returns `None` if a needed value was
    /// never written, or if two cas replaced the same value.
    fn link_chains(&mut self) -> Option<()> {
        let mut possible = Some(());
        for call in self.calls.iter().filter(|call| call.end.is_some()) {
            if let Access::Read(value) | Access::Cas(value, _) = call.operation {
                possible = possible.and(self.mark_needed(value));
            }
        }
        for index in 0..self.calls.len() {
            let call = &self.calls[index];
            match call.operation {
                Access::Read(value) if call.end.is_some() => {
                    let facts = &mut self.values[value as usize];
                    facts.first_end = facts.first_end.min(call.end.unwrap_or(Position::MAX));
                    facts.last_begin = facts.last_begin.max(call.begin);
                }
                Access::Cas(from, to) if self.took_effect(call) => {
                    if self.values[from as usize].next != NONE {
                        possible = None;
                    }
                    self.values[from as usize].next = to;
                    self.values[to as usize].previous = from;
                }
                _ => {}
            }
        }
        possible
    }

    /// Marks `value` as needed, along with the values that precede it in its chain. Returns `None`
    /// if one of them was never written.
    fn mark_needed(&mut self, mut value: Value) -> Option<()> {
        while !std::mem::replace(&mut self.values[value as usize].needed, true) && value != INITIAL
        {
            let writer = self.values[value as usize].writer;
            let call = self.calls.get(writer as usize)?;
            let Access::Cas(from, _) = call.operation else {
                break;
            };
            value = from;
        }
        Some(())
    }

    /// Returns `true` if `call` must have taken effect: it completed, or its value is needed.
    fn took_effect(&self, call: &Call<Access>) -> bool {
        match call.operation {
            Access::Write(value) | Access::Cas(_, value) => {
                call.end.is_some() || self.values[value as usize].needed
            }
            Access::Read(_) | Access::FailedCas(_) => call.end.is_some(),
        }
    }

    /// Computes and compares the zones of all chains. Returns `None` if they rule out every order.
    fn compare_zones(&mut self) -> Option<()> {
        let empty = Zone {
            from: Position::MAX,
            to: 0,
        };
        self.zones = vec![empty; self.values.len()];
        let mut backward = Vec::new();
        let mut chain = Vec::new();
        let (mut present, mut visited) = (0, 0);
        for head in 0..self.values.len() as Value {
            let facts = &self.values[head as usize];
            let is_present = match self.calls.get(facts.writer as usize) {
                Some(writer) => self.took_effect(writer),
                None => head == INITIAL,
            };
            present += usize::from(is_present);
            if !is_present || facts.previous != NONE {
                continue;
            }
            chain.clear();
            let zone = self.chain_zone(head, &mut chain)?;
            visited += chain.len();
            if zone.is_forward() {
                self.forward.push(zone);
            } else {
                backward.push(zone);
            }
        }
        // Values that are not reachable from the head of a chain form a cycle of cas.
        if visited < present {
            return None;
        }
        self.forward.sort_unstable_by_key(|zone| zone.from);
        let overlaps = self
            .forward
            .windows(2)
            .filter(|pair| pair[1].from < pair[0].to);
        let overlaps = overlaps.map(|pair| Zone {
            from: pair[0].from,
            to: pair[1].to.max(pair[0].to),
        });
        let around = |zone: &Zone| self.forward_zone_around(zone.to, zone.from);
        let within = backward.iter().filter_map(around);
        self.conflicts = overlaps.chain(within).collect();
        self.conflicts.is_empty().then_some(())
    }

    fn forward_zone_around(&self, begin: Position, end: Position) -> Option<Zone> {
        let next = self.forward.partition_point(|zone| zone.from < begin);
        let last = self.forward.get(next.checked_sub(1)?).copied();
        last.filter(|zone| end < zone.to)
    }

    /// Computes the zone of the chain that starts at `head`, and appends its values to `chain`.
    /// Returns `None` if the order of the chain contradicts real time.
    fn chain_zone(&mut self, head: Value, chain: &mut Vec<Value>) -> Option<Zone> {
        let mut value = head;
        let mut last_begin = 0;
        while value != NONE {
            chain.push(value);
            let facts = self.values[value as usize];
            if let Some(writer) = self.calls.get(facts.writer as usize) {
                let end = writer.end.unwrap_or(Position::MAX);
                if end < last_begin {
                    return None;
                }
                last_begin = last_begin.max(writer.begin);
                // The previous value lasts until this one is written.
                if facts.previous != NONE {
                    self.zones[facts.previous as usize].to = last_begin;
                }
                self.zones[value as usize].from = end;
            } else {
                self.zones[value as usize].from = 0;
            }
            if facts.first_end < last_begin {
                return None;
            }
            last_begin = last_begin.max(facts.last_begin);
            let zone = &mut self.zones[value as usize];
            zone.from = zone.from.min(facts.first_end);
            zone.to = last_begin;
            value = facts.next;
        }
        let mut first_end = Position::MAX;
        for &value in chain.iter().rev() {
            let zone = &mut self.zones[value as usize];
            first_end = first_end.min(zone.from);
            zone.from = first_end;
        }
        Some(Zone {
            from: first_end,
            to: last_begin,
        })
    }
}
