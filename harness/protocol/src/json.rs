//! Helpers for reading JSON without copying it.

use std::borrow::Cow;

use memchr::memchr2;
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

/// A JSON string that borrows from the input unless it contains escapes.
///
/// Serde borrows a `Cow<str>` only as the direct field of a struct. This wrapper also borrows as a
/// map key, inside an `Option` and at the top level.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize)]
pub struct Str<'a>(#[serde(borrow)] pub Cow<'a, str>);

impl std::borrow::Borrow<str> for Str<'_> {
    fn borrow(&self) -> &str {
        &self.0
    }
}

/// Deserializes an optional field so that `null` is `Some`, and only a missing field is `None`.
/// Use it with `#[serde(default, deserialize_with = "present")]`.
///
/// # Errors
/// Returns an error if the input is not JSON.
pub fn present<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<&'de RawValue>, D::Error> {
    <&RawValue>::deserialize(deserializer).map(Some)
}

/// Returns the position just after the JSON string whose opening quote is at `start`, or the length
/// of `text` if the string has no closing quote.
#[must_use]
pub fn end_of_string(text: &[u8], start: usize) -> usize {
    let mut position = start + 1;
    while let Some(rest) = text.get(position..)
        && let Some(distance) = memchr2(b'"', b'\\', rest)
    {
        position += distance;
        if text[position] == b'"' {
            return position + 1;
        }
        // Skip the backslash and the byte that it escapes.
        position += 2;
    }
    text.len()
}

/// Splits `text`, which need not be valid JSON, into pairs of the text before a string and that
/// string with its quotes. If text follows the last string, it is paired with an empty slice.
pub fn split_strings(mut text: &str) -> impl Iterator<Item = (&str, &str)> {
    std::iter::from_fn(move || {
        if text.is_empty() {
            return None;
        }
        let start = text.find('"').unwrap_or(text.len());
        let (pair, rest) = text.split_at(end_of_string(text.as_bytes(), start));
        text = rest;
        Some(pair.split_at(start))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strings_end_at_an_unescaped_quote_or_with_the_text() {
        for pairs in [
            &[("{", r#""a\"""#), (":", r#""\\""#), ("}", "")][..],
            &[("", r#""""#), ("", r#""\é""#)],
            &[("[", r#""open"#)],
            &[("[", r#""open\"#)],
            &[],
        ] {
            let text: String = pairs
                .iter()
                .flat_map(|&(before, string)| [before, string])
                .collect();
            assert_eq!(split_strings(&text).collect::<Vec<_>>(), pairs);
        }
    }
}
