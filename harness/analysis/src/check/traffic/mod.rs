//! Reports problems with what the nodes sent: protocol violations, message storms, undelivered
//! messages and failed connections.

pub(super) mod sockets;
pub(super) mod storm;
pub(super) mod undelivered;
pub(super) mod violations;
