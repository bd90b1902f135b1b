//! Encodes the topology of a run: its edges and the position of each node.

use std::collections::BTreeSet;

use rustc_hash::FxHashMap;
use serde::Serialize;
use swelkie_store::archive::{Archive, Messages, Window};

use super::columns::Columns;
use crate::layout::positions;

/// The layout of the topology graph. The edges are stored as columns.
#[derive(Serialize)]
pub(crate) struct GraphLayout {
    /// `true` if the edges come from the `topology` message. Otherwise they connect the nodes that
    /// exchanged messages.
    assigned: bool,
    /// The position of each node in the unit square.
    position: Vec<(f32, f32)>,
}

/// Adds the edges as columns and returns the layout. Returns `None` if there are no edges.
pub(super) fn add(
    columns: &mut Columns,
    archive: &Archive,
    messages: &Messages,
) -> Option<GraphLayout> {
    let nodes = &archive.report.plan.nodes;
    let assigned = assigned(archive, messages);
    let is_assigned = assigned.is_some();
    let edges: Vec<(usize, usize)> = assigned
        .unwrap_or_else(|| observed_edges(archive, nodes))
        .into_iter()
        .collect();
    if edges.is_empty() {
        return None;
    }
    let shape = archive
        .report
        .plan
        .topology
        .as_deref()
        .filter(|_| is_assigned);
    let position = positions(nodes.len(), &edges, shape);
    columns.add_deltas("edge.from", edges.iter().map(|edge| edge.0 as u64));
    columns.add_plain("edge.to", edges.iter().map(|edge| edge.1 as u64));
    Some(GraphLayout {
        assigned: is_assigned,
        position: position
            .iter()
            .map(|&(x, y)| (x as f32, y as f32))
            .collect(),
    })
}

/// Normalizes an undirected edge.
fn undirected(a: usize, b: usize) -> (usize, usize) {
    (a.min(b), a.max(b))
}

/// Returns the distinct edges in the `topology` message that the nodes received.
fn assigned(archive: &Archive, messages: &Messages) -> Option<BTreeSet<(usize, usize)>> {
    /// The `topology` message is sent after `init` and before any operation, so it is near the
    /// start.
    const SEARCH_LIMIT: usize = 100_000;
    archive.report.plan.topology.as_ref()?;
    // The report's window may start after the `topology` message.
    let from_start = || {
        archive
            .messages(&Window::first(SEARCH_LIMIT))
            .ok()?
            .topology()
    };
    let links = messages.topology().or_else(from_start)?;
    Some(links.into_iter().map(|(a, b)| undirected(a, b)).collect())
}

/// Returns the pairs of nodes that exchanged at least one message.
fn observed_edges(archive: &Archive, nodes: &[String]) -> BTreeSet<(usize, usize)> {
    let index: FxHashMap<&str, usize> = (nodes.iter().map(String::as_str)).zip(0..).collect();
    let links = archive.report.links.iter().filter(|link| link.messages > 0);
    let pairs = links.filter_map(|link| Some((*index.get(&*link.src)?, *index.get(&*link.dest)?)));
    pairs
        .filter(|(a, b)| a != b)
        .map(|(a, b)| undirected(a, b))
        .collect()
}
