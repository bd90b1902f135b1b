//! Broadcast through a [hierarchy](swelkie_protocol::hierarchy) of teams and departments.
//!
//! - [`leader`]: routes each rumor up through the leaders and back down, within its audience.

pub(crate) mod leader;

pub(crate) use leader::Leader;
