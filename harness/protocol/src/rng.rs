//! Seeded random number streams.
//!
//! A run has one seed. Each component derives its own stream from that seed by name, so that adding
//! a fault does not change the generated operations.

use rand::SeedableRng;

/// A fast random number generator whose output is the same on every platform.
pub type Rng = rand_xoshiro::Xoshiro256PlusPlus;

/// A seed from which independent streams are forked by name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Seed(pub u64);

impl Seed {
    /// Derives the seed of the component `name`. Different names give unrelated seeds.
    #[must_use]
    pub fn child(self, name: &str) -> Seed {
        // Mix the hash with SplitMix64, because FNV-1a alone would give related results for similar
        // names and seeds.
        Seed(split_mix(fnv1a(self.0, name)))
    }

    /// Creates a generator from this seed.
    #[must_use]
    pub fn rng(self) -> Rng {
        Rng::seed_from_u64(self.0)
    }

    /// Creates the generator of the component `name`. Equivalent to `self.child(name).rng()`.
    #[must_use]
    pub fn fork(self, name: &str) -> Rng {
        self.child(name).rng()
    }
}

/// Returns the 64-bit FNV-1a hash of `text`, with `key` mixed into the initial state.
fn fnv1a(key: u64, text: &str) -> u64 {
    const OFFSET_BASIS: u64 = 0xcbf2_9ce4_8422_2325;
    const PRIME: u64 = 0x0000_0100_0000_01b3;

    let mut hash = key ^ OFFSET_BASIS;
    for byte in text.bytes() {
        hash = (hash ^ u64::from(byte)).wrapping_mul(PRIME);
    }
    hash
}

/// Returns the first output of SplitMix64 (Steele, Lea and Flood, 2014) for `state`.
fn split_mix(state: u64) -> u64 {
    let mut mixed = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
    mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::Rng as _;

    #[test]
    fn stream_depends_on_seed_and_name() {
        let seed = Seed(7);
        assert_eq!(seed.fork("n0").next_u64(), seed.fork("n0").next_u64());
        assert_ne!(seed.fork("n0").next_u64(), seed.fork("n1").next_u64());
        assert_ne!(seed.fork("n0").next_u64(), Seed(8).fork("n0").next_u64());
    }
}
