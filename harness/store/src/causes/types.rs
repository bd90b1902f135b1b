//! Elements that were shown as another type: `0` was given, `"0"` is what reads show.

use rustc_hash::FxHashMap;
use swelkie_checkers::{Element, History, Missing, Value, Verdict};
use swelkie_protocol::text::{counted, short};

use super::ProvedCause;

/// Takes out of `missing` what reads show with another type. That is a `lost` and a
/// `phantom` each, and one mistake.
pub(super) fn find(
    missing: &mut Vec<&Missing>,
    verdict: &Verdict,
    history: &History,
) -> Vec<ProvedCause> {
    let is_phantom = |anomaly: &swelkie_checkers::Anomaly| anomaly.kind == "phantom";
    if missing.is_empty() || !verdict.anomalies.iter().any(is_phantom) {
        return Vec::new();
    }
    let mut given = vec![false; history.elements.len()];
    for operation in &history.operations {
        if let Value::Element(element) = operation.input {
            given[element as usize] = true;
        }
    }
    let strange = (0..given.len() as Element).filter(|&element| !given[element as usize]);
    let strange: FxHashMap<&str, Element> = strange
        .map(|element| (history.elements.text(element), element))
        .collect();
    let (mut cases, mut first) = (Vec::new(), None);
    missing.retain(|one| {
        let text = history.elements.text(one.element);
        let twin = other_type(text);
        let Some((shown, &phantom)) = strange.get_key_value(&*twin) else {
            return true;
        };
        first.get_or_insert((*one, text, *shown));
        cases.push((one.kind, one.element));
        cases.push(("phantom", phantom));
        false
    });
    let Some((one, text, shown)) = first else {
        return Vec::new();
    };
    let count = counted(cases.len() as u64 / 2, one.noun, &format!("{}s", one.noun));
    let text = format!(
        "{count} changed their type: {} was given, reads show {}",
        short(text),
        short(shown),
    );
    vec![ProvedCause {
        reason: "other-type",
        text,
        faults: Vec::new(),
        cases,
    }]
}

/// A number as a string, what a string says as a value.
fn other_type(json: &str) -> String {
    let inner = json
        .strip_prefix('"')
        .and_then(|rest| rest.strip_suffix('"'));
    inner.map_or_else(|| format!("\"{json}\""), str::to_owned)
}
