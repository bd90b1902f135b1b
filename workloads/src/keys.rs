//! The keys that clients write to: a few at a time, each for a bounded number of writes.
//!
//! ```text
//!   in use   0 1 2 3      newer ones more often, each about twice as often as the one before
//!   4 is full enough      ─► 0 leaves after its last write, 4 takes its place
//! ```
//!
//! Every write of a key has a value of its own: 1, 2, 3, …

use rand::RngExt;
use swelkie_protocol::Rng;

/// How many keys there are and how long they live.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyRange {
    /// How many are in use at once.
    pub count: usize,
    /// How many writes one gets before another takes its place.
    pub writes: u64,
}

impl Default for KeyRange {
    fn default() -> KeyRange {
        KeyRange {
            count: 10,
            writes: 16,
        }
    }
}

/// The keys in use.
#[derive(Clone, Debug)]
pub(crate) struct Keys {
    range: KeyRange,
    /// Each with the number of its writes, oldest place first.
    current: Vec<(u64, u64)>,
    next: u64,
}

impl Keys {
    /// The first so many.
    #[must_use]
    pub fn new(range: KeyRange) -> Keys {
        let count = range.count.max(1) as u64;
        Keys {
            range,
            current: (0..count).map(|key| (key, 0)).collect(),
            next: count,
        }
    }

    /// A key to read or write.
    pub fn pick(&self, rng: &mut Rng) -> u64 {
        self.current[self.place(rng)].0
    }

    /// A key with the value that is written to it now.
    pub fn write(&mut self, rng: &mut Rng) -> (u64, u64) {
        let place = self.place(rng);
        let (key, writes) = &mut self.current[place];
        *writes += 1;
        let written = (*key, *writes);
        if *writes >= self.range.writes {
            self.current[place] = (self.next, 0);
            self.next += 1;
        }
        written
    }

    /// How many keys were ever in use: those from 0 to below this number.
    #[must_use]
    pub fn used(&self) -> u64 {
        self.next
    }

    /// The last place half of the time, the one before it a quarter, and so on.
    fn place(&self, rng: &mut Rng) -> usize {
        let last = self.current.len() - 1;
        let back = rng.random::<u64>().trailing_zeros() as usize;
        if back <= last {
            last - back
        } else {
            rng.random_range(0..=last)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    #[test]
    fn a_key_gets_its_writes_each_with_a_new_value_and_leaves() {
        let range = KeyRange {
            count: 3,
            writes: 4,
        };
        let (mut keys, mut rng) = (Keys::new(range), swelkie_protocol::Seed(1).rng());
        let mut values: BTreeMap<u64, Vec<u64>> = BTreeMap::new();
        for _ in 0..400 {
            let (key, value) = keys.write(&mut rng);
            values.entry(key).or_default().push(value);
            let picked = keys.pick(&mut rng);
            assert!(keys.current.iter().any(|(one, _)| *one == picked));
        }
        let full = values.values().filter(|one| **one == [1, 2, 3, 4]).count();
        assert!(full >= 97 && values.len() <= 103, "{values:?}");
    }
}
