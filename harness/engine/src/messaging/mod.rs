//! Messages between nodes, clients and services.
//!
//! - [`wire`] parses the lines that nodes write.
//! - [`directory`] maps names to network endpoints.
//! - [`packet`] defines what the network carries.
//! - [`traffic`] counts messages, bytes and drops.

mod directory;
mod packet;
mod traffic;
pub(crate) mod wire;

pub use directory::Directory;
pub(crate) use packet::{Packet, Payload};
pub use traffic::{DropReason, Traffic, Volume};
