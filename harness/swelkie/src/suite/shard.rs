//! Splits the runs of a suite between the jobs of a CI matrix or a Slurm array.
//!
//! The runs of all tests are assigned to the shards round-robin, in suite order. This depends
//! only on the suite, so the shards need no coordination. A test with a limit on the mean of its
//! runs is not split, so that its shard can judge the limit, with or without a merge.

use super::TestCase;
use crate::shards::Shard;

/// The runs of a test that belong to one shard: `first`, `first + step`, and so on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stride {
    first: u64,
    step: u64,
}

impl Default for Stride {
    fn default() -> Stride {
        Stride::ALL
    }
}

impl Stride {
    /// Selects every run.
    pub const ALL: Stride = Stride { first: 0, step: 1 };

    /// Selects no run of a test with a finite number of runs.
    const NONE: Stride = Stride {
        first: u64::MAX,
        step: 1,
    };

    /// Converts an index among the selected runs into an index among all runs.
    pub(super) fn nth(self, index: u64) -> Option<u64> {
        index.checked_mul(self.step)?.checked_add(self.first)
    }

    /// Returns how many of `total` runs are selected.
    pub(super) fn count(self, total: u64) -> u64 {
        total.saturating_sub(self.first).div_ceil(self.step)
    }
}

/// Restricts `tests` to the runs of `shard`. Every run belongs to exactly one shard.
pub fn select_shard(tests: &mut [TestCase], shard: Shard) {
    let step = shard.count as u64;
    // The number of runs that go to other shards before this shard's next run.
    let mut first = shard.index as u64 - 1;
    for test in tests {
        // A test that is not split, or is limited only by time, counts as a single run.
        let (runs, stride) = match (test.checks_relative_limits(), first) {
            (true, 0) => (1, Stride::ALL),
            (true, _) => (1, Stride::NONE),
            (false, _) => (test.len().unwrap_or(1), Stride { first, step }),
        };
        test.stride = stride;
        let shift = runs % step;

        // Compute `first` for the next test: subtract this test's number of runs, modulo the number
        // of shards.
        first = match first.checked_sub(shift) {
            Some(first) => first,
            None => step - (shift - first),
        };
    }
}
