//! A record of the values that each message contained.

use swelkie_checkers::ValueId;

/// The maximum total number of values to record.
const MAX_VALUES: usize = 6_000_000;

/// The values that each message contained, in send order.
#[derive(Debug, Default)]
pub struct Manifest {
    messages: Vec<u64>,
    /// For each message, the end of its range in `values`.
    ends: Vec<u32>,
    values: Vec<ValueId>,
    complete: bool,
}

impl Manifest {
    pub(super) fn new() -> Manifest {
        Manifest {
            complete: true,
            ..Manifest::default()
        }
    }

    /// Records the values of a message, unless the size limit has been reached.
    pub(super) fn add(&mut self, message: u64, values: &[ValueId]) {
        self.complete &= self.values.len() + values.len() <= MAX_VALUES;
        if self.complete {
            self.messages.push(message);
            self.values.extend_from_slice(values);
            self.ends.push(self.values.len() as u32);
        }
    }

    /// Returns `true` if all messages were recorded, and `false` if only the earliest were.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.complete
    }

    /// Returns each message's journal id and its sorted values, in send order. Messages without
    /// values are omitted.
    pub fn iter(&self) -> impl Iterator<Item = (u64, &[ValueId])> {
        let starts = std::iter::once(0).chain(self.ends.iter().copied());
        let values = starts
            .zip(&self.ends)
            .map(|(start, &end)| &self.values[start as usize..end as usize]);
        self.messages.iter().copied().zip(values)
    }
}
