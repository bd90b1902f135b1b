//! Checks sequential consistency, for a register with unique values.
//!
//! Sequential consistency ignores real time and constrains only the order of each process's
//! operations. A chain still cannot be interrupted, so it holds if those constraints order the
//! chains without a cycle:
//!
//! ```text
//!   process 1   read a   read b        a before b
//!   process 2   read b   read a        b before a: a cycle, so no order exists
//! ```

use rustc_hash::FxHashMap;

use super::{Call, Chains, INITIAL, NONE, Value};
use crate::linearizable::models::Access;

/// A read or write of one value.
#[derive(Clone, Copy)]
struct Step {
    value: Value,
    writes: bool,
}

/// Returns `true` if some valid order of `calls` agrees with the order of each process, or `None`
/// if some value was written more than once. Rejected cas are ignored.
///
/// `calls` must be in invocation order, and `processes` gives the process of each call. All values
/// must be less than `values`.
#[must_use]
pub(crate) fn is_sequentially_consistent(
    calls: &[Call<Access>],
    processes: &[u64],
    values: usize,
) -> Option<bool> {
    let mut chains = Chains::new(calls, values)?;
    if chains.link_chains().is_none() {
        return Some(false);
    }
    Some(chains.can_be_ordered(|constrain| chains.for_each_constraint(processes, constrain)))
}

impl Chains<'_> {
    /// Calls `constrain(before, after)` for each pair of consecutive steps of a process. Stops and
    /// returns `false` as soon as `constrain` does.
    fn for_each_constraint(
        &self,
        processes: &[u64],
        constrain: &mut dyn FnMut(Step, Step) -> bool,
    ) -> bool {
        let mut last_steps: FxHashMap<u64, Step> = FxHashMap::default();
        for (call, &process) in self.calls.iter().zip(processes) {
            let Some(value) = call.operation.result() else {
                continue;
            };
            if !self.took_effect(call) {
                continue;
            }

            let writes = call.operation.written().is_some();
            let step = Step { value, writes };
            if let Some(&before) = last_steps.get(&process)
                && !constrain(before, step)
            {
                return false;
            }
            // An indeterminate write may take effect after the later calls of its process.
            if call.end.is_some() {
                last_steps.insert(process, step);
            }
        }
        true
    }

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
