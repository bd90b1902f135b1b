//! The mapping between names and network endpoints.
//!
//! Nodes, services and clients share one range of [`Endpoint`] numbers. Clients are numbered in
//! order of creation, and their names are never reused.

use rustc_hash::FxHashMap;
use swelkie_network::{Endpoint, Layout, Role};
use swelkie_protocol::NodeId;

/// The owner of one of a driver's processes, which are numbered in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Process {
    /// The node with this index.
    Node(usize),
    /// The adapter of the node with this index.
    Adapter(usize),
    /// The client program in this slot.
    Program(usize),
}

/// The names of all nodes, services and clients in a run.
pub struct Directory {
    layout: Layout,
    /// The name of each endpoint.
    names: Vec<NodeId>,
    /// The endpoint of each node and service. A client's endpoint is computed from its name.
    by_name: FxHashMap<NodeId, Endpoint>,
    /// `true` if each node `i` is named `n{i}`, so that its endpoint can be computed too.
    default_names: bool,
    /// The number of adapters, which are the first clients.
    adapters: usize,
}

impl Directory {
    /// Creates a directory with the given nodes and services, and no clients.
    #[must_use]
    pub fn new(nodes: &[NodeId], services: &[&str]) -> Directory {
        let mut names = nodes.to_vec();
        names.extend(services.iter().map(|&name| NodeId::from(name)));

        let default_names = nodes
            .iter()
            .enumerate()
            .all(|(index, name)| name.as_str() == format!("n{index}"));
        Directory {
            layout: Layout {
                nodes: nodes.len() as u32,
                services: services.len() as u32,
            },
            by_name: names.iter().cloned().zip((0..).map(Endpoint)).collect(),
            default_names,
            names,
            adapters: 0,
        }
    }

    /// Returns the number of nodes and services.
    #[must_use]
    pub fn layout(&self) -> Layout {
        self.layout
    }

    /// Adds a client for the adapter of each node. There must be no other client yet.
    pub(crate) fn add_adapters(&mut self) {
        self.adapters = self.node_count();
        for _ in 0..self.adapters {
            self.add_client();
        }
    }

    /// Returns the owner of the process with this `index`.
    #[must_use]
    pub fn process(&self, index: usize) -> Process {
        if index < self.node_count() {
            Process::Node(index)
        } else if index < self.host_count() {
            Process::Adapter(index - self.node_count())
        } else {
            Process::Program(index - self.host_count())
        }
    }

    /// Returns the index of the process that receives the messages for `node`.
    pub(crate) fn recipient(&self, node: usize) -> usize {
        self.adapters + node
    }

    /// Returns `true` if the nodes are servers with adapters.
    #[must_use]
    pub fn has_adapters(&self) -> bool {
        self.adapters > 0
    }

    /// Returns the number of processes that have a network address: the nodes and their adapters.
    #[must_use]
    pub fn host_count(&self) -> usize {
        self.node_count() + self.adapters
    }

    /// Returns the endpoint whose links carry the socket traffic of the process `host`.
    #[must_use]
    pub fn host_endpoint(&self, host: usize) -> Endpoint {
        let index = match host.checked_sub(self.node_count()) {
            Some(adapter) => self.first_client() + adapter,
            None => host,
        };
        Endpoint(index as u32)
    }

    /// Adds a client with the next unused name: `c0`, `c1` and so on.
    pub(crate) fn add_client(&mut self) -> Endpoint {
        let endpoint = Endpoint(self.names.len() as u32);
        let number = self.names.len() - self.first_client();
        self.names.push(NodeId::from(format!("c{number}")));
        endpoint
    }

    /// Returns the number of a client, such as 4 for `c4`. `endpoint` must be a client.
    #[must_use]
    pub(crate) fn client_index(&self, endpoint: Endpoint) -> usize {
        endpoint.index() - self.first_client()
    }

    /// Returns the name of an endpoint.
    ///
    /// # Panics
    /// Panics if the endpoint is not in this directory.
    #[must_use]
    pub fn name(&self, endpoint: Endpoint) -> &NodeId {
        &self.names[endpoint.index()]
    }

    pub(crate) fn node_count(&self) -> usize {
        self.layout.nodes as usize
    }

    pub(crate) fn node_name(&self, node: usize) -> &NodeId {
        &self.names[node]
    }

    /// Returns the names of all nodes.
    pub(crate) fn nodes(&self) -> &[NodeId] {
        &self.names[..self.node_count()]
    }

    pub(crate) fn is_node(&self, endpoint: Endpoint) -> bool {
        self.role(endpoint) == Role::Node
    }

    /// Returns the role of an endpoint: node, service or client.
    #[must_use]
    pub fn role(&self, endpoint: Endpoint) -> Role {
        self.layout.role(endpoint)
    }

    /// Looks up an endpoint by name.
    #[must_use]
    pub fn find(&self, name: &str) -> Option<Endpoint> {
        if self.default_names
            && let Some(number) = parse_number(name, b'n')
        {
            return (number < self.node_count()).then_some(Endpoint(number as u32));
        }
        if let Some(endpoint) = self.by_name.get(name) {
            return Some(*endpoint);
        }

        let index = self.first_client() + parse_number(name, b'c')?;
        (index < self.names.len()).then_some(Endpoint(index as u32))
    }

    /// Returns `true` if `name` belongs to an existing client.
    #[must_use]
    pub fn is_client(&self, name: &str) -> bool {
        let found = self.find(name);
        found.is_some_and(|endpoint| self.role(endpoint) == Role::Client)
    }

    fn first_client(&self) -> usize {
        (self.layout.nodes + self.layout.services) as usize
    }
}

/// Parses the number in a name such as `n12`: `letter`, then digits without a leading zero.
fn parse_number(name: &str, letter: u8) -> Option<usize> {
    let digits = match name.as_bytes() {
        [first, digits @ ..] if *first == letter && (1..10).contains(&digits.len()) => digits,
        _ => return None,
    };
    if digits.len() > 1 && digits[0] == b'0' {
        return None;
    }
    digits.iter().try_fold(0, |number, byte| {
        byte.is_ascii_digit()
            .then(|| number * 10 + usize::from(byte - b'0'))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_only_existing_names() {
        let nodes = ["n0", "n1"].map(NodeId::from);
        let mut directory = Directory::new(&nodes, &["lin-kv"]);
        let client = directory.add_client();
        assert_eq!(directory.find("n1"), Some(Endpoint(1)));
        assert_eq!(directory.find("lin-kv"), Some(Endpoint(2)));
        assert_eq!(directory.find("c0"), Some(client));
        for unknown in ["n2", "n01", "c1", "n", "", "n-1", "n99999999999999", "N0"] {
            assert_eq!(directory.find(unknown), None, "{unknown}");
        }
    }

    #[test]
    fn finds_custom_node_names() {
        let nodes = ["a", "n0", "b"].map(NodeId::from);
        let directory = Directory::new(&nodes, &[]);
        assert_eq!(directory.find("n0"), Some(Endpoint(1)));
        assert_eq!(directory.find("b"), Some(Endpoint(2)));
        assert_eq!(directory.find("n1"), None);
    }
}
