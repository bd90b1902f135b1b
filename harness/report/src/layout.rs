//! Graph layout for drawing a topology.
//!
//! ```text
//!   grid  o─o─o    ring  o o    star   o    tree    o
//!         o─o─o         o   o        o─o─o         o o
//!         o─o            o o           o         oo  oo
//! ```
//!
//! Regular shapes such as these have fixed layouts. Other graphs, unless they are very large, are
//! laid out by stress majorization, which makes the distance between two nodes approximate their
//! hop count. See Gansner, Koren and North, "Graph Drawing by Stress Majorization" (GD 2004).
//!
//! The layout is deterministic: it depends only on the graph.

use std::collections::VecDeque;
use std::f64::consts::TAU;

use swelkie_workloads::topology::Shape;

/// Larger graphs are drawn as a circle, because all-pairs distances would take too long.
const MAX_STRESS_NODES: usize = 400;

/// The x and y coordinates of a node.
type Point = (f64, f64);

/// Returns the position of each node in the unit square, with (0, 0) at the top left.
///
/// `edges` are undirected pairs of node indices. `shape` is the shape from which the topology was
/// generated, such as a grid or a tree, if there is one. Disconnected nodes are placed away from
/// the others.
///
/// # Panics
/// May panic if an edge refers to an index that is not less than `nodes`.
#[must_use]
pub(crate) fn positions(
    nodes: usize,
    edges: &[(usize, usize)],
    shape: Option<Shape>,
) -> Vec<Point> {
    fit_to_unit_square(match shape {
        Some(Shape::Line) => line(nodes),
        Some(Shape::Grid) => grid(nodes),
        Some(Shape::Tree { branching }) => tree(nodes, branching),
        Some(Shape::Star) => star(nodes),
        Some(Shape::Ring | Shape::Total | Shape::SmallWorld { .. }) => ring(nodes),
        _ if edges.is_empty() || nodes > MAX_STRESS_NODES => ring(nodes),
        _ => stress_layout(nodes, edges),
    })
}

/// Lays out a line as one row, or as rows of alternating direction if it is long.
fn line(nodes: usize) -> Vec<Point> {
    const MAX_ROW_LEN: usize = 12;
    if nodes <= MAX_ROW_LEN {
        return (0..nodes).map(|node| (node as f64, 0.0)).collect();
    }

    // Make the drawing about twice as wide as it is high.
    let width = ((nodes as f64 * 2.0).sqrt().ceil() as usize).max(MAX_ROW_LEN);
    (0..nodes)
        .map(|node| {
            let row = node / width;
            let offset = node % width;
            let column = if row.is_multiple_of(2) {
                offset
            } else {
                width - 1 - offset
            };
            (column as f64, row as f64)
        })
        .collect()
}

/// Lays out a grid in rows of ⌈√n⌉ nodes, matching the construction of the topology.
fn grid(nodes: usize) -> Vec<Point> {
    let width = (nodes as f64).sqrt().ceil().max(1.0) as usize;
    (0..nodes)
        .map(|node| ((node % width) as f64, (node / width) as f64))
        .collect()
}

/// Lays out a tree level by level, with each parent centered above its children.
fn tree(nodes: usize, branching: usize) -> Vec<Point> {
    let mut points = Vec::with_capacity(nodes);
    let mut width: usize = 1;
    let mut depth = 0;
    while points.len() < nodes {
        // Space the nodes as if the level were full, so that children stay below their parents.
        for index in 0..width.min(nodes - points.len()) {
            points.push(((index as f64 + 0.5) / width as f64, f64::from(depth)));
        }
        width = width.saturating_mul(branching);
        depth += 1;
    }

    let max_depth = f64::from((depth - 1).max(1));
    points.iter().map(|&(x, y)| (x, y / max_depth)).collect()
}

fn star(nodes: usize) -> Vec<Point> {
    let mut points = vec![(0.0, 0.0)];
    points.extend(ring(nodes.saturating_sub(1)));
    points.truncate(nodes);
    points
}

/// Lays out the nodes on the unit circle, clockwise from the top.
fn ring(nodes: usize) -> Vec<Point> {
    (0..nodes)
        .map(|node| {
            let (sin, cos) = libm::sincos(TAU * node as f64 / nodes as f64);
            (sin, -cos)
        })
        .collect()
}

/// Lays out an arbitrary graph by stress majorization.
fn stress_layout(nodes: usize, edges: &[(usize, usize)]) -> Vec<Point> {
    const ROUNDS: usize = 120;
    const MAX_PERTURBATION: f64 = 0.05;
    /// Multiples of this number have evenly spread fractional parts.
    const INVERSE_GOLDEN_RATIO: f64 = 0.618;

    let hops = hop_counts(nodes, edges);
    let diameter = hops.iter().copied().fold(1.0, f64::max);

    // Start from a circle, which is deterministic and has no coincident nodes. Perturb the radii so
    // that symmetric graphs do not get stuck in a folded layout.
    let mut points = ring(nodes);
    for (node, (x, y)) in points.iter_mut().enumerate() {
        let perturbation = MAX_PERTURBATION * (node as f64 * INVERSE_GOLDEN_RATIO).fract();
        let radius = diameter / 2.0 * (1.0 + perturbation);
        *x *= radius;
        *y *= radius;
    }

    for _ in 0..ROUNDS {
        for node in 0..nodes {
            points[node] = next_position(node, &points, &hops);
        }
    }
    points
}

