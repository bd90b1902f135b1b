//! The interface between a node's sockets and the simulated network.
//!
//! ```text
//!   node ◄─ system calls ─► tracer ── Command ─► engine: TCP and UDP ◄─ segments ─► network
//!                                  ◄── Event ───
//! ```
//!
//! The *tracer*, which intercepts the node's system calls, owns everything that a system call must
//! answer at once: descriptors, the table of bound ports, ephemeral ports, accept queues and socket
//! options. It also carries the traffic from a node to itself, which no fault affects. The engine
//! owns everything that takes virtual time.
//!
//! # Contract
//! - The commands of a node are reported in order, and before its exit. The engine then closes the
//!   connections and ports that are still open, so at an exit the tracer only has to pass on the
//!   remaining data that the node wrote.
//! - After a power failure, the engine ignores the node's commands until it starts again.
//! - A paused node still receives events, as its kernel would.
//! - Commands and events can cross, so both sides ignore those for an unknown connection.

use std::fmt;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// The number of bytes that a new connection may send before it needs an [`Event::Credit`].
pub const WINDOW: usize = 256 * 1024;

/// The length of the prefix that the addresses of all nodes share.
pub const PREFIX_LEN: u8 = 8;

/// The last octet of an address is this number plus the last two digits of the node's index. That
/// keeps the index readable, and avoids 0 and 255, which some programs reject.
const FIRST_HOST: usize = 100;

/// Returns the IP address of the node with this index: `10.0.0.100` for the first node.
#[must_use]
pub fn node_ip(node: usize) -> Ipv4Addr {
    let [high, low] = ((node / 100) as u16).to_be_bytes();
    Ipv4Addr::new(10, high, low, (FIRST_HOST + node % 100) as u8)
}

/// Returns the index of the node that has the address `ip`, in a cluster of `node_count` nodes.
#[must_use]
pub fn node_at(ip: Ipv4Addr, node_count: usize) -> Option<usize> {
    let [_, high, low, host] = ip.octets();
    let hundreds = usize::from(u16::from_be_bytes([high, low]));
    let node = hundreds * 100 + usize::from(host).checked_sub(FIRST_HOST)?;
    (node < node_count && node_ip(node) == ip).then_some(node)
}

/// A transport protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Protocol {
    /// Reliable, ordered streams.
    Tcp,
    /// Datagrams.
    Udp,
}

impl fmt::Display for Protocol {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(match self {
            Protocol::Tcp => "TCP",
            Protocol::Udp => "UDP",
        })
    }
}

/// A port of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Address {
    /// The node's index.
    pub node: usize,
    /// The port number.
    pub port: u16,
}

impl From<Address> for SocketAddrV4 {
    fn from(address: Address) -> SocketAddrV4 {
        SocketAddrV4::new(node_ip(address.node), address.port)
    }
}

/// One end of a TCP connection. An id is never reused within an incarnation of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ConnectionId {
    /// A connection that the node opened. The tracer chooses the number.
    Outgoing(u64),
    /// A connection that a peer opened. The engine chooses the number.
    Incoming(u64),
}

/// The socket options that decide when a connection to a silent peer fails.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Timeouts {
    /// `None` unless `SO_KEEPALIVE` is set.
    pub keepalive: Option<Keepalive>,
    /// `TCP_USER_TIMEOUT`: how long data may remain unacknowledged. `None` if the option is zero.
    pub user_timeout: Option<Duration>,
}

/// The timing of keepalive probes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Keepalive {
    /// `TCP_KEEPIDLE`: the silence before the first probe.
    pub idle: Duration,
    /// `TCP_KEEPINTVL`: the time between probes.
    pub interval: Duration,
    /// `TCP_KEEPCNT`: the number of unanswered probes after which the connection fails.
    pub count: u32,
}

/// Returns the defaults of Linux.
impl Default for Keepalive {
    fn default() -> Keepalive {
        Keepalive {
            idle: Duration::from_secs(7200),
            interval: Duration::from_secs(75),
            count: 9,
        }
    }
}

