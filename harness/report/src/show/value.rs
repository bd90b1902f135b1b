//! Which element a person means.

use serde::Deserialize;
use serde_json::Value;
use swelkie_checkers::{Element, History};
use swelkie_protocol::text::excerpt;

use super::following::Error;

/// So many elements are offered where none is meant.
const OFFERED: usize = 3;

/// The element that a text names: as JSON, as a plain word (a string), or, among elements
/// that are objects, by what their `id` is.
///
/// # Errors
/// Returns [`Error::NoValues`] or [`Error::UnknownValue`] if no element matches.
pub(super) fn find(text: &str, history: &History) -> Result<Element, Error> {
    let count = history.elements.len();
    if count == 0 {
        return Err(Error::NoValues);
    }
    let wanted = serde_json::from_str::<Value>(text).ok();
    let word = Value::String(text.to_owned());
    let mut elements = history.elements.clone();
    let mut known = |json: &str| {
        let element = elements.intern(json).ok()?;
        ((element as usize) < count).then_some(element)
    };
    let exact = wanted.as_ref().and_then(|_| known(text));
    if let Some(element) = exact.or_else(|| known(&word.to_string())) {
        return Ok(element);
    }
    let wanted = wanted.unwrap_or(word);
    let all = || (0..count as Element).map(|element| history.elements.text(element));
    let has_id = |json: &str| {
        let value = json
            .starts_with('{')
            .then(|| serde_json::from_str::<Value>(json));
        matches!(value, Some(Ok(value)) if value.get("id") == Some(&wanted))
    };
    let mut by_id = (0..).zip(all()).filter(|(_, json)| has_id(json));
    if let (Some((element, _)), None) = (by_id.next(), by_id.next()) {
        return Ok(element);
    }
    let near: Vec<String> = nearest(&wanted, all())
        .into_iter()
        .map(|json| excerpt(json.as_bytes(), 60))
        .collect();
    Err(Error::UnknownValue {
        value: excerpt(text, 60),
        count,
        nearest: near,
    })
}

/// The part of an element that says for whom it is.
#[derive(Deserialize)]
struct Labelled {
    audience: Vec<String>,
}

/// The nodes that an element is for: all of them, unless it names its audience.
pub(super) fn audience(element: &str, nodes: &[String]) -> Vec<usize> {
    let labelled = element
        .starts_with('{')
        .then(|| serde_json::from_str::<Labelled>(element));
    match labelled {
        Some(Ok(labelled)) => {
            let is_meant = |&node: &usize| labelled.audience.contains(&nodes[node]);
            (0..nodes.len()).filter(is_meant).collect()
        }
        _ => (0..nodes.len()).collect(),
    }
}

/// Numbers by their distance, everything else by its spelling.
fn nearest<'a>(wanted: &Value, all: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
    let spelled = wanted.to_string();
    let head = |text: &str| text.chars().take(64).collect::<String>();
    let spelled = head(&spelled);
    let distance = |json: &str| match (wanted.as_f64(), json.parse::<f64>()) {
        (Some(wanted), Ok(number)) => (wanted - number).abs(),
        // Behind every number.
        (Some(_), Err(_)) => f64::MAX,
        _ => strsim::damerau_levenshtein(&spelled, &head(json)) as f64,
    };
    let mut all: Vec<(f64, &str)> = all.map(|json| (distance(json), json)).collect();
    all.sort_by(|one, other| one.0.total_cmp(&other.0));
    all.into_iter()
        .take(OFFERED)
        .map(|(_, json)| json)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn history(elements: &[&str]) -> History {
        let mut history = History::default();
        for json in elements {
            history.elements.intern(json).expect("JSON");
        }
        history
    }

    #[test]
    fn an_element_is_named_as_json_as_a_word_or_by_its_id() {
        let some = history(&["17", "\"a b\"", r#"{"id":4,"x":[1]}"#, "\"18\""]);
        for (text, element) in [
            ("17", 0),
            ("a b", 1),
            ("\"a b\"", 1),
            (r#"{ "x":[1], "id":4 }"#, 2),
            ("4", 2),
            ("18", 3),
        ] {
            assert_eq!(find(text, &some).ok(), Some(element), "{text}");
        }
    }

    #[test]
    fn unknown_value_suggests_the_nearest_values() {
        let suggestions = |text, elements: &[&str]| match find(text, &history(elements)) {
            Err(Error::UnknownValue { count, nearest, .. }) if count == elements.len() => nearest,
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
