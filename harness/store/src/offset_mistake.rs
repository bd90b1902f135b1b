//! The mistakes with offsets that the history of a `kafka` run can prove.

use serde::{Deserialize, Serialize};

/// A pattern in the offsets of sends and polls that explains anomalies of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OffsetMistake {
    /// One node acknowledged two messages at one offset, without a restart in between.
    OffsetReused,
    /// One node acknowledged two messages at one offset, before and after a restart.
    OffsetReset,
    /// Two nodes acknowledged different messages at one offset.
    OffsetUncoordinated,
    /// Every polled offset differs from the acknowledged one by the same amount.
    OffsetShifted,
    /// Every poll numbers its messages from the same offset, wherever it starts.
    OffsetRelative,
    /// A message was polled at another offset than the acknowledged one, and is not a mere copy.
    OffsetMismatch,
    /// Polls return `[message, offset]`.
    PollSwapsPairs,
    /// A poll returned messages out of the order of their offsets.
    PollUnsorted,
    /// A poll returned messages below the requested offset.
    PollStartsEarly,
    /// No poll returned the message at the requested offset.
    PollStartsLate,
    /// Polls skipped only messages that their node may not have had yet.
    PollSkipsPending,
    /// Polls skipped only messages that clients had polled, and therefore committed.
    PollSkipsCommitted,
    /// No poll returned the last message of a log, although polls returned the one before it.
    PollOmitsLast,
    /// No poll returned any message.
    PollEmpty,
}

impl OffsetMistake {
    /// Returns the name of the mistake, such as `offset-shifted`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            OffsetMistake::OffsetReused => "offset-reused",
            OffsetMistake::OffsetReset => "offset-reset",
            OffsetMistake::OffsetUncoordinated => "offset-uncoordinated",
            OffsetMistake::OffsetShifted => "offset-shifted",
            OffsetMistake::OffsetRelative => "offset-relative",
            OffsetMistake::OffsetMismatch => "offset-mismatch",
            OffsetMistake::PollSwapsPairs => "poll-swaps-pairs",
            OffsetMistake::PollUnsorted => "poll-unsorted",
            OffsetMistake::PollStartsEarly => "poll-starts-early",
            OffsetMistake::PollStartsLate => "poll-starts-late",
            OffsetMistake::PollSkipsPending => "poll-skips-pending",
            OffsetMistake::PollSkipsCommitted => "poll-skips-committed",
            OffsetMistake::PollOmitsLast => "poll-omits-last",
            OffsetMistake::PollEmpty => "poll-empty",
        }
    }
}
