//! A stable priority queue ordered by due time.
//!
//! Items are popped in order of due time, and ties in insertion order. Items inserted with
//! [`Queue::push_first`] precede all other items with the same due time. An item should not be due
//! before the most recently popped item. If it is, its due time may be raised to that time.
//!
//! An item that is due no earlier than the tail of `fifo` is appended to it. With a constant
//! latency, this is true of every item. Other items go to `wheel`, a radix heap with slots of 1,
//! 64, 64², … nanoseconds. Fine slots are near `last`, the due time of the item that the wheel
//! returned most recently, and coarse slots are far from it. The wheel pops from a coarse slot only
//! when all finer slots are empty. It then advances `last`, and moves the remaining items of that
//! slot to finer slots. An item is therefore moved only a few times, regardless of the length of
//! the queue.
//!
//! ```text
//!                      last                                          due ──►
//!   wheel              │· · · ·│·  ·  ·  ·│·      ·      ·      ·│· …
//!                      └ 1 ns ─┘└─ 64 ns ─┘└────── 4,096 ns ─────┘
//! ```
//!
//! No sequence numbers are needed. In the wheel, ties always share a slot and stay in insertion
//! order. If both the FIFO and the wheel have an item due at `t`, the FIFO's item is older: the
//! other item went to the wheel because the tail of the FIFO was due after `t`, and anything
//! appended to the FIFO since is due later still.

use std::collections::VecDeque;

use swelkie_protocol::Time;

/// A priority queue ordered by due time. Items with equal due times keep their insertion order.
#[derive(Clone, Debug)]
pub struct Queue<T> {
    /// The items from [`Queue::push_first`], sorted by due time.
    first: VecDeque<QueueEntry<T>>,
    /// The items that were pushed in the order of their due times.
    fifo: VecDeque<QueueEntry<T>>,
    /// All other items.
    wheel: Wheel<T>,
}

#[derive(Clone, Debug)]
struct QueueEntry<T> {
    due: u64,
    item: T,
}

impl<T> Default for Queue<T> {
    fn default() -> Self {
        Queue {
            first: VecDeque::new(),
            fifo: VecDeque::new(),
            wheel: Wheel::default(),
        }
    }
}

impl<T> Queue<T> {
    /// Inserts an item after all items that are due at the same time or earlier.
    pub fn push(&mut self, due: Time, item: T) {
        let entry = QueueEntry { due: due.0, item };
        if self.fifo.back().is_none_or(|last| last.due <= entry.due) {
            self.fifo.push_back(entry);
        } else {
            self.wheel.push(entry);
        }
    }

    /// Inserts an item ahead of all items added by [`push`](Self::push) with the same due time.
    ///
    /// Items added by this method keep their order, and their due times must not decrease.
    pub(crate) fn push_first(&mut self, due: Time, item: T) {
        let last = self.first.back().map_or(0, |last| last.due);
        let due = due.0.max(last);
        self.first.push_back(QueueEntry { due, item });
    }

    /// Returns the due time of the next item.
    #[must_use]
    pub fn next_due(&self) -> Option<Time> {
        let next = head_due(&self.first)
            .min(head_due(&self.fifo))
            .min(self.wheel.next);
        // `u64::MAX` means that all three parts of the queue are empty, but is also a valid due
        // time.
        (next < u64::MAX || !self.is_empty()).then_some(Time(next))
    }

    /// Returns the due time of the last item. No item in the wheel is due after the FIFO's tail.
    #[must_use]
    pub fn last_due(&self) -> Option<Time> {
        let last = self.fifo.back().or(self.first.back());
        last.map(|entry| Time(entry.due))
    }

    /// Removes the next item and returns it with its due time, if it is due at or before `now`.
    pub fn pop(&mut self, now: Time) -> Option<(Time, T)> {
        let first = head_due(&self.first);
        let fifo = head_due(&self.fifo);
        let wheel = self.wheel.next;
        if first.min(fifo).min(wheel) > now.0 {
            return None;
        }

        // On a tie, `first` precedes `fifo`, and `fifo` precedes `wheel`. An empty part reports
        // `u64::MAX`, so it can tie with an item that is really due then.
        let entry = if first <= fifo.min(wheel) && !self.first.is_empty() {
            self.first.pop_front()
        } else if fifo <= wheel && !self.fifo.is_empty() {
            self.fifo.pop_front()
        } else {
            self.wheel.pop()
        };
        entry.map(|entry| (Time(entry.due), entry.item))
    }

    /// Iterates over the items in an unspecified but deterministic order.
    pub fn iter(&self) -> impl Iterator<Item = &T> {
        let slots = self.wheel.slots.iter().flat_map(|slot| &slot.entries);
        let entries = self.first.iter().chain(&self.fifo).chain(slots);
        entries.map(|entry| &entry.item).chain(&self.wheel.current)
    }

