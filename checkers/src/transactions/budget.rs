//! A deterministic limit on the work and memory of a check.

/// The cost of following an edge or looking up a key, which may miss the cache.
pub(super) const EDGE: usize = 8;

/// The cost of keeping an edge or a similar record, about one step per byte.
///
/// Allocations are charged to the same budget as work, so the budget also bounds memory.
pub(super) const RECORD: usize = 40;

/// A number of remaining steps. One step is about one sequential memory access.
#[derive(Debug)]
pub(super) struct Budget(pub usize);

/// The budget ran out.
#[derive(Debug)]
pub(super) struct Exhausted;

impl Budget {
    /// Subtracts `steps`. If fewer remain, empties the budget and fails.
    pub(super) fn spend(&mut self, steps: usize) -> Result<(), Exhausted> {
        if steps > self.0 {
            self.0 = 0;
            return Err(Exhausted);
        }
        self.0 -= steps;
        Ok(())
    }

    /// Runs `task` with at most `limit` of the remaining steps.
    pub(super) fn limited<T>(&mut self, limit: usize, task: impl FnOnce(&mut Budget) -> T) -> T {
        let limit = limit.min(self.0);
        let mut part = Budget(limit);
        let result = task(&mut part);
        self.0 -= limit - part.0;
        result
    }
}
