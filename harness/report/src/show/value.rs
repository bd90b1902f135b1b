//! Resolves a command-line argument to a value of the run.

use serde::Deserialize;
use serde_json::Value;
use swelkie_checkers::{History, ValueId};
use swelkie_protocol::text::excerpt;

use super::follow::Error;

/// Number of similar values to suggest if there is no match.
const MAX_SUGGESTIONS: usize = 3;

/// Finds the value that `text` names. Tries `text` as JSON, then as a bare string, then as the `id`
/// field of an object value.
///
/// # Errors
/// Returns [`Error::NoValues`] or [`Error::UnknownValue`] if no value matches.
pub(super) fn find(text: &str, history: &History) -> Result<ValueId, Error> {
    let count = history.values.len();
    if count == 0 {
        return Err(Error::NoValues);
    }
    let wanted = serde_json::from_str::<Value>(text).ok();
    let as_string = Value::String(text.to_owned());
    let mut values = history.values.clone();
    let mut lookup = |json: &str| {
        let id = values.intern(json).ok()?;
        ((id as usize) < count).then_some(id)
    };
    let exact = wanted.as_ref().and_then(|_| lookup(text));
    if let Some(id) = exact.or_else(|| lookup(&as_string.to_string())) {
        return Ok(id);
    }
    let wanted = wanted.unwrap_or(as_string);
    let all = || (0..count as ValueId).map(|id| history.values.text(id));
    let has_id = |json: &str| {
        let value = json
            .starts_with('{')
            .then(|| serde_json::from_str::<Value>(json));
        matches!(value, Some(Ok(value)) if value.get("id") == Some(&wanted))
    };
    let mut by_id = (0..).zip(all()).filter(|(_, json)| has_id(json));
    if let (Some((id, _)), None) = (by_id.next(), by_id.next()) {
        return Ok(id);
    }
    let suggestions: Vec<String> = nearest(&wanted, all())
        .into_iter()
        .map(|json| excerpt(json.as_bytes(), 60))
        .collect();
    Err(Error::UnknownValue {
        value: excerpt(text, 60),
        count,
        nearest: suggestions,
    })
}

/// The `audience` field of a labeled value.
#[derive(Deserialize)]
struct Labeled {
    audience: Vec<String>,
}

/// Returns the indices of the nodes that must receive `value`: its `audience` field if it has one,
/// and otherwise all nodes.
pub(super) fn audience(value: &str, nodes: &[String]) -> Vec<usize> {
    let labeled = value
        .starts_with('{')
        .then(|| serde_json::from_str::<Labeled>(value));
    match labeled {
        Some(Ok(labeled)) => {
            let is_member = |&node: &usize| labeled.audience.contains(&nodes[node]);
            (0..nodes.len()).filter(is_member).collect()
        }
        _ => (0..nodes.len()).collect(),
    }
}

/// Returns the values most similar to `wanted`, by numeric distance if it is a number and by edit
/// distance otherwise.
fn nearest<'a>(wanted: &Value, all: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
    let wanted_text = wanted.to_string();
    let prefix = |text: &str| text.chars().take(64).collect::<String>();
    let wanted_text = prefix(&wanted_text);
    let distance = |json: &str| match (wanted.as_f64(), json.parse::<f64>()) {
        (Some(wanted), Ok(number)) => (wanted - number).abs(),
        // Rank other values after all numbers.
        (Some(_), Err(_)) => f64::MAX,
        _ => strsim::damerau_levenshtein(&wanted_text, &prefix(json)) as f64,
    };
    let mut all: Vec<(f64, &str)> = all.map(|json| (distance(json), json)).collect();
    all.sort_by(|a, b| a.0.total_cmp(&b.0));
    all.into_iter()
        .take(MAX_SUGGESTIONS)
        .map(|(_, json)| json)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn history(values: &[&str]) -> History {
        let mut history = History::default();
        for json in values {
            history.values.intern(json).expect("JSON");
        }
        history
    }

    #[test]
    fn value_is_found_by_json_string_or_id() {
        let sample = history(&["17", "\"a b\"", r#"{"id":4,"x":[1]}"#, "\"18\""]);
        for (text, id) in [
            ("17", 0),
            ("a b", 1),
            ("\"a b\"", 1),
            (r#"{ "x":[1], "id":4 }"#, 2),
            ("4", 2),
            ("18", 3),
        ] {
            assert_eq!(find(text, &sample).ok(), Some(id), "{text}");
        }
    }

    #[test]
    fn unknown_value_suggests_the_nearest_values() {
        let suggestions = |text, values: &[&str]| match find(text, &history(values)) {
            Err(Error::UnknownValue { count, nearest, .. }) if count == values.len() => nearest,
            other => panic!("{other:?}"),
        };
        let numbers: Vec<String> = (0..50).map(|number| number.to_string()).collect();
        let numbers: Vec<&str> = numbers.iter().map(String::as_str).collect();
        assert_eq!(suggestions("60", &numbers), ["49", "48", "47"]);
        let words = ["\"apple\"", "\"pear\"", "\"plum\"", "\"\u{202e}\""];
        assert_eq!(suggestions("pera", &words)[0], "\"pear\"");
        assert!(matches!(find("1", &history(&[])), Err(Error::NoValues)));
    }
}
