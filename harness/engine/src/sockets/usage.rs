//! Records how the nodes used their sockets, such as the addresses that they could not reach. The
//! verdict and its explanation use this summary.

use std::collections::BTreeSet;
use std::net::SocketAddrV4;

use swelkie_protocol::NodeId;
use swelkie_protocol::socket::{Address, Command, Protocol, node_ip};

/// The number of attempts of each sort that are kept, in case a node scans ports.
const MAX_ATTEMPTS: usize = 1024;

/// An attempt to reach something that the simulation does not contain.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FailedAttempt {
    /// The index of the node or client program.
    pub process: usize,
    /// The id of the node or client program.
    pub name: NodeId,
    /// What the process asked for.
    pub destination: Destination,
}

/// The destination of a [`FailedAttempt`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Destination {
    /// A port of the process itself, on which nothing listened.
    Local(Protocol, SocketAddrV4),
    /// An address outside the cluster.
    Outside(Protocol, SocketAddrV4),
    /// A host name outside the cluster. It is not escaped.
    Host(String),
}

/// A port that a peer tried to reach, but on which its node never listened for peers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClosedPort {
    /// The protocol that the peer used.
    pub protocol: Protocol,
    /// The node and its port.
    pub address: Address,
    /// `true` if the node did listen on this port of its `localhost`.
    pub is_loopback_only: bool,
}

/// A summary of the use of simulated sockets in a run.
#[derive(Clone, Debug, Default)]
pub struct SocketUsage {
    /// `true` if a node has tried to reach another one.
    pub is_between_nodes: bool,
    attempts: BTreeSet<FailedAttempt>,
    /// The ports on which each process has ever listened.
    listened: BTreeSet<(usize, Protocol, u16)>,
    /// The ports in `listened` that peers could reach.
    public: BTreeSet<(usize, Protocol, u16)>,
    /// The nodes and client programs whose own server has failed.
    failed_servers: BTreeSet<usize>,
    /// The ports that peers have tried to reach.
    contacted: BTreeSet<(Protocol, Address)>,
}

impl SocketUsage {
    /// Records a command of the process with this index and `name`.
    pub(crate) fn record(&mut self, process: usize, name: &NodeId, command: &Command) {
        match *command {
            Command::Connect { to, .. } => self.record_contact(Protocol::Tcp, to),
            Command::SendDatagram { to, .. } => self.record_contact(Protocol::Udp, to),
            Command::Listen {
                protocol,
                port,
                is_loopback,
            } => {
                self.listened.insert((process, protocol, port));
                if !is_loopback {
                    self.public.insert((process, protocol, port));
                }
            }
            Command::Unreachable { protocol, address } => {
                let ip = *address.ip();
                let is_local = ip.is_loopback() || ip.is_unspecified() || ip == node_ip(process);
                let destination = if is_local {
                    Destination::Local(protocol, address)
                } else {
                    Destination::Outside(protocol, address)
                };
                self.record_attempt(process, name, destination);
            }
            Command::ServerFailed => {
                self.failed_servers.insert(process);
            }
            Command::UnknownHost { name: ref host } => {
                self.record_attempt(process, name, Destination::Host(host.clone()));
            }
            _ => {}
        }
    }

    /// Returns `true` if a node has listened on a port, or has tried to reach another node. Such
    /// nodes need a host each.
    #[must_use]
    pub fn needs_hosts(&self) -> bool {
        self.is_between_nodes || !self.listened.is_empty()
    }

    fn record_contact(&mut self, protocol: Protocol, address: Address) {
        self.is_between_nodes = true;
        if self.contacted.len() < MAX_ATTEMPTS {
            self.contacted.insert((protocol, address));
        }
    }

    fn record_attempt(&mut self, process: usize, name: &NodeId, destination: Destination) {
        if self.attempts.len() < MAX_ATTEMPTS {
            self.attempts.insert(FailedAttempt {
                process,
                name: name.clone(),
                destination,
            });
        }
    }

    /// Returns the attempts to reach the outside, or a local port on which the process never
    /// listened. Polling a server until it has started or failed does not count.
    pub fn failed_attempts(&self) -> impl Iterator<Item = &FailedAttempt> {
        self.attempts
            .iter()
            .filter(|attempt| match attempt.destination {
                Destination::Local(protocol, address) => {
                    let port = (attempt.process, protocol, address.port());
                    !self.listened.contains(&port)
                        && !self.failed_servers.contains(&attempt.process)
                }
                Destination::Outside(..) | Destination::Host(_) => true,
            })
    }

    /// Returns the ports that peers tried to reach, and that were never open to them.
    pub fn closed_ports(&self) -> impl Iterator<Item = ClosedPort> {
        self.contacted.iter().filter_map(|&(protocol, address)| {
            let port = (address.node, protocol, address.port);
            (!self.public.contains(&port)).then(|| ClosedPort {
                protocol,
                address,
                is_loopback_only: self.listened.contains(&port),
            })
        })
    }
}
