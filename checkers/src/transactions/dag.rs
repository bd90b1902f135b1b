//! A graph of "must precede" constraints between transactions. The graph also stores an order of
//! its nodes, which `Dag::sort` makes topological. Adding an edge does not update that order.

use std::collections::BinaryHeap;
use std::ops::{Range, RangeInclusive};

use petgraph::Direction;
use petgraph::algo::astar;
use petgraph::graph::{DiGraph, EdgeIndex, EdgeReference, NodeIndex};
use petgraph::visit::{EdgeFiltered, EdgeRef};

use super::edge::EdgeKind;
use super::log::TransactionId;
use super::versions::VersionId;

pub(super) type Node = u32;

/// The cost of an assumed edge in [`Dag::path`], relative to a known dependency. It is higher
/// because the edge needs an explanation of its own.
const ASSUMPTION_COST: u32 = 4;

/// The statement that one version of a key precedes another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct WriteOrder {
    pub earlier: VersionId,
    pub later: VersionId,
}

impl WriteOrder {
    pub(super) fn opposite(self) -> WriteOrder {
        WriteOrder {
            earlier: self.later,
            later: self.earlier,
        }
    }
}

/// The reason for an edge.
#[derive(Clone, Copy, Debug)]
pub(super) enum Label {
    /// A dependency that the history shows, with the version that was read or written.
    Known(EdgeKind, Option<VersionId>),
    /// A consequence of a write order that was inferred or guessed.
    Assumed(WriteOrder),
}

impl Label {
    /// The label of an edge that only continues a path.
    pub(super) const CONTINUATION: Label = Label::Known(EdgeKind::Continuation, None);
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
    /// A node's weight is its transaction, unless it is auxiliary.
    graph: DiGraph<Option<TransactionId>, Label>,
    /// The nodes in the order that the last successful [`Dag::sort`] or [`Dag::shift`] left.
    order: Vec<Node>,
    /// Each node's index in `order`.
    positions: Vec<u32>,
}

impl Dag {
    pub(super) fn add_node(&mut self, transaction: Option<TransactionId>) -> Node {
        self.graph.add_node(transaction).index() as Node
    }

