//! Broadcast through a [hierarchy](swelkie_protocol::hierarchy) of teams and departments.
//!
//! - [`leader`]: routes each rumor up through the leaders and back down, within its audience.

pub mod leader;

pub use leader::Leader;
