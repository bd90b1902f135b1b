//! Patterns for message bodies and log lines.

use std::borrow::Cow;
use std::fmt;

use regex_lite::Regex;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// A subset of a message body. The empty pattern matches every message.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "toml::Table")]
pub struct Pattern(Map<String, Value>);

impl Pattern {
    /// Creates the pattern that matches the messages with this `type`.
    #[must_use]
    pub fn of_type(message_type: &str) -> Pattern {
        Pattern(Map::from_iter([("type".to_owned(), message_type.into())]))
    }

    /// Returns the pattern with one field added or replaced.
    pub(crate) fn with_field(&self, key: &str, value: Value) -> Pattern {
        let mut fields = self.0.clone();
        fields.insert(key.to_owned(), value);
        Pattern(fields)
    }

    /// Returns the fields that a body must have.
    #[must_use]
    pub fn fields(&self) -> &Map<String, Value> {
        &self.0
    }
}

impl TryFrom<toml::Table> for Pattern {
    type Error = String;

    fn try_from(table: toml::Table) -> Result<Pattern, String> {
        let mut fields = Map::new();
        for (key, value) in table {
            fields.insert(key, to_json(value)?);
        }
        Ok(Pattern(fields))
    }
}

/// Converts a TOML value, or returns an error message if JSON has no equivalent.
fn to_json(value: toml::Value) -> Result<Value, String> {
    match value {
        toml::Value::String(text) => Ok(text.into()),
        toml::Value::Integer(number) => Ok(number.into()),
        toml::Value::Float(number) if number.is_finite() => Ok(number.into()),
        toml::Value::Boolean(flag) => Ok(flag.into()),
        toml::Value::Array(items) => items.into_iter().map(to_json).collect(),
        toml::Value::Table(table) => Ok(Pattern::try_from(table)?.0.into()),
        toml::Value::Float(_) | toml::Value::Datetime(_) => {
            Err(format!("`{value}` cannot occur in a JSON message"))
        }
    }
}

/// Serializes a value on one line, as in `{ type = "add_ok" }`.
pub(crate) fn inline_toml(value: &impl Serialize) -> String {
    let mut text = String::new();
    value
        .serialize(toml::ser::ValueSerializer::new(&mut text))
        .expect("a schedule contains only types that TOML supports");
    text
}

/// Formats the pattern as an inline TOML table.
impl fmt::Display for Pattern {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(&inline_toml(self))
    }
}

impl JsonSchema for Pattern {
    fn schema_name() -> Cow<'static, str> {
        "Pattern".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "A subset of a message body. Nested tables are subsets too.",
            "type": "object",
            "examples": [{ "type": "append_entries" }],
        })
    }
}

/// A regular expression that is searched for in a line of stderr.
#[derive(Clone, Debug)]
pub struct LogPattern(Regex);

impl LogPattern {
    pub(crate) fn new(regex: &str) -> Result<LogPattern, regex_lite::Error> {
        Regex::new(regex).map(LogPattern)
    }

    /// Returns `true` if any part of `line` matches.
    #[must_use]
    pub fn is_match(&self, line: &str) -> bool {
        self.0.is_match(line)
    }

    /// Returns the source of the regular expression.
    #[must_use]
    pub fn as_str(&self) -> &str {
        self.0.as_str()
    }
}

impl PartialEq for LogPattern {
    fn eq(&self, other: &LogPattern) -> bool {
        self.as_str() == other.as_str()
    }
}
