//! Variants of flooding with expiry or long-range contacts.
//!
//! - [`expiring`]: resends each rumor until its time to live expires.
//! - [`strangers`]: occasionally contacts nodes outside the neighborhood.

pub(crate) mod expiring;
pub(crate) mod strangers;

pub(crate) use expiring::Expiring;
pub(crate) use strangers::Strangers;
