//! Finds out which writes of a key have a path in the dependency graph to which other accesses of
//! the same key, in linear memory. The writes are called *sources*, and the other accesses
//! *targets*.
//!
//! A transitive closure would need quadratic memory. Instead, the sources are taken in blocks of
//! 128, in topological order. Each source of a block gets one bit, and the bits are propagated
//! through the nodes that follow the block. A *window* limits how many nodes that is. Most
//! anomalies involve transactions that are close in time, so callers start with a small window and
//! widen it while their budget lasts.

use std::ops::Range;

use super::budget::{Budget, EDGE, Exhausted};
use super::dag::{Dag, Node};
use super::versions::VersionId;
use crate::value_table::ValueId;

/// A set of the sources in a [`Block`].
pub(super) type Bits = u128;

/// An access of one version, at `N` nodes. The first node precedes the others.
#[derive(Clone, Copy)]
pub(super) struct Site<const N: usize> {
    pub nodes: [Node; N],
    pub key: ValueId,
    pub version: VersionId,
}

impl<const N: usize> Site<N> {
    /// Returns the position of the first node.
    fn position(&self, dag: &Dag) -> usize {
        position(dag, self.nodes[0])
    }
}

fn position(dag: &Dag, node: Node) -> usize {
    dag.position(node) as usize
}

/// The descendants of up to 128 consecutive sources.
pub(super) struct Block<'a, const N: usize> {
    dag: &'a Dag,
    sources: &'a [Site<N>],
    /// The position of the first source.
    start: usize,
    /// For each position from `start` on, the result of [`Block::reaching`].
    rows: &'a [[Bits; N]],
}

impl<const N: usize> Block<'_, N> {
    /// Returns, for each `i`, the sources whose node `i` is `node` or has a path to it.
    /// The sets are empty beyond the window.
    pub(super) fn reaching(&self, node: Node) -> [Bits; N] {
        let offset = position(self.dag, node).checked_sub(self.start);
        match offset.and_then(|offset| self.rows.get(offset)) {
            Some(&row) => row,
            None => [0; N],
        }
    }

    /// Removes the latest source from `set` and returns it.
    pub(super) fn pop(&self, set: &mut Bits) -> Option<Site<N>> {
        let bit = set.checked_ilog2()?;
        *set ^= 1 << bit;
        Some(self.sources[bit as usize])
    }

    /// Calls `visit` with each of `targets` and the sources that have its key, if there are any.
    ///
    /// `sources_by_key` is scratch space, which is all zero before and after a successful call.
    fn visit_targets<E: From<Exhausted>>(
        &self,
        targets: &[Site<1>],
        sources_by_key: &mut [Bits],
        budget: &mut Budget,
        visit: &mut impl FnMut(&Block<N>, Site<1>, Bits, &mut Budget) -> Result<(), E>,
    ) -> Result<(), E> {
        for (bit, source) in self.sources.iter().enumerate() {
            sources_by_key[source.key as usize] |= 1 << bit;
        }

        for &target in targets {
            let same_key = sources_by_key[target.key as usize];
            if same_key != 0 {
                budget.spend(EDGE)?;
                visit(self, target, same_key, budget)?;
            }
        }

        for source in self.sources {
            sources_by_key[source.key as usize] = 0;
        }
        Ok(())
    }
}

impl Block<'_, 1> {
    /// Returns the sources that are at `node` or have a path to it.
    pub(super) fn ancestors(&self, node: Node) -> Bits {
        let [ancestors] = self.reaching(node);
        ancestors
    }
}

/// How many of the targets a [`sweep`] compared with the sources of their key.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Coverage {
    /// The window covered every target that a source can reach.
    Exhaustive,
    /// A wider window may find more paths.
    Partial,
}

