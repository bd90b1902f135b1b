//! The cluster that a schedule is resolved against, and sets of its endpoints and links.
//!
//! An *endpoint* is a node, a service or a client. Nodes have the lowest endpoint indices, and
//! services follow them.

use std::collections::BTreeMap;
use std::time::Duration;

use swelkie_network::{Endpoint, EndpointSet, Layout, Links};
use swelkie_protocol::NodeId;

/// The cluster that a schedule is resolved against, and the length of the run.
#[derive(Clone, Debug)]
pub struct Participants {
    /// The node names, in endpoint order.
    pub nodes: Vec<NodeId>,
    /// The service names, in endpoint order.
    pub services: Vec<NodeId>,
    /// The time at which operations and faults end.
    pub time_limit: Duration,
}

impl Participants {
    /// Returns the number of nodes and services.
    #[must_use]
    pub fn layout(&self) -> Layout {
        Layout {
            nodes: self.nodes.len() as u32,
            services: self.services.len() as u32,
        }
    }

    /// Iterates over the names of the nodes and services, in endpoint order.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.nodes.iter().chain(&self.services).map(NodeId::as_str)
    }

    /// Returns the number of endpoints that have a name, which excludes clients.
    pub(crate) fn named_count(&self) -> usize {
        self.nodes.len() + self.services.len()
    }

    /// Returns the name of the node or service with the given endpoint index.
    pub(crate) fn name(&self, endpoint: usize) -> &str {
        match endpoint.checked_sub(self.nodes.len()) {
            None => self.nodes[endpoint].as_str(),
            Some(service) => self.services[service].as_str(),
        }
    }

    /// Returns the names of the nodes and services with the given endpoint indices.
    pub(crate) fn names_of(&self, endpoints: &[usize]) -> Vec<&str> {
        endpoints.iter().map(|&index| self.name(index)).collect()
    }

    /// Returns the endpoint index of the node or service with the given name.
    pub(crate) fn index_of(&self, name: &str) -> Option<usize> {
        self.names().position(|candidate| candidate == name)
    }

    /// Returns the names of the nodes and services in `set`, followed by `clients` if included.
    pub(crate) fn names_in(&self, set: &EndpointSet) -> Vec<&str> {
        let mut names: Vec<&str> = (0..self.named_count())
            .filter(|&index| set.contains(Endpoint(index as u32)))
            .map(|index| self.name(index))
            .collect();
        if set.has_clients() {
            names.push("clients");
        }
        names
    }

    /// Returns the indices of the nodes in `set`.
    pub(crate) fn nodes_in(&self, set: &EndpointSet) -> Vec<usize> {
        (0..self.nodes.len())
            .filter(|&node| set.contains(Endpoint(node as u32)))
            .collect()
    }

    /// Returns the name of the first service in `set`.
    pub(crate) fn first_service_in(&self, set: &EndpointSet) -> Option<&str> {
        (self.nodes.len()..self.named_count())
            .find(|&service| set.contains(Endpoint(service as u32)))
            .map(|service| self.name(service))
    }

    pub(crate) fn empty_set(&self) -> EndpointSet {
        EndpointSet::empty(self.layout())
    }

    pub(crate) fn all_nodes(&self) -> EndpointSet {
        EndpointSet::nodes(self.layout())
    }

    pub(crate) fn all_services(&self) -> EndpointSet {
        let mut set = self.empty_set();
        for service in self.nodes.len()..self.named_count() {
            set.insert(Endpoint(service as u32));
        }
        set
    }

    pub(crate) fn node_set(&self, nodes: &[usize]) -> EndpointSet {
        let mut set = self.empty_set();
        for &node in nodes {
            set.insert(Endpoint(node as u32));
        }
        set
    }

    /// Returns the nodes that are not in `targets`.
    pub(crate) fn other_nodes(&self, targets: &EndpointSet) -> EndpointSet {
        let mut others = self.all_nodes();
        others.remove_all(targets);
        others
    }

    /// Returns all links between nodes.
    #[must_use]
    pub fn between_nodes(&self) -> Links {
        Links::Between {
            from: self.all_nodes(),
            to: self.all_nodes(),
        }
    }

    /// Returns the links between `targets` and all nodes, including those among the targets.
    pub(crate) fn around(&self, targets: EndpointSet) -> Links {
        Links::Both(targets, self.all_nodes())
    }

    /// Returns the links between `targets` and all other nodes.
    pub(crate) fn isolate(&self, targets: EndpointSet) -> Links {
        let others = self.other_nodes(&targets);
        self.sides(&[targets, others])
    }

    /// Returns the links between disjoint sets. Clients are included only if there are exactly two
    /// sets, and are ignored otherwise.
    pub(crate) fn sides(&self, sides: &[EndpointSet]) -> Links {
        // `Links::Sides` can express neither clients nor an empty side.
        if let [left, right] = sides
            && sides.iter().any(|set| set.is_empty() || set.has_clients())
        {
            return Links::Both(left.clone(), right.clone());
        }

        let mut side_of = vec![Links::NO_SIDE; self.named_count()];
        for (index, side) in side_of.iter_mut().enumerate() {
            let endpoint = Endpoint(index as u32);
            if let Some(number) = sides.iter().position(|set| set.contains(endpoint)) {
                *side = number as u16;
            }
        }
        Links::Sides(side_of)
    }

    /// Returns the links from one set to another. A missing set stands for all other nodes.
    pub(crate) fn directed(&self, from: Option<EndpointSet>, to: Option<EndpointSet>) -> Links {
        match (from, to) {
            (Some(from), Some(to)) => Links::Between { from, to },
            (Some(from), None) => Links::Between {
                to: self.other_nodes(&from),
                from,
            },
            (None, Some(to)) => Links::Between {
                from: self.other_nodes(&to),
                to,
            },
            (None, None) => self.between_nodes(),
        }
    }

    /// Returns `true` if `links` connects two different endpoints.
    pub(crate) fn has_links(&self, links: &Links) -> bool {
        match links {
            Links::Between { from, to } | Links::Both(from, to) => {
                let is_loop = from == to && self.names_in(from).len() == 1;
                !from.is_empty() && !to.is_empty() && !is_loop
            }
            Links::Sides(sides) => group_by_side(sides).len() > 1,
            Links::Grudge(grudge) => self.names().zip(grudge).any(|(recipient, senders)| {
                !senders.is_empty() && self.names_in(senders) != [recipient]
            }),
        }
    }
}

/// Groups the endpoints of [`Links::Sides`] by side. Both levels are in ascending order.
pub(crate) fn group_by_side(sides: &[u16]) -> Vec<Vec<usize>> {
    let mut members: BTreeMap<u16, Vec<usize>> = BTreeMap::new();
    for (endpoint, &side) in sides.iter().enumerate() {
        if side != Links::NO_SIDE {
            members.entry(side).or_default().push(endpoint);
        }
    }
    members.into_values().collect()
}
