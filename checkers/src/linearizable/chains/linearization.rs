//! Builds a total order of the calls on a register with unique values, once the [zones](super) of
//! its chains are known not to conflict.

use super::Chains;
use crate::linearizable::register::{Access, INITIAL, Position, Value};

/// A point in a [`Linearization`], identified by the number of calls before it.
pub(super) type Gap = u32;

/// A total order of the reads, writes and successful cas that took effect.
pub(super) struct Linearization<'a> {
    pub chains: &'a Chains<'a>,
    /// The indices of the calls, in order.
    pub order: Vec<u32>,
    /// For each value, the gap after the last call that writes or reads it.
    pub value_end: Vec<Gap>,
    /// For each call in the order, the gap after it. For a rejected cas, the gap that it is
    /// assigned to.
    pub gaps: Vec<Option<Gap>>,
}

impl<'a> Linearization<'a> {
    /// Orders the calls that took effect by their resulting value, with a counting sort.
    ///
    /// A rejected cas has no resulting value, so it is left out and has no gap yet.
    pub(super) fn new(chains: &'a Chains<'a>) -> Linearization<'a> {
        let mut counts = vec![0; chains.values.len()];
        for (_, value) in chains.effective_calls() {
            counts[value as usize] += 1;
        }

        let mut value_start = vec![0; chains.values.len()];
        let mut total = 0;
        for value in chains.values_in_order() {
            value_start[value as usize] = total;
            total += counts[value as usize];
        }

        let mut linearization = Linearization {
            chains,
            order: vec![0; total as usize],
            // Each value's range starts empty, and `append` advances its end.
            value_end: value_start,
            gaps: vec![None; chains.calls.len()],
        };

        // The write of a value precedes its reads, regardless of invocation order.
        for (index, value) in chains.effective_calls() {
            if !chains.calls[index].operation.is_read_only() {
                linearization.append(index, value);
            }
        }
        for (index, value) in chains.effective_calls() {
            if matches!(chains.calls[index].operation, Access::Read(_)) {
                linearization.append(index, value);
            }
        }
        linearization
    }

    /// Puts a call after the other calls on `value`.
    fn append(&mut self, call: usize, value: Value) {
        let end = &mut self.value_end[value as usize];
        self.order[*end as usize] = call as u32;
        *end += 1;
        self.gaps[call] = Some(*end);
    }

    /// Returns the gap after the last call.
    pub(super) fn end(&self) -> Gap {
        self.order.len() as Gap
    }

    /// Returns the value of the register at `gap`.
    pub(super) fn value_at(&self, gap: Gap) -> Value {
        let Some(&previous) = self.order[..gap as usize].last() else {
            return INITIAL;
        };
        let operation = self.chains.calls[previous as usize].operation;
        operation.result().expect("rejections are not in the order")
    }
}

impl Chains<'_> {
    /// Returns the index and the resulting value of each call that took effect, except rejections.
    fn effective_calls(&self) -> impl Iterator<Item = (usize, Value)> {
        self.calls
            .iter()
            .enumerate()
            .filter(|(_, call)| self.took_effect(call))
            .filter_map(|(index, call)| Some((index, call.operation.result()?)))
    }

    /// Returns the values that the register held, in an order that is consistent with the zones.
    fn values_in_order(&self) -> impl Iterator<Item = Value> {
        // The start, direction and first value of each chain. If two chains start at the same
        // position, one with a backward zone sorts first.
        let mut chains: Vec<(Position, bool, Value)> = Vec::new();
        for head in 0..self.values.len() as Value {
            let from = self.zones[head as usize].from;
            if from == Position::MAX || !self.values[head as usize].is_head {
                continue;
            }

            let tail = self.chain(head).last().unwrap_or(head);
            let is_forward = from < self.zones[tail as usize].to;
            // Place a chain with a backward zone as late as possible, but not inside a forward
            // zone.
            let start = match self.forward_zone_around(from, from) {
                Some(enclosing) if !is_forward => enclosing.from,
                _ => from,
            };
            chains.push((start, is_forward, head));
        }

        chains.sort_unstable();
        chains.into_iter().flat_map(|(_, _, head)| self.chain(head))
    }
}
