//! Encodes the topology of a run: its edges and the position of each node.

use std::collections::BTreeSet;

use rustc_hash::FxHashMap;
use serde::Serialize;
use swelkie_spec::TopologyChoice;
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
    let nodes = archive.report.nodes();
    let assigned = assigned_edges(archive, messages);
    let is_assigned = assigned.is_some();
    let edges = Vec::from_iter(assigned.unwrap_or_else(|| observed_edges(archive, nodes)));
    if edges.is_empty() {
        return None;
    }

    columns.add_deltas("edge.from", edges.iter().map(|&(from, _)| from as u64));
    columns.add_plain("edge.to", edges.iter().map(|&(_, to)| to as u64));

    // Use the layout of the named shape only for assigned edges. Edges that were inferred from
    // messages need not have that shape.
    let shape = match archive.report.spec.topology() {
        Some(TopologyChoice::Shape(shape)) if is_assigned => Some(shape),
        _ => None,
    };
    let position = positions(nodes.len(), &edges, shape)
        .into_iter()
        .map(|(x, y)| (x as f32, y as f32))
        .collect();
    Some(GraphLayout {
        assigned: is_assigned,
        position,
    })
}

/// Normalizes an undirected edge.
fn undirected(a: usize, b: usize) -> (usize, usize) {
    (a.min(b), a.max(b))
}

/// Returns the distinct edges in the `topology` message that the nodes received.
fn assigned_edges(archive: &Archive, messages: &Messages) -> Option<BTreeSet<(usize, usize)>> {
    /// The `topology` message is sent after `init` and before any operation, so it is near the
    /// start.
    const SEARCH_LIMIT: usize = 100_000;

    archive.report.spec.topology()?;
    let links = match messages.topology() {
        Some(links) => links,
        // The report's window may start after the `topology` message.
        None => archive
            .messages(&Window::first(SEARCH_LIMIT))
            .ok()?
            .topology()?,
    };
    Some(links.into_iter().map(|(a, b)| undirected(a, b)).collect())
}

/// Returns the pairs of nodes that exchanged at least one message.
fn observed_edges(archive: &Archive, nodes: &[String]) -> BTreeSet<(usize, usize)> {
    let index: FxHashMap<&str, usize> = nodes.iter().map(String::as_str).zip(0..).collect();
    let mut edges = BTreeSet::new();
    for link in &archive.report.links {
        if link.messages > 0
            && let Some(&src) = index.get(&*link.src)
            && let Some(&dest) = index.get(&*link.dest)
            && src != dest
        {
            edges.insert(undirected(src, dest));
        }
    }
    edges
}
