//! Describes message storms.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use serde_json::value::RawValue;
use swelkie_checkers::{Anomaly, AnomalyKind, History, Value};
use swelkie_engine::FinishedRun;
use swelkie_engine::storm::StormEvidence;
use swelkie_protocol::Body;
use swelkie_protocol::text::{excerpt, grouped};

/// The number of characters of the repeated message that the description quotes.
const MAX_QUOTED_MESSAGE: usize = 120;

/// Returns the anomaly for a storm that ended the run.
pub(super) fn anomaly(run: &FinishedRun, evidence: &StormEvidence) -> Anomaly {
    let mut anomaly = Anomaly::new(AnomalyKind::MessageStorm, describe(run, evidence));
    anomaly.value = repeated_value(&evidence.body, &run.history);
    anomaly.node = Some(evidence.src.index());
    anomaly.time = Some(evidence.time.nanos());
    anomaly
}

/// Describes a storm: the repeated message and the likely fix.
fn describe(run: &FinishedRun, evidence: &StormEvidence) -> String {
    let src = run.directory.name(evidence.src);
    let dest = run.directory.name(evidence.dest);
    let place = match evidence.waiting_since {
        Some(_) => format!("from {src} were still unread by {dest}"),
        None => format!("were in flight from {src} to {dest}"),
    };
    let mut text = format!(
        "{} copies of `{}` {place} at {}",
        grouped(evidence.copies),
        excerpt(evidence.body.as_bytes(), MAX_QUOTED_MESSAGE),
        evidence.time,
    );
    if let Some(since) = evidence.waiting_since {
        let _ = write!(
            text,
            ", and a client request had been queued behind them since {since}"
        );
    }
    text.push_str(if run.workload.properties().propagates {
        ". A node that forwards values must remember which it has forwarded, or gossip never stops"
    } else {
        ". A node must pass on gossip only if it has learned something new, or gossip never stops"
    });
    text
}

/// Returns the added value that `body` contains as a top-level field, if there is exactly one.
fn repeated_value(body: &Body, history: &History) -> Option<String> {
    let fields: BTreeMap<String, &RawValue> = body.parse().ok()?;
    let values: Vec<&str> = fields.values().map(|value| value.get()).collect();
    let mut added: Vec<&str> = history
        .operations
        .iter()
        .filter_map(|operation| match operation.input {
            Value::Interned(value) => Some(history.values.text(value)),
            _ => None,
        })
        .filter(|text| values.contains(text))
        .collect();
    added.dedup();
    match added[..] {
        [only] => Some(only.to_owned()),
        _ => None,
    }
}
