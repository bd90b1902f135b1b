//! Rewrites JSON text in the compact form in which Maelstrom passes messages on.
//!
//! Maelstrom parses each message and serializes it again, so a recipient never sees whitespace or a
//! repeated field. Some hand-written parsers cannot handle whitespace, and serde rejects repeated
//! fields. This module edits the text instead of parsing it, which is faster and keeps every number
//! as it was written.
//!
//! ```text
//!   {"type": "a", "n": 1.50, "type": "b"}   ─►   {"n":1.50,"type":"b"}
//! ```

use std::ops::Range;

use bytes::Bytes;
use memchr::memchr3;

use crate::json::end_of_string;

/// Returns `json` without whitespace between its tokens. Of the fields of an object that have the
/// same name, only the last one remains.
///
/// `json` must be valid JSON without line feeds. It is not copied if it is already compact.
pub(crate) fn compact(mut json: Bytes) -> Bytes {
    if memchr3(b' ', b'\t', b'\r', &json).is_some() {
        json = without_whitespace(&json).into();
    }

    let overridden = overridden_fields(&json);
    if overridden.is_empty() {
        return json;
    }

    let mut kept = Vec::with_capacity(json.len());
    let mut position = 0;
    for field in overridden {
        // A field may lie inside the value of a field that has been removed already.
        if field.start >= position {
            kept.extend_from_slice(&json[position..field.start]);
            position = field.end;
        }
    }
    kept.extend_from_slice(&json[position..]);
    kept.into()
}

fn without_whitespace(json: &[u8]) -> Vec<u8> {
    let mut text = Vec::with_capacity(json.len());
    let mut position = 0;
    while let Some(&byte) = json.get(position) {
        if byte == b'"' {
            let end = end_of_string(json, position);
            text.extend_from_slice(&json[position..end]);
            position = end;
        } else {
            if !byte.is_ascii_whitespace() {
                text.push(byte);
            }
            position += 1;
        }
    }
    text
}

/// A field of an object.
struct Field<'a> {
    name: &'a [u8],
    /// The range from the field's opening quote to that of the next field of the same object. The
    /// range is empty for the last field.
    range: Range<usize>,
}

/// Returns the position of each field whose name occurs again later in the same object, in order.
/// `json` must have no whitespace between its tokens.
fn overridden_fields(json: &[u8]) -> Vec<Range<usize>> {
    let mut overridden = Vec::new();
    // The fields of the objects that are still open, and the index of each object's first field.
    let mut fields: Vec<Field> = Vec::with_capacity(8);
    let mut first_fields = Vec::new();

    let mut position = 0;
    while let Some(distance) = memchr3(b'"', b'{', b'}', &json[position..]) {
        let start = position + distance;
        position = start + 1;
        let first_field = first_fields.last().copied().unwrap_or(0);

        match json[start] {
            b'{' => first_fields.push(fields.len()),
            b'}' => {
                // The sort is stable, so fields with the same name stay in their order.
                let own_fields = &mut fields[first_field..];
                own_fields.sort_by_key(|field| field.name);
                for pair in own_fields.windows(2) {
                    if pair[0].name == pair[1].name {
                        overridden.push(pair[0].range.clone());
                    }
                }
                fields.truncate(first_field);
                first_fields.pop();
            }
            _ => {
                position = end_of_string(json, start);
                if json.get(position) == Some(&b':') {
                    if let Some(previous) = fields[first_field..].last_mut() {
                        previous.range.end = start;
                    }
                    fields.push(Field {
                        name: &json[start..position],
                        range: start..start,
                    });
                }
            }
        }
    }

    overridden.sort_by_key(|field| field.start);
    overridden
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::Value;

    use super::*;

    fn compacted(json: &str) -> String {
        let bytes = compact(Bytes::copy_from_slice(json.as_bytes()));
        String::from_utf8(bytes.to_vec()).unwrap()
    }

    #[test]
    fn keeps_strings_and_numbers_as_they_were_written() {
        let json =
            "{ \"a b\":\t\"\\\\\" , \"c\": [1.50, 1e400, 12345678901234567890123, \"\\\" }\"]\r}";
        let expected = r#"{"a b":"\\","c":[1.50,1e400,12345678901234567890123,"\" }"]}"#;
        assert_eq!(compacted(json), expected);
    }

    #[test]
    fn keeps_the_last_of_repeated_fields() {
        let json = r#"{"a": {"x": 1, "x": 2}, "b": [{"a": 1, "a": 2}], "a": "b", "a": 3}"#;
        assert_eq!(compacted(json), r#"{"b":[{"a":2}],"a":3}"#);
    }

    /// Generates JSON text with whitespace, repeated fields, and strings that look like syntax.
    fn json_text() -> impl Strategy<Value = String> {
        let string = || "[a{}:, \"\\\\]{0,2}".prop_map(|text| Value::from(text).to_string());
        let scalar = prop_oneof![string(), "[0-9]"];
        scalar.prop_recursive(4, 48, 6, move |value| {
            let name = prop_oneof![string(), r#""[ab]""#];
            let field = (name, "[ \t]?:[ \r]?", value.clone())
                .prop_map(|(name, colon, value)| name + &colon + &value);
            prop_oneof![
                prop::collection::vec(value, 0..4).prop_map(|all| format!("[{}]", all.join(", "))),
                prop::collection::vec(field, 0..6).prop_map(|all| format!("{{{}}}", all.join(","))),
            ]
        })
    }

    proptest! {
        #[test]
        fn matches_parsing_and_serializing(json in json_text()) {
            let value: Value = serde_json::from_str(&json).unwrap();
            let compacted = compacted(&json);
            prop_assert_eq!(&serde_json::from_str::<Value>(&compacted).unwrap(), &value);
            // The order of the fields may differ, so only the lengths can be compared.
            prop_assert_eq!(compacted.len(), value.to_string().len());
        }
    }
}
