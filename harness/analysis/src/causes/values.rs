//! A cause that is proved separately for each value. It also covers the values that the verdict
//! counts but does not list.

use std::collections::BTreeMap;

use rustc_hash::FxHashSet;
use swelkie_checkers::{Anomaly, AnomalyKind, History, ValueId};
use swelkie_store::report::{Cause, Reason};

use super::positions;

/// A proved reason why some values are missing or unexpected.
pub(super) struct ValueCause {
    pub reason: Reason,
    pub text: String,
    /// The value that `text` uses as its example.
    pub example: ValueId,
    /// The node on which `text` says that the example is missing.
    pub example_node: Option<usize>,
    pub faults: Vec<String>,
    /// The anomaly kind and the value of each case. Never empty.
    pub cases: Vec<(AnomalyKind, ValueId)>,
}

impl ValueCause {
    /// Counts the cases by kind, and matches them with the listed `anomalies`.
    pub(super) fn into_cause(self, anomalies: &[Anomaly], history: &History) -> Cause {
        let mut counts = BTreeMap::new();
        let mut subjects = FxHashSet::default();
        for (kind, value) in &self.cases {
            *counts.entry(kind.clone()).or_default() += 1;
            subjects.insert((kind, history.values.text(*value)));
        }
        let listed = positions(anomalies, |anomaly| {
            let value = anomaly.value.as_deref();
            value.is_some_and(|value| subjects.contains(&(&anomaly.kind, value)))
        });

        let (first_kind, _) = &self.cases[0];
        let group = Cause::unexplained(first_kind.clone(), counts[first_kind], listed);
        Cause {
            cases: counts,
            example: Some(history.values.text(self.example).to_owned()),
            example_node: self
                .example_node
                .map(|node| history.nodes[node].name.clone()),
            faults: self.faults,
            ..group.explained_by(self.reason, self.text)
        }
    }
}
