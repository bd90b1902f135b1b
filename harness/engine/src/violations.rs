//! Protocol violations by nodes. These are results of a run, not errors of the harness.
//!
//! Only the first example and a count are kept for each kind and node, so a node that writes a
//! million invalid lines takes up a single entry.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use swelkie_checkers::Crash;
use swelkie_protocol::Time;

/// The number of characters of a message or a line that a description quotes.
pub(crate) const MAX_QUOTED_MESSAGE: usize = 120;
/// The number of characters of a single field or name that a description quotes.
pub(crate) const MAX_QUOTED_FIELD: usize = 60;

/// A kind of protocol violation, ordered from most to least severe.
///
/// The names returned by [`ViolationKind::as_str`] appear in `results.json` and must be stable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ViolationKind {
    /// The process could not be started.
    SpawnFailed,
    /// The process exited unexpectedly.
    Crashed,
    /// The node did not reply to `init` in time.
    InitTimeout,
    /// The node replied to `init` with something other than a valid `init_ok`.
    InitRejected,
    /// The node did not reply to `topology` in time.
    TopologyTimeout,
    /// The node replied to `topology` with something other than `topology_ok`.
    TopologyRejected,
    /// A thread or a task died with an uncaught error, but the process kept running.
    DeadThread,
    /// The node closed its stdout but kept running.
    StdoutClosed,
    /// The node closed its stdin but kept running.
    StdinClosed,
    /// A line that is not JSON.
    NotJson,
    /// Several JSON objects on one line.
    #[serde(rename = "several-objects-on-a-line")]
    SeveralObjects,
    /// JSON that is not a message.
    NotAMessage,
    /// A line without a terminating newline.
    IncompleteLine,
    /// A line longer than the limit.
    LineTooLong,
    /// A blank line.
    BlankLine,
    /// A message whose `dest` does not exist.
    UnknownDestination,
    /// A message whose `src` is another endpoint, as when a node relays a message unchanged.
    #[serde(rename = "forged-src")]
    ForgedSource,
    /// A message whose `src` does not exist.
    #[serde(rename = "unknown-src")]
    UnknownSource,
    /// A message or a successful reply with a field that the protocol does not define.
    ExtraField,
    /// A message whose `id`, or a successful reply whose `msg_id`, is not an integer.
    InvalidId,
    /// A reply to a client that does not have the expected shape.
    MalformedReply,
    /// A well-formed reply that cannot be true, such as an offset that was never committed.
    InconsistentReply,
    /// A message to a client that does not match any of its requests.
    UnexpectedReply,
    /// A reply that arrived after the client had timed out or had already received a reply.
    LateReply,
}

impl ViolationKind {
    /// The violations that Swelkie tolerates as long as they cause no anomaly, but for which
    /// Maelstrom fails the operation or stops reading from the node.
    pub const REJECTED_BY_MAELSTROM: [ViolationKind; 7] = [
        ViolationKind::NotJson,
        ViolationKind::NotAMessage,
        ViolationKind::BlankLine,
        ViolationKind::UnknownDestination,
        ViolationKind::UnknownSource,
        ViolationKind::ExtraField,
        ViolationKind::InvalidId,
    ];

    /// Returns `true` if the violation alone makes the run invalid. Outside strict mode, other
    /// violations affect the verdict only through the messages that they lose.
    #[must_use]
    pub fn is_fatal(self) -> bool {
        self <= ViolationKind::TopologyRejected
    }

    /// Returns `true` if the violation can lose a reply that the node believes it has sent.
    #[must_use]
    fn can_lose_reply(self) -> bool {
        matches!(
            self,
            ViolationKind::NotJson
                | ViolationKind::SeveralObjects
                | ViolationKind::NotAMessage
                | ViolationKind::UnknownDestination
                | ViolationKind::UnexpectedReply
        )
    }

    /// Returns `true` if the node is to blame. Late replies are attributed to the network.
    #[must_use]
    pub fn blames_node(self) -> bool {
        self != ViolationKind::LateReply
    }

