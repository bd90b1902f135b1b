//! Parses topology files: `{"n0": ["n1", "n2"], "n1": ["n0"], "n2": []}`.

use std::fmt;

use rustc_hash::FxHashMap;
use serde::Deserialize;
use serde::de::{Deserializer, MapAccess, Visitor};
use swelkie_protocol::NodeId;
use swelkie_protocol::text::{counted, hint, short};

use super::{Edge, TopologyError, UnknownNode};

/// Returns the `(node, neighbor)` pairs that a file lists.
pub(super) fn parse_edges(json: &str, members: &[NodeId]) -> Result<Vec<Edge>, TopologyError> {
    let Lists(lists) = serde_json::from_str(json)
        .map_err(|error| TopologyError::InvalidJson(error.to_string()))?;
    let member_index = MemberIndex::new(members);

    let mut has_entry = vec![false; members.len()];
    let mut edges = Vec::new();
    for (name, neighbor_names) in lists {
        let node = member_index.index(&name)?;
        if has_entry[node] {
            return Err(TopologyError::DuplicateNode(name));
        }
        has_entry[node] = true;

        for neighbor in member_index.neighbors(node, &neighbor_names)? {
            edges.push((node, neighbor));
        }
    }

    let mut missing = (0..members.len()).filter(|&node| !has_entry[node]);
    if let Some(first) = missing.next() {
        return Err(TopologyError::MissingNodes {
            first: members[first].to_string(),
            others: missing.count(),
        });
    }
    Ok(edges)
}

/// A lookup table from node name to index.
struct MemberIndex<'a> {
    indices: FxHashMap<&'a str, usize>,
    members: &'a [NodeId],
}

impl<'a> MemberIndex<'a> {
    fn new(members: &'a [NodeId]) -> MemberIndex<'a> {
        let indices = members
            .iter()
            .enumerate()
            .map(|(index, name)| (name.as_str(), index))
            .collect();
        MemberIndex { indices, members }
    }

    fn index(&self, name: &str) -> Result<usize, UnknownNode> {
        self.indices.get(name).copied().ok_or_else(|| UnknownNode {
            name: short(name),
            hint: hint(name, self.members.iter().map(NodeId::as_str)),
            members: self.summary(),
        })
    }

    /// Describes the members for an error, as in `2 nodes, n0 … n1`.
    fn summary(&self) -> String {
        let count = counted(self.members.len() as u64, "node", "nodes");
        match self.members {
            [] => count,
            [only] => format!("{count}, {only}"),
            [first, .., last] => format!("{count}, {first} … {last}"),
        }
    }

    /// Resolves the `names` that a file lists as the neighbors of `node`.
    fn neighbors(&self, node: usize, names: &[String]) -> Result<Vec<usize>, TopologyError> {
        let node_name = &self.members[node];

        let mut neighbors = Vec::with_capacity(names.len());
        for name in names {
            let neighbor = self
                .index(name)
                .map_err(|error| TopologyError::UnknownNeighbor {
                    node: node_name.to_string(),
                    neighbor: error,
                })?;
            if neighbor == node {
                return Err(TopologyError::SelfLoop(node_name.to_string()));
            }
            neighbors.push(neighbor);
        }

        neighbors.sort_unstable();
        if let Some(pair) = neighbors.windows(2).find(|pair| pair[0] == pair[1]) {
            return Err(TopologyError::DuplicateNeighbor {
                node: node_name.to_string(),
                neighbor: self.members[pair[0]].to_string(),
            });
        }
        Ok(neighbors)
    }
}

/// The entries of a file, in order. A map would hide duplicate keys.
struct Lists(Vec<(String, Vec<String>)>);

impl<'de> Deserialize<'de> for Lists {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Lists, D::Error> {
        deserializer.deserialize_map(ListsVisitor)
    }
}

struct ListsVisitor;

impl<'de> Visitor<'de> for ListsVisitor {
    type Value = Lists;

    fn expecting(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str("an object of lists")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Lists, A::Error> {
        let mut lists = Vec::new();
        while let Some(entry) = map.next_entry()? {
            lists.push(entry);
        }
        Ok(Lists(lists))
    }
}
