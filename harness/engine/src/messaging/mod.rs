//! Messages between nodes, clients and services.
//!
//! - [`wire`] parses the lines that nodes write.
//! - [`directory`] maps names to network endpoints.
//! - [`packet`] defines what the network carries.
//! - [`traffic`] counts messages, bytes and drops.
//! - [`message_types`] counts messages and bytes by type.
//! - [`undelivered`] keeps examples of the messages that were not delivered, although no fault applied.

mod directory;
mod message_types;
mod packet;
mod traffic;
mod undelivered;
pub(crate) mod wire;

pub use directory::Directory;
use message_types::VolumeByType;
pub(crate) use packet::{Packet, Payload, author};
pub use traffic::{DropReason, Traffic, Volume};
pub use undelivered::{UndeliveredLog, UndeliveredMessages, UndeliveredReason};
