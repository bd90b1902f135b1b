//! Checks sequential consistency, for a register with unique values.
//!
//! Sequential consistency ignores real time and constrains only the order of each process's
//! operations. A [chain](super) of values still cannot be interrupted, so the history is
//! sequentially consistent if those constraints order the chains without a cycle:
//!
//! ```text
//!   process 1   read a   read b        a before b
//!   process 2   read b   read a        b before a: a cycle, so no order exists
//! ```

use petgraph::algo::toposort;
use petgraph::graph::DiGraph;
use rustc_hash::FxHashMap;

use super::Chains;
use crate::linearizable::register::{Call, INITIAL, Value};

/// The place of a value in its chain.
#[derive(Clone, Copy)]
struct Location {
    /// The first value of the chain.
    head: Value,
    index: usize,
}

/// Returns `true` if some valid order of `calls` agrees with the order of each process, or `None`
/// if some value was written more than once. Rejected cas are ignored.
///
/// `calls` must be in invocation order, and `processes` gives the process of each call. All values
/// must be less than `value_count`.
#[must_use]
pub(in crate::linearizable) fn is_sequentially_consistent(
    calls: &[Call],
    processes: &[u64],
    value_count: usize,
) -> Option<bool> {
    let mut chains = Chains::new(calls, value_count)?;
    Some(chains.link_chains().is_ok() && chains.respect_process_order(processes))
}

impl Chains<'_> {
    /// Returns `true` if some order of the chains agrees with the order of each process.
    fn respect_process_order(&self, processes: &[u64]) -> bool {
        let Some(locations) = self.locations() else {
            // Some cas operations form a cycle, so no valid order exists.
            return false;
        };

        // The location of the value that each process read or wrote last.
        let mut last_seen: FxHashMap<u64, Location> = FxHashMap::default();
        // Pairs of chains, of which the first must precede the second.
        let mut edges: Vec<(Value, Value)> = Vec::new();
        for (call, &process) in self.calls.iter().zip(processes) {
            let Some(value) = call.operation.result() else {
                continue;
            };
            if !self.took_effect(call) {
                continue;
            }

            let location = locations[value as usize];
            if let Some(&previous) = last_seen.get(&process) {
                if !can_follow(previous, location, call) {
                    return false;
                }
                if previous.head != location.head {
                    edges.push((previous.head, location.head));
                }
            }

            // An indeterminate write may take effect after the later calls of its process.
            if call.end.is_some() {
                last_seen.insert(process, location);
            }
        }

        // The chains can be ordered if the constraints between them are acyclic.
        toposort(&DiGraph::<(), ()>::from_edges(edges), None).is_ok()
    }

    /// Returns the location of each value, or `None` if cas form a cycle, which has no head.
    fn locations(&self) -> Option<Vec<Location>> {
        let mut locations = vec![None; self.values.len()];
        for (head, facts) in (0..).zip(&self.values) {
            if facts.is_head {
                for (index, value) in self.chain(head).enumerate() {
                    locations[value as usize] = Some(Location { head, index });
                }
            }
        }
        locations.into_iter().collect()
    }
}

/// Returns `true` if `call`, which leaves the value at `location`, can take effect after a call
/// that left the value at `previous`.
fn can_follow(previous: Location, location: Location, call: &Call) -> bool {
    if previous.head != location.head {
        // The chain of the initial value precedes all others.
        location.head != INITIAL
    } else if call.operation.is_read_only() {
        previous.index <= location.index
    } else {
        previous.index < location.index
    }
}
