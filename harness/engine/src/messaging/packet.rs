//! The messages that the engine passes through the network.

use swelkie_protocol::{Body, NodeId};

/// A message with its id and endpoints.
pub(crate) type Packet = swelkie_network::Packet<Payload>;

/// The contents of a network packet.
#[derive(Clone, Debug)]
pub(crate) struct Payload {
    pub body: Body,
    /// The `src` that the message states, if it differs from the actual sender.
    pub claimed_src: Option<Box<NodeId>>,
}

impl Payload {
    /// Creates the payload of a message that states its actual sender.
    pub(crate) fn new(body: Body) -> Payload {
        Payload {
            body,
            claimed_src: None,
        }
    }
}
