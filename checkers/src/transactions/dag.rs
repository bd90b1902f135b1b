//! A precedence graph that can grow, and a topological order of its nodes.

use std::collections::BinaryHeap;

use petgraph::Direction;
use petgraph::algo::astar;
use petgraph::graph::{DiGraph, EdgeIndex, EdgeReference, NodeIndex};
use petgraph::visit::{EdgeFiltered, EdgeRef};

use super::graph::kind;
use super::versions::{NO_TRANSACTION, UNKNOWN, VersionId};

pub(super) type Node = u32;

/// The statement that the first version of a key precedes the second.
pub(super) type WriteOrder = (VersionId, VersionId);

/// The reason for an edge.
#[derive(Clone, Copy, Debug)]
pub(super) enum Label {
    /// A dependency that the history shows: its [`kind`], and the version read or written.
    Known(u16, VersionId),
    /// A consequence of a write order that was inferred or guessed.
    Assumed(WriteOrder),
}

impl Label {
    /// The label of an edge that only continues a path.
    pub(crate) const CONTINUATION: Label = Label::Known(kind::CONTINUATION, UNKNOWN);
}

/// An edge of a path or cycle.
#[derive(Clone, Copy, Debug)]
pub(super) struct Link {
    pub from: Node,
    pub to: Node,
    pub label: Label,
    /// The number of edges that were added before this one.
    pub index: usize,
}

impl From<EdgeReference<'_, Label>> for Link {
    fn from(edge: EdgeReference<'_, Label>) -> Link {
        Link {
            from: edge.source().index() as Node,
            to: edge.target().index() as Node,
            label: *edge.weight(),
            index: edge.id().index(),
        }
    }
}

/// A graph whose nodes are events of transactions, or auxiliary nodes that fan edges in and out.
#[derive(Default)]
pub(super) struct Dag {
    /// A node's weight is its transaction, or [`NO_TRANSACTION`].
    graph: DiGraph<u32, Label>,
    /// The nodes in the order that the last successful [`Dag::sort`] or [`Dag::shift`] left.
    order: Vec<Node>,
    /// Each node's index in `order`.
    positions: Vec<u32>,
}

impl Dag {
    pub(super) fn add_node(&mut self, transaction: u32) -> Node {
        self.graph.add_node(transaction).index() as Node
    }

    /// Adds an edge without updating the order.
    pub(crate) fn add_edge(&mut self, from: Node, to: Node, label: Label) {
        self.graph.add_edge(from.into(), to.into(), label);
    }

    /// Removes all but the first `count` edges. The order stays topological.
    pub(super) fn truncate(&mut self, count: usize) {
        for index in (count..self.edge_count()).rev() {
            self.graph.remove_edge(EdgeIndex::new(index));
        }
    }

    pub(super) fn node_count(&self) -> usize {
        self.graph.node_count()
    }

    pub(crate) fn edge_count(&self) -> usize {
        self.graph.edge_count()
    }

    /// Returns the transaction of a node, or [`NO_TRANSACTION`] for an auxiliary node.
    pub(super) fn transaction(&self, node: Node) -> u32 {
        self.graph[NodeIndex::from(node)]
    }

    pub(super) fn position(&self, node: Node) -> u32 {
        self.positions[node as usize]
    }

    pub(super) fn edges(&self) -> impl Iterator<Item = Link> {
        self.graph.edge_references().map(Link::from)
    }

    pub(crate) fn edges_at(&self, node: Node, direction: Direction) -> impl Iterator<Item = Link> {
        (self.graph.edges_directed(node.into(), direction)).map(Link::from)
    }

    /// Orders the nodes by `time`, as the starting point for [`Dag::sort`].
    pub(crate) fn prefer(&mut self, time: impl Fn(Node) -> u32) {
        self.order = (0..self.node_count() as Node).collect();
        self.order.sort_by_cached_key(|&node| time(node));
        self.positions = vec![0; self.order.len()];
        self.index(0..self.order.len());
    }

    fn index(&mut self, range: std::ops::Range<usize>) {
        for position in range {
            self.positions[self.order[position] as usize] = position as u32;
        }
    }

