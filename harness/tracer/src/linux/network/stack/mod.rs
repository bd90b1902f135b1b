//! The sockets of one node, with the behavior and the errors of Linux.
//!
//! The stack performs no I/O and never blocks: a call that would have to wait fails with `EAGAIN`.
//! Traffic from the node to itself arrives at once. Traffic to other nodes leaves as [`Command`]s
//! and arrives as [`Event`]s.

mod options;
mod ports;
mod socket;
mod tcp;
#[cfg(test)]
mod tests;
mod udp;

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::ops::{Index, IndexMut};

use rustix::io::{Errno, Result};
use swelkie_protocol::socket::{self as interface, Address, Command, ConnectionId, Event};

use crate::NetworkSettings;
use ports::Ports;

pub(crate) use options::OptionName;
pub(crate) use socket::{Datagram, Kind, Socket, SocketId};
pub(crate) use udp::MAX_DATAGRAM_LEN;

/// The address of a socket that is not bound.
const UNBOUND: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0);

/// The sockets of one incarnation of a node. Indexing panics for a socket that has been closed.
pub(crate) struct Stack {
    pub(crate) settings: NetworkSettings,
    sockets: BTreeMap<SocketId, Socket>,
    ports: Ports,
    /// The sockets of the connections to other nodes.
    connections: BTreeMap<ConnectionId, SocketId>,
    next_id: u64,
    /// The sum of [`Socket::unread_memory`] over all sockets.
    unread_bytes: usize,
    commands: Vec<Command>,
    /// The sockets that may have become ready since the last [`Stack::take_notified`].
    notified: Vec<SocketId>,
}

/// The place to which traffic for an address goes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Route {
    Local,
    Node(Address),
    Outside,
}

impl Stack {
    pub(crate) fn new(settings: NetworkSettings) -> Stack {
        Stack {
            ports: Ports::new(settings.port_seed),
            settings,
            sockets: BTreeMap::new(),
            connections: BTreeMap::new(),
            next_id: 0,
            unread_bytes: 0,
            commands: Vec::new(),
            notified: Vec::new(),
        }
    }

    /// Returns the address under which other nodes reach this one.
    pub(crate) fn ip(&self) -> Ipv4Addr {
        interface::node_ip(self.settings.index)
    }

    pub(crate) fn get(&self, id: SocketId) -> Option<&Socket> {
        self.sockets.get(&id)
    }

    /// Returns the number of bytes that have arrived at the sockets, and have not been read.
    pub(crate) fn unread_bytes(&self) -> u64 {
        self.unread_bytes as u64
    }

    /// Returns the commands that the engine has yet to see.
    pub(crate) fn commands(&self) -> &[Command] {
        &self.commands
    }

    pub(crate) fn take_commands(&mut self) -> Vec<Command> {
        std::mem::take(&mut self.commands)
    }

    pub(crate) fn has_notified(&self) -> bool {
        !self.notified.is_empty()
    }

    /// Returns the sockets that may have become ready, in that order. Some may have been closed.
    pub(crate) fn take_notified(&mut self) -> Vec<SocketId> {
        std::mem::take(&mut self.notified)
    }

    /// Creates a socket without an address.
    pub(crate) fn open(&mut self, kind: Kind) -> SocketId {
        let id = SocketId(self.new_number());
        self.sockets.insert(id, Socket::new(kind));
        id
    }

    /// Removes a socket whose last file descriptor has been closed.
    pub(crate) fn close(&mut self, id: SocketId) {
        self.stop_listening(id);
        self.end_connection(id);
        self.release_port(id);
        self.unread_bytes -= self[id].unread_memory();
        self.sockets.remove(&id);
    }

    /// Ends the connection or the association of a socket, as `connect` with `AF_UNSPEC` does.
    pub(crate) fn disconnect(&mut self, id: SocketId) {
        if self[id].kind == Kind::Tcp {
            self.stop_listening(id);
            self.reset_connection(id);
        }
        self.forget_peer(id);
    }

    /// Returns a socket to its state before `connect`. It keeps its port.
    fn forget_peer(&mut self, id: SocketId) {
        self.unread_bytes -= self[id].received.len();
        self[id].forget_peer();
    }

