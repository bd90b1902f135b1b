//! What the reads prove about the time at which each node got each value.

use swelkie_checkers::{History, Nanos, Operation, ReadDiff, Value, ValueId};

/// The two consecutive reads between which a value appeared on a node.
#[derive(Clone, Copy)]
pub(crate) struct Appearance {
    /// The invocation of the read that lacked the value, or 0 if there was none.
    pub lacked: Nanos,
    /// The invocation of the read that returned the value.
    pub asked: Nanos,
    /// The completion of that read.
    pub returned: Nanos,
}

/// A successful read, with its changes since the node's previous one.
#[derive(Clone, Copy)]
pub(crate) struct Read<'a> {
    /// The appearance of the values that `diff` adds.
    pub times: Appearance,
    pub diff: &'a ReadDiff,
}

/// Returns the successful reads of each node, in completion order.
pub(crate) fn reads_by_node(history: &History) -> Vec<Vec<Read<'_>>> {
    let mut reads: Vec<Vec<Read>> = vec![Vec::new(); history.nodes.len()];
    for (_, operation) in history.completed() {
        if let Operation {
            output: Value::ReadDiff(diff),
            completed: Some(returned),
            ..
        } = operation
        {
            let own = &mut reads[operation.node];
            let times = Appearance {
                lacked: own.last().map_or(0, |previous| previous.times.asked),
                asked: operation.invoked,
                returned: *returned,
            };
            own.push(Read { times, diff });
        }
    }
    reads
}

/// The [`Appearance`] of each value in the reads of one node. If the node lost a value and got it
/// again, the later appearance counts.
pub(crate) struct Sightings {
    /// One entry for each read.
    reads: Vec<Appearance>,
    /// By value, the index into `reads` plus one, or 0 if no read returned the value.
    cells: Vec<u32>,
    /// By value, `true` if the latest read returned it.
    is_present: Vec<bool>,
}

impl Sightings {
    pub(crate) fn new(value_count: usize) -> Sightings {
        Sightings {
            reads: Vec::new(),
            cells: vec![0; value_count],
            is_present: vec![false; value_count],
        }
    }

    /// Records those of the node's first `reads` that have not been recorded yet.
    pub(crate) fn advance(&mut self, reads: &[Read]) {
        for read in reads.iter().skip(self.reads.len()) {
            self.reads.push(read.times);
            for &value in &read.diff.removed {
                self.is_present[value as usize] = false;
            }
            for &value in &read.diff.added {
                self.is_present[value as usize] = true;
                // Compare the times, because a slow read can complete after a newer one.
                let earlier = self.get(value);
                if earlier.is_none_or(|earlier| earlier.lacked < read.times.lacked) {
                    self.cells[value as usize] = self.reads.len() as u32;
                }
            }
        }
    }

    /// Returns `None` if the node never returned `value`.
    fn get(&self, value: ValueId) -> Option<Appearance> {
        let index = self.cells[value as usize].checked_sub(1)?;
        Some(self.reads[index as usize])
    }

    /// Returns the invocation of the last read that lacked `value`, or 0, and the completion of the
    /// next read, or [`Nanos::MAX`].
    pub(crate) fn bounds(&self, value: ValueId) -> (Nanos, Nanos) {
        match self.get(value) {
            Some(read) if self.is_present[value as usize] => (read.lacked, read.returned),
            _ => (self.reads.last().map_or(0, |read| read.asked), Nanos::MAX),
        }
    }
}

/// The [`Sightings`] of all nodes, at the end of a run.
#[derive(Default)]
pub(super) struct Appearances(Vec<Sightings>);

impl Appearances {
    pub(super) fn new(history: &History) -> Appearances {
        let mut nodes = Vec::new();
        for reads in reads_by_node(history) {
            let mut sightings = Sightings::new(history.values.len());
            sightings.advance(&reads);
            nodes.push(sightings);
        }
        Appearances(nodes)
    }

    /// Returns `None` if `endpoint` is a service, or never returned `value`.
    pub(super) fn get(&self, value: ValueId, endpoint: usize) -> Option<Appearance> {
        self.0.get(endpoint)?.get(value)
    }
}
