//! Variants of flooding with expiry or long-range contacts.
//!
//! - [`expiring`]: resends each rumor until its time to live expires.
//! - [`strangers`]: occasionally contacts nodes outside the neighborhood.

pub mod expiring;
pub mod strangers;

pub use expiring::Expiring;
pub use strangers::Strangers;
