//! Rumor mongering: a node spreads a new ("hot") rumor until it loses interest.
//!
//! - [`monger`]: push, pull or push-pull; blind or with feedback; with a coin or a counter.
//!
//! # References
//! Demers, Greene, Hauser, Irish, Larson, Shenker, Sturgis, Swinehart, Terry, "Epidemic Algorithms
//! for Replicated Database Maintenance", Xerox PARC CSL-89-1 (and PODC 1987), section 1.4.

mod config;
mod hot;
mod message;
pub(crate) mod monger;
#[cfg(test)]
mod tests;

pub(crate) use monger::Monger;
