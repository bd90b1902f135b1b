//! A register whose values are all different, in n log n (after Gibbons and Korach, 1997).
//!
//! Each value is there once, from its write to the next one. A cas joins it to the value that it
//! replaced, so values form chains that nothing can come between. What is known of a chain is its
//! zone, from the earliest end to the latest start of its operations:
//!
//! ```text
//!   write 1 |------|                             1 is there from the end of its write to the start
//!   read 1             |-----|                   of its last read, at least: a zone that is forward
//!                  <--->
//!   write 2          |-----------|               2 need not be there longer than a moment, which
//!   read 2              |----|                   can be anywhere in its zone: that one is backward
//!                       <---->
//! ```
//!
//! There is an order if each chain can be put in one, no two forward zones overlap and no
//! backward one lies within a forward one. A write that was never answered counts if an answered
//! operation needs its value, directly or through other cas; otherwise it need not have happened.
//!
//! A refused cas says that the value was another one. Nearly all of them fit into the order that the zones
//! give, or into one that differs from it around them, where an unanswered write that nothing else needs may
//! help. What remains is left to the searches.

mod refusals;
mod sessions;

pub use sessions::Promise;

use super::models::{Access, Value};
use super::{Call, Position};

/// The result of comparing the zones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Finding {
    /// The history is linearizable.
    Linearizable,
    /// The history is not linearizable.
    Not,
    /// The history is linearizable without its refusals. Checking the refusals takes a search.
    Open,
}

/// The value that a register has at first.
pub const INITIAL: Value = 0;

const NONE: u32 = u32::MAX;

/// What is known of one value.
#[derive(Clone, Copy)]
struct ValueFacts {
    /// The call that wrote it.
    writer: u32,
    /// Whether an answered operation needs it.
    needed: bool,
    /// The value that a cas replaced it with, and the one that it replaced.
    next: Value,
    previous: Value,
    /// Of its reads.
    first_end: Position,
    last_begin: Position,
}

/// A value or a chain is there at least from `from` to `to` if it is forward, and in some moment
/// between `to` and `from` if it is backward.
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

/// The history of one register. Values are numbers below `values`, the first one is
/// [`INITIAL`]; places begin with 1.
pub struct Chains<'a> {
    calls: &'a [Call<Access>],
    values: Vec<ValueFacts>,
    /// Of each value.
    zones: Vec<Zone>,
    /// Of chains, in order.
    forward: Vec<Zone>,
    /// Where chains get into each other's way.
    conflicts: Vec<Zone>,
}

