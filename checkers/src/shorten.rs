//! Shortens the JSON of a long operation to the parts that an anomaly is about.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use itertools::Itertools as _;
use serde_json::value::RawValue;
use swelkie_protocol::text::excerpt;

/// The length up to which a part of an operation is kept whole.
const SHORT_PART_BYTES: usize = 40;

/// The number of elements of a list that are kept for each word of the sentence.
const MAX_MATCHES: usize = 3;

/// The length at which even a shortened operation is cut, as one with a huge string has to be.
const MAX_CHARS: usize = 1_000;

/// Returns `json`, escaped for display. If it has more than `max` bytes, `…` replaces the parts that
/// the `sentence` of an anomaly does not mention, apart from the ends of each list.
///
/// If an object has the anomaly's `key`, which is JSON text, the other keys are left out. Their
/// values may equal those in the sentence, and would then seem to be the evidence.
#[must_use]
pub fn shorten(json: &str, max: usize, key: Option<&str>, sentence: &str) -> String {
    if json.len() <= max {
        return excerpt(json, max);
    }
    let key = key.map(|key| key.trim_matches('"'));
    excerpt(prune(json, key, &words(sentence).collect()), MAX_CHARS)
}

/// Iterates over the values in JSON, or the words of a sentence. `T4` and `4.5` do not contain `4`.
fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|character: char| character.is_whitespace() || r#"[]{}(),:;""#.contains(character))
        .map(|word| word.trim_end_matches('.'))
        .filter(|word| !word.is_empty())
}

fn prune(json: &str, key: Option<&str>, cited: &BTreeSet<&str>) -> String {
    if json.len() <= SHORT_PART_BYTES {
        return json.to_owned();
    }

    if let Ok(elements) = serde_json::from_str::<Vec<&RawValue>>(json) {
        let elements: Vec<&str> = elements.into_iter().map(RawValue::get).collect();
        let kept = select(&elements, cited);
        let parts = elements.iter().enumerate();
        let parts =
            parts.map(|(index, text)| kept.contains(&index).then(|| prune(text, key, cited)));
        format!("[{}]", join(parts))
    } else if let Ok(fields) = serde_json::from_str::<BTreeMap<String, &RawValue>>(json) {
        let only = key.filter(|key| fields.contains_key(*key));
        let parts = fields.iter().map(|(name, value)| {
            let is_kept = only.is_none_or(|only| only == name);
            is_kept.then(|| format!("{name:?}:{}", prune(value.get(), key, cited)))
        });
        format!("{{{}}}", join(parts))
    } else {
        json.to_owned()
    }
}

/// Returns the indices of the `elements` to keep.
fn select(elements: &[&str], cited: &BTreeSet<&str>) -> BTreeSet<usize> {
    let matches: Vec<BTreeSet<&str>> = elements
        .iter()
        .map(|element| words(element).filter(|word| cited.contains(word)).collect())
        .collect();
    let numbers: BTreeMap<i64, usize> = elements
        .iter()
        .zip(0..)
        .filter_map(|(element, index)| Some((element.parse().ok()?, index)))
        .collect();

    // The first two elements of a transaction's step are its function and its key.
    let mut kept = BTreeSet::from([0, 1, elements.len().saturating_sub(1)]);
    for word in cited {
        // Many steps may share a function or a value. Prefer those that match in other ways too.
        let matching = (0..elements.len()).filter(|&index| matches[index].contains(word));
        kept.extend(
            matching.k_largest_by_key(MAX_MATCHES, |&index| (matches[index].len(), Reverse(index))),
        );

        // Show the gap that a missing number leaves, because `[0,1,…,99]` would seem to contain it.
        if let Ok(number) = word.parse::<i64>() {
            let nearest = [
                numbers.range(..=number).next_back(),
                numbers.range(number..).next(),
            ];
            kept.extend(nearest.into_iter().flatten().map(|(_, index)| index));
        }
    }
    kept
}

/// Joins `parts` with commas. One ellipsis stands for each run of those that are left out.
fn join(parts: impl Iterator<Item = Option<String>>) -> String {
    let parts = parts.dedup_by(|first, second| first.is_none() && second.is_none());
    parts.map(|part| part.unwrap_or("…".to_owned())).join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cited_value_is_kept_wherever_it_is() {
        let read = format!(r#"[["r",2,null],["r",1,[{}]]]"#, (100..5000).join(","));
        assert_eq!(
            shorten(
                &read,
                100,
                Some("2"),
                "T200 appended 999 to key 1 at 0.300 s."
            ),
            r#"[["r",2,null],["r",1,[100,101,…,999,…,4999]]]"#
        );
    }

    #[test]
    fn missing_value_leaves_a_visible_gap() {
        let read = format!("[{}]", (0..200).filter(|&value| value != 60).join(","));
        assert_eq!(
            shorten(&read, 100, None, "value 60 is missing"),
            "[0,1,…,59,61,…,199]"
        );
    }

    #[test]
    fn cited_step_is_kept_among_many_that_resemble_it() {
        let steps = (0..500)
            .map(|key| format!(r#"["append","key-{key}",5]"#))
            .join(",");
        let text = shorten(
            &format!("[{steps}]"),
            100,
            None,
            r#"the append of 5 to "key-400""#,
        );
        assert!(
            text.contains(r#"["append","key-400",5]"#) && text.len() < 150,
            "{text}"
        );
    }

    #[test]
    fn other_keys_are_left_out() {
        let poll = r#"{"1":[[4,5]],"20":[[0,0],[1,1],[2,2],[3,3],[4,7],[8,8],[9,9]],"3":[[4,5]]}"#;
        let sentence = "value 5 of key 20 was acknowledged at offset 4";
        assert_eq!(
            shorten(poll, 40, Some(r#""20""#), sentence),
            r#"{…,"20":[[0,0],[1,1],…,[4,7],…,[9,9]],…}"#
        );
        assert_eq!(shorten(poll, 100, Some(r#""20""#), sentence), poll);
    }
}