    /// Returns the name used in reports and `results.json`, such as `not-json`.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            ViolationKind::SpawnFailed => "spawn-failed",
            ViolationKind::Crashed => "crashed",
            ViolationKind::InitTimeout => "init-timeout",
            ViolationKind::InitRejected => "init-rejected",
            ViolationKind::TopologyTimeout => "topology-timeout",
            ViolationKind::TopologyRejected => "topology-rejected",
            ViolationKind::DeadThread => "dead-thread",
            ViolationKind::StdoutClosed => "stdout-closed",
            ViolationKind::StdinClosed => "stdin-closed",
            ViolationKind::NotJson => "not-json",
            ViolationKind::SeveralObjects => "several-objects-on-a-line",
            ViolationKind::NotAMessage => "not-a-message",
            ViolationKind::IncompleteLine => "incomplete-line",
            ViolationKind::LineTooLong => "line-too-long",
            ViolationKind::BlankLine => "blank-line",
            ViolationKind::UnknownDestination => "unknown-destination",
            ViolationKind::ForgedSource => "forged-src",
            ViolationKind::UnknownSource => "unknown-src",
            ViolationKind::ExtraField => "extra-field",
            ViolationKind::InvalidId => "invalid-id",
            ViolationKind::MalformedReply => "malformed-reply",
            ViolationKind::InconsistentReply => "inconsistent-reply",
            ViolationKind::UnexpectedReply => "unexpected-reply",
            ViolationKind::LateReply => "late-reply",
        }
    }
}

/// All violations of one kind by one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Violation {
    /// The kind of violation.
    pub kind: ViolationKind,
    /// The node's index.
    pub node: usize,
    /// The time of the first occurrence.
    pub first_time: Time,
    /// Number of occurrences.
    pub count: u64,
    /// A description of the first occurrence: what happened, what was expected, and how to fix it.
    pub description: String,
    /// The end of the node's stderr if the violation is fatal, or the trace of a dead thread.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub stderr_tail: String,
    /// The identity of a crash or of a dead thread.
    #[serde(skip)]
    pub crash: Option<Box<Crash>>,
    /// `true` if the description of the node's startup timeout quotes this violation.
    #[serde(skip)]
    pub is_quoted: bool,
}

/// A panic or stack trace in the stderr of a node that may have kept running.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoggedPanic {
    /// The text, with a long stack trace abbreviated.
    pub excerpt: String,
    /// The identity of the panic, if its format is known.
    pub crash: Option<Crash>,
}

/// The protocol violations of a run.
#[derive(Clone, Debug, Default)]
pub struct ViolationLog {
    entries: BTreeMap<(ViolationKind, usize), Violation>,
}

impl ViolationLog {
    /// Records a violation. `description` is called only for the first one of each kind and node.
    pub fn record(
        &mut self,
        kind: ViolationKind,
        node: usize,
        now: Time,
        description: impl FnOnce() -> String,
    ) {
        let violation = self
            .entries
            .entry((kind, node))
            .or_insert_with(|| Violation {
                kind,
                node,
                first_time: now,
                count: 0,
                description: description(),
                stderr_tail: String::new(),
                crash: None,
                is_quoted: false,
            });
        violation.count += 1;
    }

    /// Returns the description of a violation that may have lost a reply of `node`, and marks the
    /// violation as quoted.
    pub(crate) fn quote_lost_reply(&mut self, node: usize) -> Option<&str> {
        let violation = self
            .entries
            .values_mut()
            .find(|violation| violation.node == node && violation.kind.can_lose_reply())?;
        violation.is_quoted = true;
        Some(&violation.description)
    }

    /// Attaches the end of a node's stderr to each of its fatal violations.
    pub(crate) fn attach_stderr(&mut self, node: usize, tail: &str) {
        let node_violations = self
            .entries
            .values_mut()
            .filter(|violation| violation.node == node);
        for violation in node_violations.filter(|violation| violation.kind.is_fatal()) {
            tail.clone_into(&mut violation.stderr_tail);
        }
    }

    /// Attaches its identity to the crash of `node`, if the node has crashed.
    pub(crate) fn identify_crash(&mut self, node: usize, crash: Option<Crash>) {
        if let Some(violation) = self.entries.get_mut(&(ViolationKind::Crashed, node)) {
            violation.crash = crash.map(Box::new);
        }
    }

    /// Attaches the runtime's report to the dead thread of `node`.
    pub(crate) fn attach_thread_report(&mut self, node: usize, report: &LoggedPanic) {
        if let Some(violation) = self.entries.get_mut(&(ViolationKind::DeadThread, node)) {
            violation.stderr_tail.clone_from(&report.excerpt);
            violation.crash = report.crash.clone().map(Box::new);
        }
    }

    /// Returns the violations, most severe kind first.
    pub fn iter(&self) -> impl Iterator<Item = &Violation> {
        self.entries.values()
    }
}
