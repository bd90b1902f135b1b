//! The mapping between names, network endpoints and processes.
//!
//! Nodes, services, adapters and clients share one range of [`Endpoint`] numbers, in that order. An
//! *adapter* speaks the protocol for a *server*, which is a node that does not. The network treats
//! adapters as clients. Clients are numbered in order of creation, and their names are never
//! reused.

use rustc_hash::FxHashMap;
use swelkie_network::{Endpoint, Layout, Role};
use swelkie_protocol::NodeId;

use crate::config::{Interface, NodeConfig};
use crate::process::{ProcessId, ProcessKind};

/// The names of all nodes, services, adapters and clients in a run, and its processes.
pub struct Directory {
    layout: Layout,
    /// The name of each endpoint.
    names: Vec<NodeId>,
    /// The endpoint of each node and service. A client's endpoint is computed from its name.
    by_name: FxHashMap<NodeId, Endpoint>,
    /// `true` if each node `i` is named `n{i}`, so that its endpoint can be computed too.
    default_names: bool,
    /// The endpoint of `c0`, the control client.
    control: Endpoint,
    /// The kind and the endpoint of each process.
    processes: Vec<(ProcessKind, Endpoint)>,
    /// The process that reads and writes the messages of each node, if any does.
    speakers: Vec<Option<ProcessId>>,
    /// The number of processes that are not client programs.
    host_count: usize,
}

impl Directory {
    /// Creates a directory with the nodes and their adapters, the services, the control client, and
    /// this number of client programs.
    pub(crate) fn new(nodes: &[NodeConfig], services: &[&str], programs: usize) -> Directory {
        let mut names: Vec<NodeId> = nodes.iter().map(|node| node.name.clone()).collect();
        names.extend(services.iter().map(|&name| NodeId::from(name)));
        let by_name = names.iter().cloned().zip((0..).map(Endpoint)).collect();

        let mut processes = Vec::new();
        let mut adapters = Vec::new();
        let mut speakers = Vec::new();
        for (index, node) in nodes.iter().enumerate() {
            let (kind, speaker) = match node.interface {
                Interface::Stdio => (ProcessKind::Node(index), Some(ProcessId::of_node(index))),
                Interface::None => (ProcessKind::Server(index), None),
                Interface::Adapter => {
                    let adapter = ProcessId(nodes.len() + adapters.len());
                    adapters.push((ProcessKind::Adapter(index), Endpoint(names.len() as u32)));
                    names.push(node.name.adapter());
                    (ProcessKind::Server(index), Some(adapter))
                }
            };
            processes.push((kind, Endpoint(index as u32)));
            speakers.push(speaker);
        }
        processes.extend(adapters);

        let mut directory = Directory {
            layout: Layout {
                nodes: nodes.len() as u32,
                services: services.len() as u32,
            },
            default_names: nodes
                .iter()
                .enumerate()
                .all(|(index, node)| node.name.as_str() == format!("n{index}")),
            control: Endpoint(names.len() as u32),
            host_count: processes.len(),
            names,
            by_name,
            processes,
            speakers,
        };

        directory.add_client();
        for slot in 0..programs {
            let endpoint = directory.add_client();
            directory
                .processes
                .push((ProcessKind::Client(slot), endpoint));
        }
        directory
    }

    /// Returns the number of nodes and the number of services.
    #[must_use]
    pub fn layout(&self) -> Layout {
        self.layout
    }

    /// Iterates over the processes in order, each with its kind.
    pub fn processes(&self) -> impl Iterator<Item = (ProcessId, ProcessKind)> {
        ProcessId::all(self.processes.len()).map(|process| (process, self.kind(process)))
    }

    /// Returns the kind of a process.
    #[must_use]
    pub fn kind(&self, process: ProcessId) -> ProcessKind {
        self.processes[process].0
    }

    /// Returns the endpoint of a process, whose links carry its socket traffic.
    pub(crate) fn endpoint(&self, process: ProcessId) -> Endpoint {
        self.processes[process].1
    }

    /// Returns the id of a node, an adapter or a client program.
    #[must_use]
    pub fn process_name(&self, process: ProcessId) -> &NodeId {
        self.name(self.endpoint(process))
    }

    /// Returns the number of processes that have a network address: the nodes and their adapters.
    #[must_use]
    pub fn host_count(&self) -> usize {
        self.host_count
    }

