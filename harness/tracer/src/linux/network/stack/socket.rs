//! The state of one socket.

use std::collections::VecDeque;
use std::net::SocketAddrV4;

use rustix::io::{Errno, Result};
use swelkie_protocol::socket::{ConnectionId, Protocol};

use super::UNBOUND;
use super::options::Options;

/// A socket of a node. An id is never reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SocketId(pub(crate) u64);

/// The protocol of a socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    Tcp,
    Udp,
    /// `NETLINK_ROUTE`, through which programs list interfaces.
    Netlink,
}

/// The state of a TCP socket. Other sockets are always [`State::Unconnected`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    Unconnected,
    Listening,
    /// Waiting for another node to answer.
    Connecting(ConnectionId),
    /// Connected to another node, which will take `credit` more bytes.
    Remote {
        id: ConnectionId,
        credit: usize,
    },
    /// Connected to a socket of the same node.
    Local(SocketId),
    /// Was connected to a socket of the same node, which has been closed.
    Orphaned,
    /// Refused, reset or timed out.
    Failed,
}

/// A datagram in a receive queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Datagram {
    pub(crate) from: SocketAddrV4,
    pub(crate) to: SocketAddrV4,
    pub(crate) data: Vec<u8>,
}

pub(crate) struct Socket {
    pub(crate) kind: Kind,
    pub(crate) options: Options,
    /// A copy of `O_NONBLOCK`, which is slow to read from the process.
    pub(crate) is_nonblocking: bool,
    /// The error that the next call, or `SO_ERROR`, reports once.
    pub(crate) error: Option<Errno>,
    /// The number of changes that may have made the socket ready.
    pub(crate) notifications: u64,
    /// The number of times that data or a connection has arrived.
    pub(crate) arrivals: u64,

    /// The local address. The port is 0 until the socket is bound.
    pub(crate) local: SocketAddrV4,
    /// The address that the program has passed to `bind`.
    pub(super) requested: SocketAddrV4,
    pub(super) peer: Option<SocketAddrV4>,
    pub(super) state: State,
    /// `true` once the program knows that the connection was established.
    pub(super) has_reported_connection: bool,
    /// `true` if the peer has ended its stream.
    pub(super) has_eof: bool,
    pub(crate) is_read_shut: bool,
    pub(super) is_write_shut: bool,

    /// The connections that have not been accepted.
    pub(super) backlog: VecDeque<SocketId>,
    /// The unread bytes of a stream.
    pub(super) received: VecDeque<u8>,
    pub(super) datagrams: VecDeque<Datagram>,
    /// The size of `datagrams` in bytes, including a fixed overhead for each.
    pub(super) datagram_memory: usize,
}

impl Socket {
    pub(super) fn new(kind: Kind) -> Socket {
        Socket {
            kind,
            options: Options::default(),
            is_nonblocking: false,
            error: None,
            notifications: 0,
            arrivals: 0,
            local: UNBOUND,
            requested: UNBOUND,
            peer: None,
            state: State::Unconnected,
            has_reported_connection: false,
            has_eof: false,
            is_read_shut: false,
            is_write_shut: false,
            backlog: VecDeque::new(),
            received: VecDeque::new(),
            datagrams: VecDeque::new(),
            datagram_memory: 0,
        }
    }

    pub(super) fn protocol(&self) -> Protocol {
        match self.kind {
            Kind::Tcp => Protocol::Tcp,
            Kind::Udp | Kind::Netlink => Protocol::Udp,
        }
    }

    pub(crate) fn is_listening(&self) -> bool {
        self.state == State::Listening
    }

    fn is_connecting(&self) -> bool {
        matches!(self.state, State::Connecting(_))
    }

    /// Returns `true` if the socket can neither send nor receive any more.
    pub(crate) fn has_hung_up(&self) -> bool {
        self.is_read_shut && self.is_write_shut
    }

    /// Returns `true` if the connection has failed, or both sides have ended their streams.
    pub(super) fn is_finished(&self) -> bool {
        self.state == State::Failed || (self.has_eof && self.is_write_shut)
    }

    /// Returns `true` if closing the socket would reset a live connection, because of unread data.
    pub(crate) fn would_reset_peer(&self) -> bool {
        !self.received.is_empty() && !self.is_finished()
    }

    /// Returns the number by which `TCP_INFO` reports the state.
    pub(crate) fn tcp_state(&self) -> u8 {
        const ESTABLISHED: u8 = 1;
        const SYN_SENT: u8 = 2;
        const FIN_WAIT_2: u8 = 5;
        const CLOSE: u8 = 7;
        const CLOSE_WAIT: u8 = 8;
        const LISTEN: u8 = 10;

        match self.state {
            State::Unconnected => CLOSE,
            State::Listening => LISTEN,
            State::Connecting(_) => SYN_SENT,
            _ if self.is_finished() => CLOSE,
            _ if self.has_eof => CLOSE_WAIT,
            _ if self.is_write_shut => FIN_WAIT_2,
            _ => ESTABLISHED,
        }
    }

    /// Returns the result of `getpeername`.
    pub(crate) fn peer_address(&self) -> Result<SocketAddrV4> {
        match self.peer {
            Some(peer) if !self.is_connecting() && !self.is_finished() => Ok(peer),
            _ => Err(Errno::NOTCONN),
        }
    }

    /// Returns the result of `FIONREAD`: the unread bytes of the stream or of the next datagram.
    pub(crate) fn unread_len(&self) -> usize {
        match self.datagrams.front() {
            Some(datagram) => datagram.data.len(),
            None => self.received.len(),
        }
    }

    /// Returns the number of bytes that the unread stream or datagrams take up.
    pub(super) fn unread_memory(&self) -> usize {
        self.received.len() + self.datagram_memory
    }

    /// Fails with the pending error, if there is one, and clears it.
    pub(super) fn check_error(&mut self) -> Result<()> {
        self.error.take().map_or(Ok(()), Err)
    }

    /// Discards the peer, and the unread bytes of its stream.
    pub(super) fn forget_peer(&mut self) {
        self.local.set_ip(*self.requested.ip());
        self.peer = None;
        self.state = State::Unconnected;
        self.has_reported_connection = false;
        self.has_eof = false;
        self.is_read_shut = false;
        self.is_write_shut = false;
        self.received = VecDeque::new();
    }
}
