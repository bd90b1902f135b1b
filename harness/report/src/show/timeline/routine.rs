//! Distinguishes routine messages and log lines, such as heartbeats, from those that say something
//! new.
//!
//! The entries of one link that have the same words form a *series*. A field of a series is a
//! *counter* if it changes all the time, or often grows and never shrinks. Any other change is news:
//!
//! ```text
//!   {"type":"vote","msg_id":7,"granted":0}
//!   {"type":"vote","msg_id":8,"granted":0}      routine: only the counter `msg_id` has changed
//!   {"type":"vote","msg_id":9,"granted":1}      news
//! ```

use rustc_hash::FxHashMap;

use super::digest::{Digest, hash};

/// A set of fields. A *field* is a word of a text together with the values that follow it. The
/// distinct words of a text are sorted by their hashes, and a field's bit is the position of its
/// word in that order.
type FieldSet = u32;
const MAX_FIELDS: usize = FieldSet::BITS as usize;

/// A field must change at least this many times to be a counter.
const MIN_COUNTER_CHANGES: u32 = 4;
/// A field that sometimes decreases, such as a random id, is still treated as a counter if it
/// changes at least once per this many entries.
const ENTRIES_PER_CHANGE: u32 = 4;

/// The words and the values of a message or a log line.
pub(super) struct Content {
    /// A hash of the distinct words, which ignores values and the lengths of lists.
    pub shape: u64,
    /// For each distinct word, in a fixed order, the sum of the values that follow it.
    pub values: Vec<u64>,
}

impl Content {
    pub(super) fn parse(text: &str) -> Content {
        // Every message of a run passes through here, so words are compared by their hashes.
        let mut fields: Vec<(u64, u64)> = Vec::with_capacity(MAX_FIELDS);
        fields.push((0, 0));
        let is_separator = |byte: &u8| byte.is_ascii() && !byte.is_ascii_alphanumeric();
        for word in text.as_bytes().split(is_separator) {
            let value = match word {
                b"" => continue,
                b"false" | b"False" => 0,
                b"true" | b"True" => 1,
                _ if word.iter().all(u8::is_ascii_digit) => word.iter().fold(0, push_digit),
                // A word with digits is an id, such as `n1` or a hash.
                _ if word.iter().any(u8::is_ascii_digit) => hash(word),
                _ => {
                    fields.push((hash(word), 0));
                    continue;
                }
            };
            let (_, sum) = fields.last_mut().expect("there is a field");
            *sum = sum.wrapping_add(value);
        }

        fields.sort_unstable_by_key(|&(word, _)| word);
        let mut shape = 0;
        let mut values = Vec::with_capacity(fields.len());
        for same in fields.chunk_by(|a, b| a.0 == b.0) {
            shape = hash((shape, same[0].0));
            values.push(
                same.iter()
                    .fold(0, |sum: u64, field| sum.wrapping_add(field.1)),
            );
        }
        Content { shape, values }
    }
}

fn push_digit(number: u64, digit: &u8) -> u64 {
    number
        .wrapping_mul(10)
        .wrapping_add(u64::from(digit - b'0'))
}

/// The differences between an entry and the previous one of its series.
#[derive(Clone, Copy, Default)]
pub(super) struct Changes {
    changed: FieldSet,
    shrunk: FieldSet,
}

/// The latest values of each series.
#[derive(Default)]
pub(super) struct Series(FxHashMap<([u64; 2], u64), Vec<u64>>);

impl Series {
    /// Adds an entry to the series of its `places` and its `shape`.
    pub(super) fn push(&mut self, places: [u64; 2], shape: u64, values: Vec<u64>) -> Changes {
        let latest = self.0.entry((places, shape)).or_default();
        let mut changes = Changes::default();
        for (field, (old, new)) in latest.iter().zip(&values).enumerate() {
            let bit = field.min(MAX_FIELDS - 1);
            changes.changed |= FieldSet::from(new != old) << bit;
            changes.shrunk |= FieldSet::from(new < old) << bit;
        }
        *latest = values;
        changes
    }
}

/// The changes of each field throughout one series.
#[derive(Default)]
pub(super) struct Statistics {
    /// The number of entries.
    count: u32,
    changes: [u32; MAX_FIELDS],
    shrunk: FieldSet,
}

impl Statistics {
    /// Returns the statistics of each series in `digests`, by its places and its shape.
    pub(super) fn of(digests: &[Digest]) -> FxHashMap<([u64; 2], u64), Statistics> {
        let mut all: FxHashMap<_, Statistics> = FxHashMap::default();
        for digest in digests.iter().filter(|digest| !digest.topic.has_key) {
            all.entry((digest.places, digest.shape))
                .or_default()
                .add(digest.changes);
        }
        all
    }

    fn add(&mut self, changes: Changes) {
        self.count += 1;
        self.shrunk |= changes.shrunk;
        for field in fields(changes.changed) {
            self.changes[field] += 1;
        }
    }

    /// Returns `true` if an entry with these `changes` differs in more than a counter.
    pub(super) fn is_news(&self, changes: Changes) -> bool {
        fields(changes.changed).any(|field| {
            let count = self.changes[field];
            let only_grows = self.shrunk & (1 << field) == 0;
            count < MIN_COUNTER_CHANGES || (!only_grows && count * ENTRIES_PER_CHANGE < self.count)
        })
    }
}

fn fields(set: FieldSet) -> impl Iterator<Item = usize> {
    let end = FieldSet::BITS - set.leading_zeros();
    (0..end as usize).filter(move |field| set & (1 << field) != 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the numbers of those of 60 messages that are news.
    fn news(body: impl Fn(u64) -> String) -> Vec<usize> {
        let mut series = Series::default();
        let mut statistics = Statistics::default();
        let mut all = Vec::new();
        for number in 0..60 {
            let content = Content::parse(&body(number));
            let changes = series.push([0, 1], content.shape, content.values);
            statistics.add(changes);
            all.push(changes);
        }
        (0..all.len())
            .filter(|&number| statistics.is_news(all[number]))
            .collect()
    }

    #[test]
    fn counters_and_random_ids_are_routine() {
        let body = |n| format!(r#"{{"seq":{n},"commit":{},"id":"a{:x}"}}"#, n / 8, hash(n));
        assert_eq!(news(body), [0_usize; 0]);
    }

    #[test]
    fn any_other_change_is_news() {
        assert_eq!(
            news(|n| format!("seq={n} yes={}", u8::from(n == 40))),
            [40, 41]
        );
        assert_eq!(news(|n| format!("seq={n} term={}", n / 50)), [50]);
        assert_eq!(news(|n| format!("seq={n} leader=n{}", n / 50)), [50]);
        assert_eq!(news(|n| format!("a={} b={}", n < 30, n >= 30)), [30]);
        assert_eq!(
            news(|n| format!("yes={}", n % 20 == 5)),
            [5, 6, 25, 26, 45, 46]
        );
    }
}