impl<'a> Chains<'a> {
    /// None if some value was written, or may have been, more than once.
    #[must_use]
    pub fn new(calls: &'a [Call<Access>], values: usize) -> Option<Chains<'a>> {
        let unknown = ValueFacts {
            writer: NONE,
            needed: false,
            next: NONE,
            previous: NONE,
            first_end: Position::MAX,
            last_begin: 0,
        };
        let mut known = vec![unknown; values.max(1)];
        for (index, call) in (0..).zip(calls) {
            if let Access::Write(value) | Access::Cas(_, value) = call.operation {
                let writer = &mut known[value as usize].writer;
                if value == INITIAL || *writer != NONE {
                    return None;
                }
                *writer = index;
            }
        }
        Some(Chains {
            calls,
            values: known,
            zones: Vec::new(),
            forward: Vec::new(),
            conflicts: Vec::new(),
        })
    }

    /// Checks the history. The local searches around refusals subtract their steps from `budget`.
    #[must_use]
    pub fn check(mut self, budget: &mut u64) -> Finding {
        if self.has_conflict() {
            Finding::Not
        } else if self.refusals_fit(budget) {
            Finding::Linearizable
        } else {
            Finding::Open
        }
    }

    /// Returns the end of a short prefix that is not linearizable, by bisection. The finding for
    /// `calls` must be [`Finding::Not`].
    pub(super) fn locate_conflict(calls: &[Call<Access>], values: usize) -> Position {
        let mut ends: Vec<Position> = calls.iter().filter_map(|call| call.end).collect();
        ends.sort_unstable();
        let mut prefix = Vec::new();
        let first = ends.partition_point(|&at| {
            let invoked = calls.iter().take_while(|call| call.begin < at);
            prefix.clear();
            prefix.extend(invoked.map(|call| Call {
                end: call.end.filter(|&end| end <= at),
                ..*call
            }));
            let mut chains = Chains::new(&prefix, values).expect("values are unique");
            !chains.has_conflict()
        });
        ends[first]
    }

    /// Computes the zones, and returns whether they rule out every order.
    fn has_conflict(&mut self) -> bool {
        self.join().and_then(|()| self.place()).is_none() || self.has_impossible_refusal()
    }

    /// Finds out which values are needed and joins them by cas; none if that cannot be.
    fn join(&mut self) -> Option<()> {
        let mut possible = Some(());
        for call in self.calls.iter().filter(|call| call.end.is_some()) {
            if let Access::Read(value) | Access::Cas(value, _) = call.operation {
                possible = possible.and(self.need(value));
            }
        }
        for index in 0..self.calls.len() {
            let call = &self.calls[index];
            match call.operation {
                Access::Read(value) if call.end.is_some() => {
                    let known = &mut self.values[value as usize];
                    known.first_end = known.first_end.min(call.end.unwrap_or(Position::MAX));
                    known.last_begin = known.last_begin.max(call.begin);
                }
                Access::Cas(from, to) if self.counts(call) => {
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

    /// An answered operation needs this value; none if nobody wrote it.
    fn need(&mut self, mut value: Value) -> Option<()> {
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

    /// Whether a write or cas has happened, for all that we have to know.
    fn counts(&self, call: &Call<Access>) -> bool {
        match call.operation {
            Access::Write(value) | Access::Cas(_, value) => {
                call.end.is_some() || self.values[value as usize].needed
            }
            Access::Read(_) | Access::Not(_) => call.end.is_some(),
        }
    }

    /// Puts every chain in order and compares their zones; none if there is no order.
    fn place(&mut self) -> Option<()> {
        let never = Zone {
            from: Position::MAX,
            to: 0,
        };
        self.zones = vec![never; self.values.len()];
        let mut backward = Vec::new();
        let mut chain = Vec::new();
        let (mut there, mut placed) = (0, 0);
        for head in 0..self.values.len() as Value {
            let known = &self.values[head as usize];
            let counts = match self.calls.get(known.writer as usize) {
                Some(writer) => self.counts(writer),
                None => head == INITIAL,
            };
            there += usize::from(counts);
            if !counts || known.previous != NONE {
                continue;
            }
            chain.clear();
            let zone = self.order(head, &mut chain)?;
            placed += chain.len();
            if zone.is_forward() {
                self.forward.push(zone);
            } else {
                backward.push(zone);
            }
        }
        // Those that no walk from a head came to are joined in a circle.
        if placed < there {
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

    /// The zone of the chain that begins with this value; none if its order breaks that of time.
    fn order(&mut self, head: Value, chain: &mut Vec<Value>) -> Option<Zone> {
        let mut value = head;
        let mut last_begin = 0;
        while value != NONE {
            chain.push(value);
            let known = self.values[value as usize];
            if let Some(writer) = self.calls.get(known.writer as usize) {
                let end = writer.end.unwrap_or(Position::MAX);
                if end < last_begin {
                    return None;
                }
                last_begin = last_begin.max(writer.begin);
                // The value before ends when this one begins.
                if known.previous != NONE {
                    self.zones[known.previous as usize].to = last_begin;
                }
                self.zones[value as usize].from = end;
            } else {
                self.zones[value as usize].from = 0;
            }
            if known.first_end < last_begin {
                return None;
            }
            last_begin = last_begin.max(known.last_begin);
            let zone = &mut self.zones[value as usize];
            zone.from = zone.from.min(known.first_end);
            zone.to = last_begin;
            value = known.next;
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
