//! One line of `events.jsonl`, with its writer and its parser.

use serde::{Deserialize, Serialize};
use swelkie_protocol::{Damage, DiskCall, FailedCall, NodeId, Time};

use super::json::{write_json, write_raw};
use crate::io::Exit;

/// One line of the event log, which also determines the order of all records of a run.
///
/// Times cannot determine that order, because many events of a simulation have the same time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EventRecord {
    /// The time of the event.
    pub time: Time,
    /// The number of lines of `messages.jsonl` that precede the event.
    pub messages_before: u64,
    /// The event.
    #[serde(flatten)]
    pub event: LoggedEvent,
}

/// The payload of an [`EventRecord`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum LoggedEvent {
    /// An event that is recorded in `history.jsonl`.
    History {
        /// The number of the event's line, starting at 1.
        history_line: u64,
    },
    /// An event of a process.
    Process(ProcessEvent),
}

/// Something that a process did, other than sending a message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProcessEvent {
    /// The id of the node, adapter or client program.
    pub node: String,
    /// The incarnation of the process, starting at 0.
    pub incarnation: u32,
    /// `true` if the event began after the test, once the driver had begun to close the stdin of the
    /// processes. The time alone does not show that: many events of a simulation have the same time,
    /// and a line is recorded only once it is complete.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub at_shutdown: bool,
    /// The type and payload of the event.
    #[serde(flatten)]
    pub activity: Activity,
}

impl ProcessEvent {
    /// Returns the words that precede the event's text in a log or a timeline. They are empty for an
    /// event during the test.
    ///
    /// Many nodes panic harmlessly when their stdin closes. Without these words, such a panic looks
    /// like the cause of a failure.
    #[must_use]
    pub fn prefix(&self) -> &'static str {
        if self.at_shutdown {
            "(after the test, when stdin was closed) "
        } else {
            ""
        }
    }

    /// Returns the text that stands for [`Activity::LogsOmitted`].
    ///
    /// The text speaks of "a stored run", because `--log-stderr` prints it before it is known whether
    /// the run will be kept.
    #[must_use]
    pub fn omission_note(&self) -> String {
        let name = NodeId::from(self.node.as_str()).file_name();
        format!(
            "the log is too long to show in full; a stored run has more in nodes/{name}.stderr.log"
        )
    }
}

/// The type and payload of a [`ProcessEvent`]. Text from a process is not escaped for display.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
pub enum Activity {
    /// The process started.
    Start,
    /// The process exited or was killed.
    Exit {
        /// The exit status.
        status: Exit,
    },
    /// The process wrote a line to stderr.
    Log {
        /// The line without its newline. Invalid UTF-8 is replaced.
        text: String,
    },
    /// The process reported an assertion, on stderr or through an Antithesis SDK.
    Assertion {
        /// The line without its newline. Invalid UTF-8 is replaced.
        text: String,
        /// `true` if the report makes the run invalid.
        failed: bool,
    },
    /// The process changed or synced its data directory. Only simulations record this.
    Disk(DiskCall),
    /// A `disk-error` fault made a call of the process fail.
    DiskError(FailedCall),
    /// A `corrupt` fault damaged a file of the process.
    Damage(Damage),
    /// The process's further log lines are omitted because of a size limit. So are its assertions,
    /// unless the limit is the one for the lines after a live test.
    LogsOmitted,
}

impl EventRecord {
    /// Appends the record to `out` as one line, including its newline.
    pub(super) fn write(&self, out: &mut Vec<u8>) {
        write_json(out, self);
        write_raw(out, "\n");
    }

    /// Parses a line. Returns `None` if the line is truncated or is not a record.
    #[must_use]
    pub fn parse(line: &[u8]) -> Option<EventRecord> {
        serde_json::from_slice(line).ok()
    }
}
