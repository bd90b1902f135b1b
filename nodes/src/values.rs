//! An insertion-ordered set of JSON values that preserves their original text.
//!
//! Values are compared by their canonical form, so `{"a":1,"b":2}` equals `{ "b":2, "a":1 }`. An
//! integer never equals a float: `1` differs from `1.0`. Small integers, which are the common case,
//! are looked up by index.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;
use serde::Deserialize;
use serde_json::value::RawValue;

/// The position of a value in its set, in the order of insertion.
pub(crate) type Index = u32;

/// An insertion-ordered set of JSON values. See the [module documentation](self).
#[derive(Clone, Debug, Default)]
pub(crate) struct Values {
    /// The concatenated text of all values.
    text: String,
    /// The end offset of each value in `text`.
    ends: Vec<usize>,
    /// For each small integer, its index plus one, or 0 if it is absent.
    integers: Vec<Index>,
    /// For each other value, its index plus one, by canonical text.
    others: FxHashMap<String, Index>,
}

/// The result of [`Values::insert`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Inserted {
    /// The index of the value.
    pub index: Index,
    /// `true` if the value was not in the set before.
    pub new: bool,
}

impl Values {
    /// Inserts a value, which must be valid JSON, unless an equal value is present.
    ///
    /// # Panics
    /// Panics if the set would exceed `u32::MAX` values.
    pub(crate) fn insert(&mut self, json: &str) -> Inserted {
        let next_index = self.len();
        let slot = self.slot_mut(json);
        if let Some(index) = slot.checked_sub(1) {
            return Inserted { index, new: false };
        }

        *slot = next_index.checked_add(1).expect("fewer than 2^32 values");
        self.text.push_str(json);
        self.ends.push(self.text.len());
        Inserted {
            index: next_index,
            new: true,
        }
    }

    /// Returns the entry of `integers` or `others` for a value, creating it with 0 if necessary.
    fn slot_mut(&mut self, json: &str) -> &mut Index {
        let Some(number) = small_integer(json) else {
            return self.others.entry(canonical(json)).or_default();
        };
        if self.integers.len() <= number {
            self.integers.resize(number + 1, 0);
        }
        &mut self.integers[number]
    }

    /// Returns the index of a value, or `None` if it is absent.
    #[must_use]
    pub(crate) fn find(&self, json: &str) -> Option<Index> {
        let slot = match small_integer(json) {
            Some(number) => self.integers.get(number),
            None => self.others.get(&canonical(json)),
        };
        slot?.checked_sub(1)
    }

    /// Returns the text with which a value was first inserted.
    ///
    /// # Panics
    /// Panics if `index` is out of bounds.
    #[must_use]
    pub(crate) fn text(&self, index: Index) -> &str {
        let index = index as usize;
        let start = if index == 0 { 0 } else { self.ends[index - 1] };
        &self.text[start..self.ends[index]]
    }

    /// Returns the text of each value, in the order of insertion.
    pub(crate) fn texts(&self) -> impl Iterator<Item = &str> {
        (0..self.len()).map(|index| self.text(index))
    }

    /// Returns the number of values.
    #[must_use]
    pub(crate) fn len(&self) -> Index {
        Index::try_from(self.ends.len()).expect("fewer than 2^32 values")
    }
}

/// The exclusive bound of the integers that are looked up by index. Limits the table to 16 MiB.
const SMALL_LIMIT: usize = 1 << 22;

/// Returns the value of `json` if it is an integer that is looked up by index.
fn small_integer(json: &str) -> Option<usize> {
    json.parse().ok().filter(|&number| number < SMALL_LIMIT)
}

/// The nesting depth beyond which values are compared as written, to bound recursion.
const MAX_DEPTH: usize = 64;

/// Returns the canonical form of a JSON value.
///
/// Whitespace is removed, keys are sorted, strings are escaped uniformly, and floats take their
/// shortest `f64` form. Integers of any size are unchanged.
pub(crate) fn canonical(json: &str) -> String {
    let mut text = String::with_capacity(json.len());
    write_canonical(json, 0, &mut text);
    text
}

