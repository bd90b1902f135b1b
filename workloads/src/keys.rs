//! Key selection: a few keys are active at a time, each for a bounded number of writes.
//!
//! The active keys are kept in a list of *slots*, and each slot is chosen about twice as often as
//! the previous one. After its last write, a key is retired and the next unused key takes its slot.
//! The values written to a key are unique: 1, 2, 3, …

use rand::RngExt;
use swelkie_protocol::Rng;

/// The number of active keys, and their lifetime.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyConfig {
    /// The number of keys that are active at once.
    pub count: usize,
    /// The number of writes after which a key is retired.
    pub max_writes: u64,
}

impl Default for KeyConfig {
    fn default() -> KeyConfig {
        KeyConfig {
            count: 10,
            max_writes: 16,
        }
    }
}

/// The active keys.
#[derive(Clone, Debug)]
pub(crate) struct KeyPool {
    config: KeyConfig,
    /// The active key of each slot.
    active: Vec<ActiveKey>,
    /// The first key that has never been active.
    next: u64,
}

#[derive(Clone, Copy, Debug)]
struct ActiveKey {
    key: u64,
    /// The number of writes so far, which is also the last value written.
    writes: u64,
}

/// A write of a value that is unique for its key.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Write {
    pub key: u64,
    pub value: u64,
}

impl KeyPool {
    /// Creates a pool in which the keys `0..config.count` are active.
    #[must_use]
    pub(crate) fn new(config: KeyConfig) -> KeyPool {
        let count = config.count.max(1) as u64;
        KeyPool {
            config,
            active: (0..count).map(|key| ActiveKey { key, writes: 0 }).collect(),
            next: count,
        }
    }

    /// Returns a random active key.
    pub(crate) fn pick(&self, rng: &mut Rng) -> u64 {
        self.active[self.random_slot(rng)].key
    }

    /// Returns a random active key and the next value to write to it.
    pub(crate) fn next_write(&mut self, rng: &mut Rng) -> Write {
        let slot = self.random_slot(rng);
        let active = &mut self.active[slot];
        active.writes += 1;
        let write = Write {
            key: active.key,
            value: active.writes,
        };

        if active.writes >= self.config.max_writes {
            *active = ActiveKey {
                key: self.next,
                writes: 0,
            };
            self.next += 1;
        }
        write
    }

    /// Returns the number of keys that have ever been active. The keys are `0..used()`.
    #[must_use]
    pub(crate) fn used(&self) -> u64 {
        self.next
    }

    /// Returns the last slot with probability 1/2, the previous one with 1/4, and so on.
    fn random_slot(&self, rng: &mut Rng) -> usize {
        let last = self.active.len() - 1;
        // A random number has k trailing zeros with probability 2^-(k+1).
        let distance = rng.random::<u64>().trailing_zeros() as usize;
        if distance <= last {
            last - distance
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
    fn key_is_retired_after_max_writes() {
        let config = KeyConfig {
            count: 3,
            max_writes: 4,
        };
        let mut keys = KeyPool::new(config);
        let mut rng = swelkie_protocol::Seed(1).rng();
        let mut values: BTreeMap<u64, Vec<u64>> = BTreeMap::new();
        for _ in 0..400 {
            let Write { key, value } = keys.next_write(&mut rng);
            values.entry(key).or_default().push(value);
            let picked = keys.pick(&mut rng);
            assert!(keys.active.iter().any(|active| active.key == picked));
        }
        let full = values
            .values()
            .filter(|written| **written == [1, 2, 3, 4])
            .count();
        assert!(full >= 97 && values.len() <= 103, "{values:?}");
    }
}
