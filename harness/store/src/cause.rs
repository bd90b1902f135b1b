//! Groups of anomalies with one root cause, as `results.json` stores them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;
use swelkie_checkers::{Anomaly, AnomalyKind};

use crate::offset_mistake::OffsetMistake;

/// A group of anomalies that have the same root cause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cause {
    /// An identifier that is the same for the same defect in every run.
    ///
    /// The format is the anomaly kind and its proved reason, if any: `lost/not-retried` or `lost`.
    /// A reason that can produce several kinds of anomaly appears alone: `overwritten`.
    pub key: String,
    /// The kind of anomaly that the key names, or `None` if the key is only a reason.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[doc(hidden)]
    pub kind: Option<AnomalyKind>,
    /// The reason that the run's records prove, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[doc(hidden)]
    pub reason: Option<Reason>,
    /// The number of anomalies of each kind, including those that the report does not list.
    #[doc(hidden)]
    pub cases: BTreeMap<AnomalyKind, u64>,
    /// An explanation of a few sentences, or `None` if the anomalies are only grouped by kind.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
    /// The value that the explanation uses as its example, as JSON text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub example: Option<String>,
    /// The node on which that value is missing, as the explanation describes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub example_node: Option<String>,
    /// The names of the faults that contributed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<String>,
    /// The anomalies of this group that the report lists, as indices into the report's anomalies.
    pub anomalies: Vec<usize>,
}

/// The reason for some anomalies, as far as the history and the journal prove it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, IntoStaticStr)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum Reason {
    /// A node received a value, then restarted without it.
    LostOnRestart,
    /// A node received a value, but its reads do not return it, and no restart explains that.
    NotStored,
    /// The messages that carried a value or an `add` were dropped, and their sender did not keep
    /// retrying.
    NotRetried,
    /// The sender restarted before the value had been delivered, and did not send it afterward.
    NotResumed,
    /// Every node that received a value stayed down.
    NotReplicated,
    /// A value could reach a node only through a node that stayed down.
    NoRoute,
    /// A value was never sent to a node.
    NeverSent,
    /// A value lay still until the final reads, and was then sent by a node that was being read.
    SentWhenRead,
    /// A value was still in flight, being retried, or reaching new nodes when the final reads were
    /// invoked.
    TooLate,
    /// Reads return a value with another JSON type.
    TypeMismatch,
    /// A node returned the same ID before and after a restart.
    StateReset,
    /// A node returned the same ID before and after its clock was set back.
    ClockRollback,
    /// A node repeated an ID, and all IDs are large integers that were rounded to a double.
    Rounded,
    /// A node sent a request that got no reply, and has not replied to a client since.
    BlockedOnReply,
    /// A node fell silent while a reply to it lay unread in its stdin.
    UnreadReply,
    /// A node wrote lines that reached no client, while requests to it timed out.
    DiscardedReply,
    /// A sum lacks the adds that were acknowledged although their `cas` had failed.
    FailedCas,
    /// A read-modify-write of a service's key lost an update that the anomaly is about.
    Overwritten,
    /// All nodes return the same wrong sum, and none was restarted.
    ConvergedWrong,
    /// A service returned a stale value for a final read. With the current value, the sum would
    /// have been right.
    StaleRead,
    /// An operation never succeeded, because the replies to it had the wrong format.
    MalformedReply,
    /// A node reported that one of its assertions failed.
    NodeAssertion,
    /// A mistake with the offsets of a log. It is serialized as the name of the mistake, such as
    /// `offset-shifted`.
    #[serde(untagged)]
    #[strum(transparent)]
    Offsets(OffsetMistake),
}

impl Reason {
    /// Returns the name of the reason in a [`Cause::key`], such as `not-retried`.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }
}

#[doc(hidden)]
impl Cause {
    /// Creates a group of `count` anomalies of one kind whose reason is unknown.
    #[must_use]
    pub fn unexplained(kind: AnomalyKind, count: u64, anomalies: Vec<usize>) -> Cause {
        Cause {
            key: kind.to_string(),
            kind: Some(kind.clone()),
            reason: None,
            cases: [(kind, count)].into(),
            text: None,
            example: None,
            example_node: None,
            faults: Vec::new(),
            anomalies,
        }
    }

    /// Adds the proved reason, and its explanation, to an [unexplained](Cause::unexplained) group.
    #[must_use]
    pub fn explained_by(self, reason: Reason, text: String) -> Cause {
        Cause {
            key: format!("{}/{}", self.key, reason.name()),
            reason: Some(reason),
            text: Some(text),
            ..self
        }
    }

    /// Returns the kind of anomaly that represents the cause: the kind in its key, or else the kind
    /// of its first listed anomaly.
    #[must_use]
    pub fn main_kind<'a>(&'a self, anomalies: &'a [Anomaly]) -> Option<&'a AnomalyKind> {
        match &self.kind {
            Some(kind) => Some(kind),
            None => Some(&anomalies.get(*self.anomalies.first()?)?.kind),
        }
    }

    /// Formats the [main kind](Cause::main_kind) with its count: `lost ×20`.
    #[must_use]
    pub fn label(&self, anomalies: &[Anomaly]) -> String {
        match self
            .main_kind(anomalies)
            .and_then(|kind| self.cases.get_key_value(kind))
        {
            Some((kind, &count)) => format_count(kind, count),
            None => self.key.clone(),
        }
    }

    /// Returns `true` if this cause has the `key` of a cause in another run, or refines it with a
    /// reason, as `lost/not-retried` refines `lost`.
    #[must_use]
    pub fn matches(&self, key: &str) -> bool {
        self.key == key || self.kind.as_ref().is_some_and(|kind| kind.as_str() == key)
    }

    /// Returns the explanation or, if there is none, the description of the first anomaly.
    #[must_use]
    pub fn description<'a>(&'a self, anomalies: &'a [Anomaly]) -> &'a str {
        if let Some(text) = &self.text {
            return text;
        }
        self.anomalies
            .first()
            .and_then(|&index| anomalies.get(index))
            .map_or("", |anomaly| &anomaly.text)
    }

    /// Returns `true` if this cause is one failed node assertion.
    #[must_use]
    pub fn is_node_assertion(&self) -> bool {
        self.reason == Some(Reason::NodeAssertion)
    }
}

/// Formats an anomaly count as `lost ×27`, or as `lost` if the count is 1.
#[must_use]
pub fn format_count(kind: &AnomalyKind, count: u64) -> String {
    match count {
        1 => kind.to_string(),
        count => format!("{kind} ×{count}"),
    }
}
