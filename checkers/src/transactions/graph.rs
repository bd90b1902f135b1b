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

use petgraph::visit::{
    GraphBase, GraphRef, IntoNeighbors, IntoNeighborsDirected, IntoNodeIdentifiers, Visitable,
};
use petgraph::{Direction, Graph as Petgraph};

/// Kinds of edges, one bit each.
pub(super) mod kind {
    /// The target wrote the next version of a key that the source wrote.
    pub(crate) const WW: u16 = 1;
    /// The target read a version that the source wrote.
    pub(crate) const WR: u16 = 2;
    /// The target wrote the version after the one that the source read.
    pub(crate) const RW: u16 = 4;
    /// One process ran the source and then the target.
    pub(crate) const PROCESS: u16 = 8;
    /// The source completed before the target was invoked.
    pub(crate) const REALTIME: u16 = 16;
    /// Anti-dependencies inferred from process order or from real time.
    pub(crate) const RW_PROCESS: u16 = 32;
    pub(crate) const RW_REALTIME: u16 = 64;
    /// Write dependencies inferred from process order or from real time.
    pub(crate) const WW_PROCESS: u16 = 128;
    pub(crate) const WW_REALTIME: u16 = 256;
    /// An edge out of an auxiliary node, which continues the anti-dependency that led there.
    pub(crate) const CONTINUATION: u16 = 512;
    /// A write dependency that holds only if the indeterminate target committed.
    pub(crate) const WW_INDETERMINATE: u16 = 1024;
    /// All anti-dependencies.
    pub(crate) const ANTI: u16 = RW | RW_PROCESS | RW_REALTIME;
}

/// A dependency: `from` must precede `to`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Edge {
    pub from: u32,
    pub to: u32,
    pub kind: u16,
    /// The version that causes the dependency, or `UNKNOWN` for process order and real time.
    pub version: u32,
}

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
    sources: Vec<(u32, u16)>,
}

impl Graph {
    pub(super) fn new(transactions: u32, nodes: u32, unsorted: Vec<Edge>) -> Graph {
        let offsets = |endpoint: &dyn Fn(&Edge) -> u32| {
            let mut starts = vec![0; nodes as usize + 2];
            for edge in &unsorted {
                starts[endpoint(edge) as usize + 2] += 1;
            }
            for node in 2..starts.len() {
                starts[node] += starts[node - 1];
            }
            starts
        };
        // While the arrays are filled, entry n + 1 is the index for the next edge of node n.
        let (mut out_offsets, mut in_offsets) =
            (offsets(&|edge| edge.from), offsets(&|edge| edge.to));
        let mut edges = vec![
            Edge {
                from: 0,
                to: 0,
                kind: 0,
                version: 0
            };
            unsorted.len()
        ];
        let mut sources = vec![(0, 0); unsorted.len()];
        for edge in unsorted {
            let index = &mut out_offsets[edge.from as usize + 1];
            edges[*index as usize] = edge;
            *index += 1;
            let index = &mut in_offsets[edge.to as usize + 1];
            sources[*index as usize] = (edge.from, edge.kind);
            *index += 1;
        }
        Graph {
            nodes,
            transactions,
            out_offsets,
            edges,
            in_offsets,
            sources,
        }
    }

    /// Returns the outgoing edges of `node`, as indices into [`Graph::edges`].
    pub(crate) fn edges_of(&self, node: u32) -> std::ops::Range<usize> {
        self.out_offsets[node as usize] as usize..self.out_offsets[node as usize + 1] as usize
    }

    fn sources_of(&self, node: u32) -> &[(u32, u16)] {
        let range =
            self.in_offsets[node as usize] as usize..self.in_offsets[node as usize + 1] as usize;
        &self.sources[range]
    }
}

/// A traversal state: `2 * node`, plus 1 if the node was reached through an anti-dependency.
pub(super) type State = u32;