    /// Makes the order topological by moving nodes earlier, no further than necessary.
    ///
    /// # Errors
    /// Returns a cycle if there is one. The order is then unchanged.
    pub(super) fn sort(&mut self) -> Result<(), Vec<Link>> {
        // Kahn's algorithm from the end, always taking the latest node that is ready.
        let mut successors = vec![0_u32; self.node_count()];
        for edge in self.edges() {
            successors[edge.from as usize] += 1;
        }
        let mut sorted = Vec::with_capacity(self.node_count());
        let mut ready = BinaryHeap::new();
        for (cursor, &node) in self.order.iter().enumerate().rev() {
            if successors[node as usize] == 0 {
                ready.push(cursor as u32);
            }
            while let Some(position) = ready.pop() {
                let node = self.order[position as usize];
                sorted.push(node);
                for Link { from, .. } in self.edges_at(node, Direction::Incoming) {
                    successors[from as usize] -= 1;
                    if successors[from as usize] == 0 && self.position(from) as usize >= cursor {
                        ready.push(self.position(from));
                    }
                }
            }
        }
        if sorted.len() < self.order.len() {
            return Err(self.cycle(|node| successors[node as usize] > 0));
        }
        sorted.reverse();
        self.order = sorted;
        self.index(0..self.order.len());
        Ok(())
    }

    /// Returns a short cycle among the `stuck` nodes, each of which has a stuck successor.
    fn cycle(&self, stuck: impl Fn(Node) -> bool) -> Vec<Link> {
        let mut visited = vec![false; self.node_count()];
        let start = self.order.iter().rfind(|&&node| stuck(node));
        let mut node = *start.expect("some node is stuck");
        loop {
            visited[node as usize] = true;
            let mut edges = self.edges_at(node, Direction::Outgoing);
            let edge = edges.find(|edge| stuck(edge.to));
            let edge = edge.expect("a stuck node has a stuck successor");
            if visited[edge.to as usize] {
                let path = self.path(edge.to, node, |edge| stuck(edge.to));
                let mut cycle = path.expect("the walk followed this path");
                cycle.push(edge);
                return cycle;
            }
            node = edge.to;
        }
    }

    /// Returns the path of `usable` edges that is simplest to explain.
    pub(super) fn path(
        &self,
        from: Node,
        to: Node,
        usable: impl Fn(Link) -> bool,
    ) -> Option<Vec<Link>> {
        let cost = |edge: Link| match edge.label {
            // An assumed edge needs an explanation of its own.
            Label::Assumed(_) => 4,
            Label::Known(..) => u32::from(self.transaction(edge.to) != NO_TRANSACTION),
        };
        let graph = EdgeFiltered::from_fn(&self.graph, |edge| usable(edge.into()));
        let is_goal = |node| node == NodeIndex::from(to);
        let (_, nodes) = astar(
            &graph,
            from.into(),
            is_goal,
            |edge| cost(edge.into()),
            |_| 0,
        )?;
        let edges = nodes.windows(2).map(|pair| {
            let parallel = self.graph.edges_connecting(pair[0], pair[1]);
            (parallel.map(Link::from).filter(|&edge| usable(edge))).min_by_key(|&edge| cost(edge))
        });
        edges.collect()
    }

    /// Moves the selected nodes among the positions `first..=last` to one end of that range:
    /// to its end for [`Direction::Outgoing`], otherwise to its start.
    ///
    /// The order stays topological if the selection is closed under edges in that direction,
    /// within the range (Marchetti-Spaccamela, Nanni and Rohnert 1996).
    pub(super) fn shift(
        &mut self,
        (first, last): (u32, u32),
        direction: Direction,
        selected: impl Fn(Node) -> bool,
    ) {
        let range = first as usize..last as usize + 1;
        let (front, back): (Vec<Node>, Vec<Node>) = (self.order[range.clone()].iter())
            .partition(|&&node| selected(node) == (direction == Direction::Incoming));
        self.order[range.clone()].copy_from_slice(&[front, back].concat());
        self.index(range);
    }
}
