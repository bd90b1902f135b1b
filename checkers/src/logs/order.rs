//! The order of each key's log, reconstructed from all offsets that clients observed.

use rustc_hash::FxHashMap;

use super::parse::{Key, LogEntry};
use crate::value_table::ValueId;

/// The observed logs. A *rank* numbers the distinct pairs of key and offset, so it ignores gaps.
pub(super) struct LogOrder {
    /// One entry per key, offset and value, sorted, with the first operation that observed it.
    entries: Vec<LogEntry>,
    /// The lowest and highest rank of each value.
    ranks: FxHashMap<(Key, ValueId), (usize, usize)>,
    /// The values that have more than one rank, sorted.
    duplicates: Vec<(Key, ValueId)>,
    /// For each rank, the index of its first entry in `entries`.
    heads: Vec<usize>,
}

impl LogOrder {
    pub(super) fn new(entries: &[LogEntry]) -> LogOrder {
        let mut entries = entries.to_vec();
        entries.sort_unstable();
        entries.dedup_by_key(|entry| (entry.key, entry.offset, entry.value));
        let mut order = LogOrder {
            ranks: FxHashMap::default(),
            duplicates: Vec::new(),
            heads: Vec::new(),
            entries,
        };
        for (index, entry) in order.entries.iter().enumerate() {
            let head = order.heads.last().map(|&head| &order.entries[head]);
            if head.is_none_or(|head| (head.key, head.offset) != (entry.key, entry.offset)) {
                order.heads.push(index);
            }
            let rank = order.heads.len() - 1;
            let ranks = order.ranks.entry((entry.key, entry.value));
            let (first, last) = ranks.or_insert((rank, rank));
            if first == last && *last != rank {
                order.duplicates.push((entry.key, entry.value));
            }
            *last = rank;
        }
        order.duplicates.sort_by(Ord::cmp);
        order
    }

    /// Returns the rank of `to` minus the rank of `from`, which is 1 for consecutive values, or
    /// `None` if either offset is unknown.
    pub(super) fn distance(&self, key: Key, from: ValueId, to: ValueId) -> Option<i64> {
        let rank = |value| self.ranks.get(&(key, value)).map(|ranks| ranks.1 as i64);
        Some(rank(to)? - rank(from)?)
    }

    /// Returns the first entry strictly between two values.
    pub(super) fn between(&self, key: Key, from: ValueId, to: ValueId) -> Option<&LogEntry> {
        let (from, to) = (
            self.ranks.get(&(key, from))?.1,
            self.ranks.get(&(key, to))?.1,
        );
        (from + 1 < to).then(|| &self.entries[self.heads[from + 1]])
    }

    /// Returns two conflicting entries for each offset that has several values.
    pub(crate) fn conflicts(&self) -> impl Iterator<Item = (LogEntry, LogEntry)> {
        let ends = self.heads[1.min(self.heads.len())..].iter().copied();
        let ends = ends.chain([self.entries.len()]);
        let conflicting = self
            .heads
            .iter()
            .zip(ends)
            .filter(|&(&head, end)| end - head > 1);
        conflicting.map(|(&head, _)| (self.entries[head], self.entries[head + 1]))
    }

    /// Returns the first and last entry of each value that has several offsets.
    pub(super) fn duplicates(&self) -> impl Iterator<Item = (LogEntry, LogEntry)> {
        self.duplicates.iter().map(|&(key, value)| {
            let (first, last) = self.ranks[&(key, value)];
            (self.entry(first, value), self.entry(last, value))
        })
    }

    /// Returns `true` if `entry` is the first observation of its value at the value's lowest
    /// offset.
    pub(crate) fn is_first(&self, entry: &LogEntry) -> bool {
        let ranks = self.ranks[&(entry.key, entry.value)];
        self.entry(ranks.0, entry.value) == *entry
    }

    fn entry(&self, rank: usize, value: ValueId) -> LogEntry {
        let candidates = &self.entries[self.heads[rank]..];
        let found = candidates.iter().find(|entry| entry.value == value);
        *found.expect("the value should have an entry at this rank")
    }
}