/// A restriction on the anti-dependencies in a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AntiDependencyRule {
    /// No restriction.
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
    pub kinds: u16,
    pub rule: AntiDependencyRule,
    /// The nodes in the view.
    pub nodes: &'a [u32],
    /// The component of each node. Edges between different components are excluded.
    pub component_of: &'a [u32],
}

impl GraphView<'_> {
    /// Returns the anti-dependency flag (0 or 1) after following an edge of this kind from a state
    /// with flag `via_anti`, or `None` if the edge is not allowed.
    pub(super) fn follow(&self, via_anti: u32, kind: u16) -> Option<u32> {
        if kind & (self.kinds | kind::CONTINUATION) == 0 {
            return None;
        }
        let anti = kind & kind::ANTI != 0;
        match self.rule {
            AntiDependencyRule::Any => Some(0),
            _ if kind == kind::CONTINUATION => Some(via_anti),
            _ if anti => (via_anti == 0).then_some(1),
            AntiDependencyRule::NonAdjacent => Some(0),
            AntiDependencyRule::AtMostOne => Some(via_anti),
        }
    }

    fn same_component(&self, a: u32, b: u32) -> bool {
        self.component_of[a as usize] == self.component_of[b as usize]
    }
}

/// An iterator over the neighbors of a [`State`].
pub(super) struct Neighbors<'a> {
    view: GraphView<'a>,
    node: u32,
    via_anti: u32,
    outgoing: std::ops::Range<usize>,
    incoming: std::slice::Iter<'a, (u32, u16)>,
    /// The second state of the predecessor that was just returned, if that state is a neighbor too.
    twin: Option<State>,
}

impl Iterator for Neighbors<'_> {
    type Item = State;

    fn next(&mut self) -> Option<State> {
        if let Some(twin) = self.twin.take() {
            return Some(twin);
        }
        for edge in self.outgoing.by_ref() {
            let edge = self.view.graph.edges[edge];
            if let Some(via_anti) = self.view.follow(self.via_anti, edge.kind)
                && self.view.same_component(self.node, edge.to)
            {
                return Some(2 * edge.to + via_anti);
            }
        }
        for &(from, kind) in self.incoming.by_ref() {
            if !self.view.same_component(self.node, from) {
                continue;
            }
            let leads_here = |via_anti| self.view.follow(via_anti, kind) == Some(self.via_anti);
            let twin = self.view.rule != AntiDependencyRule::Any && leads_here(1);
            match (leads_here(0), twin) {
                (true, twin) => {
                    self.twin = twin.then_some(2 * from + 1);
                    return Some(2 * from);
                }
                (false, true) => return Some(2 * from + 1),
                (false, false) => {}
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
        let (node, via_anti) = (state / 2, state % 2);
        let (outgoing, incoming) = match direction {
            Direction::Outgoing => (self.graph.edges_of(node), &[][..]),
            Direction::Incoming => (0..0, self.graph.sources_of(node)),
        };
        Neighbors {
            view: self,
            node,
            via_anti,
            outgoing,
            incoming: incoming.iter(),
            twin: None,
        }
    }
}

impl<'a> IntoNodeIdentifiers for GraphView<'a> {
    type NodeIdentifiers = Box<dyn Iterator<Item = State> + 'a>;

    fn node_identifiers(self) -> Self::NodeIdentifiers {
        let states_per_node = if self.rule == AntiDependencyRule::Any {
            1
        } else {
            2
        };
        Box::new(
            (self.nodes.iter()).flat_map(move |&node| {
                (0..states_per_node).map(move |via_anti| 2 * node + via_anti)
            }),
        )
    }
}

impl Visitable for GraphView<'_> {
    type Map = <Petgraph<(), ()> as Visitable>::Map;

    fn visit_map(&self) -> Self::Map {
        Self::Map::with_capacity(2 * self.graph.nodes as usize)
    }

    fn reset_map(&self, map: &mut Self::Map) {
        map.clear();
        map.grow(2 * self.graph.nodes as usize);
    }
}
