//! Resolves a command-line argument to a value of the run.

use serde_json::Value;
use swelkie_checkers::{History, ValueId};
use swelkie_protocol::text::excerpt;

use super::follow::Error;

/// Number of similar values to suggest if there is no match.
const MAX_SUGGESTIONS: usize = 3;
/// Maximum length of a value in an error message.
const MAX_VALUE_CHARS: usize = 60;
/// The length of the prefixes that are compared, because edit distance takes quadratic time.
const COMPARED_CHARS: usize = 64;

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

    let parsed = serde_json::from_str::<Value>(text).ok();
    if parsed.is_some()
        && let Some(id) = find_exact(text, history)
    {
        return Ok(id);
    }
    let as_string = Value::String(text.to_owned());
    if let Some(id) = find_exact(&as_string.to_string(), history) {
        return Ok(id);
    }
    let wanted = parsed.unwrap_or(as_string);
    if let Some(id) = find_by_id_field(&wanted, history) {
        return Ok(id);
    }

    let suggestions = nearest(&wanted, value_texts(history))
        .into_iter()
        .map(|json| excerpt(json.as_bytes(), MAX_VALUE_CHARS))
        .collect();
    Err(Error::UnknownValue {
        value: excerpt(text, MAX_VALUE_CHARS),
        count,
        nearest: suggestions,
    })
}

/// Iterates over the JSON text of all values, in the order of their ids.
fn value_texts(history: &History) -> impl Iterator<Item = &str> {
    (0..history.values.len() as ValueId).map(|id| history.values.text(id))
}

/// Finds the value that equals `json`, however its whitespace and keys are arranged.
fn find_exact(json: &str, history: &History) -> Option<ValueId> {
    // Interning canonicalizes the text. Use a copy of the table, because interning adds an unknown
    // value to it.
    let id = history.values.clone().intern(json).ok()?;
    ((id as usize) < history.values.len()).then_some(id)
}

/// Finds the only object value whose `id` field is `wanted`.
fn find_by_id_field(wanted: &Value, history: &History) -> Option<ValueId> {
    let mut matching = (0..).zip(value_texts(history)).filter(|(_, json)| {
        serde_json::from_str::<Value>(json).is_ok_and(|object| object.get("id") == Some(wanted))
    });
    let (id, _) = matching.next()?;
    matching.next().is_none().then_some(id)
}

/// Returns the values most similar to `wanted`, by numeric distance if it is a number and by edit
/// distance otherwise.
fn nearest<'a>(wanted: &Value, all: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
    let wanted_prefix = compared_prefix(&wanted.to_string());
    let mut ranked: Vec<(f64, &str)> = Vec::new();
    for json in all {
        let distance = match (wanted.as_f64(), json.parse::<f64>()) {
            (Some(wanted), Ok(number)) => (wanted - number).abs(),
            // Rank other values after all numbers.
            (Some(_), Err(_)) => f64::MAX,
            (None, _) => strsim::damerau_levenshtein(&wanted_prefix, &compared_prefix(json)) as f64,
        };
        ranked.push((distance, json));
    }

    ranked.sort_by(|(left, _), (right, _)| left.total_cmp(right));
    ranked
        .into_iter()
        .take(MAX_SUGGESTIONS)
        .map(|(_, json)| json)
        .collect()
}

fn compared_prefix(text: &str) -> String {
    text.chars().take(COMPARED_CHARS).collect()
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
