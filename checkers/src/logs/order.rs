//! The order of each key's log, from every offset that anybody got to know.

use rustc_hash::FxHashMap;

use super::reading::{Key, LogEntry};
use crate::elements::Element;

/// The logs, sorted by key and offset.
pub(super) struct Order {
    /// One per key, offset and message, with the operation that showed it first.
    entries: Vec<LogEntry>,
    /// By message of a key: the first and the last of the log's steps that hold it.
    steps: FxHashMap<(Key, Element), (usize, usize)>,
    /// The messages that several steps hold, sorted.
    duplicates: Vec<(Key, Element)>,
    /// By step, over all keys: the first entry of that offset.
    heads: Vec<usize>,
}

impl Order {
    pub fn new(entries: &[LogEntry]) -> Order {
        let mut entries = entries.to_vec();
        entries.sort_unstable();
        entries.dedup_by_key(|entry| (entry.key, entry.offset, entry.message));
        let mut order = Order {
            steps: FxHashMap::default(),
            duplicates: Vec::new(),
            heads: Vec::new(),
            entries,
        };
        for (place, entry) in order.entries.iter().enumerate() {
            let head = order.heads.last().map(|&head| &order.entries[head]);
            if head.is_none_or(|head| (head.key, head.offset) != (entry.key, entry.offset)) {
                order.heads.push(place);
            }
            let step = order.heads.len() - 1;
            let steps = order.steps.entry((entry.key, entry.message));
            let (first, last) = steps.or_insert((step, step));
            if first == last && *last != step {
                order.duplicates.push((entry.key, entry.message));
            }
            *last = step;
        }
        order.duplicates.sort_by(Ord::cmp);
        order
    }

    /// How many steps of the log lead from one message to another, 1 for neighbours; none if
    /// one of them has no place.
    pub fn distance(&self, key: Key, from: Element, to: Element) -> Option<i64> {
        let place = |message| self.steps.get(&(key, message)).map(|steps| steps.1 as i64);
        Some(place(to)? - place(from)?)
    }

    /// The first message that stands between two.
    pub fn between(&self, key: Key, from: Element, to: Element) -> Option<&LogEntry> {
        let (from, to) = (
            self.steps.get(&(key, from))?.1,
            self.steps.get(&(key, to))?.1,
        );
        (from + 1 < to).then(|| &self.entries[self.heads[from + 1]])
    }

    /// Offsets with several messages: two entries of each.
    pub fn conflicts(&self) -> impl Iterator<Item = (LogEntry, LogEntry)> {
        let ends = self.heads[1.min(self.heads.len())..].iter().copied();
        let ends = ends.chain([self.entries.len()]);
        let several = self
            .heads
            .iter()
            .zip(ends)
            .filter(|&(&head, end)| end - head > 1);
        several.map(|(&head, _)| (self.entries[head], self.entries[head + 1]))
    }

    /// Messages with several offsets: the first and the last entry of each.
    pub fn duplicates(&self) -> impl Iterator<Item = (LogEntry, LogEntry)> {
        self.duplicates.iter().map(|&(key, message)| {
            let (first, last) = self.steps[&(key, message)];
            (self.entry(first, message), self.entry(last, message))
        })
    }

    /// Whether nobody showed this entry, or another offset of its message, earlier in the log.
    pub fn is_first(&self, entry: &LogEntry) -> bool {
        let steps = self.steps[&(entry.key, entry.message)];
        self.entry(steps.0, entry.message) == *entry
    }

    fn entry(&self, step: usize, message: Element) -> LogEntry {
        let of_offset = &self.entries[self.heads[step]..];
        let found = of_offset.iter().find(|entry| entry.message == message);
        *found.expect("an entry of this step")
    }
}
