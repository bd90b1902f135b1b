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

mod linearization;
mod rejections;
mod sessions;

pub(super) use sessions::is_sequentially_consistent;

use super::register::{Access, Call, INITIAL, Position, Value};
use crate::index::Index;

/// The result of comparing the zones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ZoneResult {
    /// The history is linearizable.
    Linearizable,
    /// The history is not linearizable.
    NotLinearizable,
    /// Only a search can tell. If the values are unique, the history is linearizable without its
    /// rejected cas.
    Inconclusive,
}

/// The calls rule out every order.
struct Conflict;

/// The operations on one value.
#[derive(Clone, Copy)]
struct ValueFacts {
    /// The index of the call that wrote the value.
    writer: Option<Index>,
    /// `true` if a completed operation depends on the value having been written.
    needed: bool,
    /// The value's successor in its chain.
    next: Option<Value>,
    /// `true` unless the value replaces another one in its chain.
    is_head: bool,
    /// The earliest completion among the reads of the value.
    first_end: Position,
    /// The latest invocation among the reads of the value.
    last_begin: Position,
}

impl ValueFacts {
    const UNWRITTEN: ValueFacts = ValueFacts {
        writer: None,
        needed: false,
        next: None,
        is_head: true,
        first_end: Position::MAX,
        last_begin: 0,
    };
}

/// The zone of a value or chain. If the zone is forward, the register holds the value at least from
/// `from` to `to`. If it is backward, the register holds it at some point between `to` and `from`.
#[derive(Clone, Copy, Debug)]
struct Zone {
    from: Position,
    to: Position,
}

impl Zone {
    /// The zone of a value that the register need not have held.
    const EMPTY: Zone = Zone {
        from: Position::MAX,
        to: 0,
    };

    fn is_forward(self) -> bool {
        self.from < self.to
    }
}

/// Checks that calls with the latest invocation `begin` and the earliest completion `end` can take
/// effect after earlier calls, whose latest invocation is `last_begin`. Returns the latest
/// invocation among all of them. Fails if real time rules out that order.
fn follow(last_begin: Position, begin: Position, end: Position) -> Result<Position, Conflict> {
    if end < last_begin {
        return Err(Conflict);
    }
    Ok(last_begin.max(begin))
}

/// The history of one register with unique values, grouped into chains.
pub(super) struct Chains<'a> {
    calls: &'a [Call],
    values: Vec<ValueFacts>,
    /// The zone of each value.
    zones: Vec<Zone>,
    /// The forward zones of the chains, sorted by start.
    forward: Vec<Zone>,
}

