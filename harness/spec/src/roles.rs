//! Answers questions about the options that can differ from node to node, such as a node's program,
//! or whether it serves clients.
//!
//! Wherever an option names nodes, it can also name a [`Role`].

use std::collections::BTreeMap;
use std::path::Path;

use swelkie_engine::{Interface, NodeConfig, Quorum, Redundancy};
use swelkie_network::node_names;

use crate::options::RunSpec;
use crate::values::{NodePath, Role};

#[doc(hidden)]
impl RunSpec {
    /// Returns the programs of `--bin`. There are none if the nodes are built in.
    #[must_use]
    pub fn bin(&self) -> &[NodePath] {
        self.bin.as_deref().unwrap_or_default()
    }

    /// Returns the programs of `--server`.
    #[must_use]
    pub fn server(&self) -> &[NodePath] {
        self.server.as_deref().unwrap_or_default()
    }

    /// Returns the directories of `--initial-data`.
    #[must_use]
    pub fn initial_data(&self) -> &[NodePath] {
        self.initial_data.as_deref().unwrap_or_default()
    }

    /// Returns the named groups of nodes.
    #[must_use]
    pub fn roles(&self) -> &[Role] {
        self.role.as_deref().unwrap_or_default()
    }

    /// Returns `true` if one of `names` is `node` or a role of `node`.
    #[must_use]
    pub fn selects(&self, names: &[String], node: &str) -> bool {
        names.iter().any(|name| {
            let mut roles = self.roles().iter().filter(|role| role.name == *name);
            name == node || roles.any(|role| role.nodes.iter().any(|member| member == node))
        })
    }

