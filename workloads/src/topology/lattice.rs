//! The links of the regular structures from which topologies are built.

use super::Edge;

/// Returns the links of a tree that is filled level by level.
pub(super) fn tree(n: usize, branching: usize) -> impl Iterator<Item = Edge> {
    (1..n).map(move |node| ((node - 1) / branching, node))
}

/// Returns a link between every two of `n` nodes, with the smaller endpoint first.
pub(super) fn clique(n: usize) -> impl Iterator<Item = Edge> {
    (0..n).flat_map(|node| (0..node).map(move |earlier| (earlier, node)))
}

/// Returns the links of a ring in which each node is adjacent to `radius` nodes on each side.
pub(super) fn ring(n: usize, radius: usize) -> impl Iterator<Item = Edge> {
    (1..=radius)
        .flat_map(move |step| (0..n).map(move |node| (node, (node + step) % n)))
        .filter(|(from, to)| from != to)
}

/// Returns the links of a grid that is filled row by row, as in Maelstrom.
pub(super) fn grid(n: usize) -> impl Iterator<Item = Edge> {
    let side = (1..)
        .find(|side| side * side >= n)
        .expect("some square is at least n");
    let horizontal = (1..n)
        .filter(move |node| node % side != 0)
        .map(|node| (node - 1, node));
    let vertical = (side..n).map(move |node| (node - side, node));
    horizontal.chain(vertical)
}
