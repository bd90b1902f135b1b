//! Turns the findings of the transaction checker into the anomalies of a verdict.

use std::fmt::Write as _;

use itertools::Itertools as _;
use swelkie_protocol::text::counted;

use super::analysis::Analysis;
use super::evidence::Evidence;
use super::models::{Model, is_forbidden};
use super::{diagram, lost};
use crate::counterexample::Counterexample;
use crate::history::{History, Outcome, Value};
use crate::kinds::{AnomalyKind, CaveatKind};
use crate::shorten::shorten;
use crate::verdict::{Anomaly, Findings, Validity, Verdict};

/// The number of an anomaly's transactions that are shown in full.
const MAX_LISTED_TRANSACTIONS: usize = 12;

/// The length above which a transaction is shortened.
const TRANSACTION_BYTES: usize = 100;

pub(super) struct Reporter<'a> {
    pub history: &'a History,
    pub analysis: &'a Analysis<'a>,
    /// The requested models.
    pub models: &'a [Model],
}

impl Reporter<'_> {
    /// Adds the lost appends that a requested model forbids, and warns about the others.
    pub(super) fn add_lost_appends(&self, verdict: &mut Verdict) {
        let losses = lost::find(self.history, self.analysis, self.models);
        if let Some(text) = losses.warning {
            verdict.warn(CaveatKind::LostAppend, text);
        }
        for (kind, findings) in &losses.forbidden.by_kind {
            verdict.metrics.count(metric_name(kind), findings.count);
            self.add_violations(kind, findings, verdict);
        }
    }

    /// Counts all anomalies, and adds those that a requested model forbids.
    pub(super) fn add_anomalies(&self, verdict: &mut Verdict) {
        // The anomalies of single reads come first, because they are easier to follow than cycles.
        let mut anomalies: Vec<_> = self.analysis.anomalies.by_kind.iter().collect();
        anomalies.sort_by_key(|(kind, _)| match kind {
            AnomalyKind::Cycle(cycle) => Some(*cycle),
            _ => None,
        });

        for (kind, findings) in anomalies {
            verdict.metrics.count(metric_name(kind), findings.count);
            if is_forbidden(self.models, kind) {
                self.add_violations(kind, findings, verdict);
            }
        }
    }

    fn add_violations(
        &self,
        kind: &AnomalyKind,
        findings: &Findings<Evidence>,
        verdict: &mut Verdict,
    ) {
        for evidence in &findings.examples {
            verdict.add_anomaly(Validity::Invalid, self.anomaly(kind.clone(), evidence));
        }

        let omitted = findings.omitted(self.history.max_examples());
        if omitted > 0 && matches!(kind, AnomalyKind::Cycle(_)) {
            // Say "at least", because a strongly connected component counts as one anomaly, however
            // many cycles it has.
            let text = format!("and at least {omitted} more of this kind");
            let placeholder = Anomaly {
                omitted: Some(omitted as u64),
                ..Anomaly::new(kind.clone(), text)
            };
            verdict.add_anomaly(Validity::Invalid, placeholder);
        } else {
            verdict.add_omitted(kind.clone(), omitted, &metric_name(kind));
        }
    }

    /// Returns the anomaly for `evidence`, whose text is followed by the transactions that it
    /// cites.
    fn anomaly(&self, kind: AnomalyKind, evidence: &Evidence) -> Anomaly {
        let Analysis { log, versions, .. } = self.analysis;
        let operations: Vec<usize> = evidence
            .transactions
            .iter()
            .map(|&id| log.transaction(id).operation)
            .unique()
            .collect();

        let mut text = evidence.text.clone();
        for &index in operations.iter().take(MAX_LISTED_TRANSACTIONS) {
            let _ = write!(
                text,
                "\n{}",
                describe_operation(self.history, index, &evidence.text)
            );
        }
        if operations.len() > MAX_LISTED_TRANSACTIONS {
            let unlisted = (operations.len() - MAX_LISTED_TRANSACTIONS) as u64;
            let more = counted(unlisted, "more transaction", "more transactions");
            let _ = write!(text, "\nand {more}; see the JSON results");
        }

        let transactions = diagram::build(self.history, log, versions, evidence);
        Anomaly {
            value: evidence.key.map(|key| log.interned.text(key).to_owned()),
            time: operations
                .iter()
                .map(|&index| self.history.operations[index].end_time())
                .max(),
            operations,
            ..Anomaly::new(kind, text)
                .with_counterexample(Counterexample::Transactions(transactions))
        }
    }

    /// Adds an anomaly if some keys could not be checked.
    pub(super) fn add_unchecked(&self, verdict: &mut Verdict) {
        let Analysis { log, versions, .. } = self.analysis;
        if let Some(&key) = versions.ambiguous.first() {
            let text = format!(
                "{} not checked, starting with key {}: the same value was written twice, so reads \
                 do not identify their writer",
                counted(versions.ambiguous.len() as u64, "key was", "keys were"),
                log.text(key)
            );
            let anomaly =
                Anomaly::new(AnomalyKind::AmbiguousWrite, text).with_value(log.interned.text(key));
            verdict.add_anomaly(Validity::Unknown, anomaly);
        }
    }
}

/// Returns the anomaly for a model without an exact check, which no stronger model proves and no
/// weaker model refutes.
pub(super) fn undecided(model: Model) -> Anomaly {
    let name = model.name();
    let stronger = model.checked_as().name();
    let text = format!(
        "{name} has no exact check. The history violates the stronger {stronger}, but no anomaly \
         that {name} forbids was found. Check {stronger} to see that violation"
    );
    Anomaly::new(AnomalyKind::Undecided, text)
}

fn metric_name(kind: &AnomalyKind) -> String {
    format!("txn.anomalies.{kind}")
}

/// Formats an operation that `sentence` cites on one line: `T7: [["r",1,[1,2]]] on n0 at 0.31 s, ok`.
fn describe_operation(history: &History, index: usize, sentence: &str) -> String {
    let operation = &history.operations[index];
    let (value, outcome) = match operation.outcome {
        Outcome::Ok => (&operation.output, "ok"),
        Outcome::Fail => (&operation.input, "failed"),
        Outcome::Info | Outcome::Pending => (&operation.input, "indeterminate"),
    };
    let steps = match value {
        Value::Json(text) => shorten(text, TRANSACTION_BYTES, None, sentence),
        _ => String::new(),
    };

    let node = &history.nodes[operation.node].name;
    let time = history.when("at", operation.invoked);
    let mut name = format!("T{}", history.number(index));
    if !history.numbering.is_own() {
        let _ = write!(name, " ({})", history.cite(index));
    }
    format!("{name}: {steps} on {node}{time}, {outcome}")
}
