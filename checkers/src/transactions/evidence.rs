//! Collects the anomalies that the transaction checker finds, grouped by kind, with a description
//! of the first few.

use std::collections::BTreeMap;

use super::log::{TransactionId, TransactionLog};
use super::proof::Case;
use crate::kinds::AnomalyKind;
use crate::value_table::ValueId;
use crate::verdict::Findings;

/// The description of one anomaly.
#[derive(Debug)]
pub(super) struct Evidence {
    pub text: String,
    pub key: Option<ValueId>,
    /// The transactions that the text mentions.
    pub transactions: Vec<TransactionId>,
    /// The forbidden cycles, if the anomaly consists of any.
    pub cases: Vec<Case>,
}

impl Evidence {
    /// Describes an anomaly on one key that is not a cycle.
    pub(super) fn new(text: String, key: ValueId, transactions: Vec<TransactionId>) -> Evidence {
        Evidence {
            text,
            key: Some(key),
            transactions,
            cases: Vec::new(),
        }
    }

    /// Describes an anomaly within the transaction of `step`, which is the subject of `predicate`.
    pub(super) fn of_step(log: &TransactionLog, step: usize, predicate: &str) -> Evidence {
        let transaction = log.transaction_of(step);
        let text = format!("{} {predicate}", log.name(transaction));
        Evidence::new(text, log.steps[step].key, vec![transaction])
    }
}

/// The anomalies found in a history.
pub(super) struct Anomalies {
    pub by_kind: BTreeMap<AnomalyKind, Findings<Evidence>>,
    max_examples: usize,
}

impl Anomalies {
    /// Creates an empty collection for the anomalies of `log`.
    pub(super) fn new(log: &TransactionLog) -> Anomalies {
        Anomalies {
            by_kind: BTreeMap::new(),
            max_examples: log.max_examples,
        }
    }

    /// Counts an anomaly. Calls `describe` only if there is room for another example of its kind.
    pub(super) fn add(&mut self, kind: AnomalyKind, describe: impl FnOnce() -> Evidence) {
        let findings = self.by_kind.entry(kind).or_default();
        if findings.examples.len() < self.max_examples {
            findings.push(describe());
        } else {
            findings.count += 1;
        }
    }
}
