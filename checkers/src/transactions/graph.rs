//! The dependency graph, and filtered views of it.
//!
//! The first nodes are the transactions. The others are auxiliary: where each of n transactions
//! precedes each of m others, routing through an auxiliary node takes n + m edges instead of n·m.
//!
//! Snapshot isolation allows cycles with two adjacent anti-dependencies. To find only the forbidden
//! cycles, a traversal tracks whether it reached a node through an anti-dependency:
//!
//! ```text
//!   (T1, not by rw) ──rw──► (T2, by rw) ──ww──► (T3, not by rw)
//!                                       ──rw──✗ an adjacent rw edge is not followed
//! ```

use std::ops::Range;

use petgraph::Direction;
use petgraph::visit::{
    GraphBase, GraphRef, IntoNeighbors, IntoNeighborsDirected, IntoNodeIdentifiers, VisitMap,
    Visitable,
};

use super::edge::{Edge, EdgeKind, EdgeKinds};
use crate::index::Index;

/// A graph in compressed sparse row form, indexed by source and by target.
pub(super) struct Graph {
    pub nodes: u32,
    /// The number of transactions, which are the first nodes.
    pub transactions: u32,
    out_offsets: Vec<u32>,
    /// The edges, sorted by source.
    pub edges: Vec<Edge>,
    in_offsets: Vec<u32>,
    /// The source and kind of each edge, sorted by target.
    sources: Vec<(u32, EdgeKind)>,
}

impl Graph {
    /// Indexes `edges`. Of the `nodes` nodes, the first `transactions` are transactions.
    pub(super) fn new(transactions: u32, nodes: u32, edges: &[Edge]) -> Graph {
        let outgoing = Rows::group(nodes, edges, |edge| edge.from, |edge| *edge);
        let incoming = Rows::group(nodes, edges, |edge| edge.to, |edge| (edge.from, edge.kind));
        Graph {
            nodes,
            transactions,
            out_offsets: outgoing.offsets,
            edges: outgoing.entries,
            in_offsets: incoming.offsets,
            sources: incoming.entries,
        }
    }

    pub(super) fn is_transaction(&self, node: u32) -> bool {
        node < self.transactions
    }

    /// Returns the outgoing edges of `node`, as indices into [`Graph::edges`].
    pub(super) fn edges_of(&self, node: u32) -> Range<usize> {
        row(&self.out_offsets, node)
    }

    fn sources_of(&self, node: u32) -> &[(u32, EdgeKind)] {
        &self.sources[row(&self.in_offsets, node)]
    }
}

/// One entry per edge, grouped by node. Those of node n are `entries[offsets[n]..offsets[n + 1]]`.
struct Rows<T> {
    offsets: Vec<u32>,
    entries: Vec<T>,
}

impl<T> Rows<T> {
    /// Groups `edges` by `node_of` with a stable counting sort, and stores `entry_of(edge)` for
    /// each.
    fn group(
        nodes: u32,
        edges: &[Edge],
        node_of: impl Fn(&Edge) -> u32,
        entry_of: impl Fn(&Edge) -> T,
    ) -> Rows<T> {
        let offsets = row_offsets(nodes as usize, edges.iter().map(&node_of));

        // The initial entries are placeholders, all of which are overwritten.
        let mut entries: Vec<T> = edges.iter().map(&entry_of).collect();
        let mut next_free = offsets.clone();
        for edge in edges {
            let index = &mut next_free[node_of(edge) as usize];
            entries[*index as usize] = entry_of(edge);
            *index += 1;
        }
        Rows { offsets, entries }
    }
}

/// Returns the offset at which each row starts, followed by the end of the last row. `rows` yields
/// the row of each entry.
pub(super) fn row_offsets(row_count: usize, rows: impl Iterator<Item = u32>) -> Vec<u32> {
    let mut offsets = vec![0; row_count + 1];
    for row in rows {
        offsets[row as usize + 1] += 1;
    }
    for row in 1..offsets.len() {
        offsets[row] += offsets[row - 1];
    }
    offsets
}

fn row(offsets: &[u32], node: u32) -> Range<usize> {
    offsets[node as usize] as usize..offsets[node as usize + 1] as usize
}

/// A traversal state: a node, and whether it was reached through an anti-dependency.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct State(u32);

impl State {
    pub(super) fn new(node: u32, via_anti: bool) -> State {
        State(2 * node + u32::from(via_anti))
    }

    /// Returns the number of states of `graph`.
    pub(super) fn count(graph: &Graph) -> usize {
        2 * graph.nodes as usize
    }

    /// Returns a number below [`State::count`].
    pub(super) fn index(self) -> usize {
        self.0 as usize
    }

    pub(super) fn node(self) -> u32 {
        self.0 / 2
    }

    pub(super) fn via_anti(self) -> bool {
        self.0 % 2 == 1
    }
}

/// A restriction on the anti-dependencies in a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AntiDependencyRule {
    /// No restriction. Anti-dependencies are not tracked.
    Any,
    /// No two anti-dependencies are adjacent.
    NonAdjacent,
    /// At most one anti-dependency.
    AtMostOne,
}

/// A view of a graph that is restricted to some nodes and edge kinds. Its vertices are [`State`]s.
#[derive(Clone, Copy)]
pub(super) struct GraphView<'a> {
    pub graph: &'a Graph,
    pub kinds: EdgeKinds,
    pub rule: AntiDependencyRule,
    /// The nodes in the view.
    pub nodes: &'a [u32],
    /// The component of each node. Edges between different components are excluded.
    pub component_of: &'a [Option<Index>],
}

