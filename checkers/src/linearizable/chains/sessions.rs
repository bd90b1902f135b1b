//! What still holds of a register that is not linearizable, if its values are all different.
//!
//! These promises say nothing about real time, only about what each client did in turn. Chains
//! cannot be torn apart here either, so there is an order if the chains can be put in one:
//!
//! ```text
//!   process 1   read a   read b        a before b
//!   process 2   read b   read a        b before a: a circle, there is no order
//! ```

use rustc_hash::FxHashMap;

use super::{Call, Chains, INITIAL, NONE, Value};
use crate::linearizable::models::Access;

/// A promise that is weaker than linearizability.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Promise {
    /// There is an order in which each process did everything in turn.
    Sequential,
    /// What a process has read is never followed by something older.
    MonotonicReads,
    /// A process reads what it wrote last, or something newer.
    ReadYourWrites,
}

/// An operation at its value.
#[derive(Clone, Copy)]
struct Step {
    value: Value,
    writes: bool,
}

impl Promise {
    /// All of them.
    pub const ALL: [Promise; 3] = [
        Promise::Sequential,
        Promise::MonotonicReads,
        Promise::ReadYourWrites,
    ];

    /// Whether it was kept by calls of these processes, in the order of invocation; none if a value
    /// was written more than once.
    #[must_use]
    pub fn holds(self, calls: &[Call<Access>], processes: &[u64], values: usize) -> Option<bool> {
        let mut chains = Chains::new(calls, values)?;
        let joined = chains.join().is_some();
        Some(joined && chains.have_an_order(|constrain| self.order(&chains, processes, constrain)))
    }

    /// Tells which steps must follow which others; ends when it hears that one cannot.
    fn order(
        self,
        chains: &Chains,
        processes: &[u64],
        constrain: &mut dyn FnMut(Step, Step) -> bool,
    ) -> bool {
        // The last read and the last write of each process.
        let mut last: FxHashMap<u64, [Option<Step>; 2]> = FxHashMap::default();
        let counted = chains.calls.iter().zip(processes);
        for (call, &process) in counted.filter(|(call, _)| chains.counts(call)) {
            let (value, writes) = match call.operation {
                Access::Read(value) => (value, false),
                Access::Write(value) | Access::Cas(_, value) => (value, true),
                Access::Not(_) => continue,
            };
            let step = Step { value, writes };
            let last = last.entry(process).or_default();
            let mut before = last
                .iter()
                .flatten()
                .filter(|one| self.concerns(one.writes, writes));
            if !before.all(|&before| constrain(before, step)) {
                return false;
            }
            last[usize::from(writes)] = Some(step);
        }
        true
    }

    /// Whether an operation must follow an earlier one of its process, which wrote or read. Writes
    /// always do: what is older and what newer would mean nothing otherwise.
    fn concerns(self, wrote: bool, writes: bool) -> bool {
        match (wrote, writes) {
            (true, true) => true,
            (false, true) => self == Promise::Sequential,
            (true, false) => self != Promise::MonotonicReads,
            (false, false) => self != Promise::ReadYourWrites,
        }
    }
}

impl Chains<'_> {
    /// Whether all chains can be put in an order that keeps these constraints.
    fn have_an_order(
        &self,
        constraints: impl FnOnce(&mut dyn FnMut(Step, Step) -> bool) -> bool,
    ) -> bool {
        // Of each value: its chain, called by its first value, and its place there.
        let mut places = vec![(NONE, 0); self.values.len()];
        for head in 0..self.values.len() as Value {
            if self.values[head as usize].previous != NONE {
                continue;
            }
            let (mut value, mut place) = (head, 0);
            while value != NONE {
                places[value as usize] = (head, place);
                value = self.values[value as usize].next;
                place += 1;
            }
        }
        // Those in a circle have no first value.
        if places.iter().any(|&(chain, _)| chain == NONE) {
            return false;
        }
        let mut edges: Vec<(Value, Value)> = Vec::new();
        let possible = constraints(&mut |before, after| {
            let ((chain, place), (other, later)) =
                (places[before.value as usize], places[after.value as usize]);
            if chain == other {
                return place < later || (place == later && !after.writes);
            }
            edges.push((chain, other));
            other != places[INITIAL as usize].0
        });
        possible && is_without_circles(&mut edges, self.values.len())
    }
}

/// Takes away what nothing has to come before, again and again, until nothing is left.
fn is_without_circles(edges: &mut [(Value, Value)], nodes: usize) -> bool {
    edges.sort_unstable();
    let mut waiting_for = vec![0_u32; nodes];
    for &(_, after) in &*edges {
        waiting_for[after as usize] += 1;
    }
    let free = |&node: &Value| waiting_for[node as usize] == 0;
    let mut next: Vec<Value> = (0..nodes as Value).filter(free).collect();
    let mut taken = 0;
    while let Some(node) = next.pop() {
        taken += 1;
        let first = edges.partition_point(|&(before, _)| before < node);
        for &(_, after) in edges[first..]
            .iter()
            .take_while(|(before, _)| *before == node)
        {
            waiting_for[after as usize] -= 1;
            if waiting_for[after as usize] == 0 {
                next.push(after);
            }
        }
    }
    taken == nodes
}