/// Computes which `sources` reach which `targets`, by bit-parallel propagation in topological
/// order. Each source has `N` nodes, which are tracked separately.
///
/// The sources are split into blocks, with one bit per source. A block is compared with the targets
/// from its first source to `window` positions after its last. For each of these targets that
/// shares a key with the block, `visit` receives the block, the target, and the set of the block's
/// sources that have this key.
pub(super) fn sweep<const N: usize, E: From<Exhausted>>(
    dag: &Dag,
    sources: &mut [Site<N>],
    targets: &mut [Site<1>],
    window: usize,
    budget: &mut Budget,
    mut visit: impl FnMut(&Block<N>, Site<1>, Bits, &mut Budget) -> Result<(), E>,
) -> Result<Coverage, E> {
    sources.sort_by_cached_key(|source| source.position(dag));
    targets.sort_by_cached_key(|target| target.position(dag));
    let last_targets = last_target_by_key(dag, sources, targets);
    let successors = Successors::new(dag);

    // Both tables are reused by all blocks.
    let mut sources_by_key: Vec<Bits> = vec![0; last_targets.len()];
    let mut rows: Vec<[Bits; N]> = Vec::new();

    let mut coverage = Coverage::Exhaustive;
    for block_sources in sources.chunks(Bits::BITS as usize) {
        let extent = Extent::new(dag, block_sources, &last_targets, window);
        if extent.is_cut_short {
            coverage = Coverage::Partial;
        }

        let start = extent.positions.start;
        mark_sources(dag, block_sources, extent.positions.clone(), &mut rows);
        budget.spend(successors.propagate(start, &mut rows))?;

        let block = Block {
            dag,
            sources: block_sources,
            start,
            rows: &rows,
        };
        let block_targets = targets_within(dag, targets, extent.positions);
        block.visit_targets(block_targets, &mut sources_by_key, budget, &mut visit)?;
    }
    Ok(coverage)
}

/// The positions that the sweep of one block covers.
struct Extent {
    positions: Range<usize>,
    /// `true` if the window ends before the last target of one of the block's keys.
    is_cut_short: bool,
}

impl Extent {
    /// Returns the extent from the first of `sources` to the last target of one of their keys, but
    /// to no more than `window` positions after the last source.
    fn new<const N: usize>(
        dag: &Dag,
        sources: &[Site<N>],
        last_targets: &[usize],
        window: usize,
    ) -> Extent {
        let start = sources[0].position(dag);
        let last_source = sources[sources.len() - 1].position(dag);
        let window_end = last_source.saturating_add(window);
        let last_target = sources
            .iter()
            .map(|source| last_targets[source.key as usize])
            .fold(start, usize::max);
        Extent {
            positions: start..last_target.min(window_end) + 1,
            is_cut_short: last_target > window_end,
        }
    }
}

/// Returns, for each key up to the highest one in use, the position of its last target or else 0.
/// `targets` must be sorted by position.
fn last_target_by_key<const N: usize>(
    dag: &Dag,
    sources: &[Site<N>],
    targets: &[Site<1>],
) -> Vec<usize> {
    let source_keys = sources.iter().map(|source| source.key);
    let target_keys = targets.iter().map(|target| target.key);
    let key_count = source_keys
        .chain(target_keys)
        .max()
        .map_or(0, |key| key as usize + 1);

    let mut last_targets = vec![0; key_count];
    for target in targets {
        last_targets[target.key as usize] = target.position(dag);
    }
    last_targets
}

/// Resets `rows` to one row per position in `span`, in which each source reaches only itself.
fn mark_sources<const N: usize>(
    dag: &Dag,
    sources: &[Site<N>],
    span: Range<usize>,
    rows: &mut Vec<[Bits; N]>,
) {
    rows.clear();
    rows.resize(span.len(), [0; N]);
    for (bit, source) in sources.iter().enumerate() {
        for (column, &node) in source.nodes.iter().enumerate() {
            if let Some(row) = rows.get_mut(position(dag, node) - span.start) {
                row[column] |= 1 << bit;
            }
        }
    }
}

fn targets_within<'a>(dag: &Dag, targets: &'a [Site<1>], span: Range<usize>) -> &'a [Site<1>] {
    let first = targets.partition_point(|target| target.position(dag) < span.start);
    let end = targets.partition_point(|target| target.position(dag) < span.end);
    &targets[first..end]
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

        // Each offset is now the end of its row. Filling the rows backward moves it to the start.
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