/// Returns the next position of `node`: the mean of the positions that each other node would
/// prefer for it, weighted by the inverse square of the hop count.
///
/// `hops` is the row-major matrix of hop counts between all pairs of nodes.
fn next_position(node: usize, points: &[Point], hops: &[f64]) -> Point {
    let (x, y) = points[node];
    let mut sum_x = 0.0;
    let mut sum_y = 0.0;
    let mut weights = 0.0;

    for (other, &(other_x, other_y)) in points.iter().enumerate() {
        if other == node {
            continue;
        }
        let target = hops[node * points.len() + other];
        let weight = 1.0 / (target * target);
        let dx = x - other_x;
        let dy = y - other_y;
        // Avoid dividing by zero if two nodes coincide.
        let distance = libm::hypot(dx, dy).max(1e-9);
        sum_x += weight * (other_x + dx * target / distance);
        sum_y += weight * (other_y + dy * target / distance);
        weights += weight;
    }

    if weights == 0.0 {
        // The graph has no other node.
        (x, y)
    } else {
        (sum_x / weights, sum_y / weights)
    }
}

/// Returns the row-major matrix of hop counts between all pairs of nodes. Disconnected pairs get
/// the largest hop count plus one.
fn hop_counts(nodes: usize, edges: &[(usize, usize)]) -> Vec<f64> {
    let mut neighbors = vec![Vec::new(); nodes];
    for &(a, b) in edges.iter().filter(|(a, b)| a != b) {
        neighbors[a].push(b);
        neighbors[b].push(a);
    }

    let hops: Vec<Option<u32>> = (0..nodes)
        .flat_map(|start| hops_from(start, &neighbors))
        .collect();
    let diameter = hops.iter().flatten().copied().fold(1, u32::max);
    hops.into_iter()
        .map(|count| f64::from(count.unwrap_or(diameter + 1)))
        .collect()
}

/// Returns the hop count from `start` to each node that it can reach, by breadth-first search.
fn hops_from(start: usize, neighbors: &[Vec<usize>]) -> Vec<Option<u32>> {
    let mut hops = vec![None; neighbors.len()];
    hops[start] = Some(0);

    let mut queue = VecDeque::from([(start, 0)]);
    while let Some((node, distance)) = queue.pop_front() {
        for &next in &neighbors[node] {
            if hops[next].is_none() {
                hops[next] = Some(distance + 1);
                queue.push_back((next, distance + 1));
            }
        }
    }
    hops
}

/// Returns the smallest and the largest of `values`.
fn bounds(values: impl Iterator<Item = f64>) -> (f64, f64) {
    values.fold((f64::INFINITY, f64::NEG_INFINITY), |(min, max), value| {
        (min.min(value), max.max(value))
    })
}

/// Scales and centers `points` to fit the unit square, preserving the aspect ratio.
fn fit_to_unit_square(mut points: Vec<Point>) -> Vec<Point> {
    let (left, right) = bounds(points.iter().map(|&(x, _)| x));
    let (top, bottom) = bounds(points.iter().map(|&(_, y)| y));
    let size = (right - left).max(bottom - top);

    for (x, y) in &mut points {
        if size > 0.0 {
            *x = 0.5 + (*x - (left + right) / 2.0) / size;
            *y = 0.5 + (*y - (top + bottom) / 2.0) / size;
        } else {
            *x = 0.5;
            *y = 0.5;
        }
    }
    points
}

#[cfg(test)]
mod tests {
    use super::*;

    fn distance((ax, ay): Point, (bx, by): Point) -> f64 {
        libm::hypot(ax - bx, ay - by)
    }

    fn min_distance(points: &[Point]) -> f64 {
        (0..points.len())
            .flat_map(|a| (0..a).map(move |b| distance(points[a], points[b])))
            .fold(f64::INFINITY, f64::min)
    }

    #[test]
    fn layouts_fit_the_square_without_overlap() {
        let chain: Vec<(usize, usize)> = (1..30).map(|node| (node - 1, node)).collect();
        for shape in [
            "line",
            "grid",
            "tree",
            "tree4",
            "total",
            "ring",
            "star",
            "scale-free(2)",
            "mine.json",
        ] {
            for nodes in [0, 1, 2, 3, 5, 25, 30] {
                let edges: Vec<_> = chain
                    .iter()
                    .copied()
                    .filter(|&(_, to)| to < nodes)
                    .collect();
                let points = positions(nodes, &edges, shape.parse().ok());
                assert_eq!(points.len(), nodes);
                let inside = |value: f64| (-1e-9..=1.0 + 1e-9).contains(&value);
                assert!(
                    points.iter().all(|&(x, y)| inside(x) && inside(y)),
                    "{shape} {nodes}: {points:?}"
                );
                assert!(min_distance(&points) > 0.01, "{shape} {nodes}: {points:?}");
            }
        }
    }

    #[test]
    fn stress_layout_unfolds_a_ring() {
        // A ring of twelve nodes with permuted indices. Neighbors must end up close together.
        let node_at = |step: usize| step * 5 % 12;
        let edges: Vec<_> = (0..12)
            .map(|step| (node_at(step), node_at((step + 1) % 12)))
            .collect();
        let points = positions(12, &edges, None);
        let longest = edges
            .iter()
            .map(|&(a, b)| distance(points[a], points[b]))
            .fold(0.0, f64::max);
        assert!(longest < 0.35, "{points:?}");
        assert!(
            distance(points[node_at(0)], points[node_at(6)]) > 0.8,
            "{points:?}"
        );
    }

    #[test]
    fn disconnected_nodes_do_not_overlap() {
        let points = positions(6, &[(0, 1), (2, 3)], None);
        assert!(min_distance(&points) > 0.05, "{points:?}");
    }
}
