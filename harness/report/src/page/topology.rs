//! Who is whose neighbour, and where they are drawn.

use std::collections::BTreeSet;

use rustc_hash::FxHashMap;
use serde::Serialize;
use swelkie_store::archive::{Archive, Messages, Window};

use super::columns::Columns;
use crate::layout::positions;

/// The nodes as a graph; its edges are columns.
#[derive(Serialize)]
pub struct GraphLayout {
    /// Whether nodes were told these neighbours; else they are those that sent each other
    /// messages.
    told: bool,
    /// By node, in the unit square.
    position: Vec<(f32, f32)>,
}

/// Adds the edges as columns. None where nobody told a topology and nodes sent each other
/// nothing.
pub fn add(columns: &mut Columns, archive: &Archive, messages: &Messages) -> Option<GraphLayout> {
    let nodes = &archive.report.plan.nodes;
    let told = told(archive, messages);
    let is_told = told.is_some();
    let edges: Vec<(usize, usize)> = told
        .unwrap_or_else(|| linked(archive, nodes))
        .into_iter()
        .collect();
    if edges.is_empty() {
        return None;
    }
    let shape = archive.report.plan.topology.as_deref().filter(|_| is_told);
    let position = positions(nodes.len(), &edges, shape);
    columns.deltas("edge.from", edges.iter().map(|edge| edge.0 as u64));
    columns.plain("edge.to", edges.iter().map(|edge| edge.1 as u64));
    Some(GraphLayout {
        told: is_told,
        position: position
            .iter()
            .map(|&(x, y)| (x as f32, y as f32))
            .collect(),
    })
}

/// A link, whichever way it was named.
fn link(a: usize, b: usize) -> (usize, usize) {
    (a.min(b), a.max(b))
}

/// The neighbours that nodes were told, each pair once.
fn told(archive: &Archive, messages: &Messages) -> Option<BTreeSet<(usize, usize)>> {
    /// The request comes before operations do, after each node's `init`.
    const EARLY: usize = 100_000;
    archive.report.plan.topology.as_ref()?;
    // The window may begin later.
    let of_beginning = || archive.messages(&Window::first(EARLY)).ok()?.topology();
    let links = messages.topology().or_else(of_beginning)?;
    Some(links.into_iter().map(|(a, b)| link(a, b)).collect())
}

/// Who sent whom a message.
fn linked(archive: &Archive, nodes: &[String]) -> BTreeSet<(usize, usize)> {
    let index: FxHashMap<&str, usize> = (nodes.iter().map(String::as_str)).zip(0..).collect();
    let links = archive.report.links.iter().filter(|link| link.messages > 0);
    let ends = links.filter_map(|link| Some((*index.get(&*link.src)?, *index.get(&*link.dest)?)));
    ends.filter(|(a, b)| a != b)
        .map(|(a, b)| link(a, b))
        .collect()
}
