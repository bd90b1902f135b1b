//! The TCP segments and UDP datagrams that nodes exchange, and their descriptions in the journal.

use std::fmt::Write as _;

use bytes::Bytes;
use serde::Serialize;
use swelkie_network::Endpoint;
use swelkie_protocol::Body;
use swelkie_protocol::socket::Address;

use crate::journal::SegmentKind;
use crate::messaging::Directory;
use crate::process::ProcessId;

/// The number of bytes of a payload that its description shows.
const PREVIEW_LEN: usize = 200;
/// The number of bytes of a binary payload that its description also shows in hexadecimal.
const HEX_LEN: usize = 32;

/// A TCP segment or a UDP datagram.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Segment {
    pub from: Address,
    pub to: Address,
    pub(super) content: Content,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Content {
    /// A segment from the given end of a connection.
    Tcp(EndId, Tcp),
    Datagram(Bytes),
    /// The answer to a datagram for a port that is not bound.
    PortUnreachable,
}

/// One end of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct EndId {
    /// The number of the connection. Unlike a pair of ports, it is unique within the run, so an old
    /// segment cannot stray into a new connection.
    pub connection: u64,
    pub side: Side,
}

impl EndId {
    pub(super) fn peer(self) -> EndId {
        let side = match self.side {
            Side::Client => Side::Server,
            Side::Server => Side::Client,
        };
        EndId { side, ..self }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Side {
    Client,
    Server,
}

/// The contents of a TCP segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Tcp {
    /// A part of the stream, which is answered by an `Ack`, an `Accept` or a `Reset`.
    Frame {
        seq: u64,
        frame: Frame,
        is_retransmission: bool,
    },
    Ack {
        seq: u64,
    },
    /// The acknowledgment of [`Frame::Connect`].
    Accept,
    /// Asks if the peer still knows the connection.
    Probe,
    ProbeAck {
        /// `true` if the node has read anything since the previous probe.
        has_read: bool,
    },
    Reset {
        cause: ResetCause,
        /// The frame that the reset answers.
        seq: Option<u64>,
    },
}

/// A unit of the reliable, ordered stream from one end of a connection to the other.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Frame {
    /// The client's first frame, which has the number [`CONNECT_SEQ`].
    Connect,
    /// The client's second frame, which completes the handshake.
    Established,
    Data(Bytes),
    /// Permission for the recipient to send this many more bytes.
    Credit(usize),
    /// The end of the data.
    Fin,
}

/// The sequence number of [`Frame::Connect`]. The other frames of both ends count from 1.
pub(super) const CONNECT_SEQ: u64 = 0;

/// The reason for a reset. The peer cannot see it, but the journal shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum ResetCause {
    /// Nothing listens on the port.
    Refused,
    /// The node closed the socket with unread data, or with a zero `SO_LINGER`.
    Aborted,
    /// A segment arrived for a socket that no longer exists.
    NoSocket,
    /// The peer was silent for too long.
    TimedOut,
    /// A `reset` fault sent the segment in the name of the node.
    Fault,
}

/// The body under which a segment appears in the journal.
#[derive(Serialize)]
struct Description {
    #[serde(rename = "type")]
    kind: SegmentKind,
    src_port: u16,
    dest_port: u16,
    #[serde(skip_serializing_if = "Option::is_none")]
    cause: Option<ResetCause>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    retransmission: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    bytes: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    text: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    hex: Option<String>,
}

impl Segment {
    /// Returns the network endpoints of the sender and the recipient.
    pub(crate) fn endpoints(&self, directory: &Directory) -> [Endpoint; 2] {
        [self.from, self.to].map(|address| directory.endpoint(ProcessId(address.node)))
    }

    /// Returns the bytes that a node wrote, if the segment carries any.
    pub(crate) fn data(&self) -> Option<&Bytes> {
        match &self.content {
            Content::Datagram(data)
            | Content::Tcp(
                _,
                Tcp::Frame {
                    frame: Frame::Data(data),
                    ..
                },
            ) => Some(data),
            Content::Tcp(..) | Content::PortUnreachable => None,
        }
    }

