//! A storm in words.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration;

use serde_json::value::RawValue;
use swelkie_checkers::{Anomaly, History, Value};
use swelkie_engine::FinishedRun;
use swelkie_engine::storm::StormEvidence;
use swelkie_protocol::Body;
use swelkie_protocol::text::{excerpt, grouped};
use swelkie_protocol::units::short_duration;

use super::Copies;

/// What happened, how it grew, who did it, what to do.
pub(super) fn story(
    outcome: &FinishedRun,
    sighting: &StormEvidence,
    copies: Option<&Copies>,
) -> String {
    let (src, dest) = (
        outcome.directory.name(sighting.src),
        outcome.directory.name(sighting.dest),
    );
    let mut text = format!(
        "{} copies of `{}` were in flight from {src} to {dest} at {}",
        grouped(sighting.copies),
        excerpt(sighting.body.as_bytes(), 120),
        sighting.at,
    );
    if let Some(since) = sighting.waits_since {
        let _ = write!(
            text,
            ", where a client had waited behind them since {since}"
        );
    }
    if let Some(copies) = copies {
        growth(&mut text, copies);
    }
    text.push_str(
        ". A node that tells others what it hears has to remember what it has told, or it never ends",
    );
    text
}

fn growth(text: &mut String, copies: &Copies) {
    let after = |then| short_duration(then - copies.first);
    let _ = write!(
        text,
        "; it was sent {} times between nodes within {}",
        grouped(copies.total),
        after(copies.last)
    );
    let steps = copies.tenfold.iter();
    let steps: Vec<String> = steps
        .map(|&(count, at)| format!("{} after {}", grouped(count), after(at)))
        .collect();
    if !steps.is_empty() {
        let _ = write!(text, " ({})", steps.join(", "));
    }
    let doubling = copies.last - copies.half;
    if doubling > Duration::ZERO {
        let _ = write!(
            text,
            ", twice as many as {} before",
            short_duration(doubling)
        );
    }
    if let Some((name, count)) = copies.busiest() {
        let _ = write!(text, "; {name} alone sent {} of them", grouped(count));
    }
}

/// Nodes that answer clients at once and pass on later what they hear hide a storm: from
/// outside its copies look like gossip. But what is new waits behind them for as long as the
/// storm has lasted, however fast the nodes are, and so the last elements are lost.
pub(super) fn suspicion(outcome: &FinishedRun, anomalies: &[Anomaly]) -> Option<&'static str> {
    let milestones = &outcome.milestones;
    let (zero, settled) = (milestones.zero?, milestones.settled?);
    let lost = anomalies.iter().any(|anomaly| anomaly.kind == "lost");
    if !lost || !outcome.faults.is_empty() {
        return None;
    }
    let before = outcome.traffic.at_settled.messages;
    let after = outcome.traffic.servers.messages - before;
    let rate = |messages: u64, span: Duration| messages as f64 / span.as_secs_f64();
    let busy = rate(after, milestones.end.since(settled)) > rate(before, settled.since(zero)) / 2.0;
    busy.then_some(
        "when clients asked for nothing more the nodes went on sending each other as much as before: do they pass on again what they have passed on? Then what is new waits behind ever more copies",
    )
}

/// The element that a message carries, if one of its members is one and no other could be.
pub(super) fn element(body: &Body, history: &History) -> Option<String> {
    let fields: BTreeMap<String, &RawValue> = body.parse().ok()?;
    let values: Vec<&str> = fields.values().map(|value| value.get()).collect();
    let asked = history.operations.iter().filter_map(|operation| {
        let Value::Element(element) = operation.input else {
            return None;
        };
        let text = history.elements.text(element);
        values.contains(&text).then_some(text)
    });
    let mut asked: Vec<&str> = asked.collect();
    asked.dedup();
    match asked[..] {
        [only] => Some(only.to_owned()),
        _ => None,
    }
}
