//! What the reads prove about the time at which each node got each value.

use swelkie_checkers::{History, Nanos, Value, ValueId};

/// The two consecutive reads between which a value appeared on a node.
#[derive(Clone, Copy)]
pub(super) struct Appearance {
    /// The invocation of the read that lacked the value, or 0 if there was none.
    pub lacked: Nanos,
    /// The invocation of the read that returned the value.
    pub asked: Nanos,
    /// The completion of that read.
    pub returned: Nanos,
}

/// The [`Appearance`] of each value on each node. If a node lost a value and got it again, the
/// later appearance counts.
#[derive(Default)]
pub(super) struct Appearances {
    nodes: usize,
    /// One entry for each successful read.
    reads: Vec<Appearance>,
    /// By value and node, the index into `reads` plus one, or 0 if no read returned the value.
    cells: Vec<u32>,
}

impl Appearances {
    pub(super) fn new(history: &History) -> Appearances {
        let nodes = history.nodes.len();
        let mut reads: Vec<Appearance> = Vec::new();
        let mut cells = vec![0; nodes * history.values.len()];
        let mut last_asked = vec![0; nodes];

        for (_, read) in history.completed() {
            let (Value::ReadDiff(diff), Some(returned)) = (&read.output, read.completed) else {
                continue;
            };
            let asked = read.invoked;
            let lacked = std::mem::replace(&mut last_asked[read.node], asked);
            reads.push(Appearance {
                lacked,
                asked,
                returned,
            });

            for &value in &diff.added {
                // Compare the times, because a slow read can complete after a newer one.
                let cell = &mut cells[value as usize * nodes + read.node];
                if *cell == 0 || reads[*cell as usize - 1].lacked < lacked {
                    *cell = reads.len() as u32;
                }
            }
        }
        Appearances {
            nodes,
            reads,
            cells,
        }
    }

    /// Returns `None` if `endpoint` is a service, or never returned `value`.
    pub(super) fn get(&self, value: ValueId, endpoint: usize) -> Option<Appearance> {
        if endpoint >= self.nodes {
            return None;
        }
        let index = self.cells[value as usize * self.nodes + endpoint].checked_sub(1)?;
        Some(self.reads[index as usize])
    }
}
