//! Key selection: a few keys are active at a time, each for a bounded number of writes.
//!
//! The distribution is exponential: each slot is chosen about twice as often as the previous one.
//! After its last write, a key is retired and the next unused key takes its slot. The values
//! written to a key are unique: 1, 2, 3, …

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
    /// For each slot, the key and its number of writes so far.
    active: Vec<(u64, u64)>,
    next: u64,
}

impl KeyPool {
    /// Creates a pool in which the keys `0..config.count` are active.
    #[must_use]
    pub(crate) fn new(config: KeyConfig) -> KeyPool {
        let count = config.count.max(1) as u64;
        KeyPool {
            config,
            active: (0..count).map(|key| (key, 0)).collect(),
            next: count,
        }
    }

    /// Returns a random active key.
    pub(crate) fn pick(&self, rng: &mut Rng) -> u64 {
        self.active[self.random_slot(rng)].0
    }

    /// Returns a random active key and the next value to write to it.
    pub(crate) fn next_write(&mut self, rng: &mut Rng) -> (u64, u64) {
        let slot = self.random_slot(rng);
        let (key, writes) = &mut self.active[slot];
        *writes += 1;
        let written = (*key, *writes);
        if *writes >= self.config.max_writes {
            self.active[slot] = (self.next, 0);
            self.next += 1;
        }
        written
    }

    /// Returns the number of keys that have ever been active. The keys are `0..used()`.
    #[must_use]
    pub(crate) fn used(&self) -> u64 {
        self.next
    }

    /// Returns the last slot with probability 1/2, the previous one with 1/4, and so on.
    fn random_slot(&self, rng: &mut Rng) -> usize {
        let last = self.active.len() - 1;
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
        let (mut keys, mut rng) = (KeyPool::new(config), swelkie_protocol::Seed(1).rng());
        let mut values: BTreeMap<u64, Vec<u64>> = BTreeMap::new();
        for _ in 0..400 {
            let (key, value) = keys.next_write(&mut rng);
            values.entry(key).or_default().push(value);
            let picked = keys.pick(&mut rng);
            assert!(keys.active.iter().any(|(key, _)| *key == picked));
        }
        let full = values
            .values()
            .filter(|written| **written == [1, 2, 3, 4])
            .count();
        assert!(full >= 97 && values.len() <= 103, "{values:?}");
    }
}
