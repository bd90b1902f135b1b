//! The table of bound ports.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::ops::RangeInclusive;

use rustix::io::{Errno, Result};
use swelkie_protocol::socket::{self as interface, Command};

use super::options::OptionName;
use super::{Kind, Route, Socket, SocketId, Stack};

/// The default `ip_local_port_range` of Linux.
const EPHEMERAL_PORTS: RangeInclusive<u16> = 32_768..=60_999;

pub(super) struct Ports {
    bound: BTreeSet<(Kind, u16, SocketId)>,
    /// The accepted TCP connections, which share the port of their listener. They are kept apart
    /// from `bound`, so that finding the listener of a port need not visit thousands of
    /// connections.
    accepted: BTreeSet<(u16, SocketId)>,
    /// A counter that selects the next ephemeral port.
    next: u64,
}

impl Ports {
    pub(super) fn new(seed: u64) -> Ports {
        Ports {
            bound: BTreeSet::new(),
            accepted: BTreeSet::new(),
            next: seed % EPHEMERAL_PORTS.len() as u64,
        }
    }

    /// Iterates over the sockets that are bound to a port, oldest first.
    fn owners(&self, kind: Kind, port: u16) -> impl Iterator<Item = SocketId> {
        let range = (kind, port, SocketId(0))..=(kind, port, SocketId(u64::MAX));
        self.bound.range(range).map(|&(_, _, id)| id)
    }

    /// Like [`Ports::owners`], but also iterates over the connections that were accepted there.
    pub(super) fn users(&self, kind: Kind, port: u16) -> impl Iterator<Item = SocketId> {
        let accepted = self
            .accepted
            .range((port, SocketId(0))..=(port, SocketId(u64::MAX)))
            .take_while(move |_| kind == Kind::Tcp)
            .map(|&(_, id)| id);
        self.owners(kind, port).chain(accepted)
    }

    pub(super) fn insert_accepted(&mut self, port: u16, id: SocketId) {
        self.accepted.insert((port, id));
    }

    pub(super) fn insert(&mut self, kind: Kind, port: u16, id: SocketId) {
        self.bound.insert((kind, port, id));
    }

    fn next_ephemeral(&mut self, kind: Kind) -> Option<u16> {
        let count = EPHEMERAL_PORTS.len() as u64;
        for _ in 0..count {
            let port = EPHEMERAL_PORTS.start() + (self.next % count) as u16;
            self.next += 1;
            if self.users(kind, port).next().is_none() {
                return Some(port);
            }
        }
        None
    }
}

impl Stack {
    /// Gives a socket its local address. Port 0 selects a free port.
    pub(crate) fn bind(&mut self, id: SocketId, address: SocketAddrV4) -> Result<()> {
        if !address.ip().is_unspecified() && self.route(address) != Route::Local {
            // Report an address that is not a node's, because the program may be configured with an
            // address of the real host.
            if interface::node_at(*address.ip(), self.settings.nodes.len()).is_none() {
                self.report_unreachable(id, address);
            }
            return Err(Errno::ADDRNOTAVAIL);
        }
        if self[id].local.port() != 0 {
            return Err(Errno::INVAL);
        }

        let kind = self[id].kind;
        let port = match address.port() {
            0 => self.ports.next_ephemeral(kind).ok_or(Errno::ADDRINUSE)?,
            _ if self.has_conflict(id, address) => return Err(Errno::ADDRINUSE),
            port => port,
        };
        self.ports.insert(kind, port, id);
        self[id].requested = address;
        self[id].local = SocketAddrV4::new(*address.ip(), port);

        if kind == Kind::Udp {
            self.report_listen(id);
        }
        Ok(())
    }

    /// Binds a socket to a free port, unless it has a port.
    pub(super) fn ensure_bound(&mut self, id: SocketId) -> Result<()> {
        if self[id].local.port() == 0 {
            self.bind(id, super::UNBOUND)?;
        }
        Ok(())
    }

    pub(super) fn release_port(&mut self, id: SocketId) {
        let key = (self[id].kind, self[id].local.port(), id);
        self.ports.accepted.remove(&(key.1, id));
        if self.ports.bound.remove(&key) && self[id].kind == Kind::Udp {
            self.report_unlisten(id);
        }
    }

    /// Returns `true` if another socket prevents `id` from using `address`.
    pub(super) fn has_conflict(&self, id: SocketId, address: SocketAddrV4) -> bool {
        let socket = &self[id];
        self.ports
            .users(socket.kind, address.port())
            .filter(|&other| other != id)
            .map(|other| &self[other])
            .filter(|other| overlaps(*other.local.ip(), *address.ip()))
            .any(|other| !may_share_port(socket, other))
    }

    /// Returns the socket that receives a new connection or a datagram.
    pub(super) fn find_receiver(
        &self,
        kind: Kind,
        from: SocketAddrV4,
        to: SocketAddrV4,
    ) -> Option<SocketId> {
        let mut candidates: Vec<SocketId> = self
            .ports
            .owners(kind, to.port())
            .filter(|&id| accepts(&self[id], from, to))
            .collect();
        let best = candidates.iter().map(|&id| specificity(&self[id])).max()?;
        candidates.retain(|&id| specificity(&self[id]) == best);

        // `SO_REUSEPORT` spreads the senders over the sockets. Otherwise the newest socket wins.
        let newest = *candidates.last()?;
        if self[newest].options.is_set(OptionName::REUSE_PORT) {
            let hash = from.ip().to_bits() as usize + usize::from(from.port());
            return Some(candidates[hash % candidates.len()]);
        }
        Some(newest)
    }

    pub(super) fn report_listen(&mut self, id: SocketId) {
        let socket = &self[id];
        self.commands.push(Command::Listen {
            protocol: socket.protocol(),
            port: socket.local.port(),
            is_loopback: socket.requested.ip().is_loopback(),
        });
    }

    pub(super) fn report_unlisten(&mut self, id: SocketId) {
        let socket = &self[id];
        self.commands.push(Command::Unlisten {
            protocol: socket.protocol(),
            port: socket.local.port(),
            is_loopback: socket.requested.ip().is_loopback(),
        });
    }
}

fn overlaps(first: Ipv4Addr, second: Ipv4Addr) -> bool {
    first == second || first.is_unspecified() || second.is_unspecified()
}

fn may_share_port(socket: &Socket, other: &Socket) -> bool {
    let both_have = |name| socket.options.is_set(name) && other.options.is_set(name);
    both_have(OptionName::REUSE_PORT)
        || (both_have(OptionName::REUSE_ADDRESS) && !other.is_listening())
}

fn accepts(socket: &Socket, from: SocketAddrV4, to: SocketAddrV4) -> bool {
    let is_open = match socket.kind {
        Kind::Tcp => socket.is_listening(),
        Kind::Udp | Kind::Netlink => socket.peer.is_none_or(|peer| peer == from),
    };
    is_open && overlaps(*socket.local.ip(), *to.ip())
}

/// Ranks a connected socket above one with a local address, and that above a wildcard.
fn specificity(socket: &Socket) -> (bool, bool) {
    (socket.peer.is_some(), !socket.local.ip().is_unspecified())
}
