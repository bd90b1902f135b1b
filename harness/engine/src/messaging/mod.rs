//! Messaging: carries messages between nodes, clients and services over the virtual network.
//!
//! - [`wire`] parses the lines that nodes write.
//! - [`directory`] maps names to network endpoints.
//! - [`delivery`] sends each message and dispatches it on arrival.
//! - [`traffic`] counts messages, bytes and drops.

mod delivery;
mod directory;
mod traffic;
pub(crate) mod wire;

pub use directory::Directory;
pub use traffic::{DropReason, Traffic, Volume};
