//! The kinds of protocol violation.

use serde::de::value::{Error, StrDeserializer};
use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

/// A kind of protocol violation, ordered from most to least severe.
///
/// The names returned by [`ViolationKind::as_str`] appear in `results.json` and must be stable.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, IntoStaticStr,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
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
    /// After the faults, a member failed every operation of a kind that all members had served, or
    /// kept omitting messages that other members returned.
    NotServing,
    /// The node closed its stdout but kept running.
    StdoutClosed,
    /// The node closed its stdin but kept running.
    StdinClosed,
    /// A line that is not JSON.
    NotJson,
    /// Several JSON objects on one line.
    #[serde(rename = "several-objects-on-a-line")]
    #[strum(serialize = "several-objects-on-a-line")]
    SeveralObjects,
    /// JSON that is not a message.
    NotAMessage,
    /// A line without a terminating newline.
    IncompleteLine,
    /// A line longer than the limit.
    LineTooLong,
    /// A blank line.
    BlankLine,
    /// A message with a defect that Maelstrom overlooks too, such as a stray character after its end.
    MalformedMessage,
    /// A message to a service that is not one of the service's requests.
    NotARequest,
    /// A message whose `dest` does not exist.
    UnknownDestination,
    /// A message whose `src` is another endpoint, as when a node relays a message unchanged.
    #[serde(rename = "forged-src")]
    #[strum(serialize = "forged-src")]
    ForgedSource,
    /// A message whose `src` does not exist.
    #[serde(rename = "unknown-src")]
    #[strum(serialize = "unknown-src")]
    UnknownSource,
    /// A message or a successful reply with a field that the protocol does not define.
    ExtraField,
    /// A message whose `id`, or a successful reply whose `msg_id`, is not an integer.
    InvalidId,
    /// A second `init_ok` from one incarnation of a node.
    DuplicateInitOk,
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
    /// Maelstrom usually fails the operation or stops reading from the node.
    ///
    /// None of them is certain to fail a test in Maelstrom. A second `init_ok` is harmless if it
    /// arrives before Maelstrom has closed the client that sent `init`, and a test can pass
    /// although some of its operations failed.
    pub const REJECTED_BY_MAELSTROM: [ViolationKind; 8] = [
        ViolationKind::NotJson,
        ViolationKind::NotAMessage,
        ViolationKind::BlankLine,
        ViolationKind::UnknownDestination,
        ViolationKind::UnknownSource,
        ViolationKind::ExtraField,
        ViolationKind::InvalidId,
        ViolationKind::DuplicateInitOk,
    ];

    /// Returns `true` if the violation alone makes the run invalid. Outside strict mode, other
    /// violations affect the verdict only through the messages that they lose.
    #[must_use]
    pub fn is_fatal(self) -> bool {
        self <= ViolationKind::TopologyRejected
    }

    /// Returns `true` if a part of the node has stopped working, although its process lives on.
    /// That may be harmless, but `swelkie hunt` reports it as a finding.
    #[must_use]
    pub fn is_partial_failure(self) -> bool {
        matches!(self, ViolationKind::DeadThread | ViolationKind::NotServing)
    }

    /// Returns `true` if the violation can lose a reply that the node believes it has sent.
    #[must_use]
    pub fn can_lose_reply(self) -> bool {
        matches!(
            self,
            ViolationKind::NotJson
                | ViolationKind::SeveralObjects
                | ViolationKind::NotAMessage
                | ViolationKind::IncompleteLine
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
        self.into()
    }

    pub(crate) fn from_name(name: &str) -> Option<ViolationKind> {
        ViolationKind::deserialize(StrDeserializer::<Error>::new(name)).ok()
    }
}
