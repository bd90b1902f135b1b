//! Checks guarantees that are weaker than linearizability, for a register with unique values.
//!
//! These guarantees ignore real time and constrain only the order of each process's operations. A
//! chain still cannot be interrupted, so a guarantee holds if its constraints order the chains
//! without a cycle:
//!
//! ```text
//!   process 1   read a   read b        a before b
//!   process 2   read b   read a        b before a: a cycle, so no order exists
//! ```

use rustc_hash::FxHashMap;

use super::{Call, Chains, INITIAL, NONE, Value};
use crate::linearizable::models::Access;

/// A consistency guarantee that is weaker than linearizability.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Guarantee {
    /// Sequential consistency: some total order agrees with the order of each process.
    Sequential,
    /// A process never reads a value that is older than one it has already read.
    MonotonicReads,
    /// A process reads its own latest write, or a newer value.
    ReadYourWrites,
}

/// A read or write of one value.
#[derive(Clone, Copy)]
struct Step {
    value: Value,
    writes: bool,
}

impl Guarantee {
    /// All session guarantees.
    #[cfg(test)]
    pub(crate) const ALL: [Guarantee; 3] = [
        Guarantee::Sequential,
        Guarantee::MonotonicReads,
        Guarantee::ReadYourWrites,
    ];

    /// Checks the guarantee. Returns `None` if some value was written more than once.
    ///
    /// `calls` must be in invocation order, and `processes` gives the process of each call. All
    /// values must be less than `values`.
    #[must_use]
    pub(crate) fn holds(
        self,
        calls: &[Call<Access>],
        processes: &[u64],
        values: usize,
    ) -> Option<bool> {
        let mut chains = Chains::new(calls, values)?;
        let linked = chains.link_chains().is_some();
        Some(
            linked
                && chains.can_be_ordered(|constrain| {
                    self.for_each_constraint(&chains, processes, constrain)
                }),
        )
    }

    /// Calls `constrain(before, after)` for each pair of steps that the guarantee orders. Stops and
    /// returns `false` as soon as `constrain` does.
    fn for_each_constraint(
        self,
        chains: &Chains,
        processes: &[u64],
        constrain: &mut dyn FnMut(Step, Step) -> bool,
    ) -> bool {
        // The last read and the last write of each process.
        let mut last: FxHashMap<u64, [Option<Step>; 2]> = FxHashMap::default();
        let counted = chains.calls.iter().zip(processes);
        for (call, &process) in counted.filter(|(call, _)| chains.took_effect(call)) {
            let (value, writes) = match call.operation {
                Access::Read(value) => (value, false),
                Access::Write(value) | Access::Cas(_, value) => (value, true),
                Access::FailedCas(_) => continue,
            };
            let step = Step { value, writes };
            let last = last.entry(process).or_default();
            let mut before = last
                .iter()
                .flatten()
                .filter(|earlier| self.orders(earlier.writes, writes));
            if !before.all(|&before| constrain(before, step)) {
                return false;
            }
            last[usize::from(writes)] = Some(step);
        }
        true
    }

    /// Returns `true` if an operation must follow an earlier operation of its process. Writes are
    /// always ordered, because "older" and "newer" would otherwise be meaningless.
    fn orders(self, earlier_writes: bool, writes: bool) -> bool {
        match (earlier_writes, writes) {
            (true, true) => true,
            (false, true) => self == Guarantee::Sequential,
            (true, false) => self != Guarantee::MonotonicReads,
            (false, false) => self != Guarantee::ReadYourWrites,
        }
    }
}

impl Chains<'_> {
    /// Returns `true` if some order of the chains satisfies all `constraints`.
    fn can_be_ordered(
        &self,
        constraints: impl FnOnce(&mut dyn FnMut(Step, Step) -> bool) -> bool,
    ) -> bool {
        // For each value, the head of its chain and its index in that chain.
        let mut locations = vec![(NONE, 0); self.values.len()];
        for head in 0..self.values.len() as Value {
            if self.values[head as usize].previous != NONE {
                continue;
            }
            let (mut value, mut index) = (head, 0);
            while value != NONE {
                locations[value as usize] = (head, index);
                value = self.values[value as usize].next;
                index += 1;
            }
        }
        // Values in a cycle of cas have no head.
        if locations.iter().any(|&(chain, _)| chain == NONE) {
            return false;
        }
        let mut edges: Vec<(Value, Value)> = Vec::new();
        let possible = constraints(&mut |before, after| {
            let ((chain, index), (other, other_index)) = (
                locations[before.value as usize],
                locations[after.value as usize],
            );
            if chain == other {
                return index < other_index || (index == other_index && !after.writes);
            }
            edges.push((chain, other));
            other != locations[INITIAL as usize].0
        });
        possible && is_acyclic(&mut edges, self.values.len())
    }
}

/// Returns `true` if the graph has no cycle, using Kahn's algorithm.
fn is_acyclic(edges: &mut [(Value, Value)], nodes: usize) -> bool {
    edges.sort_unstable();
    let mut in_degree = vec![0_u32; nodes];
    for &(_, after) in &*edges {
        in_degree[after as usize] += 1;
    }
    let is_source = |&node: &Value| in_degree[node as usize] == 0;
    let mut ready: Vec<Value> = (0..nodes as Value).filter(is_source).collect();
    let mut removed = 0;
    while let Some(node) = ready.pop() {
        removed += 1;
        let first = edges.partition_point(|&(before, _)| before < node);
        for &(_, after) in edges[first..]
            .iter()
            .take_while(|(before, _)| *before == node)
        {
            in_degree[after as usize] -= 1;
            if in_degree[after as usize] == 0 {
                ready.push(after);
            }
        }
    }
    removed == nodes
}
