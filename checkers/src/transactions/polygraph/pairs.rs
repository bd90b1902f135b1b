//! Finds two versions of a key whose [lifetimes](super::lifetimes) overlap in the current
//! topological order. The search must then choose which of them was written first.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use super::lifetimes::Polygraph;
use crate::transactions::budget::{Budget, EDGE, Exhausted};
use crate::transactions::dag::{Node, WriteOrder};
use crate::transactions::versions::VersionId;

/// A sequence of the versions of each key.
///
/// If every version precedes its successor, then by transitivity all pairs are ordered. Invariant:
/// if two adjacent versions are not in order, at least one of them is in `queue`.
pub(super) struct Pairs {
    /// The versions, grouped by key.
    sequence: Vec<VersionId>,
    /// Each version's index in `sequence`.
    slots: Vec<u32>,
    /// The nodes of all lifetimes with their versions, sorted.
    versions_at: Vec<(Node, VersionId)>,
    /// The versions to compare with their neighbors, by the position of their commit.
    queue: BinaryHeap<Reverse<(u32, VersionId)>>,
    /// For each version, `true` if it is in `queue`.
    queued: Vec<bool>,
}

impl Pairs {
    /// Orders the versions of each key by their commits, and queues the neighbors that overlap.
    pub(super) fn new(polygraph: &Polygraph) -> Pairs {
        let mut sequence = polygraph.unordered.clone();
        sequence.sort_by_cached_key(|&version| {
            let lifetime = polygraph.lifetime(version);
            (lifetime.key, polygraph.dag.position(lifetime.commit))
        });

        let mut slots = vec![0; polygraph.lifetimes.len()];
        for (slot, &version) in (0..).zip(&sequence) {
            slots[version.get()] = slot;
        }

        let mut pairs = Pairs {
            sequence,
            slots,
            versions_at: versions_by_node(polygraph),
            queue: BinaryHeap::new(),
            queued: vec![false; polygraph.lifetimes.len()],
        };
        for slot in 0..pairs.sequence.len() {
            if let Some(order) = pairs.misordered(polygraph, slot) {
                pairs.recheck(polygraph, order.earlier);
            }
        }
        pairs
    }

    /// Returns the version at `slot` and its successor, if they have the same key and the
    /// topological order of their nodes does not put them in this order.
    fn misordered(&self, polygraph: &Polygraph, slot: usize) -> Option<WriteOrder> {
        let order = WriteOrder {
            earlier: self.sequence[slot],
            later: *self.sequence.get(slot + 1)?,
        };
        let same_key = polygraph.lifetime(order.earlier).key == polygraph.lifetime(order.later).key;
        (same_key && displacement(polygraph, order) > 0).then_some(order)
    }

    /// Returns the first pair of `version` and one of its neighbors that is out of order.
    fn misordered_with_neighbor(
        &self,
        polygraph: &Polygraph,
        version: VersionId,
    ) -> Option<WriteOrder> {
        let slot = self.slots[version.get()] as usize;
        let mut pair_starts = slot.saturating_sub(1)..=slot;
        pair_starts.find_map(|start| self.misordered(polygraph, start))
    }

    fn recheck(&mut self, polygraph: &Polygraph, version: VersionId) {
        if self.queued[version.get()] {
            return;
        }
        self.queued[version.get()] = true;

        let position = polygraph.dag.position(polygraph.lifetime(version).commit);
        self.queue.push(Reverse((position, version)));
    }

    /// Queues the versions whose lifetimes include `node`, which has moved.
    pub(super) fn recheck_node(&mut self, polygraph: &Polygraph, node: Node) {
        let mut index = self.versions_at.partition_point(|&(other, _)| other < node);
        while let Some(&(other, version)) = self.versions_at.get(index)
            && other == node
        {
            self.recheck(polygraph, version);
            index += 1;
        }
    }

    /// Returns two versions whose lifetimes overlap, in the order that would move the nodes least.
    ///
    /// Returns `None` if every pair is ordered.
    pub(super) fn next_violation(
        &mut self,
        polygraph: &Polygraph,
        budget: &mut Budget,
    ) -> Result<Option<WriteOrder>, Exhausted> {
        while let Some(&Reverse((_, version))) = self.queue.peek() {
            budget.spend(4 * EDGE)?;

            // The version stays queued until it is in order with both of its neighbors.
            let Some(order) = self.misordered_with_neighbor(polygraph, version) else {
                self.queue.pop();
                self.queued[version.get()] = false;
                continue;
            };

            let opposite_repair = displacement(polygraph, order.opposite());
            if opposite_repair == 0 {
                // The nodes are in the opposite order, so only the sequence is out of date.
                self.swap(polygraph, order);
            } else if opposite_repair < displacement(polygraph, order) {
                return Ok(Some(order.opposite()));
            } else {
                return Ok(Some(order));
            }
        }
        Ok(None)
    }

    /// Exchanges two versions that are adjacent in the sequence.
    fn swap(&mut self, polygraph: &Polygraph, WriteOrder { earlier, later }: WriteOrder) {
        let slot = self.slots[earlier.get()] as usize;
        self.sequence.swap(slot, slot + 1);
        self.slots.swap(earlier.get(), later.get());
        self.recheck(polygraph, earlier);
        self.recheck(polygraph, later);
    }
}

/// Returns each node of each unordered version's lifetime, with that version, sorted.
fn versions_by_node(polygraph: &Polygraph) -> Vec<(Node, VersionId)> {
    let mut pairs = Vec::new();
    for &version in &polygraph.unordered {
        let lifetime = polygraph.lifetime(version);
        let nodes = [lifetime.begin, lifetime.commit, lifetime.release];
        pairs.extend(nodes.map(|node| (node, version)));
    }
    pairs.sort_unstable();
    pairs.dedup();
    pairs
}

/// Returns the greatest number of positions by which an edge of `order` points backward in the
/// topological order, or 0 if none does.
fn displacement(polygraph: &Polygraph, order: WriteOrder) -> u32 {
    let dag = &polygraph.dag;
    polygraph
        .edges(order)
        .map(|(from, to)| dag.position(from).saturating_sub(dag.position(to)))
        .max()
        .unwrap_or(0)
}