    /// Adds an edge without updating the order.
    pub(super) fn add_edge(&mut self, from: Node, to: Node, label: Label) {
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

    pub(super) fn edge_count(&self) -> usize {
        self.graph.edge_count()
    }

    /// Returns the transaction of a node, or `None` for an auxiliary node.
    pub(super) fn transaction(&self, node: Node) -> Option<TransactionId> {
        self.graph[NodeIndex::from(node)]
    }

    pub(super) fn position(&self, node: Node) -> u32 {
        self.positions[node as usize]
    }

    pub(super) fn edges(&self) -> impl Iterator<Item = Link> {
        self.graph.edge_references().map(Link::from)
    }

    pub(super) fn edges_at(&self, node: Node, direction: Direction) -> impl Iterator<Item = Link> {
        self.graph
            .edges_directed(node.into(), direction)
            .map(Link::from)
    }

    /// Orders the nodes by `time`, as the starting point for [`Dag::sort`].
    pub(super) fn prefer(&mut self, time: impl Fn(Node) -> u32) {
        self.order = (0..self.node_count() as Node).collect();
        self.order.sort_by_cached_key(|&node| time(node));
        self.positions = vec![0; self.order.len()];
        self.update_positions(0..self.order.len());
    }

    fn update_positions(&mut self, range: Range<usize>) {
        for position in range {
            self.positions[self.order[position] as usize] = position as u32;
        }
    }

    /// Makes the order topological by moving nodes earlier, no further than necessary.
    ///
    /// # Errors
    /// Returns a cycle if there is one. The order is then unchanged.
    pub(super) fn sort(&mut self) -> Result<(), Vec<Link>> {
        let mut unsorted_successors = vec![0_u32; self.node_count()];
        for edge in self.edges() {
            unsorted_successors[edge.from as usize] += 1;
        }
        let mut sorted = self.sort_backward(&mut unsorted_successors);

        // A node that never became ready is on a cycle, or leads to one.
        if sorted.len() < self.order.len() {
            return Err(self.cycle(|node| unsorted_successors[node as usize] > 0));
        }

        sorted.reverse();
        self.order = sorted;
        self.update_positions(0..self.order.len());
        Ok(())
    }

    /// Runs Kahn's algorithm from the end, always taking the latest node whose successors are all
    /// sorted. Returns the nodes that it could sort, last first.
    ///
    /// `unsorted_successors` starts with the number of outgoing edges of each node.
    fn sort_backward(&self, unsorted_successors: &mut [u32]) -> Vec<Node> {
        let mut sorted = Vec::with_capacity(self.node_count());
        let mut ready_positions = BinaryHeap::new();
        for (cursor, &node) in self.order.iter().enumerate().rev() {
            let cursor = cursor as u32;
            if unsorted_successors[node as usize] == 0 {
                ready_positions.push(cursor);
            }

            while let Some(position) = ready_positions.pop() {
                let ready = self.order[position as usize];
                sorted.push(ready);
                for Link { from, .. } in self.edges_at(ready, Direction::Incoming) {
                    // Push a ready node only if the cursor has already reached it. The cursor will
                    // push the earlier ones itself, which keeps the heap small.
                    unsorted_successors[from as usize] -= 1;
                    if unsorted_successors[from as usize] == 0 && self.position(from) >= cursor {
                        ready_positions.push(self.position(from));
                    }
                }
            }
        }
        sorted
    }

    /// Returns a short cycle among the stuck nodes, each of which has a stuck successor.
    fn cycle(&self, is_stuck: impl Fn(Node) -> bool) -> Vec<Link> {
        let start = self.order.iter().rfind(|&&node| is_stuck(node));
        let mut node = *start.expect("some node is stuck");

        // Walk until an edge closes a cycle, and then look for a shorter way to that edge.
        let mut visited = vec![false; self.node_count()];
        loop {
            visited[node as usize] = true;
            let edge = self
                .edges_at(node, Direction::Outgoing)
                .find(|edge| is_stuck(edge.to))
                .expect("a stuck node has a stuck successor");

            if visited[edge.to as usize] {
                let path = self.path(edge.to, node, |edge| is_stuck(edge.to));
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
        let graph = EdgeFiltered::from_fn(&self.graph, |edge| usable(edge.into()));
        let (_, nodes) = astar(
            &graph,
            from.into(),
            |node| node == NodeIndex::from(to),
            |edge| self.explanation_cost(edge.into()),
            |_| 0,
        )?;

        // The search returns only nodes, which may be connected by several edges.
        nodes
            .windows(2)
            .map(|pair| {
                self.graph
                    .edges_connecting(pair[0], pair[1])
                    .map(Link::from)
                    .filter(|&edge| usable(edge))
                    .min_by_key(|&edge| self.explanation_cost(edge))
            })
            .collect()
    }

    fn explanation_cost(&self, edge: Link) -> u32 {
        match edge.label {
            Label::Assumed(_) => ASSUMPTION_COST,
            Label::Known(..) => u32::from(self.transaction(edge.to).is_some()),
        }
    }

    /// Moves the selected nodes among `positions` to one end of that range: to its end for
    /// [`Direction::Outgoing`], otherwise to its start.
    ///
    /// The order stays topological if the selection is closed under edges in that direction,
    /// within the range (Marchetti-Spaccamela, Nanni and Rohnert 1996).
    pub(super) fn shift(
        &mut self,
        positions: RangeInclusive<u32>,
        direction: Direction,
        is_selected: impl Fn(Node) -> bool,
    ) {
        let range = *positions.start() as usize..*positions.end() as usize + 1;
        let nodes = &mut self.order[range.clone()];
        let (selected, others): (Vec<Node>, Vec<Node>) =
            nodes.iter().partition(|&&node| is_selected(node));

        let shifted = match direction {
            Direction::Outgoing => [others, selected],
            Direction::Incoming => [selected, others],
        };
        nodes.copy_from_slice(&shifted.concat());
        self.update_positions(range);
    }
}
