//! Flooding: every node forwards rumors to all of its neighbors.
//!
//! - [`once`]: forwards each new rumor once.
//! - [`forever`]: forwards every copy, including duplicates.
//! - [`own_file`]: stores each new rumor and forwards it once.
//! - [`retry`]: stores each new rumor and resends it until every neighbor acknowledges it.
//! - [`g_set`]: like `retry`, but sends periodically and to all other nodes.
//!
//! [`replica`] implements the protocol that [`retry`] and [`g_set`] share.

pub mod forever;
pub mod g_set;
pub mod once;
pub mod own_file;
pub mod replica;
pub mod retry;

pub use forever::Forever;
pub use g_set::GSet;
pub use once::Flood;
pub use own_file::OwnFile;
pub use retry::Retry;
