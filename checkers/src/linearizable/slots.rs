//! The events of a history, and bit sets of the calls that are open at the same time.

use super::{Call, Position};

/// The invocation or completion of a call.
pub(super) struct Event {
    pub position: Position,
    pub is_invocation: bool,
    /// The index of the call.
    pub call: u32,
    /// A small number that identifies the call while it is open, and is reused afterwards.
    pub slot: u32,
}

/// Returns the events of `calls` in real-time order, and the number of slots that they use.
pub(super) fn events<O>(calls: &[Call<O>]) -> (Vec<Event>, usize) {
    let mut events = Vec::with_capacity(2 * calls.len());
    for (index, call) in (0..).zip(calls) {
        let event = |position, is_invocation| Event {
            position,
            is_invocation,
            call: index,
            slot: 0,
        };
        events.push(event(call.begin, true));
        events.extend(call.end.map(|end| event(end, false)));
    }
    events.sort_by_key(|event| (event.position, !event.is_invocation));
    let mut free = Vec::new();
    let mut slots = 0;
    let mut slot_of = vec![0; calls.len()];
    for event in &mut events {
        let slot = &mut slot_of[event.call as usize];
        if event.is_invocation {
            *slot = free.pop().unwrap_or_else(|| {
                slots += 1;
                slots - 1
            });
        } else {
            free.push(*slot);
        }
        event.slot = *slot;
    }
    (events, slots as usize)
}

/// A set of up to `64 * W` slots.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Slots<const W: usize>([u64; W]);

impl<const W: usize> Slots<W> {
    pub(crate) const EMPTY: Slots<W> = Slots([0; W]);

    pub(super) fn contains(&self, slot: u32) -> bool {
        self.0[slot as usize / 64] >> (slot % 64) & 1 == 1
    }

    pub(super) fn insert(&mut self, slot: u32) {
        self.0[slot as usize / 64] |= 1 << (slot % 64);
    }

    pub(super) fn remove(&mut self, slot: u32) {
        self.0[slot as usize / 64] &= !(1 << (slot % 64));
    }

    pub(crate) fn intersection(&self, other: &Self) -> Self {
        Slots(std::array::from_fn(|word| self.0[word] & other.0[word]))
    }

    pub(crate) fn is_subset(&self, other: &Self) -> bool {
        self.0
            .iter()
            .zip(&other.0)
            .all(|(bits, other_bits)| bits & !other_bits == 0)
    }

    pub(super) fn iter(self) -> impl Iterator<Item = u32> {
        (0..).zip(self.0).flat_map(|(word, mut bits)| {
            std::iter::from_fn(move || {
                let slot = bits.trailing_zeros();
                (bits != 0).then(|| {
                    bits &= bits - 1;
                    word * 64 + slot
                })
            })
        })
    }
}
