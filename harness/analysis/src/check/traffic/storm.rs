//! Describes message storms and endless gossip.

use std::collections::BTreeMap;

use serde_json::value::RawValue;
use swelkie_checkers::{Anomaly, AnomalyKind, History, Value};
use swelkie_engine::storm::{REMEDY, StormEvidence};
use swelkie_engine::{EndReason, FinishedRun};
use swelkie_protocol::Body;
use swelkie_protocol::text::{excerpt, grouped};
use swelkie_store::report::{Warning, WarningKind};

/// The number of characters of the repeated message that the description quotes.
const MAX_QUOTED_MESSAGE: usize = 120;

/// Returns the anomaly for a storm that ended the run.
pub(crate) fn anomaly(run: &FinishedRun, evidence: &StormEvidence) -> Anomaly {
    let text = format!("{}. Let your node {REMEDY}", describe(run, evidence));
    let mut anomaly = Anomaly::new(AnomalyKind::MessageStorm, text);
    anomaly.value = repeated_value(&evidence.body, &run.history);
    anomaly.node = Some(evidence.src.index());
    anomaly.time = Some(evidence.time.nanos());
    anomaly
}

/// Returns a warning if the nodes may have sent far more messages than they meant to.
pub(crate) fn warning(run: &FinishedRun) -> Option<Warning> {
    // A storm that ended the run has its own anomaly.
    if matches!(run.end_reason, EndReason::Storm(_)) {
        return None;
    }
    let text = possible_storm(run).or_else(|| endless_gossip(run))?;
    Some(Warning::new(WarningKind::HeavyTraffic, text))
}

/// Describes a storm that may be the reason why a node replied late.
fn possible_storm(run: &FinishedRun) -> Option<String> {
    let evidence = run.suspected_storm.as_ref()?;
    Some(format!(
        "{} replied too late, which may be due to a message storm\n\
         {}. If you did not intend that, {REMEDY}.",
        run.directory.name(evidence.dest),
        describe(run, evidence),
    ))
}

/// Describes a link that was still busy at the end of the run, or when a node was throttled. The
/// text does not call that a bug, because a token ring works like that on purpose.
fn endless_gossip(run: &FinishedRun) -> Option<String> {
    let traffic = run.sampled_traffic.as_ref()?;
    let link = traffic.busy_link.as_ref()?;
    let second = if traffic.time < run.milestones.end {
        format!("the second before {}", traffic.time)
    } else {
        "the last second of the run".to_owned()
    };

    Some(format!(
        "{} received {} messages from {} in {second}\n\
         A typical message of the nodes was `{}`. If you did not intend to send so many, {REMEDY}.",
        link.dest,
        grouped(link.deliveries),
        link.src,
        excerpt(traffic.body.as_bytes(), MAX_QUOTED_MESSAGE),
    ))
}

/// Describes the copies of the repeated message.
fn describe(run: &FinishedRun, evidence: &StormEvidence) -> String {
    let src = run.directory.name(evidence.src);
    let dest = run.directory.name(evidence.dest);
    let copies = grouped(evidence.copies);
    let message = excerpt(evidence.body.as_bytes(), MAX_QUOTED_MESSAGE);
    let time = evidence.time;
    match evidence.waiting_since {
        Some(since) => format!(
            "{copies} copies of `{message}` went from {src} to {dest} between {since} and {time}, \
             while {dest} kept a client waiting"
        ),
        None => {
            format!("{copies} copies of `{message}` were in flight from {src} to {dest} at {time}")
        }
    }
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