impl<'a> Chains<'a> {
    /// Indexes `calls`. Returns `None` if some value was, or may have been, written more than once.
    ///
    /// `calls` must be in invocation order, with positions starting at 1. All values must be less
    /// than `value_count`, and the register starts with [`INITIAL`].
    #[must_use]
    pub(super) fn new(calls: &'a [Call], value_count: usize) -> Option<Chains<'a>> {
        let mut values = vec![ValueFacts::UNWRITTEN; value_count.max(1)];
        for (index, call) in calls.iter().enumerate() {
            if let Some(value) = call.operation.written() {
                let writer = &mut values[value as usize].writer;
                if value == INITIAL || writer.is_some() {
                    return None;
                }
                *writer = Some(Index::new(index));
            }
        }

        Some(Chains {
            calls,
            values,
            zones: Vec::new(),
            forward: Vec::new(),
        })
    }

    /// Checks the history. The local searches around rejected cas subtract their steps from
    /// `budget`.
    #[must_use]
    pub(super) fn check(mut self, budget: &mut u64) -> ZoneResult {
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
    pub(super) fn locate_conflict(calls: &[Call], value_count: usize) -> Position {
        let mut ends: Vec<Position> = calls.iter().filter_map(|call| call.end).collect();
        ends.sort_unstable();

        let mut prefix = Vec::new();
        let first_conflict = ends.partition_point(|&prefix_end| {
            let invoked = calls.iter().take_while(|call| call.begin < prefix_end);
            prefix.clear();
            prefix.extend(invoked.map(|call| call.truncated(prefix_end)));

            let mut chains = Chains::new(&prefix, value_count).expect("values are unique");
            !chains.has_conflict()
        });
        ends[first_conflict]
    }

    /// Computes the zones, and returns `true` if they rule out every order.
    fn has_conflict(&mut self) -> bool {
        self.record_reads();
        self.link_chains().is_err()
            || self.compare_zones().is_err()
            || self.has_impossible_rejection()
    }

    /// Marks the needed values and links them into chains. Fails if a needed value was never
    /// written, or if two cas replaced the same value.
    fn link_chains(&mut self) -> Result<(), Conflict> {
        for call in self.calls {
            if call.end.is_some()
                && let Some(value) = call.operation.expected()
            {
                self.mark_needed(value)?;
            }
        }

        for call in self.calls {
            if let Access::Cas(from, to) = call.operation
                && self.took_effect(call)
            {
                self.link(from, to)?;
            }
        }
        Ok(())
    }

    /// Makes `to` the successor of `from` in its chain. Fails if `from` already has one.
    fn link(&mut self, from: Value, to: Value) -> Result<(), Conflict> {
        if self.values[from as usize].next.is_some() {
            return Err(Conflict);
        }
        self.values[from as usize].next = Some(to);
        self.values[to as usize].is_head = false;
        Ok(())
    }

    /// Records the earliest completion and the latest invocation among the reads of each value.
    fn record_reads(&mut self) {
        for call in self.calls {
            if let (Access::Read(value), Some(end)) = (call.operation, call.end) {
                let facts = &mut self.values[value as usize];
                facts.first_end = facts.first_end.min(end);
                facts.last_begin = facts.last_begin.max(call.begin);
            }
        }
    }

    /// Marks `value` as needed, along with the values that precede it in its chain. Fails if one of
    /// them was never written.
    fn mark_needed(&mut self, mut value: Value) -> Result<(), Conflict> {
        while value != INITIAL && !self.values[value as usize].needed {
            self.values[value as usize].needed = true;
            match self.writer(value).ok_or(Conflict)?.operation {
                Access::Cas(from, _) => value = from,
                _ => break,
            }
        }
        Ok(())
    }

    fn writer(&self, value: Value) -> Option<&'a Call> {
        let index = self.values[value as usize].writer?;
        Some(&self.calls[index.get()])
    }

    /// Returns `true` if `call` must have taken effect: it completed, or its value is needed.
    fn took_effect(&self, call: &Call) -> bool {
        call.end.is_some()
            || call
                .operation
                .written()
                .is_some_and(|value| self.values[value as usize].needed)
    }

    /// Returns `true` if the register must have held `value` at some point.
    fn was_held(&self, value: Value) -> bool {
        match self.writer(value) {
            Some(writer) => self.took_effect(writer),
            None => value == INITIAL,
        }
    }

    /// Returns the values of the chain that starts at `head`, in order.
    fn chain(&self, head: Value) -> impl Iterator<Item = Value> {
        std::iter::successors(Some(head), |&value| self.values[value as usize].next)
    }

    /// Computes and compares the zones of all chains. Fails if they rule out every order.
    fn compare_zones(&mut self) -> Result<(), Conflict> {
        let (mut forward, backward): (Vec<Zone>, Vec<Zone>) = self
            .chain_zones()?
            .into_iter()
            .partition(|zone| zone.is_forward());
        forward.sort_unstable_by_key(|zone| zone.from);
        self.forward = forward;

        // The register cannot be in two chains at the same time.
        let any_overlap = self
            .forward
            .windows(2)
            .any(|pair| pair[1].from < pair[0].to);
        let any_enclosed = backward
            .iter()
            .any(|zone| self.forward_zone_around(zone.to, zone.from).is_some());
        if any_overlap || any_enclosed {
            return Err(Conflict);
        }
        Ok(())
    }

    /// Computes the zone of each value, and returns the zone of each chain. Fails if a chain
    /// contradicts real time, or if cas operations form a cycle.
    fn chain_zones(&mut self) -> Result<Vec<Zone>, Conflict> {
        self.zones = vec![Zone::EMPTY; self.values.len()];
        let held_values: Vec<Value> = (0..self.values.len() as Value)
            .filter(|&value| self.was_held(value))
            .collect();

        let mut chain_zones = Vec::new();
        let mut chain = Vec::new();
        let mut chained_count = 0;
        for &value in &held_values {
            if self.values[value as usize].is_head {
                chain.clear();
                chain.extend(self.chain(value));
                chained_count += chain.len();
                chain_zones.push(self.chain_zone(&chain)?);
            }
        }

        // Values that are not reachable from the head of a chain form a cycle.
        if chained_count < held_values.len() {
            return Err(Conflict);
        }
        Ok(chain_zones)
    }

    /// Returns the forward zone that strictly contains the interval from `begin` to `end`.
    fn forward_zone_around(&self, begin: Position, end: Position) -> Option<Zone> {
        let started = self.forward.partition_point(|zone| zone.from < begin);
        let last_started = *self.forward[..started].last()?;
        (end < last_started.to).then_some(last_started)
    }

    /// Computes the zone of each value of `chain`, and returns the zone of the whole chain. Fails
    /// if the order of the chain contradicts real time.
    fn chain_zone(&mut self, chain: &[Value]) -> Result<Zone, Conflict> {
        let last_begin = self.place_values(chain)?;

        // A value must have been written by the time that any operation on a later value completes.
        let mut first_end = Position::MAX;
        for &value in chain.iter().rev() {
            let zone = &mut self.zones[value as usize];
            first_end = first_end.min(zone.from);
            zone.from = first_end;
        }
        Ok(Zone {
            from: first_end,
            to: last_begin,
        })
    }

    /// Sets the zone of each value of `chain`, and returns the latest invocation of the chain.
    ///
    /// The operations must take effect in this order: the write of a value, its reads, the write of
    /// the next value. Fails if one of them completed before an earlier one was invoked.
    fn place_values(&mut self, chain: &[Value]) -> Result<Position, Conflict> {
        let mut last_begin = 0;
        let mut previous_value = None;
        for &value in chain {
            // The initial value has no writer, and is in place from position 0.
            let writer = self.writer(value);
            let write_end = writer.map_or(0, |writer| writer.deadline());
            if let Some(writer) = writer {
                last_begin = follow(last_begin, writer.begin, write_end)?;
            }

            // The previous value lasts until this one is written.
            if let Some(previous) = previous_value.replace(value) {
                self.zones[previous as usize].to = last_begin;
            }

            let reads = self.values[value as usize];
            last_begin = follow(last_begin, reads.last_begin, reads.first_end)?;
            self.zones[value as usize] = Zone {
                from: write_end.min(reads.first_end),
                to: last_begin,
            };
        }
        Ok(last_begin)
    }
}