/// Appends the canonical form of `json`, which is nested in `depth` objects or arrays, to `out`.
fn write_canonical(json: &str, depth: usize, out: &mut String) {
    let json = json.trim_ascii();
    if depth >= MAX_DEPTH {
        out.push_str(json);
        return;
    }

    let written = match json.as_bytes().first() {
        Some(b'{') => write_object(json, depth, out),
        Some(b'[') => write_list(json, depth, out),
        Some(b'"') => write_scalar::<String>(json, out),
        Some(b'-' | b'0'..=b'9') if json.contains(['.', 'e', 'E']) => {
            write_scalar::<f64>(json, out)
        }
        _ => {
            // Integers, booleans and null have only one form.
            out.push_str(json);
            Ok(())
        }
    };

    // Valid JSON may still have no Rust value, such as `1e999`. It is compared as written.
    if written.is_err() {
        out.push_str(json);
    }
}

fn write_object(json: &str, depth: usize, out: &mut String) -> serde_json::Result<()> {
    let fields: BTreeMap<String, &RawValue> = serde_json::from_str(json)?;

    out.push('{');
    for (position, (key, value)) in fields.iter().enumerate() {
        if position > 0 {
            out.push(',');
        }
        out.push_str(&serde_json::to_string(key)?);
        out.push(':');
        write_canonical(value.get(), depth + 1, out);
    }
    out.push('}');
    Ok(())
}

fn write_list(json: &str, depth: usize, out: &mut String) -> serde_json::Result<()> {
    let items: Vec<&RawValue> = serde_json::from_str(json)?;

    out.push('[');
    for (position, item) in items.iter().enumerate() {
        if position > 0 {
            out.push(',');
        }
        write_canonical(item.get(), depth + 1, out);
    }
    out.push(']');
    Ok(())
}

fn write_scalar<'a, T>(json: &'a str, out: &mut String) -> serde_json::Result<()>
where
    T: Deserialize<'a> + serde::Serialize,
{
    let value: T = serde_json::from_str(json)?;
    out.push_str(&serde_json::to_string(&value)?);
    Ok(())
}

#[cfg(test)]
mod tests {
    use swelkie_testing::test_size;

    use super::*;

    #[test]
    fn preserves_text_and_order() {
        let mut values = Values::default();
        let texts = [
            "3",
            "\"a\\u0062\"",
            "12345678901234567890123",
            "null",
            "{ \"b\":[1, 2] }",
            "0",
        ];
        for (index, text) in (0..).zip(texts) {
            assert_eq!(values.insert(text), Inserted { index, new: true });
        }
        for (index, text) in (0..).zip(texts) {
            assert_eq!(values.text(index), text);
            assert_eq!(values.find(text), Some(index));
            assert_eq!(values.insert(text), Inserted { index, new: false });
        }
        assert_eq!(values.len(), 6);
    }

    #[test]
    fn equal_values_are_deduplicated() {
        for (a, b) in [
            (
                r#"{"a":1,"b":[true,null]}"#,
                r#"{ "b" : [ true , null ], "a":1 }"#,
            ),
            (r#""ab""#, r#""\u0061b""#),
            ("1.50", "15e-1"),
            ("[]", "[ ]"),
            ("{}", "{ }"),
        ] {
            let mut values = Values::default();
            values.insert(a);
            assert!(!values.insert(b).new, "{a} and {b}");
        }
    }

    #[test]
    fn different_values_are_distinct() {
        let texts = [
            "1",
            "1.0",
            "\"1\"",
            "[1]",
            "-1",
            "4194303",
            "4194304",
            "true",
            "{\"a\":1}",
            "{\"a\":2}",
            "12345678901234567890123",
            "12345678901234567890124",
            "\"\"",
            "null",
            "[]",
            "{}",
        ];
        let mut values = Values::default();
        for text in texts {
            assert_eq!(values.find(text), None, "{text}");
            assert!(values.insert(text).new, "{text}");
        }
    }

    #[test]
    fn accepts_deeply_nested_values() {
        let depth = test_size(20_000, 100_000);
        let deep = format!("{}{}", "[".repeat(depth), "]".repeat(depth));
        let mut values = Values::default();
        assert!(values.insert(&deep).new);
        assert!(!values.insert(&deep).new);
    }
}