    /// Returns the client program in `slot`, if the run has one.
    pub(crate) fn program(&self, slot: usize) -> Option<ProcessId> {
        let index = self.host_count + slot;
        (index < self.processes.len()).then_some(ProcessId(index))
    }

    /// Returns the process that reads and writes the messages of `endpoint`, if any does.
    pub(crate) fn speaker(&self, endpoint: Endpoint) -> Option<ProcessId> {
        match self.speakers.get(endpoint.index()) {
            Some(&speaker) => speaker,
            None => self.program(endpoint.index().checked_sub(self.control.index() + 1)?),
        }
    }

    /// Returns the endpoint whose messages `process` reads and writes. An adapter uses its server's.
    pub(crate) fn address(&self, process: ProcessId) -> Endpoint {
        match self.kind(process).speaks_for() {
            Some(node) => Endpoint(node as u32),
            None => self.endpoint(process),
        }
    }

    /// Returns the id that `process` has in its own messages. An adapter uses its server's.
    #[must_use]
    pub fn protocol_name(&self, process: ProcessId) -> &NodeId {
        self.name(self.address(process))
    }

    /// Returns the name under which the messages of `endpoint` are recorded: that of the process
    /// that really sends and receives them.
    pub(crate) fn recorded_name(&self, endpoint: Endpoint) -> &NodeId {
        match self.speakers.get(endpoint.index()) {
            Some(&Some(speaker)) => self.process_name(speaker),
            _ => self.name(endpoint),
        }
    }

    /// Returns the adapter of the node with this index, if it has one.
    #[must_use]
    pub fn adapter(&self, node: usize) -> Option<ProcessId> {
        self.speakers[node].filter(|&speaker| speaker != ProcessId::of_node(node))
    }

    /// Returns `true` if `endpoint` is the host of an adapter.
    pub(crate) fn is_adapter(&self, endpoint: Endpoint) -> bool {
        let mut adapters = (0..self.node_count()).filter_map(|node| self.adapter(node));
        adapters.any(|adapter| self.endpoint(adapter) == endpoint)
    }

    /// Returns the client that sends `init`, `topology` and `final`.
    pub(crate) fn control(&self) -> Endpoint {
        self.control
    }

    /// Adds a client with the next unused name: `c0`, `c1` and so on.
    pub(crate) fn add_client(&mut self) -> Endpoint {
        let endpoint = Endpoint(self.names.len() as u32);
        let number = self.names.len() - self.control.index();
        self.names.push(NodeId::from(format!("c{number}")));
        endpoint
    }

    /// Returns the number of a client, such as 4 for `c4`. `endpoint` must be a client.
    #[must_use]
    pub(crate) fn client_index(&self, endpoint: Endpoint) -> usize {
        endpoint.index() - self.control.index()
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

    /// Looks up a node, a service or a client by name.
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

        let index = self.control.index() + parse_number(name, b'c')?;
        (index < self.names.len()).then_some(Endpoint(index as u32))
    }

    /// Returns `true` if `name` belongs to an existing client.
    #[must_use]
    pub fn is_client(&self, name: &str) -> bool {
        let found = self.find(name);
        found.is_some_and(|endpoint| self.role(endpoint) == Role::Client)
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
        let nodes = ["n0", "n1"].map(|name| NodeId::from(name).into());
        let directory = Directory::new(&nodes, &["lin-kv"], 0);
        assert_eq!(directory.find("n1"), Some(Endpoint(1)));
        assert_eq!(directory.find("lin-kv"), Some(Endpoint(2)));
        assert_eq!(directory.find("c0"), Some(directory.control()));
        for unknown in ["n2", "n01", "c1", "n", "", "n-1", "n99999999999999", "N0"] {
            assert_eq!(directory.find(unknown), None, "{unknown}");
        }
    }

    #[test]
    fn finds_custom_node_names() {
        let nodes = ["a", "n0", "b"].map(|name| NodeId::from(name).into());
        let directory = Directory::new(&nodes, &[], 0);
        assert_eq!(directory.find("n0"), Some(Endpoint(1)));
        assert_eq!(directory.find("b"), Some(Endpoint(2)));
        assert_eq!(directory.find("n1"), None);
    }
}