    /// Removes all items and resets the time to zero.
    pub fn clear(&mut self) {
        self.first.clear();
        self.fifo.clear();
        self.wheel.clear();
    }

    fn is_empty(&self) -> bool {
        self.first.is_empty() && self.fifo.is_empty() && self.wheel.is_empty()
    }
}

/// Returns the due time of the first item in `lane`, or `u64::MAX` if the lane is empty.
fn head_due<T>(lane: &VecDeque<QueueEntry<T>>) -> u64 {
    lane.front().map_or(u64::MAX, |entry| entry.due)
}

/// Each level of the wheel has `2^BITS` slots. One slot spans the entire level below it.
const BITS: u32 = 6;
const SLOTS: usize = 1 << BITS;
const LEVELS: usize = u64::BITS.div_ceil(BITS) as usize;

/// The largest allocation, in items, that an emptied slot keeps. Without a limit, the slots together
/// would retain many times the peak size of the queue.
const MAX_RETAINED_CAPACITY: usize = 1024;

/// A radix heap: a priority queue whose minimum key never decreases.
#[derive(Clone, Debug)]
struct Wheel<T> {
    /// The due time of the most recently popped item. Slots are relative to this time.
    last: u64,
    /// The earliest due time, or `u64::MAX` if the wheel is empty.
    next: u64,
    /// Items due at `last`.
    current: VecDeque<T>,
    /// An item's slot is determined by the most significant base-`2^BITS` digit in which its due
    /// time differs from `last`. The digit's position is the level, and its value is the slot.
    slots: Vec<Slot<T>>,
    /// For each level, a bitmask of the non-empty slots.
    occupied: [u64; LEVELS],
    /// A bitmask of the non-empty levels.
    levels: u64,
}

#[derive(Clone, Debug)]
struct Slot<T> {
    /// The earliest due time in this slot.
    next: u64,
    entries: Vec<QueueEntry<T>>,
}

impl<T> Slot<T> {
    fn empty() -> Self {
        Slot {
            next: u64::MAX,
            entries: Vec::new(),
        }
    }
}

impl<T> Default for Wheel<T> {
    fn default() -> Self {
        Wheel {
            last: 0,
            next: u64::MAX,
            current: VecDeque::new(),
            slots: (0..LEVELS * SLOTS).map(|_| Slot::empty()).collect(),
            occupied: [0; LEVELS],
            levels: 0,
        }
    }
}

impl<T> Wheel<T> {
    fn is_empty(&self) -> bool {
        self.levels == 0 && self.current.is_empty()
    }

    fn push(&mut self, mut entry: QueueEntry<T>) {
        entry.due = entry.due.max(self.last);
        self.next = self.next.min(entry.due);
        self.insert(entry);
    }

    /// Files an entry under its slot, without updating `self.next`.
    fn insert(&mut self, entry: QueueEntry<T>) {
        let differing_bits = entry.due ^ self.last;
        if differing_bits == 0 {
            self.current.push_back(entry.item);
            return;
        }

        let level = (differing_bits.ilog2() / BITS) as usize;
        let digit = (entry.due >> (level as u32 * BITS)) as usize % SLOTS;
        let slot = &mut self.slots[level * SLOTS + digit];
        slot.next = slot.next.min(entry.due);
        slot.entries.push(entry);

        self.occupied[level] |= 1 << digit;
        self.levels |= 1 << level;
    }

    fn pop(&mut self) -> Option<QueueEntry<T>> {
        let due = self.next;
        let item = match self.current.pop_front() {
            Some(item) => item,
            None => self.advance()?,
        };

        if self.current.is_empty() {
            self.next = self
                .next_slot()
                .map_or(u64::MAX, |slot| self.slots[slot].next);
        }
        Some(QueueEntry { due, item })
    }

    fn clear(&mut self) {
        while let Some(index) = self.vacate_next_slot() {
            self.slots[index].next = u64::MAX;
            self.slots[index].entries.clear();
        }
        self.current.clear();
        self.last = 0;
        self.next = u64::MAX;
    }

    /// Returns the index of the earliest non-empty slot: the lowest slot of the lowest level.
    fn next_slot(&self) -> Option<usize> {
        if self.levels == 0 {
            return None;
        }
        let level = self.levels.trailing_zeros() as usize;
        Some(level * SLOTS + self.occupied[level].trailing_zeros() as usize)
    }

