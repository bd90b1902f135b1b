//! Parses replies: the type, and the one field that holds the result.
//!
//! Replies are untrusted input. Errors say exactly what is wrong, and any text that they quote from
//! a reply is escaped and truncated.

use std::borrow::Cow;
use std::fmt;

use serde::Deserialize;
use serde::de::{Deserializer as _, MapAccess, Visitor};
use serde_json::value::RawValue;
use swelkie_checkers::{Value, ValueId, ValueTable, canonicalize};
use swelkie_protocol::Body;
use swelkie_protocol::json::Str;
use swelkie_protocol::text::short;

/// The result of an operation, parsed from its reply.
#[derive(Clone, Debug, PartialEq)]
pub struct ReplyValue<'a> {
    /// The result in the form that the checkers use.
    pub value: Value,
    /// The result as JSON text for `history.jsonl`, borrowed from the reply if possible.
    pub json: Cow<'a, str>,
}

impl<'a> ReplyValue<'a> {
    /// Creates a result that the checkers see as canonical JSON.
    pub(crate) fn from_json(json: impl Into<Cow<'a, str>>) -> ReplyValue<'a> {
        let json = json.into();
        let value = Value::Json(json.as_ref().into());
        ReplyValue { value, json }
    }
}

/// A reply that does not have the format that the protocol requires.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected {expected}, but {found}")]
pub struct MalformedReply {
    /// A noun phrase for the expected reply, such as ``a `read_ok` with a list in `messages` ``.
    pub expected: String,
    /// A clause that describes the problem, such as `` `messages` is missing``.
    pub found: String,
}

/// The top-level fields of a reply body, with unparsed values.
///
/// The body is split once, for both the engine and the workload. If a field is repeated, the last
/// occurrence is used.
#[derive(Debug, Default)]
pub struct ReplyFields<'a> {
    kind: Option<&'a RawValue>,
    in_reply_to: Option<&'a RawValue>,
    /// The reply's own `msg_id`.
    pub msg_id: Option<&'a RawValue>,
    /// All fields other than `type`, `msg_id` and `in_reply_to`, in order.
    pub others: Vec<(Cow<'a, str>, &'a RawValue)>,
}

impl<'a> ReplyFields<'a> {
    /// Splits `body` into fields. The result has no fields if `body` is not a valid JSON object.
    #[must_use]
    pub fn parse(body: &'a Body) -> ReplyFields<'a> {
        let mut deserializer = serde_json::Deserializer::from_str(body.text());
        deserializer
            .deserialize_map(ReplyFields::default())
            .unwrap_or_default()
    }

    /// Returns the `type`: an empty string if it is missing, or `None` if it is not a string.
    #[must_use]
    pub fn kind(&self) -> Option<Cow<'a, str>> {
        let Some(json) = self.kind else {
            return Some(Cow::Borrowed(""));
        };
        let Str(kind) = serde_json::from_str(json.get()).ok()?;
        Some(kind)
    }

    /// Returns `in_reply_to` if it is a non-negative integer.
    #[must_use]
    pub fn in_reply_to(&self) -> Option<u64> {
        self.in_reply_to?.get().parse().ok()
    }
}

impl<'a> Visitor<'a> for ReplyFields<'a> {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str("a JSON object")
    }

    fn visit_map<A: MapAccess<'a>>(mut self, mut map: A) -> Result<Self, A::Error> {
        while let Some((Str(name), value)) = map.next_entry()? {
            match &*name {
                "type" => self.kind = Some(value),
                "msg_id" => self.msg_id = Some(value),
                "in_reply_to" => self.in_reply_to = Some(value),
                _ => self.others.push((name, value)),
            }
        }
        Ok(self)
    }
}

/// The expected format of a reply.
pub(crate) struct ReplyFormat {
    /// The expected `type`.
    pub kind: &'static str,
    /// The field that holds the result, or `None` for a plain acknowledgment.
    pub field: Option<&'static str>,
    /// A description for error messages, such as ``a `read_ok` with a list in `messages` ``.
    pub description: &'static str,
}

