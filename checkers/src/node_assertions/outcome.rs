//! The outcome of one assertion, as it is stored with a run.

use std::fmt::Write as _;

use serde::{Deserialize, Serialize};
use swelkie_protocol::text::counted;
use swelkie_protocol::{NodeId, Time};

use crate::excuses::Class;
use crate::history::Nanos;
use crate::kinds::AnomalyKind;
use crate::verdict::Anomaly;

/// The condition that an assertion places on a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    /// Every report is true. At least one report is expected.
    Always,
    /// Every report is true. There may be none.
    AlwaysOrUnreachable,
    /// All reports with the same key have the same value.
    Agree,
    /// There is no report.
    Unreachable,
    /// At least one report is expected to be true.
    Sometimes,
    /// At least one report is expected.
    Reachable,
}

impl Kind {
    /// Returns `true` if a false report makes the run invalid. The other kinds measure coverage.
    #[must_use]
    pub fn is_invariant(self) -> bool {
        !matches!(self, Kind::Sometimes | Kind::Reachable)
    }
}

/// The process that wrote a line, and the time at which it did.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Origin {
    /// The node's id.
    pub node: NodeId,
    /// The node's incarnation, starting at 0.
    pub incarnation: u32,
    /// The time since the start of the run.
    pub time: Time,
    /// `true` if the test had ended, and the process's stdin had been closed.
    pub is_at_shutdown: bool,
}

/// A report that demonstrates a failure. Text from the node is escaped and may be truncated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Evidence {
    /// The name of the node.
    pub node: String,
    /// The node's incarnation, starting at 0.
    pub incarnation: u32,
    /// The time of the report, in nanoseconds since the start of the run.
    pub time_ns: Nanos,
    /// `true` if the test had ended, and the node's stdin had been closed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_at_shutdown: bool,
    /// The key of an `agree` report, as JSON text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// The value of an `agree` report, as JSON text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// The report's details, as JSON text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub details: Option<String>,
}

impl Evidence {
    pub(super) fn new(origin: &Origin, details: Option<String>) -> Evidence {
        Evidence {
            node: origin.node.to_string(),
            incarnation: origin.incarnation,
            time_ns: origin.time.nanos(),
            is_at_shutdown: origin.is_at_shutdown,
            key: None,
            value: None,
            details,
        }
    }

    /// Formats the report, such as `n1 at 1.250 s after 1 restart: 7, details {"term": 2}`.
    fn describe(&self) -> String {
        let mut text = format!("{} at {}", self.node, Time(self.time_ns));
        if self.incarnation > 0 {
            let restarts = counted(self.incarnation.into(), "restart", "restarts");
            let _ = write!(text, " after {restarts}");
        }

        let _ = match (&self.value, &self.details) {
            (Some(value), Some(details)) => write!(text, ": {value}, details {details}"),
            (Some(only), None) | (None, Some(only)) => write!(text, ": {only}"),
            (None, None) => Ok(()),
        };
        text
    }
}

/// The outcome of one assertion, over all nodes and incarnations of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeAssertion {
    /// The name, escaped and truncated for display.
    pub name: String,
    /// The kind.
    pub kind: Kind,
    /// The number of reports that were true, or that agreed with the first value of their key.
    pub passed: u64,
    /// The number of other reports.
    pub failed: u64,
    /// The first failure on each of several nodes or, for `agree`, the first conflicting pair.
    /// Empty unless the assertion makes the run invalid.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub evidence: Vec<Evidence>,
}

impl NodeAssertion {
    /// Returns whether the run reached the situation that the assertion expects, or `None` if the
    /// assertion does not expect one.
    #[must_use]
    pub fn is_covered(&self) -> Option<bool> {
        match self.kind {
            Kind::Always => Some(self.passed + self.failed > 0),
            Kind::Sometimes | Kind::Reachable => Some(self.passed > 0),
            Kind::AlwaysOrUnreachable | Kind::Agree | Kind::Unreachable => None,
        }
    }

    /// Returns the report that made the assertion fail.
    pub(super) fn first_failure(&self) -> Option<&Evidence> {
        match self.kind {
            // Use the second report of the conflicting pair. The first only established the value.
            Kind::Agree => self.evidence.get(1),
            _ => self.evidence.first(),
        }
    }

    pub(super) fn anomaly(&self, failure: &Evidence) -> Anomaly {
        let times = counted(self.failed, "time", "times");
        let problem = match &failure.key {
            Some(key) if self.failed == 1 => format!("has two values for key {key}"),
            Some(key) => format!("failed {times}, first with two values for key {key}"),
            None if self.kind == Kind::Unreachable => format!("was reached {times}"),
            None => format!("was false {times}"),
        };

        let mut text = format!("`{}` {problem}", self.name);
        for evidence in &self.evidence {
            let _ = write!(text, "\n{}", evidence.describe());
        }

        // A failure at the shutdown is about the final state, and the node cannot know whether the
        // cluster has had enough time to converge.
        let class = if failure.is_at_shutdown {
            Class::Convergence
        } else {
            Class::Safety
        };
        Anomaly {
            class,
            node_name: Some(failure.node.clone()),
            assertion: Some(self.name.clone()),
            ..Anomaly::new(AnomalyKind::NodeAssertion, text).with_time(failure.time_ns)
        }
    }
}
