//! Which elements each message carried, in the order of sending.

use std::ops::Range;

use swelkie_checkers::Element;

/// Elements of messages that are kept, in all.
const MAX_CARRIED: usize = 6_000_000;

/// Messages, each with the elements it carried.
#[derive(Debug, Default)]
pub struct Manifest {
    messages: Vec<u64>,
    /// Where the elements of each end.
    ends: Vec<u32>,
    elements: Vec<Element>,
    complete: bool,
}

impl Manifest {
    pub(super) fn new() -> Manifest {
        Manifest {
            complete: true,
            ..Manifest::default()
        }
    }

    /// A message carries these.
    pub(super) fn add(&mut self, message: u64, elements: &[Element]) {
        self.complete &= self.elements.len() + elements.len() <= MAX_CARRIED;
        if self.complete {
            self.messages.push(message);
            self.elements.extend_from_slice(elements);
            self.ends.push(self.elements.len() as u32);
        }
    }

    /// Whether it tells of all messages; the first ones only, otherwise.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.complete
    }

    /// Messages by their number in the journal, each with the elements it carried,
    /// ascending; none that carried nothing.
    pub fn iter(&self) -> impl Iterator<Item = (u64, &[Element])> {
        let begins = std::iter::once(0).chain(self.ends.iter().copied());
        let ranges = begins.zip(&self.ends);
        let ranges = ranges.map(|(begin, &end)| Range {
            start: begin as usize,
            end: end as usize,
        });
        let elements = ranges.map(|range| &self.elements[range]);
        self.messages.iter().copied().zip(elements)
    }
}
