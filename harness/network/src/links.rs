//! Endpoints, and the sets of links that faults apply to.

/// The index of a node, service or client. Nodes come first, then services, then clients. See
/// [`Layout`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Endpoint(pub u32);

impl Endpoint {
    /// Returns the index as a `usize`.
    #[must_use]
    pub fn index(self) -> usize {
        self.0 as usize
    }
}

/// The kind of an endpoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Role {
    /// A node under test.
    Node,
    /// A service provided by the harness, such as `lin-kv`.
    Service,
    /// A workload client.
    Client,
}

/// The assignment of endpoint indices to roles. All indices after the services are clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Layout {
    /// The number of nodes. They are the endpoints `0..nodes`.
    pub nodes: u32,
    /// The number of services. They are the endpoints `nodes..nodes + services`.
    pub services: u32,
}

impl Layout {
    /// Iterates over the endpoints of the services.
    pub fn service_endpoints(self) -> impl Iterator<Item = Endpoint> {
        (self.nodes..self.nodes + self.services).map(Endpoint)
    }

    /// Returns the role of `endpoint`.
    #[must_use]
    pub fn role(self, endpoint: Endpoint) -> Role {
        if endpoint.0 < self.nodes {
            Role::Node
        } else if endpoint.0 - self.nodes < self.services {
            Role::Service
        } else {
            Role::Client
        }
    }
}

/// A set of endpoints. It contains either all clients or none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EndpointSet {
    /// One bit per node and service.
    words: Vec<u64>,
    /// The number of bits in use. Endpoints at or above this index are clients.
    bound: u32,
    clients: bool,
}

impl EndpointSet {
    /// Creates an empty set.
    #[must_use]
    pub fn empty(layout: Layout) -> EndpointSet {
        let bound = layout.nodes + layout.services;
        EndpointSet {
            words: vec![0; bound.div_ceil(64) as usize],
            bound,
            clients: false,
        }
    }

    /// Creates the set of all nodes, without services or clients.
    #[must_use]
    pub fn nodes(layout: Layout) -> EndpointSet {
        let mut set = EndpointSet::empty(layout);
        for node in 0..layout.nodes {
            set.insert(Endpoint(node));
        }
        set
    }

    /// Adds an endpoint. Adding any client adds all clients.
    pub fn insert(&mut self, endpoint: Endpoint) {
        if endpoint.0 >= self.bound {
            self.clients = true;
        } else {
            self.words[endpoint.index() / 64] |= 1 << (endpoint.0 % 64);
        }
    }

    /// Adds the endpoints of `other`, which must have the same layout.
    pub fn insert_all(&mut self, other: &EndpointSet) {
        for (word, other) in self.words.iter_mut().zip(&other.words) {
            *word |= other;
        }
        self.clients |= other.clients;
    }

    /// Removes the endpoints of `other`, which must have the same layout.
    pub fn remove_all(&mut self, other: &EndpointSet) {
        for (word, other) in self.words.iter_mut().zip(&other.words) {
            *word &= !other;
        }
        self.clients &= !other.clients;
    }

    /// Adds all clients.
    pub fn insert_clients(&mut self) {
        self.clients = true;
    }

    /// Returns `true` if the set contains the clients.
    #[must_use]
    pub fn has_clients(&self) -> bool {
        self.clients
    }

    /// Returns `true` if the set shares an endpoint with `other`, which must have the same layout.
    #[must_use]
    pub fn intersects(&self, other: &EndpointSet) -> bool {
        let mut words = self.words.iter().zip(&other.words);
        (self.clients && other.clients) || words.any(|(word, other)| word & other != 0)
    }

    /// Returns `true` if the set contains no endpoints.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        !self.clients && self.words.iter().all(|&word| word == 0)
    }

    /// Returns `true` if the set contains `endpoint`.
    #[must_use]
    pub fn contains(&self, endpoint: Endpoint) -> bool {
        if endpoint.0 >= self.bound {
            self.clients
        } else {
            self.words[endpoint.index() / 64] & (1 << (endpoint.0 % 64)) != 0
        }
    }
}

/// A set of directed links. It never contains a link from an endpoint to itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Links {
    /// The links from any endpoint in `from` to any endpoint in `to`.
    Between {
        /// The senders.
        from: EndpointSet,
        /// The recipients.
        to: EndpointSet,
    },
    /// The links between the two sets, in both directions.
    Both(EndpointSet, EndpointSet),
    /// The links between endpoints on different sides, in both directions.
    ///
    /// Holds the side of each endpoint, by index. Endpoints past the end of the vector and those on
    /// side [`Links::NO_SIDE`] are unaffected.
    Sides(Vec<u16>),
    /// For each recipient, by index, the links from a set of senders. Jepsen calls this a grudge.
    /// It can express asymmetric partitions such as the majorities ring.
    Grudge(Vec<EndpointSet>),
}

impl Links {
    /// The side of an endpoint that is not part of a [`Links::Sides`] partition.
    pub const NO_SIDE: u16 = u16::MAX;

    /// Returns `true` if the set includes links from or to `endpoint`.
    #[must_use]
    pub fn involves(&self, endpoint: Endpoint) -> bool {
        match self {
            Links::Between { from, to } => from.contains(endpoint) || to.contains(endpoint),
            Links::Both(left, right) => left.contains(endpoint) || right.contains(endpoint),
            Links::Sides(sides) => side_of(endpoint, sides) != Self::NO_SIDE,
            Links::Grudge(grudge) => {
                let is_recipient = grudge
                    .get(endpoint.index())
                    .is_some_and(|senders| !senders.is_empty());
                is_recipient || grudge.iter().any(|senders| senders.contains(endpoint))
            }
        }
    }

    /// Returns `true` if the set contains the link from `src` to `dest`.
    #[must_use]
    pub fn contains(&self, src: Endpoint, dest: Endpoint) -> bool {
        if src == dest {
            return false;
        }

        match self {
            Links::Between { from, to } => from.contains(src) && to.contains(dest),
            Links::Both(left, right) => {
                (left.contains(src) && right.contains(dest))
                    || (right.contains(src) && left.contains(dest))
            }
            Links::Sides(sides) => {
                let src_side = side_of(src, sides);
                let dest_side = side_of(dest, sides);
                src_side != dest_side && src_side != Self::NO_SIDE && dest_side != Self::NO_SIDE
            }
            Links::Grudge(grudge) => grudge
                .get(dest.index())
                .is_some_and(|senders| senders.contains(src)),
        }
    }
}

/// Returns the side of `endpoint` in a [`Links::Sides`], or [`Links::NO_SIDE`].
fn side_of(endpoint: Endpoint, sides: &[u16]) -> u16 {
    sides
        .get(endpoint.index())
        .copied()
        .unwrap_or(Links::NO_SIDE)
}

/// Returns the default node names: `n0`, `n1` and so on.
#[must_use]
pub fn node_names(count: usize) -> Vec<String> {
    (0..count).map(|index| format!("n{index}")).collect()
}