    /// Ends the reading or the writing half of a socket, or both.
    pub(crate) fn shutdown(&mut self, id: SocketId, reading: bool, writing: bool) -> Result<()> {
        if self[id].kind == Kind::Tcp {
            return self.shut_down_stream(id, reading, writing);
        }

        // Even without a peer, the call wakes the threads that wait for a datagram.
        let socket = self.notify(id);
        socket.is_read_shut |= reading;
        socket.is_write_shut |= writing;
        socket.peer.map(drop).ok_or(Errno::NOTCONN)
    }

    /// Sets an option to the bytes that `setsockopt` has received.
    pub(crate) fn set_option(
        &mut self,
        id: SocketId,
        name: OptionName,
        value: &[u8],
    ) -> Result<()> {
        let socket = self.notify(id);
        let previous = socket.options.timeouts();
        socket.options.set(socket.kind, name, value)?;
        if socket.options.timeouts() != previous {
            self.report_timeouts(id);
        }
        Ok(())
    }

    /// Applies something that has happened on the network.
    pub(crate) fn handle(&mut self, event: Event) {
        match event {
            Event::Connected { id } => self.handle_connected(id),
            Event::Incoming { id, port, from } => self.handle_incoming(id, port, from),
            Event::Data { id, data } => self.handle_data(id, &data),
            Event::Eof { id } => self.handle_eof(id),
            Event::Credit { id, len } => self.handle_credit(id, len),
            Event::Failed { id, error } => self.handle_failure(id, error),
            Event::Datagram { port, from, data } => {
                let to = SocketAddrV4::new(self.ip(), port);
                self.deliver_datagram(from.into(), to, data.into());
            }
            Event::DatagramRefused { port, to } => {
                self.refuse_datagram(SocketAddrV4::new(self.ip(), port), to.into());
            }
        }
    }

    fn new_number(&mut self) -> u64 {
        self.next_id += 1;
        self.next_id
    }

    /// Returns a socket for modification, and records that it may have become ready.
    fn notify(&mut self, id: SocketId) -> &mut Socket {
        self.notified.push(id);
        let socket = &mut self[id];
        socket.notifications += 1;
        socket
    }

    fn route(&self, to: SocketAddrV4) -> Route {
        if to.ip().is_loopback() || *to.ip() == self.ip() {
            return Route::Local;
        }

        // A client program has an index beyond the nodes, and cannot reach them over sockets.
        let node_count = self.settings.nodes.len();
        match interface::node_at(*to.ip(), node_count) {
            Some(node) if self.settings.index < node_count => Route::Node(Address {
                node,
                port: to.port(),
            }),
            _ => Route::Outside,
        }
    }

    /// Returns the address from which a socket reaches `to`.
    fn source_ip(&self, id: SocketId, to: SocketAddrV4) -> Result<Ipv4Addr> {
        let bound = *self[id].local.ip();
        if bound.is_loopback() && self.route(to) != Route::Local {
            Err(Errno::INVAL)
        } else if bound.is_loopback() || bound == self.ip() {
            Ok(bound)
        } else if to.ip().is_loopback() {
            Ok(Ipv4Addr::LOCALHOST)
        } else {
            Ok(self.ip())
        }
    }

    pub(super) fn report_failed_server(&mut self) {
        self.commands.push(Command::ServerFailed);
    }

    /// Tells the engine, for its warnings, that a socket could not reach `address`.
    fn report_unreachable(&mut self, id: SocketId, address: SocketAddrV4) {
        let protocol = self[id].protocol();
        self.commands
            .push(Command::Unreachable { protocol, address });
    }
}

/// Replaces the wildcard address, which as a destination means the sender's own host.
fn destination(address: SocketAddrV4) -> SocketAddrV4 {
    if address.ip().is_unspecified() {
        SocketAddrV4::new(Ipv4Addr::LOCALHOST, address.port())
    } else {
        address
    }
}

impl Index<SocketId> for Stack {
    type Output = Socket;

    fn index(&self, id: SocketId) -> &Socket {
        self.get(id).expect("the socket is open")
    }
}

impl IndexMut<SocketId> for Stack {
    fn index_mut(&mut self, id: SocketId) -> &mut Socket {
        self.sockets.get_mut(&id).expect("the socket is open")
    }
}
