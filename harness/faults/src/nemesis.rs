//! The options of a run that add random faults to a schedule, or influence them.

use std::time::Duration;

use crate::kinds::FaultKind;

/// The default mean duration of a random fault, and of the gap until the next one.
pub const DEFAULT_INTERVAL: Duration = Duration::from_secs(10);

/// The inputs of random fault generation that are not part of the schedule.
#[derive(Clone, Debug, Default)]
pub struct RandomOptions {
    /// The random faults to generate in addition to those of the schedule.
    pub nemesis: Nemesis,
    /// The longest time between two client operations. It is used to place at least one random
    /// fault of each kind so that operations can occur before, during and after it.
    pub operation_gap: Duration,
    /// If `true`, most random kills and power failures wait briefly for a crash point, such as a
    /// write to the disk. Only simulated programs have crash points.
    pub prefer_crash_points: bool,
}

/// The random faults of `--nemesis` and `--nemesis-interval`, which are equivalent to a `[random]`
/// table with `kinds` and `interval`. The default generates no faults.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Nemesis {
    pub(crate) kinds: Vec<FaultKind>,
    pub(crate) interval: Duration,
}

impl Nemesis {
    /// Creates a nemesis. `interval` is the mean duration of a fault, and of the gap between faults.
    ///
    /// # Errors
    /// Returns an error if a kind is repeated, or if the interval is zero.
    pub fn new(kinds: Vec<FaultKind>, interval: Duration) -> Result<Nemesis, NemesisError> {
        if interval.is_zero() {
            return Err(NemesisError::ZeroInterval);
        }
        for (index, kind) in kinds.iter().enumerate() {
            if kinds[..index].contains(kind) {
                return Err(NemesisError::DuplicateKind(*kind));
            }
        }
        Ok(Nemesis { kinds, interval })
    }
}

impl Default for Nemesis {
    fn default() -> Nemesis {
        Nemesis {
            kinds: Vec::new(),
            interval: DEFAULT_INTERVAL,
        }
    }
}

/// An invalid value of `--nemesis` or `--nemesis-interval`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NemesisError {
    /// A kind is listed more than once.
    #[error("--nemesis: duplicate fault kind `{0}`")]
    DuplicateKind(FaultKind),
    /// The mean interval is zero.
    #[error("--nemesis-interval 0: expected a positive duration; the default is 10s")]
    ZeroInterval,
}
