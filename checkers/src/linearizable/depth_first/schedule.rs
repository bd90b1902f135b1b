//! The invocations and completions of the calls that are not indeterminate, with a cursor that the
//! depth-first search moves forward and back.

use rustc_hash::FxHashMap;

use crate::linearizable::register::{Access, Call, Position};
use crate::linearizable::slots::{Event, events};

/// The obligation of a call to take effect.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::linearizable) enum Obligation {
    /// The call takes effect, unless it is indeterminate.
    Required,
    /// The call takes effect between its invocation and its completion, or never.
    Optional,
}

pub(super) struct Schedule {
    calls: Vec<Call>,
    obligations: Vec<Obligation>,
    /// For each call, the last invocation before its completion that writes the value it expects,
    /// or 0 if there is none.
    last_writer: Vec<Position>,
    pub events: Vec<Event>,
    /// For each slot, the call that is open at the cursor.
    open: Vec<u32>,
    pub cursor: usize,
}

impl Schedule {
    /// `obligations` has an entry for each of `calls`, all of which must complete.
    pub(super) fn new(calls: Vec<Call>, obligations: Vec<Obligation>) -> Schedule {
        let (events, slot_count) = events(&calls);
        let last_writer = last_writers(&calls, &events);
        Schedule {
            calls,
            obligations,
            last_writer,
            events,
            open: vec![0; slot_count],
            cursor: 0,
        }
    }

    pub(super) fn slot_count(&self) -> usize {
        self.open.len()
    }

    /// Puts the call of an invocation into its slot, and returns the call's obligation.
    pub(super) fn open(&mut self, invocation: Event) -> Obligation {
        self.open[invocation.slot as usize] = invocation.call;
        self.obligations[invocation.call as usize]
    }

    /// Moves the cursor back to an earlier event.
    pub(super) fn rewind(&mut self, to: usize) {
        for event in self.events[to..self.cursor].iter().rev() {
            self.open[event.slot as usize] = event.call;
        }
        self.cursor = to;
    }

    pub(super) fn current(&self) -> &Event {
        &self.events[self.cursor]
    }

    pub(super) fn operation(&self, slot: u32) -> Access {
        self.calls[self.open[slot as usize] as usize].operation
    }

    pub(super) fn deadline(&self, slot: u32) -> Position {
        self.calls[self.open[slot as usize] as usize].deadline()
    }

    /// Returns `true` if a write of the value that the call in `slot` expects is invoked between
    /// the cursor and that call's completion.
    pub(super) fn has_upcoming_writer(&self, slot: u32) -> bool {
        self.last_writer[self.open[slot as usize] as usize] > self.current().position
    }
}

/// Returns, for each call, the last invocation before its completion of a call that writes the
/// value it expects, or 0 if there is none.
fn last_writers(calls: &[Call], events: &[Event]) -> Vec<Position> {
    let mut by_call = vec![0; calls.len()];
    let mut by_value = FxHashMap::default();
    for event in events {
        let operation = calls[event.call as usize].operation;
        if event.is_invocation {
            if let Some(value) = operation.written() {
                by_value.insert(value, event.position);
            }
        } else if let Some(value) = operation.expected()
            && let Some(&position) = by_value.get(&value)
        {
            by_call[event.call as usize] = position;
        }
    }
    by_call
}