impl GraphView<'_> {
    /// Returns the state after following `edge` from `state`, or `None` if the view excludes that.
    pub(super) fn follow(&self, state: State, edge: &Edge) -> Option<State> {
        let via_anti = self.via_anti_after(state.via_anti(), edge.kind)?;
        self.same_component(edge.from, edge.to)
            .then_some(State::new(edge.to, via_anti))
    }

    /// Returns [`State::via_anti`] after following an edge of this kind, or `None` if the edge is
    /// not allowed.
    fn via_anti_after(&self, via_anti: bool, kind: EdgeKind) -> Option<bool> {
        if !(self.kinds | EdgeKind::Continuation).contains(kind) {
            return None;
        }

        match self.rule {
            AntiDependencyRule::Any => Some(false),
            _ if kind == EdgeKind::Continuation => Some(via_anti),
            _ if kind.is_anti_dependency() && via_anti => None,
            _ if kind.is_anti_dependency() => Some(true),
            AntiDependencyRule::NonAdjacent => Some(false),
            AntiDependencyRule::AtMostOne => Some(via_anti),
        }
    }

    /// Returns `true` if `from` is a state of the view, and an edge of this kind leads from there
    /// to `to`.
    fn leads(&self, from: State, kind: EdgeKind, to: State) -> bool {
        let exists = !from.via_anti() || self.rule != AntiDependencyRule::Any;
        exists && self.via_anti_after(from.via_anti(), kind) == Some(to.via_anti())
    }

    fn same_component(&self, a: u32, b: u32) -> bool {
        self.component_of[a as usize] == self.component_of[b as usize]
    }
}

/// An iterator over the successors or the predecessors of a [`State`].
pub(super) struct Neighbors<'a> {
    view: GraphView<'a>,
    state: State,
    outgoing: std::slice::Iter<'a, Edge>,
    incoming: std::slice::Iter<'a, (u32, EdgeKind)>,
    /// The second state of the predecessor that was just returned, if that state is a neighbor too.
    twin: Option<State>,
}

impl Iterator for Neighbors<'_> {
    type Item = State;

    fn next(&mut self) -> Option<State> {
        // At most one of `outgoing` and `incoming` has edges, depending on the direction.
        self.next_successor().or_else(|| self.next_predecessor())
    }
}

impl Neighbors<'_> {
    fn next_successor(&mut self) -> Option<State> {
        self.outgoing
            .find_map(|edge| self.view.follow(self.state, edge))
    }

    /// Returns the next state that leads to `self.state`. Both states of a source node may do so.
    fn next_predecessor(&mut self) -> Option<State> {
        if let Some(twin) = self.twin.take() {
            return Some(twin);
        }

        for &(source, kind) in self.incoming.by_ref() {
            if !self.view.same_component(self.state.node(), source) {
                continue;
            }

            let mut predecessors = [State::new(source, false), State::new(source, true)]
                .into_iter()
                .filter(|&from| self.view.leads(from, kind, self.state));
            if let Some(first) = predecessors.next() {
                self.twin = predecessors.next();
                return Some(first);
            }
        }
        None
    }
}

impl GraphBase for GraphView<'_> {
    type NodeId = State;
    type EdgeId = usize;
}

impl GraphRef for GraphView<'_> {}

impl<'a> IntoNeighbors for GraphView<'a> {
    type Neighbors = Neighbors<'a>;

    fn neighbors(self, state: State) -> Neighbors<'a> {
        self.neighbors_directed(state, Direction::Outgoing)
    }
}

impl<'a> IntoNeighborsDirected for GraphView<'a> {
    type NeighborsDirected = Neighbors<'a>;

    fn neighbors_directed(self, state: State, direction: Direction) -> Neighbors<'a> {
        let graph = self.graph;
        let (outgoing, incoming) = match direction {
            Direction::Outgoing => (&graph.edges[graph.edges_of(state.node())], &[][..]),
            Direction::Incoming => (&[][..], graph.sources_of(state.node())),
        };
        Neighbors {
            view: self,
            state,
            outgoing: outgoing.iter(),
            incoming: incoming.iter(),
            twin: None,
        }
    }
}

impl<'a> IntoNodeIdentifiers for GraphView<'a> {
    type NodeIdentifiers = Box<dyn Iterator<Item = State> + 'a>;

    fn node_identifiers(self) -> Self::NodeIdentifiers {
        let nodes = self.nodes.iter();
        if self.rule == AntiDependencyRule::Any {
            Box::new(nodes.map(|&node| State::new(node, false)))
        } else {
            Box::new(nodes.flat_map(|&node| [State::new(node, false), State::new(node, true)]))
        }
    }
}

/// The bit set of petgraph's own graphs, which it does not export by name.
type BitSet = <petgraph::Graph<(), ()> as Visitable>::Map;

/// The states that a traversal has visited.
pub(super) struct Visited(BitSet);

impl VisitMap<State> for Visited {
    fn visit(&mut self, state: State) -> bool {
        self.0.visit(state.index())
    }

    fn is_visited(&self, state: &State) -> bool {
        self.0.is_visited(&state.index())
    }

    fn unvisit(&mut self, state: State) -> bool {
        self.0.unvisit(state.index())
    }
}

impl Visitable for GraphView<'_> {
    type Map = Visited;

    fn visit_map(&self) -> Visited {
        Visited(BitSet::with_capacity(State::count(self.graph)))
    }

    fn reset_map(&self, visited: &mut Visited) {
        visited.0.clear();
        visited.0.grow(State::count(self.graph));
    }
}
