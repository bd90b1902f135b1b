//! A 32-bit index for large tables.

use std::num::NonZeroU32;

/// An index below `u32::MAX`.
///
/// `Option<Index>` takes four bytes, a quarter of `Option<usize>`. That matters in tables with an
/// entry for each value or operation of a history.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Index(NonZeroU32);

impl Index {
    /// # Panics
    /// Panics if `index` is `u32::MAX` or more.
    pub(crate) fn new(index: usize) -> Index {
        let stored = u32::try_from(index + 1).ok().and_then(NonZeroU32::new);
        Index(stored.expect("a history should have fewer than 2^32 items"))
    }

    pub(crate) fn get(self) -> usize {
        self.0.get() as usize - 1
    }
}

impl std::fmt::Debug for Index {
    fn fmt(&self, f: &mut std::fmt::Formatter) -> std::fmt::Result {
        self.get().fmt(f)
    }
}
