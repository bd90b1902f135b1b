//! Detects values that changed their JSON type, such as `0` being read back as `"0"`.

use rustc_hash::FxHashMap;
use swelkie_checkers::{Anomaly, AnomalyKind, History, MissingValue, Value, ValueId};
use swelkie_protocol::text::{counted, short};
use swelkie_store::report::Reason;

use super::values::ValueCause;

/// A missing value, and the value of another type that reads return in its place.
struct Mismatch<'a> {
    sent: &'a MissingValue,
    returned: ValueId,
}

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
    let mut mismatches = Vec::new();
    for value in std::mem::take(missing) {
        let converted = toggle_quotes(history.values.text(value.value));
        match never_added.get(&*converted) {
            Some(&returned) => mismatches.push(Mismatch {
                sent: value,
                returned,
            }),
            None => missing.push(value),
        }
    }
    cause_of(&mismatches, history)
}

/// Returns the cause that consists of `mismatches`, or `None` if there are none.
fn cause_of(mismatches: &[Mismatch], history: &History) -> Option<ValueCause> {
    let example = mismatches.first()?;
    let text = format!(
        "{} changed type: the client sent {}, but reads return {}",
        counted(mismatches.len() as u64, "value", "values"),
        short(history.values.text(example.sent.value)),
        short(history.values.text(example.returned)),
    );

    let mut cases = Vec::new();
    for Mismatch { sent, returned } in mismatches {
        cases.push((sent.kind.clone(), sent.value));
        cases.push((AnomalyKind::Unexpected, *returned));
    }
    Some(ValueCause {
        reason: Reason::TypeMismatch,
        text,
        example: example.sent.value,
        example_node: None,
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
