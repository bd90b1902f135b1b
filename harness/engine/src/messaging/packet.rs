//! The messages that the engine passes through the network.

use swelkie_network::Endpoint;
use swelkie_protocol::{Body, NodeId};

use crate::sockets::Segment;

/// A message with its id and endpoints.
pub(crate) type Packet = swelkie_network::Packet<Payload>;

/// Returns the endpoint that is responsible for a message. That is the sender, unless a service has
/// replied to a request that a node sent under another name. The node is responsible for such a reply.
pub(crate) fn author(packet: &Packet) -> Endpoint {
    match packet.payload.special.as_deref() {
        Some(&Special::OnBehalfOf(node)) => node,
        _ => packet.src,
    }
}

/// The contents of a network packet.
#[derive(Clone, Debug)]
pub(crate) struct Payload {
    /// The body of a message, or the description of a segment.
    pub body: Body,
    /// `None` for an ordinary message. Boxed to keep ordinary packets small.
    special: Option<Box<Special>>,
}

#[derive(Clone, Debug)]
enum Special {
    /// The `src` that a message states, which differs from its actual sender.
    ClaimedSrc(NodeId),
    /// The [`author`] of a service's reply.
    OnBehalfOf(Endpoint),
    Segment(Segment),
}

impl Payload {
    /// Creates the payload of a message that states its actual sender.
    pub(crate) fn new(body: Body) -> Payload {
        Payload {
            body,
            special: None,
        }
    }

    /// Creates the payload of a message that states `src` instead of its actual sender.
    pub(crate) fn with_claimed_src(body: Body, src: NodeId) -> Payload {
        Payload {
            body,
            special: Some(Box::new(Special::ClaimedSrc(src))),
        }
    }

    /// Creates the payload of a service's reply to a request that `node` sent under another name.
    pub(crate) fn on_behalf_of(body: Body, node: Endpoint) -> Payload {
        Payload {
            body,
            special: Some(Box::new(Special::OnBehalfOf(node))),
        }
    }

    /// Creates the payload that carries a segment between the sockets of two nodes.
    pub(crate) fn from_segment(segment: Segment) -> Payload {
        Payload {
            body: segment.describe(),
            special: Some(Box::new(Special::Segment(segment))),
        }
    }

    pub(crate) fn claimed_src(&self) -> Option<&NodeId> {
        match self.special.as_deref()? {
            Special::ClaimedSrc(src) => Some(src),
            Special::OnBehalfOf(_) | Special::Segment(_) => None,
        }
    }

    pub(crate) fn segment(&self) -> Option<&Segment> {
        match self.special.as_deref()? {
            Special::ClaimedSrc(_) | Special::OnBehalfOf(_) => None,
            Special::Segment(segment) => Some(segment),
        }
    }
}
