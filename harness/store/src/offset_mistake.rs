//! The mistakes with offsets that the history of a `kafka` run can prove.

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

/// A pattern in the offsets of sends and polls that explains anomalies of a log.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, IntoStaticStr,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum OffsetMistake {
    /// Every polled offset differs from the acknowledged one by the same amount.
    OffsetShifted,
    /// Every poll numbers its messages from the same offset, wherever it starts.
    OffsetRelative,
    /// Polls return `[message, offset]`.
    PollSwapsPairs,
    /// A poll returned messages below the requested offset.
    PollStartsEarly,
    /// No poll returned the message at the requested offset.
    PollStartsLate,
}

impl OffsetMistake {
    /// Returns the name of the mistake, such as `offset-shifted`.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }
}