/// Something that a node did with a socket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    /// A TCP socket began to listen, or a UDP socket was bound, explicitly or by its first send.
    /// Several sockets can share a port, and each of them is reported.
    Listen {
        /// The socket's protocol.
        protocol: Protocol,
        /// The local port.
        port: u16,
        /// `true` if the socket is bound to a loopback address, which peers cannot reach.
        is_loopback: bool,
    },
    /// The socket of a [`Command::Listen`] with the same fields was closed. Connections that were
    /// never accepted need a [`Command::Abort`] each.
    Unlisten {
        /// The socket's protocol.
        protocol: Protocol,
        /// The local port.
        port: u16,
        /// `true` if the socket was bound to a loopback address.
        is_loopback: bool,
    },
    /// Opens a connection to another node. The answer is [`Event::Connected`] or [`Event::Failed`].
    Connect {
        /// A new [`ConnectionId::Outgoing`].
        id: ConnectionId,
        /// The local port.
        port: u16,
        /// The listener.
        to: Address,
    },
    /// Appends data to the stream, and uses up one byte of credit for each byte of data. See
    /// [`WINDOW`].
    ///
    /// The tracer makes a writer block by taking no more data than it has credit for. The engine
    /// accepts any amount, so the rest can be flushed when the socket is closed or the node exits.
    Send {
        /// An established connection.
        id: ConnectionId,
        /// The bytes that the node wrote.
        data: Bytes,
    },
    /// Bytes of [`Event::Data`] have moved into the socket's receive buffer or have been discarded,
    /// so the peer may send as many more.
    Consumed {
        /// The connection.
        id: ConnectionId,
        /// The number of bytes since the last report.
        len: usize,
    },
    /// Ends the outgoing stream after the data that was sent, as `shutdown(SHUT_WR)` does.
    Shutdown {
        /// The connection.
        id: ConnectionId,
    },
    /// The last descriptor of the socket was closed. Implies [`Command::Shutdown`], or cancels a
    /// pending connect. No more events follow, and data that arrives later resets the connection.
    Close {
        /// The connection.
        id: ConnectionId,
    },
    /// The socket was closed with unread data or with a zero `SO_LINGER`, which resets the
    /// connection. No more events follow.
    Abort {
        /// The connection.
        id: ConnectionId,
    },
    /// Replaces the timeouts of a connection, which starts with [`Timeouts::default`]. If the
    /// options were set before the connection existed, or on the listener, this command follows
    /// [`Command::Connect`] or [`Event::Incoming`].
    SetTimeouts {
        /// The connection.
        id: ConnectionId,
        /// The new values.
        timeouts: Timeouts,
    },
    /// Sends a UDP datagram to another node.
    SendDatagram {
        /// The local port.
        port: u16,
        /// The recipient.
        to: Address,
        /// The payload.
        data: Bytes,
    },
    /// The node tried to reach an address outside the cluster, or one of its own ports on which
    /// nothing listened. The tracer has already failed the call, so this only informs the user.
    Unreachable {
        /// The socket's protocol.
        protocol: Protocol,
        /// The address that the node asked for.
        address: SocketAddrV4,
    },
    /// A background process of the node, probably its server, has been killed by a signal such as
    /// SIGSEGV, or has failed while another of its processes was trying in vain to connect.
    ServerFailed,
    /// The node looked up a name outside the cluster, which failed. This only informs the user.
    UnknownHost {
        /// The name, which is not escaped.
        name: String,
    },
}

/// Something that happened to a node's sockets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A [`Command::Connect`] has succeeded.
    Connected {
        /// The connection.
        id: ConnectionId,
    },
    /// A peer has connected to a listening port. The connection is established, and can receive
    /// data before the node accepts it. If the listener is gone, the answer is [`Command::Abort`].
    Incoming {
        /// A new [`ConnectionId::Incoming`].
        id: ConnectionId,
        /// The local port.
        port: u16,
        /// The peer.
        from: Address,
    },
    /// The next bytes of the incoming stream, to be answered with [`Command::Consumed`]. The engine
    /// has already split the stream at seeded points.
    Data {
        /// The connection.
        id: ConnectionId,
        /// At least one byte.
        data: Bytes,
    },
    /// The incoming stream has ended. The node can still send.
    Eof {
        /// The connection.
        id: ConnectionId,
    },
    /// The node may send more. Credit is returned in large batches, not for every write.
    Credit {
        /// The connection.
        id: ConnectionId,
        /// The number of additional bytes.
        len: usize,
    },
    /// The connection or the attempt to connect has failed. The engine has forgotten the id.
    Failed {
        /// The connection.
        id: ConnectionId,
        /// The cause.
        error: ConnectionError,
    },
    /// A UDP datagram has arrived at a bound port.
    Datagram {
        /// The local port.
        port: u16,
        /// The sender.
        from: Address,
        /// The payload.
        data: Bytes,
    },
    /// A datagram was sent to a port that is not bound (ICMP port unreachable). Only a socket that
    /// is connected to `to` reports this, as `ECONNREFUSED`.
    DatagramRefused {
        /// The local port.
        port: u16,
        /// The recipient of the datagram.
        to: Address,
    },
}

/// The reason for which a connection failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConnectionError {
    /// `ECONNREFUSED`: nothing listens on the port.
    Refused,
    /// `ECONNRESET`, or `EPIPE` after [`Event::Eof`].
    Reset,
    /// `ETIMEDOUT`: the peer did not answer.
    TimedOut,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_identify_nodes() {
        assert_eq!(node_ip(2), Ipv4Addr::new(10, 0, 0, 102));
        for node in [0, 99, 100, 999, 30_000] {
            assert_eq!(node_at(node_ip(node), node + 1), Some(node));
            assert_eq!(node_at(node_ip(node), node), None);
        }
        for other in [[10, 0, 0, 1], [10, 0, 0, 200], [11, 0, 0, 100]] {
            assert_eq!(node_at(other.into(), 1000), None);
        }
    }
}
