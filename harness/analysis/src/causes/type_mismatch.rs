//! Detects values that changed their JSON type, such as `0` being read back as `"0"`.

use rustc_hash::FxHashMap;
use swelkie_checkers::{History, MissingValue, Value, ValueId, Verdict};
use swelkie_protocol::text::{counted, short};

use super::ProvedCause;

/// Removes the values that reads return with another type from `missing`, and returns their cause.
///
/// Each such value produces both a `lost` and an `unexpected` anomaly.
pub(super) fn find(
    missing: &mut Vec<&MissingValue>,
    verdict: &Verdict,
    history: &History,
) -> Vec<ProvedCause> {
    let is_unexpected = |anomaly: &swelkie_checkers::Anomaly| anomaly.kind == "unexpected";
    if missing.is_empty() || !verdict.anomalies.iter().any(is_unexpected) {
        return Vec::new();
    }
    let mut added = vec![false; history.values.len()];
    for operation in &history.operations {
        if let Value::Interned(value) = operation.input {
            added[value as usize] = true;
        }
    }
    let unexpected = (0..added.len() as ValueId).filter(|&value| !added[value as usize]);
    let unexpected: FxHashMap<&str, ValueId> = unexpected
        .map(|value| (history.values.text(value), value))
        .collect();
    let (mut cases, mut first) = (Vec::new(), None);
    missing.retain(|case| {
        let text = history.values.text(case.value);
        let converted = toggle_quotes(text);
        let Some((returned, &unexpected_id)) = unexpected.get_key_value(&*converted) else {
            return true;
        };
        first.get_or_insert((text, *returned));
        cases.push((case.kind, case.value));
        cases.push(("unexpected", unexpected_id));
        false
    });
    let Some((text, returned)) = first else {
        return Vec::new();
    };
    let count = counted(cases.len() as u64 / 2, "value", "values");
    let text = format!(
        "{count} changed type: the client sent {}, but reads return {}",
        short(text),
        short(returned),
    );
    vec![ProvedCause {
        reason: "type-mismatch",
        text,
        faults: Vec::new(),
        cases,
    }]
}

/// Removes the quotes from a JSON string, or adds quotes to any other JSON text.
fn toggle_quotes(json: &str) -> String {
    let inner = json
        .strip_prefix('"')
        .and_then(|rest| rest.strip_suffix('"'));
    inner.map_or_else(|| format!("\"{json}\""), str::to_owned)
}
