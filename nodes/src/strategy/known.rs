//! A bit matrix that records which node knows which rumor.
//!
//! Each node has a row of 2^k bits, and the rows are packed. With one rumor, a million nodes take
//! 125 KB, so the only random memory access of a simulated broadcast stays in the CPU cache.

use super::{Peer, Rumor};

/// The rumors that each node knows, as a bit matrix with one row per node.
#[derive(Clone, Debug, Default)]
pub struct KnownRumors {
    words: Vec<u64>,
    nodes: u32,
    /// A row has `1 << shift` bits.
    shift: u32,
}

impl KnownRumors {
    /// Creates an empty matrix with capacity for `rumors` rumors. See [`Self::reserve`].
    #[must_use]
    pub fn new(nodes: u32, rumors: u32) -> KnownRumors {
        let shift = rumors.max(1).next_power_of_two().trailing_zeros();
        let bits = u64::from(nodes) << shift;
        KnownRumors {
            words: vec![0; bits.div_ceil(64) as usize],
            nodes,
            shift,
        }
    }

    /// Grows the capacity to at least `rumors` rumors in total.
    pub fn reserve(&mut self, rumors: u32) {
        if rumors <= 1 << self.shift {
            return;
        }
        let mut wider = KnownRumors::new(self.nodes, rumors);
        for node in (0..self.nodes).map(Peer) {
            for rumor in self.rumors(node) {
                wider.insert(node, rumor);
            }
        }
        *self = wider;
    }

    /// Records that `node` knows `rumor`. Returns `true` if the rumor is new to the node.
    ///
    /// # Panics
    /// May panic if `node` is out of range or `rumor` exceeds the capacity.
    pub fn insert(&mut self, node: Peer, rumor: Rumor) -> bool {
        let bit = self.bit(node, rumor);
        let word = &mut self.words[(bit >> 6) as usize];
        let mask = 1 << (bit & 63);
        let new = *word & mask == 0;
        // Most received rumors are duplicates. Skipping the write for them means that the next
        // read does not have to wait for it.
        if new {
            *word |= mask;
        }
        new
    }

    /// Returns `true` if `node` knows `rumor`.
    #[must_use]
    pub fn contains(&self, node: Peer, rumor: Rumor) -> bool {
        let bit = self.bit(node, rumor);
        self.words[(bit >> 6) as usize] >> (bit & 63) & 1 == 1
    }

    /// Returns the rumors that `node` knows, in ascending order.
    pub fn rumors(&self, node: Peer) -> impl Iterator<Item = Rumor> + use<'_> {
        let first = u64::from(node.0) << self.shift;
        let row = 1u64 << self.shift;
        // A row that is narrower than a word shares the word with other rows.
        let (start, width) = (first >> 6, row.div_ceil(64));
        let mask = if row < 64 { (1 << row) - 1 } else { u64::MAX };
        let offset = if row < 64 { first & 63 } else { 0 };
        (0..width).flat_map(move |index| {
            let word = self.words[(start + index) as usize] >> offset & mask;
            set_bits(word).map(move |bit| Rumor(index as u32 * 64 + bit))
        })
    }

    /// Returns the number of rumors that `node` knows.
    #[must_use]
    pub fn count(&self, node: Peer) -> u32 {
        self.rumors(node).count() as u32
    }

    /// Clears the row of `node`.
    pub fn clear_node(&mut self, node: Peer) {
        let first = u64::from(node.0) << self.shift;
        let row = 1u64 << self.shift;
        if row < 64 {
            self.words[(first >> 6) as usize] &= !(((1 << row) - 1) << (first & 63));
        } else {
            let start = (first >> 6) as usize;
            self.words[start..start + (row >> 6) as usize].fill(0);
        }
    }

    /// Clears all rows.
    pub fn clear(&mut self) {
        self.words.fill(0);
    }

    fn bit(&self, node: Peer, rumor: Rumor) -> u64 {
        debug_assert!(rumor.0 >> self.shift == 0, "{rumor:?} exceeds the capacity");
        (u64::from(node.0) << self.shift) + u64::from(rumor.0)
    }
}

/// Returns the positions of the set bits of `word`, in ascending order.
fn set_bits(mut word: u64) -> impl Iterator<Item = u32> {
    std::iter::from_fn(move || {
        let bit = (word != 0).then(|| word.trailing_zeros())?;
        word &= word - 1;
        Some(bit)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(known: &KnownRumors, node: u32) -> Vec<u32> {
        known.rumors(Peer(node)).map(|rumor| rumor.0).collect()
    }

    #[test]
    fn rows_of_any_width_are_independent() {
        for rumors in [1, 2, 5, 64, 65, 200] {
            let mut known = KnownRumors::new(70, rumors);
            for node in 0..70 {
                for rumor in (node % 3..rumors).step_by(3) {
                    assert!(known.insert(Peer(node), Rumor(rumor)));
                    assert!(!known.insert(Peer(node), Rumor(rumor)));
                }
            }
            known.clear_node(Peer(7));
            for node in 0..70 {
                let expected: Vec<u32> = match node {
                    7 => Vec::new(),
                    _ => (node % 3..rumors).step_by(3).collect(),
                };
                assert_eq!(row(&known, node), expected, "node {node} of {rumors}");
                assert_eq!(known.count(Peer(node)) as usize, expected.len());
                for rumor in 0..rumors {
                    let known = known.contains(Peer(node), Rumor(rumor));
                    assert_eq!(known, expected.contains(&rumor));
                }
            }
            known.clear();
            assert!((0..70).all(|node| known.count(Peer(node)) == 0));
        }
    }

    #[test]
    fn reserve_preserves_contents() {
        let mut known = KnownRumors::new(5, 1);
        known.insert(Peer(3), Rumor(0));
        known.reserve(100);
        known.insert(Peer(3), Rumor(99));
        assert_eq!(row(&known, 3), [0, 99]);
        assert!(row(&known, 2).is_empty());
    }
}
