//! Defines how many nodes a cluster needs. If fewer remain, even a correct cluster may stop
//! working.
//!
//! The members are divided into groups, such as the nodes that have the same role, and enough nodes
//! must remain in every group. A group normally needs a majority of its nodes. There are two
//! exceptions. In a group of two frontends (nodes that receive client requests) with backends
//! behind them, one frontend is enough. Under `Redundancy::Frontends`, every backend is needed.

use std::collections::{BTreeMap, BTreeSet};

use crate::config::NodeConfig;

/// The rule by which the members of a cluster are divided into groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Redundancy {
    /// The frontends are one group. All other nodes are needed, because each may be the only one of
    /// its kind.
    Frontends,
    /// Each role is a group, and the nodes without a role form two more groups: the frontends and
    /// the others. A test selects this rule with `--availability majority`.
    EachRole,
}

/// A set of members that is enough for the cluster to work, and the number of them that must
/// remain. Nodes are given by their indices.
#[derive(Clone, Debug)]
pub struct Quorum {
    nodes: BTreeSet<usize>,
    /// The groups that consist of frontends come first. Roles may overlap.
    groups: Vec<Group>,
    /// All frontends as one more group. At least one frontend must remain, even if each of the
    /// other groups could spare its frontends.
    frontends: Group,
}

#[derive(Clone, Debug)]
struct Group {
    /// The members of the group that are in the quorum.
    nodes: BTreeSet<usize>,
    /// The minimum number of `nodes` that must remain.
    needed: usize,
}

impl Quorum {
    /// Returns the quorum of all `members`, which are indices into `nodes`.
    #[must_use]
    pub fn new(
        nodes: &[NodeConfig],
        members: impl IntoIterator<Item = usize>,
        redundancy: Redundancy,
    ) -> Quorum {
        let members = BTreeSet::from_iter(members);
        let (frontends, backends): (BTreeSet<usize>, BTreeSet<usize>) =
            members.iter().partition(|&&node| nodes[node].is_frontend);

        let mut by_role = BTreeMap::<&str, BTreeSet<usize>>::new();
        let mut other_frontends = frontends.clone();
        let mut other_backends = backends.clone();
        if redundancy == Redundancy::EachRole {
            for &node in &members {
                for role in &nodes[node].roles {
                    by_role.entry(role).or_default().insert(node);
                    other_frontends.remove(&node);
                    other_backends.remove(&node);
                }
            }
        }

        let mut groups = Vec::new();
        let sets = by_role.into_values();
        for nodes in sets.chain([other_frontends, other_backends]) {
            let has_backends = !nodes.is_subset(&frontends);
            let needed = match nodes.len() {
                0 => continue,
                all if has_backends && redundancy == Redundancy::Frontends => all,
                // One of two frontends is enough only if there are backends. Otherwise the
                // frontends hold the data themselves, and may need each other.
                2 if !has_backends && !backends.is_empty() => 1,
                all => all / 2 + 1,
            };
            groups.push(Group { nodes, needed });
        }
        groups.sort_by_key(|group| !group.nodes.is_subset(&frontends));

        Quorum {
            nodes: members,
            groups,
            frontends: Group {
                needed: frontends.len().min(1),
                nodes: frontends,
            },
        }
    }

    /// Returns the nodes.
    #[must_use]
    pub fn nodes(&self) -> &BTreeSet<usize> {
        &self.nodes
    }

    /// Iterates over the nodes of each group, starting with the groups of frontends.
    pub fn groups(&self) -> impl Iterator<Item = &BTreeSet<usize>> {
        self.groups.iter().map(|group| &group.nodes)
    }

    /// Returns `true` if enough nodes remain after removing those in `lost`. `lost` may include
    /// nodes that are not in the quorum.
    #[must_use]
    pub fn can_spare(&self, lost: &BTreeSet<usize>) -> bool {
        let mut groups = self.groups.iter().chain([&self.frontends]);
        groups
            .all(|group| group.nodes.len() - group.nodes.intersection(lost).count() >= group.needed)
    }

    /// Returns the quorum without the nodes of `lost`, or `None` if it cannot spare them.
    #[must_use]
    pub fn without(mut self, lost: &BTreeSet<usize>) -> Option<Quorum> {
        if !self.can_spare(lost) {
            return None;
        }
        for node in lost {
            self.nodes.remove(node);
            for group in self.groups.iter_mut().chain([&mut self.frontends]) {
                group.nodes.remove(node);
            }
        }
        Some(self)
    }
}

#[cfg(test)]
mod tests {
    use swelkie_protocol::NodeId;

    use super::Redundancy::{EachRole, Frontends};
    use super::*;

    /// Returns the largest sets of nodes that `cluster` can spare, as in `01 02`. Each word of `cluster`
    /// is a node: `f` for a frontend or `b` for a backend, followed by a letter for each role.
    fn largest_losses(cluster: &str, redundancy: Redundancy) -> String {
        let configure = |word: &str| NodeConfig {
            is_frontend: word.starts_with('f'),
            roles: word.chars().skip(1).map(String::from).collect(),
            ..NodeId::from(word).into()
        };
        let nodes: Vec<NodeConfig> = cluster.split(' ').map(configure).collect();
        let quorum = Quorum::new(&nodes, 0..nodes.len(), redundancy);

        let losses: Vec<BTreeSet<usize>> = (0..1 << nodes.len())
            .map(|mask| (0..nodes.len()).filter(|n| mask >> n & 1 == 1).collect())
            .filter(|lost| quorum.can_spare(lost))
            .collect();
        let largest: Vec<String> = losses
            .iter()
            .filter(|lost| losses.iter().filter(|all| lost.is_subset(all)).count() == 1)
            .map(|lost| lost.iter().map(usize::to_string).collect())
            .collect();
        largest.join(" ")
    }

    #[test]
    fn enough_nodes_must_remain_in_every_group() {
        for (cluster, without_roles, with_roles) in [
            ("f f", "", ""),
            ("f f f f", "0 1 2 3", "0 1 2 3"),
            ("f f b", "0 1", "0 1"),
            ("f f f b", "0 1 2", "0 1 2"),
            ("f b b", "", ""),
            ("f f b b b", "0 1", "02 12 03 13 04 14"),
            ("f bx bx bx by", "", "1 2 3"),
            ("fx fx fy", "0 1 2", ""),
            ("fx fx fy b", "0 1 2", "0 1"),
            // The only frontend is needed, and so is a node that is alone in one of its roles.
            ("fx bx bx", "", "1 2"),
            ("fxy fx fx", "0 1 2", "1 2"),
        ] {
            let found = [Frontends, EachRole].map(|each| largest_losses(cluster, each));
            assert_eq!(found, [without_roles, with_roles], "{cluster}");
        }
    }
}
