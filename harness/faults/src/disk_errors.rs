//! The parameters of a `disk-error` fault.

use std::fmt;

use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use swelkie_protocol::units::exact_fraction;
use swelkie_protocol::{DiskError, FallibleCall, Rng};

/// The calls that a `disk-error` fault makes fail, and the way in which they fail.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct DiskErrors {
    /// The error. With `None`, each failing call gets a random one.
    pub error: Option<DiskError>,
    /// The kind of call that fails. With `None`, both writes and syncs do.
    pub call: Option<FallibleCall>,
    /// The probability that such a call fails, from 0 to 1.
    pub probability: f64,
}

impl DiskErrors {
    /// Draws the error of one `call`. Returns `None` if the call succeeds.
    pub fn draw(self, call: FallibleCall, rng: &mut Rng) -> Option<DiskError> {
        if !self.applies_to(call) || !rng.random_bool(self.probability) {
            return None;
        }
        self.error.or_else(|| call.errors().choose(rng).copied())
    }

    /// Returns `true` if calls of this kind can fail.
    #[must_use]
    pub fn applies_to(self, call: FallibleCall) -> bool {
        self.call.is_none_or(|only| only == call)
            && self
                .error
                .is_none_or(|error| call.errors().contains(&error))
    }
}

/// Formats the parameters, such as `20% eio of syncs`.
impl fmt::Display for DiskErrors {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(&exact_fraction(self.probability))?;
        if let Some(error) = self.error {
            write!(f, " {error}")?;
        }
        if let Some(call) = self.call {
            write!(f, " of {call}s")?;
        }
        Ok(())
    }
}
