//! The anomalies of a history, grouped by kind.

use std::collections::BTreeMap;

use super::proof::Case;
use crate::value_table::ValueId;
use crate::verdict::{Findings, MAX_EXAMPLES};

/// The description of one anomaly.
#[derive(Debug)]
pub(super) struct Evidence {
    pub text: String,
    pub key: Option<ValueId>,
    /// The transactions that the text mentions, as indices into the log.
    pub transactions: Vec<u32>,
    /// The forbidden cycles, if the anomaly consists of any.
    pub cases: Vec<Case>,
}

/// The anomalies found in a history, by kind.
#[derive(Default)]
pub(super) struct Anomalies(pub BTreeMap<&'static str, Findings<Evidence>>);

impl Anomalies {
    /// Counts an anomaly. Calls `describe` only for the first [`MAX_EXAMPLES`] anomalies of each
    /// kind.
    pub(super) fn add(&mut self, kind: &'static str, describe: impl FnOnce() -> Evidence) {
        let findings = self.0.entry(kind).or_default();
        if findings.examples.len() < MAX_EXAMPLES {
            findings.push(describe());
        } else {
            findings.count += 1;
        }
    }
}
