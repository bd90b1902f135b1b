//! The configuration of the set checker.

use crate::kinds::AnomalyKind;

/// The policy for a value that one read lists twice, or that is dequeued twice.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Duplicates {
    /// A repeated value is a `duplicate` anomaly.
    #[default]
    Forbid,
    /// Repeated values are accepted.
    Allow,
}

/// The checker's configuration for one set workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rules {
    /// The prefix of metric names, such as `broadcast`.
    pub prefix: &'static str,
    /// The name of the operation that adds a value.
    pub add: &'static str,
    /// The name of the operation that reads the set.
    pub read: &'static str,
    /// The policy for duplicate values in a read.
    pub duplicates: Duplicates,
}

impl Rules {
    /// The rules of the broadcast workload.
    pub const BROADCAST: Rules = Rules {
        prefix: "broadcast",
        add: "broadcast",
        read: "read",
        duplicates: Duplicates::Forbid,
    };
    /// The rules of the g-set workload.
    pub const G_SET: Rules = Rules {
        prefix: "g-set",
        add: "add",
        read: "read",
        duplicates: Duplicates::Forbid,
    };

    /// Sets the policy for duplicate values.
    #[must_use]
    pub fn with_duplicates(self, duplicates: Duplicates) -> Rules {
        Rules { duplicates, ..self }
    }

    /// Returns the name of the metric that counts the anomalies of one kind.
    pub(super) fn anomaly_metric(&self, kind: &AnomalyKind) -> String {
        format!("{}.anomalies.{kind}", self.prefix)
    }
}
