//! The limits of `--stress-count` and `--stress-duration`, which repeat a test with consecutive
//! seeds.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::Seeds;

/// The limits on the number of seeds and on their time. The default sets neither.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stress {
    /// The number of seeds.
    pub count: Option<u64>,
    /// The wall time after which no further seeds are started.
    pub duration: Option<Duration>,
}

#[doc(hidden)]
impl Stress {
    /// Returns these limits, with those that are not set taken from `defaults`.
    #[must_use]
    pub fn or(self, defaults: Stress) -> Stress {
        Stress {
            count: self.count.or(defaults.count),
            duration: self.duration.or(defaults.duration),
        }
    }

    /// Returns the `pinned` seeds, followed by as many further seeds as the limits allow.
    #[must_use]
    pub fn extend(self, pinned: Seeds) -> Seeds {
        if self == Stress::default() {
            return pinned;
        }
        Seeds::Extended {
            pinned: Box::new(pinned),
            stress: self,
        }
    }

    /// Returns the seeds starting at `first`, or `None` if neither limit is set.
    #[must_use]
    pub fn seeds(self, first: u64) -> Option<Seeds> {
        if self == Stress::default() {
            return None;
        }
        Some(Seeds::Consecutive {
            first,
            count: self.count,
            duration: self.duration,
        })
    }
}