    /// Marks the earliest non-empty slot as empty and returns its index. The caller must remove
    /// its entries.
    fn vacate_next_slot(&mut self) -> Option<usize> {
        let index = self.next_slot()?;
        let level = index / SLOTS;

        // `mask & (mask - 1)` clears the lowest set bit, which is that of the earliest slot or level.
        self.occupied[level] &= self.occupied[level] - 1;
        if self.occupied[level] == 0 {
            self.levels &= self.levels - 1;
        }
        Some(index)
    }

    /// Empties the earliest non-empty slot, and advances `last` to the due time of its earliest
    /// item. Returns that item, and redistributes the others relative to the new `last`.
    fn advance(&mut self) -> Option<T> {
        let index = self.vacate_next_slot()?;
        let slot = &mut self.slots[index];
        self.last = slot.next;
        slot.next = u64::MAX;

        // A single entry is the earliest one, and needs no redistribution.
        if slot.entries.len() == 1 {
            return slot.entries.pop().map(|entry| entry.item);
        }

        // Relative to the new `last`, the earliest entries go to `current`, in insertion order.
        let mut entries = std::mem::take(&mut slot.entries);
        for entry in entries.drain(..) {
            self.insert(entry);
        }
        if entries.capacity() <= MAX_RETAINED_CAPACITY {
            self.slots[index].entries = entries;
        }
        self.current.pop_front()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn drain<T>(queue: &mut Queue<T>) -> Vec<T> {
        std::iter::from_fn(|| queue.pop(Time::MAX).map(|(_, item)| item)).collect()
    }

    #[test]
    fn ties_pop_in_insertion_order() {
        let mut queue = Queue::default();
        for (item, due) in [5, 3, 5, 3, 4, 5, 3].into_iter().enumerate() {
            queue.push(Time(due), item);
        }
        assert_eq!(drain(&mut queue), [1, 3, 6, 4, 0, 2, 5]);
    }

    #[test]
    fn push_first_only_wins_ties() {
        let mut queue = Queue::default();
        queue.push(Time(10), "b");
        queue.push(Time(9), "a");
        queue.push_first(Time(10), "x");
        queue.push_first(Time(10), "y");
        assert_eq!(drain(&mut queue), ["a", "x", "y", "b"]);
    }

    #[test]
    fn pop_waits_for_due_time() {
        let mut queue = Queue::default();
        queue.push(Time(10), 'b');
        queue.push(Time(5), 'a');
        assert_eq!(queue.next_due(), Some(Time(5)));
        assert_eq!(queue.pop(Time(4)), None);
        assert_eq!(queue.pop(Time(9)), Some((Time(5), 'a')));
        assert_eq!(queue.pop(Time(9)), None);
        assert_eq!(queue.next_due(), Some(Time(10)));
        assert_eq!(queue.pop(Time(10)), Some((Time(10), 'b')));
        assert_eq!(queue.pop(Time::MAX), None);
        assert_eq!(queue.next_due(), None);
    }

    /// Generates delays of all magnitudes. Small delays are frequent, to produce ties.
    fn delay() -> impl Strategy<Value = u64> {
        prop_oneof![4 => 0u64..8, 2 => 0u64..300, 1 => 0u64..100_000, 1 => 0u64..1 << 40]
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(crate::tests::proptest_cases()))]

        #[test]
        fn matches_sorted_list(
            start in prop_oneof![Just(0u64), 0u64..1 << 50],
            steps in prop::collection::vec((delay(), prop::bool::weighted(0.1), delay()), 1..200),
        ) {
            let mut queue = Queue::default();
            // Sorted tuples of (due time, pushed normally, insertion order).
            let mut list: Vec<(Time, bool, usize)> = Vec::new();
            let mut now = Time(start);
            for (item, (delay, first, advance)) in steps.into_iter().enumerate() {
                let due = if first { now } else { Time(now.0 + delay) };
                if first {
                    queue.push_first(due, item);
                } else {
                    queue.push(due, item);
                }
                list.push((due, !first, item));
                list.sort_unstable();
                // Advance time rarely, so that several items are pushed at the same time.
                if advance % 4 == 0 {
                    now = Time(now.0 + advance);
                    let due = list.iter().take_while(|entry| entry.0 <= now).count();
                    for (due, _, item) in list.drain(..due) {
                        prop_assert_eq!(queue.next_due(), Some(due));
                        prop_assert_eq!(queue.pop(now), Some((due, item)));
                    }
                    prop_assert_eq!(queue.pop(now), None);
                }
                prop_assert_eq!(queue.iter().count(), list.len());
                prop_assert_eq!(queue.next_due(), list.first().map(|head| head.0));
            }
            let rest: Vec<usize> = list.iter().map(|entry| entry.2).collect();
            prop_assert_eq!(drain(&mut queue), rest);
        }
    }
}
