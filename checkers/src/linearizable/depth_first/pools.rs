//! Groups equal indeterminate calls into *pools* for the depth-first search, and describes which
//! exhausted pools made a branch of the search fail.

use std::collections::{BTreeMap, VecDeque};

use rustc_hash::{FxHashMap, FxHashSet};

use crate::linearizable::register::{Access, Position, Value};

/// The cost in steps of an allocation, or of a lookup in a large table.
pub(super) const LOOKUP: u64 = 16;

/// An index into [`Pools::all`].
pub(super) type PoolId = usize;

/// Equal indeterminate calls. They are interchangeable, so they are used in invocation order.
pub(super) struct Pool {
    pub operation: Access,
    /// The positions of the invocations, in ascending order. Never empty.
    pub invocations: Vec<Position>,
    /// The number of calls that have taken effect.
    pub used: u32,
}

impl Pool {
    /// Returns `true` if an unused call has been invoked by `position`.
    pub(super) fn is_available(&self, position: Position) -> bool {
        let next = self.invocations.get(self.used as usize);
        next.is_some_and(|&invocation| invocation <= position)
    }
}

/// A number of calls that were used from one pool.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Usage {
    pub pool: PoolId,
    pub count: u32,
}

/// The condition of a failure: the failure recurs whenever at least that many calls of each pool
/// are used. An empty shortage means that the failure is unconditional.
pub(super) type Shortage = Vec<Usage>;

/// A sequence of calls that takes the register from `start` to the goal of [`Pools::path`].
struct PathToGoal {
    start: Value,
    /// The pool of each call, last call first.
    pools: Vec<PoolId>,
}

impl PathToGoal {
    /// Returns this path, preceded by a call from `pool` that applies to the value `start`.
    fn preceded_by(&self, pool: PoolId, start: Value) -> PathToGoal {
        let pools = [&self.pools[..], &[pool]].concat();
        PathToGoal { start, pools }
    }
}

pub(super) struct Pools {
    pub all: Vec<Pool>,
    /// The pools that write each value.
    by_value: FxHashMap<Value, Vec<PoolId>>,
}

impl Pools {
    /// Creates the pools from the invocations of each write or cas.
    pub(super) fn new(calls: BTreeMap<Access, Vec<Position>>) -> Pools {
        let mut all = Vec::new();
        let mut by_value: FxHashMap<Value, Vec<PoolId>> = FxHashMap::default();

        // Iterate in reverse, so that cas pools come before write pools and are tried first. A
        // write applies to any value, so it is worth saving for later.
        for (operation, mut invocations) in calls.into_iter().rev() {
            invocations.sort_unstable();
            let value = operation.written().expect("reads are not pooled");
            by_value.entry(value).or_default().push(all.len());
            all.push(Pool {
                operation,
                invocations,
                used: 0,
            });
        }
        Pools { all, by_value }
    }

    /// Returns the pools whose calls write `value`.
    pub(super) fn writing(&self, value: Value) -> &[PoolId] {
        self.by_value.get(&value).map_or(&[], Vec::as_slice)
    }

    pub(super) fn usage(&self, pool: PoolId) -> Usage {
        Usage {
            pool,
            count: self.all[pool].used,
        }
    }

    /// Returns the usage that explains why `pool` is unavailable. An unused pool has none: its
    /// calls were not invoked yet, which does not depend on the earlier moves.
    fn usage_to_blame(&self, pool: PoolId) -> Option<Usage> {
        let usage = self.usage(pool);
        (usage.count > 0).then_some(usage)
    }

    /// Returns the shortage of calls that write `value`, unless one is available by `deadline`.
    pub(super) fn shortage_of(
        &self,
        value: Value,
        deadline: Position,
        steps: &mut u64,
    ) -> Option<Shortage> {
        let writers = self.writing(value);
        *steps += 4 + writers.len() as u64;
        if writers
            .iter()
            .any(|&pool| self.all[pool].is_available(deadline))
        {
            return None;
        }

        let usages = writers.iter().map(|&pool| self.usage(pool));
        Some(usages.filter(|usage| usage.count > 0).collect())
    }

    /// Returns the pools of a shortest sequence of calls that takes the register from `from` to
    /// `goal`, last call first, or the shortage that prevents every such sequence.
    ///
    /// Only calls that were invoked by `now` are used, and none from the pools in `avoid`.
    pub(super) fn path(
        &self,
        from: Value,
        goal: Value,
        avoid: &[PoolId],
        now: Position,
        steps: &mut u64,
    ) -> Result<Vec<PoolId>, Shortage> {
        let mut shortage = Shortage::new();
        let mut seen = FxHashSet::default();

        // Search breadth first, backward from the goal.
        let mut queue = VecDeque::from([PathToGoal {
            start: goal,
            pools: Vec::new(),
        }]);
        while let Some(path) = queue.pop_front() {
            *steps += LOOKUP;
            for &id in self.writing(path.start) {
                *steps += 1 + avoid.len() as u64;
                if avoid.contains(&id) {
                    continue;
                }

                let pool = &self.all[id];
                if !pool.is_available(now) {
                    shortage.extend(self.usage_to_blame(id));
                    continue;
                }

                // A write applies to any value, so it can always start the path.
                let start = pool.operation.expected().unwrap_or(from);
                if start == from {
                    return Ok(path.preceded_by(id, start).pools);
                }
                if start != goal && seen.insert(start) {
                    *steps += LOOKUP + path.pools.len() as u64;
                    queue.push_back(path.preceded_by(id, start));
                }
            }
        }
        Err(shortage)
    }
}