    /// Returns `true` if the data starts with these hexadecimal `digits`. A `?` matches any digit.
    pub(crate) fn starts_with_hex(&self, digits: &str) -> bool {
        let Some(data) = self.data() else {
            return false;
        };
        let mut nibbles = data.iter().flat_map(|byte| [byte >> 4, byte & 0xf]);
        digits.chars().all(|digit| {
            nibbles
                .next()
                .is_some_and(|nibble| digit == '?' || digit.to_digit(16) == Some(nibble.into()))
        })
    }

    pub(crate) fn is_retransmission(&self) -> bool {
        match self.content {
            Content::Tcp(
                _,
                Tcp::Frame {
                    is_retransmission, ..
                },
            ) => is_retransmission,
            _ => false,
        }
    }

    /// Returns `true` for acknowledgments and the like. They are subject to faults, but they are
    /// neither recorded nor counted, and they fire no trigger.
    pub(crate) fn is_bookkeeping(&self) -> bool {
        self.kind().is_none()
    }

    /// Returns the `type` of the segment's description, or `None` if it is bookkeeping.
    fn kind(&self) -> Option<SegmentKind> {
        let tcp = match &self.content {
            Content::Tcp(_, tcp) => tcp,
            Content::Datagram(_) => return Some(SegmentKind::Udp),
            Content::PortUnreachable => return None,
        };
        match tcp {
            Tcp::Frame { frame, .. } => match frame {
                Frame::Connect => Some(SegmentKind::TcpConnect),
                Frame::Data(_) => Some(SegmentKind::TcpData),
                Frame::Fin => Some(SegmentKind::TcpClose),
                Frame::Established | Frame::Credit(_) => None,
            },
            Tcp::Accept => Some(SegmentKind::TcpAccept),
            Tcp::Reset { .. } => Some(SegmentKind::TcpReset),
            Tcp::Ack { .. } | Tcp::Probe | Tcp::ProbeAck { .. } => None,
        }
    }

    /// Returns the body that stands for the segment in the journal. It is empty for bookkeeping.
    pub(crate) fn describe(&self) -> Body {
        let Some(kind) = self.kind() else {
            return Body::from_json(Bytes::from_static(b"{}"));
        };
        let cause = match self.content {
            Content::Tcp(_, Tcp::Reset { cause, .. }) => Some(cause),
            _ => None,
        };
        Body::encode(&Description {
            kind,
            src_port: self.from.port,
            dest_port: self.to.port,
            cause,
            retransmission: self.is_retransmission(),
            bytes: self.data().map(Bytes::len),
            text: self.data().map(|data| preview(data)),
            hex: self.data().and_then(|data| binary_preview(data)),
        })
    }
}

/// Returns the start of `data` with a dot for each unprintable byte, as in a hex dump.
fn preview(data: &[u8]) -> String {
    let shown = data.iter().take(PREVIEW_LEN);
    let mut text: String = shown
        .map(|&byte| {
            if is_printable(byte) {
                char::from(byte)
            } else {
                '.'
            }
        })
        .collect();
    if data.len() > PREVIEW_LEN {
        text.push('…');
    }
    text
}

/// Returns the start of `data` in hexadecimal, unless [`preview`] shows all of those bytes.
fn binary_preview(data: &[u8]) -> Option<String> {
    let shown = &data[..data.len().min(HEX_LEN)];
    if shown.iter().copied().all(is_printable) {
        return None;
    }

    let mut hex = String::with_capacity(2 * shown.len());
    for byte in shown {
        let _ = write!(hex, "{byte:02x}");
    }
    Some(hex)
}

fn is_printable(byte: u8) -> bool {
    matches!(byte, b' '..=b'~' | b'\t' | b'\r' | b'\n')
}
