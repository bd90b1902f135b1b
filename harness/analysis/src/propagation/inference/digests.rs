//! Tells the fields that deliver values from *digests*, which only list what their sender has.
//!
//! Both hold values that the sender knows, so only the recipient can show the difference:
//!
//! ```text
//!   n1  ◄─ pull.have [7]     read: []     ◄─ sync.values [7]     read: [7]
//! ```

use std::collections::{BTreeMap, BTreeSet};

use swelkie_checkers::{Nanos, ValueId};

use super::fields::Field;
use super::scanner::Candidates;
use super::values_of;
use crate::propagation::reads::{Appearance, Appearances};

/// The limit on the pairs of value and endpoint. In a larger run, the values are sampled.
const MAX_CELLS: usize = 1 << 16;
/// The number of values that must refute a field. A single one may be a race within the node.
const MIN_REFUTATIONS: usize = 2;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Direction {
    Received,
    Sent,
}

/// The first time that an endpoint received or sent a value in a field.
#[derive(Clone, Copy)]
struct Mention {
    field: Field,
    direction: Direction,
    time: Nanos,
}

/// The mentions of each sampled value at each endpoint.
pub(super) struct Mentions {
    endpoints: usize,
    /// The values are sampled whose id is a multiple of this number.
    stride: usize,
    /// The mentions in journal order, or `None` if a client gave the value to the endpoint.
    cells: Vec<Option<Vec<Mention>>>,
    /// For each endpoint, the times of its `init` requests.
    pub starts: Vec<Vec<Nanos>>,
}

/// The mentions of a value at a node, up to the read that returned it.
struct Case {
    read: Appearance,
    /// The time at which the process that returned the value was initialized.
    started: Nanos,
    received: Vec<Mention>,
    /// The fields in which the node sent the value, before a second field had brought it.
    forwarded: Vec<Field>,
}

impl Mentions {
    pub(super) fn new(endpoints: usize, values: usize) -> Mentions {
        let stride = (endpoints * values).div_ceil(MAX_CELLS).max(1);
        let cells = vec![Some(Vec::new()); values.div_ceil(stride) * endpoints];
        Mentions {
            endpoints,
            stride,
            cells,
            starts: vec![Vec::new(); endpoints],
        }
    }

    fn cell(&mut self, value: ValueId, endpoint: u32) -> Option<&mut Option<Vec<Mention>>> {
        let index = value as usize / self.stride * self.endpoints + endpoint as usize;
        let is_sampled = (value as usize).is_multiple_of(self.stride);
        is_sampled.then(|| &mut self.cells[index])
    }

    /// Records that a client gave `values` to `node`.
    pub(super) fn on_request(&mut self, node: u32, values: &[ValueId]) {
        for &value in values {
            if let Some(cell) = self.cell(value, node) {
                *cell = None;
            }
        }
    }

    /// Records that `endpoint` received or sent a `message`.
    pub(super) fn record(
        &mut self,
        endpoint: u32,
        direction: Direction,
        time: Nanos,
        message: &Candidates,
    ) {
        for (field, scalars) in message.by_field() {
            for value in values_of(scalars) {
                if let Some(Some(cell)) = self.cell(value, endpoint)
                    && !cell
                        .iter()
                        .any(|old| old.field == field && old.direction == direction)
                {
                    cell.push(Mention {
                        field,
                        direction,
                        time,
                    });
                }
            }
        }
    }

    /// Returns the `fields` whose values the nodes kept lacking until another field brought them.
    ///
    /// A field that has ever delivered a value is no digest. A node that drops some of its values
    /// is therefore still reported as having received them.
    pub(super) fn digests(&self, fields: &BTreeSet<Field>, reads: &Appearances) -> BTreeSet<Field> {
        let cases = self.cases(fields, reads);
        let mut refutations: BTreeMap<Field, usize> = BTreeMap::new();
        for Case {
            read,
            started,
            received,
            ..
        } in &cases
        {
            let ignored = received.partition_point(|mention| mention.time < read.lacked);
            if ignored < received.len() {
                // An earlier process may have had the value, and forgotten it.
                for mention in received[..ignored]
                    .iter()
                    .filter(|each| each.time > *started)
                {
                    *refutations.entry(mention.field).or_default() += 1;
                }
            }
        }

        let proven = proven_fields(&cases);
        refutations.retain(|field, count| *count >= MIN_REFUTATIONS && !proven.contains(field));
        refutations.into_keys().collect()
    }

    /// Returns the `fields` that are known to deliver values.
    pub(super) fn proven(&self, fields: &BTreeSet<Field>, reads: &Appearances) -> BTreeSet<Field> {
        proven_fields(&self.cases(fields, reads))
    }

    /// Returns the `fields` that may be digests, and would then make an arrival look too early.
    /// The paths of the values leave these fields out.
    ///
    /// Returns `None` if no field would be left to explain some arrival.
    pub(super) fn suspects(
        &self,
        fields: &BTreeSet<Field>,
        reads: &Appearances,
    ) -> Option<BTreeSet<Field>> {
        let mut cases = self.cases(fields, reads);
        cases.retain(|case| !case.received.is_empty());
        let proven = proven_fields(&cases);

        let mut suspects = BTreeSet::new();
        for Case { received, .. } in &cases {
            let certain = received.iter().find(|each| proven.contains(&each.field));
            let latest = certain.or(received.last())?;
            let earlier = received.iter().take_while(|each| each.time < latest.time);
            suspects.extend(earlier.map(|each| each.field));
        }

        for Case { received, .. } in &cases {
            if received.iter().all(|each| suspects.contains(&each.field)) {
                return None;
            }
        }
        Some(suspects)
    }

    /// Returns a case for each value that a node returned, with only the mentions in `fields`.
    fn cases(&self, fields: &BTreeSet<Field>, reads: &Appearances) -> Vec<Case> {
        let mut cases = Vec::new();
        for (index, cell) in self.cells.iter().enumerate() {
            let value = (index / self.endpoints * self.stride) as ValueId;
            let (Some(mentions), Some(read)) = (cell, reads.get(value, index % self.endpoints))
            else {
                continue;
            };

            let mut received = Vec::new();
            let mut forwarded = Vec::new();
            for &mention in mentions.iter().filter(|each| fields.contains(&each.field)) {
                match mention.direction {
                    _ if mention.time > read.returned => break,
                    Direction::Received => received.push(mention),
                    Direction::Sent if received.len() == 1 => forwarded.push(mention.field),
                    Direction::Sent => {}
                }
            }
            let starts = &self.starts[index % self.endpoints];
            let earlier = &starts[..starts.partition_point(|&time| time <= read.returned)];
            cases.push(Case {
                read,
                started: earlier.last().copied().unwrap_or(0),
                received,
                forwarded,
            });
        }
        cases
    }
}

/// Returns the fields that are known to deliver values: a node returned or passed on a value that
/// no other field had brought it.
fn proven_fields(cases: &[Case]) -> BTreeSet<Field> {
    let mut proven = BTreeSet::new();
    for case in cases {
        if let [only] = case.received[..] {
            proven.insert(only.field);
        }
    }
    for case in cases {
        // Do not count every field as passing a value on, because the node may be asking for it.
        for field in &case.forwarded {
            let source = case.received[0].field;
            if *field == source || proven.contains(field) {
                proven.insert(source);
            }
        }
    }
    proven
}