impl ReplyFormat {
    /// Checks the type of a reply, and returns its result field.
    pub(crate) fn field<'a>(&self, body: &ReplyFields<'a>) -> Result<&'a RawValue, MalformedReply> {
        let name = self.field.expect("the format has a field");
        self.check_type(body)?;

        match body.others.iter().rfind(|(other, _)| other == name) {
            Some(&(_, value)) => Ok(value),
            None => Err(self.malformed(format!("`{name}` is missing"))),
        }
    }

    /// Returns the field as canonical JSON.
    pub(crate) fn canonical_field<'a>(
        &self,
        body: &ReplyFields<'a>,
    ) -> Result<Cow<'a, str>, MalformedReply> {
        canonicalize(self.field(body)?.get()).map_err(|error| self.parse_error(&error))
    }

    /// Deserializes the field.
    pub(crate) fn deserialize_field<'a, T: Deserialize<'a>>(
        &self,
        body: &ReplyFields<'a>,
    ) -> Result<T, MalformedReply> {
        serde_json::from_str(self.field(body)?.get()).map_err(|error| self.parse_error(&error))
    }

    /// Checks the type of a reply that has no result.
    pub(crate) fn acknowledgment(
        &self,
        body: &ReplyFields,
    ) -> Result<ReplyValue<'static>, MalformedReply> {
        self.check_type(body)?;
        Ok(ReplyValue {
            value: Value::Nothing,
            json: Cow::Borrowed("null"),
        })
    }

    /// Interns the items of a list field. Null is treated as an empty list.
    pub(crate) fn list(
        &self,
        text: &RawValue,
        values: &mut ValueTable,
    ) -> Result<Vec<ValueId>, MalformedReply> {
        let text = text.get();
        if text == "null" {
            return Ok(Vec::new());
        }
        if !text.starts_with('[') {
            return Err(self.wrong_type(text));
        }
        values
            .intern_list(text)
            .map_err(|error| self.parse_error(&error))
    }

    /// Interns a field that may be any JSON value.
    pub(crate) fn intern(
        &self,
        text: &RawValue,
        values: &mut ValueTable,
    ) -> Result<ValueId, MalformedReply> {
        values
            .intern(text.get())
            .map_err(|error| self.parse_error(&error))
    }

    /// Parses an integer field.
    pub(crate) fn integer(&self, text: &RawValue) -> Result<i64, MalformedReply> {
        let text = text.get();
        let digits = text.strip_prefix('-').unwrap_or(text);
        if !digits.bytes().all(|byte| byte.is_ascii_digit()) {
            return Err(self.wrong_type(text));
        }
        text.parse().map_err(|_| {
            let name = self.field.unwrap_or_default();
            self.malformed(format!(
                "`{name}` is {}, which does not fit in 64 bits",
                short(text)
            ))
        })
    }

    fn check_type(&self, body: &ReplyFields) -> Result<(), MalformedReply> {
        match body.kind {
            None => Err(self.malformed("`type` is missing".to_owned())),
            Some(_) if body.kind().is_some_and(|kind| kind == self.kind) => Ok(()),
            Some(kind) => Err(self.malformed(format!("`type` is {}", short(kind.get())))),
        }
    }

    /// Returns the error for a field whose value is `text`.
    pub(crate) fn wrong_type(&self, text: &str) -> MalformedReply {
        let name = self.field.unwrap_or_default();
        self.malformed(format!("`{name}` is {}", short(text)))
    }

    fn parse_error(&self, error: &serde_json::Error) -> MalformedReply {
        let name = self.field.unwrap_or_default();
        self.malformed(format!("`{name}` could not be parsed: {error}"))
    }

    /// Returns the error for a reply in which `found` is the problem.
    pub(crate) fn malformed(&self, found: String) -> MalformedReply {
        MalformedReply {
            expected: self.description.to_owned(),
            found,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use swelkie_testing::test_size;

    const LIST: ReplyFormat = ReplyFormat {
        kind: "read_ok",
        field: Some("messages"),
        description: "a `read_ok` with a list in `messages`",
    };

    fn body(text: &str) -> Body {
        Body::from_json(Bytes::copy_from_slice(text.as_bytes()))
    }

    fn raw(text: &str) -> Box<RawValue> {
        RawValue::from_string(text.to_owned()).unwrap()
    }

    #[test]
    fn deeply_nested_list_is_malformed() {
        let depth = test_size(20_000, 100_000);
        let deep = format!("[{}{}]", "[".repeat(depth), "]".repeat(depth));
        let error = LIST
            .list(&raw(&deep), &mut ValueTable::default())
            .unwrap_err();
        assert!(
            error
                .found
                .starts_with("`messages` could not be parsed: nested more"),
            "{error}"
        );
    }

    #[test]
    fn last_repeated_field_wins() {
        let body = body(r#"{"messages":[1],"type":"error","type":"read_ok","messages":[2]}"#);
        assert_eq!(LIST.field(&ReplyFields::parse(&body)).unwrap().get(), "[2]");
    }

    #[test]
    fn parses_reply_with_extra_fields() {
        let text =
            body(r#"{"t\u0079pe":"a\u005fok","x":[{}],"in_reply_to":7,"y":1,"msg_id":null,"z":2}"#);
        let fields = ReplyFields::parse(&text);
        assert_eq!(
            (fields.kind(), fields.in_reply_to()),
            (Some("a_ok".into()), Some(7))
        );
        assert_eq!(fields.msg_id.map(RawValue::get), Some("null"));
        assert!(
            fields
                .others
                .iter()
                .map(|field| &field.0)
                .eq(["x", "y", "z"])
        );
        for invalid in [r#"{"in_reply_to":"7"}"#, r#"{"in_reply_to":7.0}"#, "{}"] {
            assert_eq!(ReplyFields::parse(&body(invalid)).in_reply_to(), None);
        }
        assert_eq!(ReplyFields::parse(&body(r#"{"type":7}"#)).kind(), None);
    }

    #[test]
    fn unescapes_field_names() {
        let body = body(r#"{"t\u0079pe":"re\u0061d_ok","messa\u0067es":[]}"#);
        assert_eq!(LIST.field(&ReplyFields::parse(&body)).unwrap().get(), "[]");
    }
}