    /// Returns the entry of `paths` that names `node`, or else the entry for all nodes.
    #[must_use]
    pub fn path_for<'a>(&self, paths: &'a [NodePath], node: &str) -> Option<&'a Path> {
        let own = paths.iter().find(|each| self.selects(&each.nodes, node));
        let chosen = own.or_else(|| paths.iter().find(|each| each.nodes.is_empty()))?;
        Some(&chosen.path)
    }

    /// Returns `true` if `node` receives client operations.
    #[must_use]
    pub fn is_frontend(&self, node: &str) -> bool {
        match self.frontends.as_deref() {
            None | Some([]) => true,
            Some(names) => self.selects(names, node),
        }
    }

    /// Returns the names of the nodes that receive client operations.
    #[must_use]
    pub fn frontends(&self) -> Vec<String> {
        let mut nodes = self.nodes();
        nodes.retain(|node| self.is_frontend(node));
        nodes
    }

    /// Returns the way in which messages reach `node`.
    #[must_use]
    pub fn interface(&self, node: &str) -> Interface {
        if self.path_for(self.server(), node).is_none() {
            Interface::Stdio
        } else if self.is_frontend(node) && self.path_for(self.bin(), node).is_some() {
            Interface::Adapter
        } else {
            Interface::None
        }
    }

    /// Returns the engine's configuration of each of `nodes`.
    #[must_use]
    pub fn node_configs(&self, nodes: &[String]) -> Vec<NodeConfig> {
        let configure = |node: &String| {
            let roles = self.roles().iter().filter(|role| role.nodes.contains(node));
            NodeConfig {
                name: node.as_str().into(),
                interface: self.interface(node),
                is_frontend: self.is_frontend(node),
                roles: roles.map(|role| role.name.clone()).collect(),
            }
        };
        nodes.iter().map(configure).collect()
    }

    /// Returns the quorum of `nodes` that `--availability majority` would require, even if that
    /// option is not set. A hunt uses it to choose faults that the cluster might survive.
    #[must_use]
    pub fn quorum(&self, nodes: &[String]) -> Quorum {
        let configs = self.node_configs(nodes);
        Quorum::new(&configs, 0..nodes.len(), Redundancy::EachRole)
    }

    /// Groups together the `nodes` that have the same roles and programs, and that are either all
    /// frontends or all not. Frontends, the nodes that receive client operations, come first.
    #[must_use]
    pub fn tiers<'a>(&self, nodes: &'a [String]) -> Vec<Vec<&'a str>> {
        let mut tiers = BTreeMap::<_, Vec<&str>>::new();
        for node in nodes {
            let roles = self.roles().iter().map(|role| role.nodes.contains(node));
            let key = (
                !self.is_frontend(node),
                Vec::from_iter(roles),
                self.path_for(self.server(), node),
                self.path_for(self.bin(), node),
            );
            tiers.entry(key).or_default().push(node);
        }
        tiers.into_values().collect()
    }

    /// Returns `true` if an option refers to particular nodes, so that the specification may not
    /// work with another number of nodes.
    #[must_use]
    pub fn names_nodes(&self) -> bool {
        let mut paths = self
            .bin()
            .iter()
            .chain(self.server())
            .chain(self.initial_data());
        self.role.is_some() || self.frontends.is_some() || paths.any(|each| !each.nodes.is_empty())
    }

    /// Keeps only the nodes `kept`, and removes the others from every option that names them. Returns
    /// `None` if no frontend would be left.
    #[must_use]
    pub fn with_only(&self, kept: Vec<String>) -> Option<RunSpec> {
        let is_left = |name: &String| {
            kept.iter()
                .any(|node| self.selects(std::slice::from_ref(name), node))
        };
        if !kept.iter().any(|node| self.is_frontend(node)) {
            return None;
        }

        let mut spec = self.clone();
        for paths in [&mut spec.bin, &mut spec.server, &mut spec.initial_data] {
            if let Some(paths) = paths {
                paths.retain_mut(|each| {
                    let is_for_all = each.nodes.is_empty();
                    each.nodes.retain(is_left);
                    is_for_all || !each.nodes.is_empty()
                });
            }
            paths.take_if(|paths| paths.is_empty());
        }
        if let Some(roles) = &mut spec.role {
            roles.retain_mut(|role| {
                role.nodes.retain(is_left);
                !role.nodes.is_empty()
            });
        }
        spec.role.take_if(|roles| roles.is_empty());
        if let Some(frontends) = &mut spec.frontends {
            frontends.retain(is_left);
        }

        spec.set_nodes(kept);
        Some(spec)
    }

    /// Returns the number in the name of the first node, if the nodes have the usual names. Those
    /// are `n0`, `n1`, … or, as by default in Maelstrom, `n1`, `n2`, ….
    #[must_use]
    pub fn first_node_number(&self) -> Option<usize> {
        let names = self.nodes();
        [0, 1]
            .into_iter()
            .find(|&first| names == numbered_names(first, names.len()))
    }

    /// Numbers the nodes in their order, starting at `first`, and renames them in every option that
    /// names them. Returns the new name for each old one.
    pub fn renumber_nodes(&mut self, first: usize) -> BTreeMap<String, String> {
        let old = self.nodes();
        let new = numbered_names(first, old.len());
        self.set_nodes(new.clone());
        let renamed: BTreeMap<String, String> = old.into_iter().zip(new).collect();

        let mut lists = Vec::from_iter(&mut self.frontends);
        lists.extend(self.role.iter_mut().flatten().map(|role| &mut role.nodes));
        for paths in [&mut self.bin, &mut self.server, &mut self.initial_data] {
            lists.extend(paths.iter_mut().flatten().map(|each| &mut each.nodes));
        }
        for name in lists.into_iter().flatten() {
            if let Some(new_name) = renamed.get(name) {
                name.clone_from(new_name);
            }
        }
        renamed
    }
}

/// Returns `count` consecutive names, such as `n1`, `n2` and `n3` if `first` is 1.
fn numbered_names(first: usize, count: usize) -> Vec<String> {
    node_names(first + count).split_off(first)
}
