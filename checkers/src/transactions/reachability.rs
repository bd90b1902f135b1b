//! Finds the writes of a key that reach other accesses of the same key, in linear memory.
//!
//! A transitive closure needs quadratic memory. Instead, the sources are taken in blocks of 128,
//! in topological order, and each block's bits are propagated through the nodes that follow it.
//! A window limits how far. Most anomalies involve transactions that are close in time, so
//! callers start with a small window and widen it while their budget lasts.

use crate::value_table::ValueId;

use super::budget::{Budget, EDGE, Exhausted};
use super::dag::{Dag, Node};
use super::versions::VersionId;

/// A set of the sources in a [`Block`].
pub(super) type Bits = u128;

/// An access of one version, at `N` nodes. The first node precedes the others.
#[derive(Clone, Copy)]
pub(super) struct Site<const N: usize> {
    pub nodes: [Node; N],
    pub key: ValueId,
    pub version: VersionId,
}

/// The descendants of up to 128 consecutive sources.
pub(super) struct Block<'a, const N: usize> {
    dag: &'a Dag,
    sources: &'a [Site<N>],
    start: usize,
    rows: &'a [[Bits; N]],
}

impl<const N: usize> Block<'_, N> {
    /// Returns, for each `i`, the sources whose node `i` is `node` or has a path to it.
    /// The sets are empty beyond the window.
    pub(super) fn reaching(&self, node: Node) -> [Bits; N] {
        let index = (self.dag.position(node) as usize).checked_sub(self.start);
        (index.and_then(|index| self.rows.get(index))).map_or([0; N], |row| *row)
    }

    /// Removes the latest source from `set` and returns it.
    pub(super) fn pop(&self, set: &mut Bits) -> Option<Site<N>> {
        let bit = set.checked_ilog2()?;
        *set ^= 1 << bit;
        Some(self.sources[bit as usize])
    }
}

/// Calls `visit` for each block of `sources` and each of the `targets` in the `window` positions
/// after it, with the block's sources that have the target's key.
///
/// Returns `true` if the window covered every target that a source can reach.
pub(super) fn sweep<const N: usize, E: From<Exhausted>>(
    dag: &Dag,
    sources: &mut [Site<N>],
    targets: &mut [Site<1>],
    window: usize,
    budget: &mut Budget,
    mut visit: impl FnMut(&Block<N>, Site<1>, Bits, &mut Budget) -> Result<(), E>,
) -> Result<bool, E> {
    let position = |node: Node| dag.position(node) as usize;
    sources.sort_by_cached_key(|source| dag.position(source.nodes[0]));
    targets.sort_by_cached_key(|target| dag.position(target.nodes[0]));
    let keys = sources.iter().map(|source| source.key);
    let keys = keys.chain(targets.iter().map(|target| target.key)).max();
    let keys = keys.map_or(0, |key| key as usize + 1);
    let mut last_target = vec![0; keys];
    for target in &*targets {
        last_target[target.key as usize] = position(target.nodes[0]);
    }
    let successors = Successors::new(dag);

    let mut exhaustive = true;
    let mut sources_by_key: Vec<Bits> = vec![0; keys];
    let mut rows: Vec<[Bits; N]> = Vec::new();
    for sources in sources.chunks(Bits::BITS as usize) {
        let start = position(sources[0].nodes[0]);
        let limit = position(sources[sources.len() - 1].nodes[0]).saturating_add(window);
        let needed = (sources.iter()).fold(start, |needed, source| {
            needed.max(last_target[source.key as usize])
        });
        exhaustive &= needed <= limit;
        let end = needed.min(limit) + 1;

        rows.clear();
        rows.resize(end - start, [0; N]);
        for (bit, source) in sources.iter().enumerate() {
            sources_by_key[source.key as usize] |= 1 << bit;
            for (word, &node) in source.nodes.iter().enumerate() {
                if let Some(row) = rows.get_mut(position(node) - start) {
                    row[word] |= 1 << bit;
                }
            }
        }
        budget.spend(successors.propagate(start, &mut rows))?;

        let block = Block {
            dag,
            sources,
            start,
            rows: &rows,
        };
        let index = |bound| targets.partition_point(|target| position(target.nodes[0]) < bound);
        for &target in &targets[index(start)..index(end)] {
            if sources_by_key[target.key as usize] != 0 {
                budget.spend(EDGE)?;
                visit(&block, target, sources_by_key[target.key as usize], budget)?;
            }
        }
        for source in sources {
            sources_by_key[source.key as usize] = 0;
        }
    }
    Ok(exhaustive)
}

/// The edges in compressed sparse row form, with nodes numbered by position.
struct Successors {
    offsets: Vec<u32>,
    targets: Vec<u32>,
}

impl Successors {
    fn new(dag: &Dag) -> Successors {
        let mut offsets = vec![0; dag.node_count() + 1];
        for edge in dag.edges() {
            offsets[dag.position(edge.from) as usize] += 1;
        }
        for position in 1..offsets.len() {
            offsets[position] += offsets[position - 1];
        }
        let mut targets = vec![0; dag.edge_count()];
        for edge in dag.edges() {
            let offset = &mut offsets[dag.position(edge.from) as usize];
            *offset -= 1;
            targets[*offset as usize] = dag.position(edge.to);
        }
        Successors { offsets, targets }
    }

    /// Adds each row to the rows of its successors, and returns the number of steps taken.
    /// `rows` starts at position `start`.
    fn propagate<const N: usize>(&self, start: usize, rows: &mut [[Bits; N]]) -> usize {
        let mut steps = rows.len();
        for index in 0..rows.len() {
            let row = rows[index];
            if row.iter().all(|&bits| bits == 0) {
                continue;
            }
            let edges =
                self.offsets[start + index] as usize..self.offsets[start + index + 1] as usize;
            steps += edges.len();
            for &target in &self.targets[edges] {
                if let Some(successor) = rows.get_mut(target as usize - start) {
                    for (bits, added) in successor.iter_mut().zip(row) {
                        *bits |= added;
                    }
                }
            }
        }
        steps
    }
}
