//! Parses topology files: `{"n0": ["n1", "n2"], "n1": ["n0"], "n2": []}`.

use std::fmt;

use rustc_hash::FxHashMap;
use serde::Deserialize;
use serde::de::{Deserializer, MapAccess, Visitor};
use swelkie_protocol::NodeId;
use swelkie_protocol::text::{counted, hint, short};

use super::{TopologyError, UnknownNode};

/// Returns the `(node, neighbor)` pairs that a file lists.
pub(super) fn parse_edges(
    json: &str,
    members: &[NodeId],
) -> Result<Vec<(usize, usize)>, TopologyError> {
    let lists: Lists = serde_json::from_str(json)
        .map_err(|error| TopologyError::InvalidJson(error.to_string()))?;
    let names = MemberIndex::new(members);
    let mut listed = vec![false; members.len()];
    let mut edges = Vec::new();
    for (node, neighbors) in &lists.0 {
        let index = names.index(node)?;
        if std::mem::replace(&mut listed[index], true) {
            return Err(TopologyError::DuplicateNode(node.clone()));
        }
        names.add_edges(index, node, neighbors, &mut edges)?;
    }
    let missing: Vec<_> = members
        .iter()
        .zip(&listed)
        .filter(|(_, listed)| !**listed)
        .collect();
    if let Some((first, _)) = missing.first() {
        return Err(TopologyError::MissingNodes {
            first: first.to_string(),
            others: missing.len() - 1,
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
        let indices = members.iter().enumerate();
        let indices = indices
            .map(|(index, name)| (name.as_str(), index))
            .collect();
        MemberIndex { indices, members }
    }

    fn index(&self, name: &str) -> Result<usize, UnknownNode> {
        self.indices.get(name).copied().ok_or_else(|| {
            let count = counted(self.members.len() as u64, "node", "nodes");
            UnknownNode {
                name: short(name),
                hint: hint(name, self.members.iter().map(NodeId::as_str)),
                members: match self.members {
                    [] => count,
                    [only] => format!("{count}, {only}"),
                    [first, .., last] => format!("{count}, {first} … {last}"),
                },
            }
        })
    }

    fn add_edges(
        &self,
        index: usize,
        node: &str,
        neighbors: &[String],
        edges: &mut Vec<(usize, usize)>,
    ) -> Result<(), TopologyError> {
        let mut listed = Vec::with_capacity(neighbors.len());
        for name in neighbors {
            let neighbor = self
                .index(name)
                .map_err(|error| TopologyError::UnknownNeighbor {
                    node: node.to_owned(),
                    neighbor: error,
                })?;
            if neighbor == index {
                return Err(TopologyError::SelfLoop(node.to_owned()));
            }
            listed.push(neighbor);
        }
        listed.sort_unstable();
        if let Some(pair) = listed.windows(2).find(|pair| pair[0] == pair[1]) {
            return Err(TopologyError::DuplicateNeighbor {
                node: node.to_owned(),
                neighbor: self.members[pair[0]].to_string(),
            });
        }
        edges.extend(listed.into_iter().map(|neighbor| (index, neighbor)));
        Ok(())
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
