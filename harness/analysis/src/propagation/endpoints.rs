//! The nodes and services of a run, with their incarnations and links.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashMap;
use serde_json::value::RawValue;
use swelkie_checkers::{History, Nanos};
use swelkie_protocol::NodeId;

/// The two kinds of endpoint that can hold values.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum EndpointKind {
    Node,
    Service,
}

/// A set of links between endpoints.
#[derive(Clone, Copy)]
pub(crate) enum Links {
    /// The links on which a value was sent to an endpoint that lacked it.
    Used,
    /// The links on which any message was sent, and those of the topology.
    Possible,
}

/// The endpoints of a run. Nodes have the lowest indices, followed by services.
pub(super) struct Endpoints {
    pub names: Vec<NodeId>,
    /// The number of nodes.
    pub nodes: usize,
    /// For each endpoint, the start time of each incarnation that appears in the journal.
    pub incarnations: Vec<Vec<Nanos>>,
    index: FxHashMap<NodeId, u32>,
    /// For each endpoint, its neighbors in the topology and the senders of messages to it.
    upstream: Vec<BTreeSet<u32>>,
    /// For each endpoint, the senders of values that it lacked.
    suppliers: Vec<BTreeSet<u32>>,
    has_topology: bool,
}

impl Endpoints {
    pub(super) fn new(history: &History, services: &[&str]) -> Endpoints {
        let nodes = history.nodes.iter().map(|node| node.name.as_str());
        let names: Vec<NodeId> = nodes
            .chain(services.iter().copied())
            .map(NodeId::from)
            .collect();
        Endpoints {
            nodes: history.nodes.len(),
            incarnations: vec![Vec::new(); names.len()],
            index: names.iter().cloned().zip(0..).collect(),
            upstream: vec![BTreeSet::new(); names.len()],
            suppliers: vec![BTreeSet::new(); names.len()],
            names,
            has_topology: false,
        }
    }

    /// Returns the time at which `endpoint` was last initialized, or 0 if it has never restarted.
    pub(super) fn last_restart(&self, endpoint: u32) -> Nanos {
        match self.incarnations[endpoint as usize][..] {
            [_, .., latest] => latest,
            _ => 0,
        }
    }

    /// Returns the index of a node or service, or `None` for clients and unknown names.
    pub(super) fn index_of(&self, name: &str) -> Option<u32> {
        self.index.get(name).copied()
    }

    pub(super) fn kind(&self, endpoint: u32) -> EndpointKind {
        if (endpoint as usize) < self.nodes {
            EndpointKind::Node
        } else {
            EndpointKind::Service
        }
    }

    /// Records the first topology. Later ones are ignored, because all nodes receive the same one.
    pub(super) fn record_topology(&mut self, topology: &RawValue) {
        if self.has_topology {
            return;
        }
        self.has_topology = true;

        let topology: BTreeMap<String, Option<Vec<String>>> =
            serde_json::from_str(topology.get()).unwrap_or_default();
        for (name, neighbors) in &topology {
            let Some(node) = self.index_of(name) else {
                continue;
            };
            for name in neighbors.iter().flatten() {
                if let Some(neighbor) = self.index_of(name) {
                    self.upstream[node as usize].insert(neighbor);
                    self.upstream[neighbor as usize].insert(node);
                }
            }
        }
    }

    /// Records that a message was sent from one endpoint to another.
    pub(super) fn record_link(&mut self, from: u32, to: u32) {
        if from != to {
            self.upstream[to as usize].insert(from);
        }
    }

    /// Records that one endpoint has sent a value to another that lacked it.
    pub(super) fn record_supplier(&mut self, from: u32, to: u32) {
        if from != to {
            self.suppliers[to as usize].insert(from);
        }
    }

    /// Returns the endpoints from which one of `links` leads to `endpoint`.
    pub(super) fn upstream(&self, endpoint: u32, links: Links) -> impl Iterator<Item = u32> {
        let senders = match links {
            Links::Used => &self.suppliers,
            Links::Possible => &self.upstream,
        };
        senders[endpoint as usize].iter().copied()
    }
}
