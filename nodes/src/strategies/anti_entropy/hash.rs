//! Platform-independent hashes of keys and of sets of keys. A *key* is a 64-bit number that
//! identifies a rumor on every node.

/// Scrambles `number` with the SplitMix64 finalizer, a bijection on 64-bit integers (Steele, Lea,
/// Flood, OOPSLA 2014).
pub(super) fn mix(number: u64) -> u64 {
    let mut mixed = number.wrapping_add(0x9e37_79b9_7f4a_7c15);
    mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

/// Returns the contribution of `key` to the hash of a set.
pub(super) fn weight(key: u64) -> u64 {
    // An arbitrary salt, which makes a weight independent of other uses of `mix` on the same key.
    const SALT: u64 = u64::from_be_bytes(*b"Swelkie!");
    mix(key ^ SALT)
}

/// The hash and size of a set, maintained incrementally.
///
/// The hash is the sum of the keys' weights modulo 2^64, so it does not depend on insertion order
/// (AdHash: Bellare & Micciancio, EUROCRYPT 1997). Different sets collide only by chance.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Summary {
    /// The sum of the keys' weights.
    pub hash: u64,
    /// The number of keys in the set.
    pub count: u32,
}

impl Summary {
    /// Adds `key`, which must not already be in the set.
    pub(crate) fn insert(&mut self, key: u64) {
        self.hash = self.hash.wrapping_add(weight(key));
        self.count += 1;
    }
}

impl FromIterator<u64> for Summary {
    fn from_iter<I: IntoIterator<Item = u64>>(keys: I) -> Summary {
        let mut summary = Summary::default();
        for key in keys {
            summary.insert(key);
        }
        summary
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hash_depends_on_contents_not_order() {
        let ascending: Summary = (0..1000).collect();
        let descending: Summary = (0..1000).rev().collect();
        assert_eq!(ascending, descending);
        for omitted in 0..1000 {
            let fewer: Summary = (0..1000).filter(|&key| key != omitted).collect();
            assert_ne!(fewer.hash, ascending.hash);
            let other: Summary = (0..1000)
                .map(|key| if key == omitted { 5000 } else { key })
                .collect();
            assert_ne!(other.hash, ascending.hash);
        }
    }

    #[test]
    fn mix_matches_splitmix64() {
        // The first outputs of SplitMix64 for the seeds 0 and 1234567.
        assert_eq!(mix(0), 0xe220_a839_7b1d_cdaf);
        assert_eq!(mix(1_234_567), 6_457_827_717_110_365_317);
    }
}
