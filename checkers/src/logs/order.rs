//! The order of each key's log, reconstructed from all offsets that clients observed.

use std::ops::Range;

use rustc_hash::FxHashMap;

use super::parse::{Key, LogEntry, Record};
use crate::value_table::ValueId;

/// The lowest and the highest rank of a record. They differ only if it is duplicated.
#[derive(Clone, Copy)]
struct Ranks {
    lowest: usize,
    highest: usize,
}

/// The observed logs. The *rank* of an entry is the position of its key and offset among all
/// distinct pairs that were observed, in sorted order. Neighbors in a log thus have consecutive
/// ranks, even if there is a gap between their offsets.
pub(super) struct LogOrder {
    /// One entry per key, offset and value, sorted, with the first operation that observed it.
    entries: Vec<LogEntry>,
    ranks: FxHashMap<Record, Ranks>,
    /// The records that have more than one rank, sorted.
    duplicates: Vec<Record>,
    /// For each rank, the index of its first entry in `entries`.
    heads: Vec<usize>,
}

impl LogOrder {
    /// Sorts the `observed` entries into logs, and ranks their distinct offsets.
    pub(super) fn new(observed: &[LogEntry]) -> LogOrder {
        let mut entries = observed.to_vec();
        // Entries sort by operation last, so the first observation of each survives deduplication.
        entries.sort_unstable();
        entries.dedup_by_key(|entry| (entry.key, entry.offset, entry.value));

        let mut order = LogOrder {
            entries: Vec::new(),
            ranks: FxHashMap::default(),
            duplicates: Vec::new(),
            heads: Vec::new(),
        };
        let mut first_entry = 0;
        for (rank, same_offset) in entries.chunk_by(is_same_offset).enumerate() {
            order.heads.push(first_entry);
            first_entry += same_offset.len();
            for entry in same_offset {
                order.add_rank(entry.record(), rank);
            }
        }

        order.duplicates.sort_unstable();
        order.entries = entries;
        order
    }

    /// Records that `record` was observed at `rank`. Ranks must be added in ascending order.
    fn add_rank(&mut self, record: Record, rank: usize) {
        let known = self.ranks.entry(record).or_insert(Ranks {
            lowest: rank,
            highest: rank,
        });

        // A record is listed as a duplicate once, however many ranks it has.
        let is_second_rank = known.lowest == known.highest && known.highest != rank;
        if is_second_rank {
            self.duplicates.push(record);
        }
        known.highest = rank;
    }

    /// Returns the rank of a value that is not duplicated, or `None` if its offset is unknown.
    fn rank(&self, key: Key, value: ValueId) -> Option<usize> {
        Some(self.ranks.get(&Record { key, value })?.highest)
    }

    /// Returns the rank of `to` minus the rank of `from`, which is 1 for consecutive values, or
    /// `None` if either offset is unknown.
    pub(super) fn distance(&self, key: Key, from: ValueId, to: ValueId) -> Option<i64> {
        Some(self.rank(key, to)? as i64 - self.rank(key, from)? as i64)
    }

    /// Returns the first entry strictly between two values, apart from duplicated ones.
    pub(super) fn between(&self, key: Key, from: ValueId, to: ValueId) -> Option<&LogEntry> {
        let start = *self.heads.get(self.rank(key, from)? + 1)?;
        let end = self.heads[self.rank(key, to)?];
        let mut entries = self.entries.get(start..end)?.iter();
        entries.find(|entry| !self.is_duplicated(entry.record()))
    }

    /// Returns the first entry of `key` whose offset is in the range `offsets`. A duplicated value
    /// does not count, because its position in the log is unknown.
    pub(super) fn first_in(&self, key: Key, offsets: Range<i64>) -> Option<&LogEntry> {
        let start = self
            .entries
            .partition_point(|entry| (entry.key, entry.offset) < (key, offsets.start));
        self.entries[start..]
            .iter()
            .take_while(|entry| entry.key == key && entry.offset < offsets.end)
            .find(|entry| !self.is_duplicated(entry.record()))
    }

    /// Returns `true` if `record` was observed at several offsets.
    pub(super) fn is_duplicated(&self, record: Record) -> bool {
        self.duplicates.binary_search(&record).is_ok()
    }

    /// Returns two conflicting entries for each offset that has several values.
    pub(super) fn conflicts(&self) -> impl Iterator<Item = (LogEntry, LogEntry)> {
        self.entries
            .chunk_by(is_same_offset)
            .filter(|group| group.len() > 1)
            .map(|group| (group[0], group[1]))
    }

    /// Returns the first and last entry of each value that has several offsets.
    pub(super) fn duplicates(&self) -> impl Iterator<Item = (LogEntry, LogEntry)> {
        self.duplicates.iter().map(|record| {
            let Ranks { lowest, highest } = self.ranks[record];
            (
                self.entry(lowest, record.value),
                self.entry(highest, record.value),
            )
        })
    }

    /// Returns `true` if `entry` is the first observation of its value at the value's lowest
    /// offset.
    pub(super) fn is_first(&self, entry: &LogEntry) -> bool {
        let lowest = self.ranks[&entry.record()].lowest;
        self.entry(lowest, entry.value) == *entry
    }

    fn entry(&self, rank: usize, value: ValueId) -> LogEntry {
        let candidates = &self.entries[self.heads[rank]..];
        let found = candidates.iter().find(|entry| entry.value == value);
        *found.expect("the value should have an entry at this rank")
    }
}

fn is_same_offset(a: &LogEntry, b: &LogEntry) -> bool {
    a.key == b.key && a.offset == b.offset
}
