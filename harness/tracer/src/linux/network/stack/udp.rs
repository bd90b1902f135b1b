//! Sockets that carry datagrams: UDP and netlink.

use std::net::SocketAddrV4;

use rustix::io::{Errno, Result};
use swelkie_protocol::socket::{Command, node_ip};

use super::{Datagram, Kind, OptionName, Route, SocketId, Stack, UNBOUND, destination};
use crate::system::network::{interfaces, names};

/// The largest payload that fits into an IPv4 packet.
pub(crate) const MAX_DATAGRAM_LEN: usize = 65_507;
/// The memory in bytes above which a socket drops datagrams. It exceeds the default of Linux,
/// because a simulated sender emits a whole burst before the receiver runs.
const MAX_QUEUE_MEMORY: usize = 4 << 20;
/// The memory in bytes that a queued datagram takes in addition to its payload.
const DATAGRAM_OVERHEAD: usize = 256;

impl Stack {
    /// Sets the only peer of a UDP socket. Nothing is sent, so any address is accepted. Programs
    /// find their own address by connecting to an outside one.
    pub(crate) fn connect_datagrams(&mut self, id: SocketId, to: SocketAddrV4) -> Result<()> {
        let to = destination(to);
        let source = self.source_ip(id, to)?;
        self.ensure_bound(id)?;
        self[id].local.set_ip(source);
        self[id].peer = Some(to);
        Ok(())
    }

    /// Sends a datagram of at most [`MAX_DATAGRAM_LEN`] bytes to `to`, or else to the peer.
    pub(crate) fn send_datagram(
        &mut self,
        id: SocketId,
        to: Option<SocketAddrV4>,
        data: Vec<u8>,
    ) -> Result<()> {
        if to.is_some_and(|to| to.port() == 0) {
            return Err(Errno::INVAL);
        }
        self.ensure_bound(id)?;
        let to = destination(to.or(self[id].peer).ok_or(Errno::DESTADDRREQ)?);
        let from = SocketAddrV4::new(self.source_ip(id, to)?, self[id].local.port());
        self[id].check_error()?;
        if self[id].is_write_shut {
            return Err(Errno::PIPE);
        }

        match self.route(to) {
            Route::Node(to) => self.commands.push(Command::SendDatagram {
                port: from.port(),
                to,
                data: data.into(),
            }),
            Route::Local => {
                if !self.deliver_datagram(from, to, data) {
                    self.report_unreachable(id, to);
                    self.refuse_datagram(from, to);
                }
            }
            Route::Outside if to == names::NAME_SERVER => self.answer_query(from, &data),
            Route::Outside if interfaces::is_broadcast(*to.ip()) => {
                if !self[id].options.is_set(OptionName::BROADCAST) {
                    return Err(Errno::ACCESS);
                }
                self.broadcast(from, to, data);
            }
            Route::Outside => {
                self.report_unreachable(id, to);
                return Err(Errno::NETUNREACH);
            }
        }
        Ok(())
    }

    /// Sends a copy of a datagram to every node that can be reached, including this one.
    fn broadcast(&mut self, from: SocketAddrV4, to: SocketAddrV4, data: Vec<u8>) {
        for node in 0..self.settings.nodes.len() {
            if let Route::Node(to) = self.route(SocketAddrV4::new(node_ip(node), to.port())) {
                self.commands.push(Command::SendDatagram {
                    port: from.port(),
                    to,
                    data: data.clone().into(),
                });
            }
        }
        self.deliver_datagram(from, to, data);
    }

    /// Queues the kernel's replies to the netlink messages in `requests`.
    pub(crate) fn send_netlink(&mut self, id: SocketId, requests: &[u8]) {
        for data in interfaces::answer(requests, id.netlink_port(), self.ip()) {
            let reply = Datagram {
                from: UNBOUND,
                to: UNBOUND,
                data,
            };
            self.enqueue_datagram(id, reply);
        }
    }

    /// Returns the next datagram, or `None` if there is none and the socket has been shut down.
    pub(crate) fn receive_datagram(
        &mut self,
        id: SocketId,
        peeks: bool,
    ) -> Result<Option<Datagram>> {
        let socket = &mut self[id];
        socket.check_error()?;
        match socket.datagrams.front() {
            Some(datagram) if peeks => Ok(Some(datagram.clone())),
            Some(datagram) => {
                let size = memory(datagram);
                socket.datagram_memory -= size;
                self.unread_bytes -= size;
                Ok(self[id].datagrams.pop_front())
            }
            None if socket.is_read_shut => Ok(None),
            None => Err(Errno::AGAIN),
        }
    }

    /// Queues a datagram at the socket that is bound to `to`. Returns `false` if there is none.
    pub(super) fn deliver_datagram(
        &mut self,
        from: SocketAddrV4,
        to: SocketAddrV4,
        data: Vec<u8>,
    ) -> bool {
        let Some(id) = self.find_receiver(Kind::Udp, from, to) else {
            return false;
        };
        self.enqueue_datagram(id, Datagram { from, to, data });
        true
    }

    /// Tells the socket at `sender` that nothing is bound to `recipient`, if that is its peer.
    pub(super) fn refuse_datagram(&mut self, sender: SocketAddrV4, recipient: SocketAddrV4) {
        if let Some(id) = self.find_receiver(Kind::Udp, recipient, sender)
            && self[id].peer.is_some()
        {
            self.notify(id).error = Some(Errno::CONNREFUSED);
        }
    }

    fn enqueue_datagram(&mut self, id: SocketId, datagram: Datagram) {
        if self[id].datagram_memory > MAX_QUEUE_MEMORY {
            return;
        }
        self.unread_bytes += memory(&datagram);
        let socket = self.notify(id);
        socket.arrivals += 1;
        socket.datagram_memory += memory(&datagram);
        socket.datagrams.push_back(datagram);
    }

    fn answer_query(&mut self, client: SocketAddrV4, query: &[u8]) {
        let Some(answer) = names::answer(query, &self.settings) else {
            return;
        };
        if let Some(name) = answer.unknown_host {
            self.commands.push(Command::UnknownHost { name });
        }
        self.deliver_datagram(names::NAME_SERVER, client, answer.message);
    }
}

impl SocketId {
    /// Returns the port id of a netlink socket. It is never 0, which stands for the kernel.
    pub(crate) fn netlink_port(self) -> u32 {
        self.0 as u32
    }
}

fn memory(datagram: &Datagram) -> usize {
    datagram.data.len() + DATAGRAM_OVERHEAD
}
