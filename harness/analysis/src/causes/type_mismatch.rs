//! Detects values that changed their JSON type, such as `0` being read back as `"0"`.

use rustc_hash::FxHashMap;
use swelkie_checkers::{Anomaly, AnomalyKind, History, MissingValue, Value, ValueId};
use swelkie_protocol::text::{counted, short};
use swelkie_store::report::Reason;

use super::values::ValueCause;

/// Removes the values that reads return with another type from `missing`, and returns their cause.
///
/// Each such value produces both a `lost` and an `unexpected` anomaly.
pub(super) fn extract(
    missing: &mut Vec<&MissingValue>,
    anomalies: &[Anomaly],
    history: &History,
) -> Option<ValueCause> {
    let has_unexpected = anomalies
        .iter()
        .any(|anomaly| anomaly.kind == AnomalyKind::Unexpected);
    if missing.is_empty() || !has_unexpected {
        return None;
    }

    let never_added = never_added(history);
    let mut cases = Vec::new();
    missing.retain(|case| {
        let converted = toggle_quotes(history.values.text(case.value));
        let Some(&returned) = never_added.get(&*converted) else {
            return true;
        };
        cases.push((case.kind.clone(), case.value));
        cases.push((AnomalyKind::Unexpected, returned));
        false
    });

    // Each value has two consecutive cases. The first pair serves as the example.
    let [(_, sent), (_, returned), ..] = cases[..] else {
        return None;
    };
    let text = format!(
        "{} changed type: the client sent {}, but reads return {}",
        counted(cases.len() as u64 / 2, "value", "values"),
        short(history.values.text(sent)),
        short(history.values.text(returned)),
    );
    Some(ValueCause {
        reason: Reason::TypeMismatch,
        text,
        faults: Vec::new(),
        cases,
    })
}

/// Returns the values that occur only in reads, by their JSON text.
fn never_added(history: &History) -> FxHashMap<&str, ValueId> {
    let mut is_added = vec![false; history.values.len()];
    for operation in &history.operations {
        if let Value::Interned(value) = operation.input {
            is_added[value as usize] = true;
        }
    }
    (0..is_added.len() as ValueId)
        .filter(|&value| !is_added[value as usize])
        .map(|value| (history.values.text(value), value))
        .collect()
}

/// Removes the quotes from a JSON string, or adds quotes to any other JSON text.
fn toggle_quotes(json: &str) -> String {
    let inner = json
        .strip_prefix('"')
        .and_then(|rest| rest.strip_suffix('"'));
    inner.map_or_else(|| format!("\"{json}\""), str::to_owned)
}
