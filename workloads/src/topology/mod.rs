//! Network topologies: the neighbors that the `topology` request assigns to each node.
//!
//! A [`Shape`], such as `grid` or `random-regular(4)`, is built into a [`Topology`] for a number of
//! nodes. Nodes are identified by index; names only appear in files and in the `topology` request.
//! Every shape is connected and symmetric. A topology from a file need not be either.

mod error;
mod file;
mod lattice;
mod random;
mod shape;

use std::collections::BTreeSet;

use petgraph::Directed;
use petgraph::csr::Csr;
use serde::{Serialize, Serializer};
use swelkie_protocol::{Body, NodeId};

pub use error::{SizeError, TopologyError, UnknownNode};
pub use shape::Shape;

/// The neighbors of every node.
#[derive(Clone, Debug)]
pub struct Topology {
    graph: Graph,
}

/// A directed graph with an edge from each node to each of its neighbors, in ascending order.
type Graph = Csr<(), (), Directed, usize>;

/// A pair of node indices: a node and its neighbor, or the two ends of an undirected link.
type Edge = (usize, usize);

/// Returns `true` if a topology argument is the path of a file rather than a [`Shape`].
#[must_use]
pub fn is_file(text: &str) -> bool {
    text.ends_with(".json") || text.contains('/')
}

impl Topology {
    /// Creates a topology of `n` nodes from undirected links.
    fn symmetric(n: usize, links: impl IntoIterator<Item = Edge>) -> Topology {
        let both = links.into_iter().flat_map(|(a, b)| [(a, b), (b, a)]);
        Topology::directed(n, both.collect())
    }

    /// Creates a topology of `n` nodes from `(node, neighbor)` pairs.
    fn directed(n: usize, edges: Vec<Edge>) -> Topology {
        let graph = directed_graph(n, edges);
        Topology { graph }
    }

    /// Parses adjacency lists such as `{"n0": ["n1", "n2"], "n1": [], "n2": []}`.
    ///
    /// There must be one key per member. The neighbor relation need not be symmetric.
    ///
    /// # Errors
    /// Returns an error if `json` has another shape, if a name is unknown, missing or repeated, or
    /// if a node lists itself.
    pub fn from_json(json: &str, members: &[NodeId]) -> Result<Topology, TopologyError> {
        let edges = file::parse_edges(json, members)?;
        Ok(Topology::directed(members.len(), edges))
    }

    /// Returns the number of nodes.
    #[must_use]
    pub fn len(&self) -> usize {
        self.graph.node_count()
    }

    /// Returns the number of hops from the first node to the farthest node that it can reach.
    #[must_use]
    pub fn eccentricity(&self) -> usize {
        if self.is_empty() {
            return 0;
        }
        let mut seen = vec![false; self.len()];
        seen[0] = true;

        // A breadth-first search, in which `frontier` has the nodes at a distance of `hops`.
        let mut frontier = vec![0];
        let mut hops = 0;
        loop {
            let mut next = Vec::new();
            for &neighbor in frontier.iter().flat_map(|&node| self.neighbors(node)) {
                if !seen[neighbor] {
                    seen[neighbor] = true;
                    next.push(neighbor);
                }
            }
            if next.is_empty() {
                return hops;
            }
            frontier = next;
            hops += 1;
        }
    }

    /// Returns `start` and the nodes to which it has a path that enters no node of `blocked`.
    ///
    /// # Panics
    /// Panics if `start` is out of range.
    #[must_use]
    pub fn reachable(&self, start: usize, blocked: &BTreeSet<usize>) -> BTreeSet<usize> {
        let mut reached = BTreeSet::from([start]);
        let mut pending = vec![start];
        while let Some(node) = pending.pop() {
            for &neighbor in self.neighbors(node) {
                if !blocked.contains(&neighbor) && reached.insert(neighbor) {
                    pending.push(neighbor);
                }
            }
        }
        reached
    }

    /// Returns `true` if there are no nodes.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the neighbors of `node`, in ascending order.
    ///
    /// # Panics
    /// Panics if `node` is out of range.
    #[must_use]
    pub fn neighbors(&self, node: usize) -> &[usize] {
        self.graph.neighbors_slice(node)
    }

    /// Returns the body of the `topology` request, with the names in `members`.
    ///
    /// Every node has an entry, which is an empty list if the node has no neighbors.
    #[must_use]
    pub fn body(&self, members: &[NodeId]) -> Body {
        #[derive(Serialize)]
        struct Request<'a> {
            r#type: &'static str,
            topology: NamedTopology<'a>,
        }
        Body::encode(&Request {
            r#type: "topology",
            topology: NamedTopology {
                topology: self,
                members,
            },
        })
    }
}

fn directed_graph(n: usize, mut edges: Vec<Edge>) -> Graph {
    edges.sort_unstable();
    edges.dedup();
    let mut graph = Graph::from_sorted_edges(&edges).expect("the edges are sorted");

    // Add the remaining nodes, because `from_sorted_edges` creates only those up to the highest one
    // with an edge.
    while graph.node_count() < n {
        graph.add_node(());
    }
    graph
}

/// Serializes a topology with node names instead of indices.
struct NamedTopology<'a> {
    topology: &'a Topology,
    members: &'a [NodeId],
}

impl Serialize for NamedTopology<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let entries = self.members.iter().enumerate().map(|(node, name)| {
            let neighbors: Vec<&NodeId> = self
                .topology
                .neighbors(node)
                .iter()
                .map(|&neighbor| &self.members[neighbor])
                .collect();
            (name, neighbors)
        });
        serializer.collect_map(entries)
    }
}

#[cfg(test)]
mod tests;
