//! Describes message storms.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration;

use serde_json::value::RawValue;
use swelkie_checkers::{Anomaly, AnomalyKind, History, Value};
use swelkie_engine::FinishedRun;
use swelkie_engine::storm::StormEvidence;
use swelkie_protocol::Body;
use swelkie_protocol::text::{excerpt, grouped};
use swelkie_protocol::units::short_duration;

use super::storm_stats::StormStats;

/// The number of characters of the repeated message that the description quotes.
const MAX_QUOTED_MESSAGE: usize = 120;

/// Returns the anomaly for a storm that ended the run.
pub(super) fn anomaly(run: &FinishedRun, evidence: &StormEvidence) -> Anomaly {
    let mut anomaly = Anomaly::new(AnomalyKind::MessageStorm, describe(run, evidence, None));
    anomaly.value = repeated_value(&evidence.body, &run.history);
    anomaly.node = Some(evidence.src.index());
    anomaly.time = Some(evidence.time.nanos());
    anomaly
}

/// Describes a storm: the repeated message, its growth, the busiest sender and the likely fix.
pub(super) fn describe(
    run: &FinishedRun,
    evidence: &StormEvidence,
    stats: Option<&StormStats>,
) -> String {
    let src = run.directory.name(evidence.src);
    let dest = run.directory.name(evidence.dest);
    let mut text = format!(
        "{} copies of `{}` were in flight from {src} to {dest} at {}",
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
    if let Some(stats) = stats {
        describe_growth(&mut text, stats);
    }
    text.push_str(
        ". A node that forwards values must remember which it has forwarded, or gossip never stops",
    );
    text
}

/// Appends clauses on how many copies were sent, how fast their number grew, and who sent most.
fn describe_growth(text: &mut String, stats: &StormStats) {
    let _ = write!(
        text,
        "; it was sent {} times between nodes within {}",
        grouped(stats.total),
        short_duration(stats.last - stats.first)
    );

    let steps: Vec<String> = stats
        .powers_of_ten
        .iter()
        .map(|&(count, time)| {
            format!(
                "{} after {}",
                grouped(count),
                short_duration(time - stats.first)
            )
        })
        .collect();
    if !steps.is_empty() {
        let _ = write!(text, " ({})", steps.join(", "));
    }

    let doubling = stats.last - stats.half;
    if doubling > Duration::ZERO {
        let _ = write!(text, ", doubling in the last {}", short_duration(doubling));
    }
    if let Some((name, count)) = stats.busiest() {
        let _ = write!(text, "; {name} alone sent {} of them", grouped(count));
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
