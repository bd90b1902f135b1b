//! Formats values as [EDN](https://github.com/edn-format/edn).

use std::fmt::{self, Display};
use std::str::Chars;

use itertools::Itertools as _;
use serde_json::value::RawValue;
use swelkie_checkers::canonicalize;

/// The width at which Jepsen's pretty printer breaks a map into lines.
const WIDTH: usize = 70;

/// A map that keeps its insertion order. Keys and values are given as EDN text.
#[derive(Default)]
pub(super) struct Map(Vec<(String, Value)>);

enum Value {
    Text(String),
    Map(Map),
}

impl Map {
    pub(super) fn with(mut self, key: &str, value: impl Display) -> Map {
        self.0
            .push((key.to_owned(), Value::Text(value.to_string())));
        self
    }

    /// Adds an entry if there is a value.
    pub(super) fn with_some(self, key: &str, value: Option<impl Display>) -> Map {
        match value {
            Some(value) => self.with(key, value),
            None => self,
        }
    }

    pub(super) fn with_map(mut self, key: &str, map: Map) -> Map {
        self.0.push((key.to_owned(), Value::Map(map)));
        self
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Formats the map with a final newline. A map that is too wide has one entry per line.
    pub(super) fn pretty(&self) -> String {
        self.pretty_at(0) + "\n"
    }

    /// Formats the map for an opening brace at `column`.
    fn pretty_at(&self, column: usize) -> String {
        let line = self.to_string();
        if column + line.len() < WIDTH {
            return line;
        }

        // Entries are aligned after the brace. A nested map follows that brace, its key and a space.
        let entries = self.0.iter().map(|(key, value)| match value {
            Value::Text(text) => format!("{key} {text}"),
            Value::Map(map) => format!("{key} {}", map.pretty_at(column + key.len() + 2)),
        });
        let separator = format!(",\n{}", " ".repeat(column + 1));
        format!("{{{}}}", entries.format(&separator))
    }
}

/// Formats the map on one line.
impl Display for Map {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let entries = self.0.iter().map(|(key, value)| match value {
            Value::Text(text) => format!("{key} {text}"),
            Value::Map(map) => format!("{key} {map}"),
        });
        write!(f, "{{{}}}", entries.format(", "))
    }
}

/// Formats `name` as a keyword, or as a string if it is not a valid keyword.
pub(super) fn keyword(name: &str) -> String {
    let is_valid = name.starts_with(|c: char| c.is_ascii_alphabetic())
        && name
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_'));
    if is_valid {
        format!(":{name}")
    } else {
        string(name)
    }
}

pub(super) fn string(text: &str) -> String {
    from_json(&serde_json::to_string(text).expect("a string serializes"))
}

/// Formats a ratio with single precision, as Maelstrom does.
pub(super) fn float(number: f64) -> String {
    format!("{:?}", number as f32)
}

/// Converts valid JSON text. Numbers keep every digit, and the keys of objects remain strings.
pub(super) fn from_json(json: &str) -> String {
    // Canonicalizing removes repeated keys, which EDN forbids. It fails for rare values, such as
    // an unpaired surrogate. Such a value is written as a string that holds its JSON text.
    let Ok(json) = canonicalize(json) else {
        return string(json);
    };

    let mut edn = String::with_capacity(json.len());
    let mut chars = json.chars();
    while let Some(c) = chars.next() {
        match c {
            '"' => convert_string(&mut chars, &mut edn),
            ',' | ':' => edn.push(' '),
            // Outside a string, an `n` can only start `null`. Skip the remaining `ull`.
            'n' => {
                chars.nth(2);
                edn.push_str("nil");
            }
            _ => edn.push(c),
        }
    }
    edn
}

/// Converts a JSON string whose opening quote has been consumed, including its closing quote.
fn convert_string(chars: &mut Chars, edn: &mut String) {
    edn.push('"');
    while let Some(c) = chars.next() {
        match c {
            '"' => break,
            // EDN lacks two of the escapes of canonical JSON.
            '\\' => match chars.next() {
                Some('b') => edn.push_str("\\u0008"),
                Some('f') => edn.push_str("\\u000c"),
                Some(escaped) => edn.extend([c, escaped]),
                None => edn.push(c),
            },
            _ => edn.push(c),
        }
    }
    edn.push('"');
}

/// Like [`from_json`], but each step of a transaction starts with a keyword: `[[:r 1 nil]]`.
pub(super) fn from_steps(json: &str) -> String {
    let Ok(steps) = serde_json::from_str::<Vec<Vec<&RawValue>>>(json) else {
        return from_json(json);
    };
    vector(steps.iter().map(|step| from_step(step)))
}

fn from_step(parts: &[&RawValue]) -> String {
    vector(
        parts
            .iter()
            .enumerate()
            .map(|(index, part)| match serde_json::from_str(part.get()) {
                Ok(function) if index == 0 => keyword(function),
                _ => from_json(part.get()),
            }),
    )
}

fn vector(items: impl Iterator<Item = String>) -> String {
    format!("[{}]", items.format(" "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn converts_json() {
        for (json, edn) in [
            ("[null, true, false, -1.5]", "[nil true false -1.5]"),
            (r#"{"a:n": 1, "a:n": [2, 3]}"#, r#"{"a:n" [2 3]}"#),
            (r#"["\\", "\"n,\b\/\n"]"#, r#"["\\" "\"n,\u0008/\n"]"#),
            ("18446744073709551616123", "18446744073709551616123"),
            (r#""\ud800""#, r#""\"\\ud800\"""#),
        ] {
            assert_eq!(from_json(json), edn);
        }
    }

    #[test]
    fn steps_start_with_keywords() {
        let steps = r#"[["r",1,null],["send","k",2],["a b"]]"#;
        assert_eq!(from_steps(steps), r#"[[:r 1 nil] [:send "k" 2] ["a b"]]"#);
        assert_eq!(from_steps("null"), "nil");
    }
}
