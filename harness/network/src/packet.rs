//! The messages that the network carries.

use crate::links::Endpoint;

/// A message in flight.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Packet<P> {
    /// The message id, unique within the run. A duplicate has the same id as the original.
    pub id: u64,
    /// The sender.
    pub src: Endpoint,
    /// The recipient.
    pub dest: Endpoint,
    /// The size in bytes, used for bandwidth limits.
    pub size: u32,
    /// The content, which the network never inspects.
    pub payload: P,
}

/// A packet that has been sent, but neither delivered nor dropped.
#[derive(Clone, Debug)]
pub(crate) struct InFlight<P> {
    pub(crate) packet: Packet<P>,
    /// `true` if this message has a duplicate, or is one.
    pub(crate) duplicated: bool,
    /// `true` if the message has yet to pass through its recipient's [inbox](crate::inbox).
    pub(crate) uses_inbox: bool,
}
