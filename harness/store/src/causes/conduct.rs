//! What nodes did wrong in the same way is told once, and by whom: a crash with its traceback.

use std::collections::BTreeMap;

use swelkie_checkers::{Anomaly, History};
use swelkie_protocol::text::list;

use super::Cause;

/// Nodes named.
const NAMES: usize = 8;

/// The charges among anomalies, alike ones together.
pub(super) fn find(anomalies: &[Anomaly], history: &History) -> Vec<Cause> {
    let mut alike: BTreeMap<(&str, String), Vec<usize>> = BTreeMap::new();
    for (index, anomaly) in anomalies.iter().enumerate() {
        // Evidence of other kinds names operations or an element.
        let is_charge = anomaly.operations.is_empty() && anomaly.element.is_none();
        if let Some(node) = anomaly.node_name.as_deref().filter(|_| is_charge) {
            let key = (&*anomaly.kind, signature(&anomaly.text, node));
            alike.entry(key).or_default().push(index);
        }
    }
    let causes = alike.into_iter().map(|((kind, _), who)| {
        let first = &anomalies[who[0]];
        let others = who[1..].iter();
        let others: Vec<&str> = others
            .filter_map(|&index| anomalies[index].node_name.as_deref())
            .collect();
        let text = match others.as_slice() {
            [] => String::new(),
            others => format!("{}\n{} did the same", first.text, list(others, NAMES)),
        };
        Cause {
            key: match error(&first.text) {
                Some(error) => format!("{kind}/{error}"),
                None => kind.to_owned(),
            },
            cases: [(kind.to_owned(), who.len() as u64)].into(),
            text,
            faults: Vec::new(),
            anomalies: who,
        }
    });
    let mut causes: Vec<Cause> = causes.collect();
    // That nobody is left, was left to read, or answered, comes of it.
    let all = anomalies.iter().position(|one| one.kind == "all-crashed");
    if let Some(crash) =
        (causes.iter_mut()).find(|one| all.is_some() && one.cases.contains_key("crashed"))
    {
        let follows = |anomaly: &Anomaly| {
            let was_down = |&index: &usize| {
                let cause = history.operations[index].cause.as_ref();
                cause.is_some_and(|cause| cause.kind == "node-down")
            };
            match &*anomaly.kind {
                "all-crashed" => true,
                "no-final-read" => anomaly.node_name.is_none(),
                "never-succeeded" => anomaly.operations.iter().all(was_down),
                _ => false,
            }
        };
        for (index, anomaly) in anomalies.iter().enumerate().filter(|(_, one)| follows(one)) {
            crash.anomalies.push(index);
            *crash
                .cases
                .entry(anomaly.kind.clone().into_owned())
                .or_default() += 1;
        }
    }
    causes
}

/// What a story has in common with those of other nodes: how it begins and ends, without the
/// node's name and numbers.
fn signature(text: &str, node: &str) -> String {
    let first = text.lines().next().unwrap_or_default();
    let last = text.lines().next_back().unwrap_or_default();
    let words = format!("{first}\n{last}").replace(node, "#");
    let mut masked = String::new();
    for one in words.chars() {
        match one.is_ascii_digit() {
            true if masked.ends_with('#') => {}
            true => masked.push('#'),
            false => masked.push(one),
        }
    }
    masked
}

/// The name of an exception that a traceback ends with: `KeyError`.
fn error(text: &str) -> Option<&str> {
    let last = text.lines().skip(1).last()?.trim();
    let name = last.split(':').next()?;
    let is_name = name
        .chars()
        .all(|one| one.is_ascii_alphanumeric() || "._".contains(one));
    let ends = ["Error", "Exception"].iter().any(|end| name.ends_with(end));
    (is_name && ends).then_some(name)
}
