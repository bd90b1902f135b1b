//! A bit matrix that records which node knows which rumor.
//!
//! Each node has a row with one bit per rumor. The length of a row is rounded up to a power of two,
//! and there are no gaps between rows. With one rumor, a million nodes take 125 KB, which fits in
//! the CPU cache. That matters because a simulated broadcast accesses the rows in random order.

use std::ops::Range;

use super::{Peer, Rumor};

const WORD_BITS: u64 = u64::BITS as u64;

/// The position of one node's row. A row is either part of one word or a run of whole words.
struct Row {
    /// The words that contain the row.
    words: Range<usize>,
    /// The position of the row's first bit in its first word.
    offset: u64,
    /// The bits of each word that belong to the row, after a shift by `offset`.
    mask: u64,
}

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
            words: vec![0; bits.div_ceil(WORD_BITS) as usize],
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
    #[inline]
    pub fn insert(&mut self, node: Peer, rumor: Rumor) -> bool {
        let bit = self.bit(node, rumor);
        let word = &mut self.words[(bit / WORD_BITS) as usize];
        let mask = 1 << (bit % WORD_BITS);
        let new = *word & mask == 0;

        // Write only if the bit changes. Most received rumors are duplicates, and an unnecessary
        // write would delay the next read of the word.
        if new {
            *word |= mask;
        }
        new
    }

    /// Returns `true` if `node` knows `rumor`.
    #[must_use]
    #[inline]
    pub fn contains(&self, node: Peer, rumor: Rumor) -> bool {
        let bit = self.bit(node, rumor);
        let word = self.words[(bit / WORD_BITS) as usize];
        word & (1 << (bit % WORD_BITS)) != 0
    }

    /// Returns the rumors that `node` knows, in ascending order.
    #[inline]
    pub fn rumors(&self, node: Peer) -> impl Iterator<Item = Rumor> + use<'_> {
        let Row {
            words,
            offset,
            mask,
        } = self.row(node);
        self.words[words]
            .iter()
            .enumerate()
            .flat_map(move |(index, word)| {
                let first_rumor = index as u32 * u64::BITS;
                set_bits((word >> offset) & mask).map(move |bit| Rumor(first_rumor + bit))
            })
    }

    /// Returns the number of rumors that `node` knows.
    #[must_use]
    #[inline]
    pub fn count(&self, node: Peer) -> u32 {
        self.rumors(node).count() as u32
    }

    /// Clears the row of `node`.
    pub fn clear_node(&mut self, node: Peer) {
        let row = self.row(node);
        for word in &mut self.words[row.words] {
            *word &= !(row.mask << row.offset);
        }
    }

    /// Clears all rows.
    pub fn clear(&mut self) {
        self.words.fill(0);
    }

    #[inline]
    fn row(&self, node: Peer) -> Row {
        let first_bit = u64::from(node.0) << self.shift;
        let row_bits = 1u64 << self.shift;
        let first_word = (first_bit / WORD_BITS) as usize;
        Row {
            words: first_word..first_word + row_bits.div_ceil(WORD_BITS) as usize,
            offset: first_bit % WORD_BITS,
            mask: u64::MAX >> WORD_BITS.saturating_sub(row_bits),
        }
    }

    /// Returns the position in the matrix of the bit for `node` and `rumor`.
    #[inline]
    fn bit(&self, node: Peer, rumor: Rumor) -> u64 {
        debug_assert!(rumor.0 >> self.shift == 0, "{rumor:?} exceeds the capacity");
        (u64::from(node.0) << self.shift) + u64::from(rumor.0)
    }
}

/// Returns the positions of the set bits of `word`, in ascending order.
fn set_bits(mut word: u64) -> impl Iterator<Item = u32> {
    std::iter::from_fn(move || {
        if word == 0 {
            return None;
        }
        let bit = word.trailing_zeros();
        word &= word - 1; // clears the lowest set bit
        Some(bit)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[inline]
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
