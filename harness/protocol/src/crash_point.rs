//! The points in a node's use of its data directory at which a crash is most likely to do harm.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A kind of crash point. Each kind of call is a crash point in both of its [phases](CallPhase).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum CrashPoint {
    /// Any of the other crash points.
    Any,
    /// Any call that changes or syncs the data directory.
    Call,
    /// A write to a file.
    Write,
    /// A call that sets the length of a file, including `open` with `O_TRUNC`.
    Truncate,
    /// The creation of a file, a directory or a link.
    Create,
    /// A rename.
    Rename,
    /// The removal of a file or a directory.
    Remove,
    /// A sync, including the one that ends a write with `O_SYNC`.
    Sync,
    /// The node has just sent a message while some of its changes are unsynced.
    UnsyncedSend,
}

/// The moment of a disk call at which a crash lands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CallPhase {
    /// The call has started, but has not taken effect.
    Started,
    /// The call has succeeded, but the program has not seen its result.
    Completed,
}

impl CrashPoint {
    /// Returns `true` if `point` is of this kind.
    #[must_use]
    pub fn includes(self, point: CrashPoint) -> bool {
        match self {
            CrashPoint::Any => true,
            CrashPoint::Call => point != CrashPoint::UnsyncedSend,
            _ => self == point,
        }
    }
}

/// Formats the kind as in a schedule.
impl fmt::Display for CrashPoint {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        self.serialize(f)
    }
}
