//! Reading a reply: its type, and the one field a workload asks for.
//!
//! A reply is data a stranger wrote. What is wrong with it is said precisely,
//! and what it says is shortened and escaped before anyone sees it.

use std::borrow::Cow;
use std::fmt;

use serde::Deserialize;
use serde::de::{Deserializer as _, MapAccess, Visitor};
use serde_json::value::RawValue;
use swelkie_checkers::{Element, Elements, Value, canonicalize};
use swelkie_protocol::Body;
use swelkie_protocol::json::Str;
use swelkie_protocol::text::short;

use crate::workload::{Malformed, ReplyValue};

/// The fields of a reply as its author wrote them, read once for engine and workload. Of a
/// repeated field the last one counts.
#[derive(Debug, Default)]
pub struct ReplyFields<'a> {
    kind: Option<&'a RawValue>,
    in_reply_to: Option<&'a RawValue>,
    /// Its own `msg_id`.
    pub msg_id: Option<&'a RawValue>,
    /// What not every reply has.
    pub others: Vec<(Cow<'a, str>, &'a RawValue)>,
}

impl<'a> ReplyFields<'a> {
    /// Those of a body; none if it cannot be read.
    #[must_use]
    pub fn of(body: &'a Body) -> ReplyFields<'a> {
        let mut reader = serde_json::Deserializer::from_str(body.text());
        reader
            .deserialize_map(ReplyFields::default())
            .unwrap_or_default()
    }

    /// Its `type`: empty if it is missing, none if it is no text.
    #[must_use]
    pub fn kind(&self) -> Option<Cow<'a, str>> {
        let json = self.kind.map_or("\"\"", RawValue::get);
        serde_json::from_str(json).map(|Str(kind)| kind).ok()
    }

    /// `in_reply_to` if it is a non-negative integer.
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

/// What a reply must look like.
pub(crate) struct Form {
    /// Its `type`.
    pub kind: &'static str,
    /// The field that is read from it; none if its type says it all.
    pub field: Option<&'static str>,
    /// The whole expectation, a phrase: ``a `read_ok` with `messages`, a list``.
    pub phrase: &'static str,
}

impl Form {
    /// The text of the field in a reply of this form.
    pub fn field<'a>(&self, body: &ReplyFields<'a>) -> Result<&'a RawValue, Malformed> {
        let name = self.field.expect("a form with a field");
        self.check_type(body)?;
        let field = body.others.iter().rfind(|field| field.0 == name);
        field
            .map(|field| field.1)
            .ok_or_else(|| self.malformed(format!("`{name}` is missing")))
    }

    /// Returns the field as canonical JSON.
    pub fn canonical_field<'a>(&self, body: &ReplyFields<'a>) -> Result<Cow<'a, str>, Malformed> {
        canonicalize(self.field(body)?.get()).map_err(|error| self.unreadable(&error))
    }

    /// Deserializes the field.
    pub fn parsed<'a, T: Deserialize<'a>>(&self, body: &ReplyFields<'a>) -> Result<T, Malformed> {
        serde_json::from_str(self.field(body)?.get()).map_err(|error| self.unreadable(&error))
    }

    /// What a reply returned that only has to have the right type.
    pub fn acknowledgement(&self, body: &ReplyFields) -> Result<ReplyValue<'static>, Malformed> {
        self.check_type(body)?;
        Ok(ReplyValue {
            value: Value::Nothing,
            json: Cow::Borrowed("null"),
        })
    }

    /// The elements of a field that is a list; null is an empty one.
    pub fn list(
        &self,
        text: &RawValue,
        elements: &mut Elements,
    ) -> Result<Vec<Element>, Malformed> {
        let text = text.get();
        if text == "null" {
            return Ok(Vec::new());
        }
        if !text.starts_with('[') {
            return Err(self.unlike(text));
        }
        let list = elements.list(text);
        list.map_err(|error| self.unreadable(&error))
    }

    /// The element of a field that may be any JSON.
    pub fn element(&self, text: &RawValue, elements: &mut Elements) -> Result<Element, Malformed> {
        let element = elements.intern(text.get());
        element.map_err(|error| self.unreadable(&error))
    }

    /// A field that is an integer.
    pub fn integer(&self, text: &RawValue) -> Result<i64, Malformed> {
        let text = text.get();
        let digits = text.strip_prefix('-').unwrap_or(text);
        if !digits.bytes().all(|byte| byte.is_ascii_digit()) {
            return Err(self.unlike(text));
        }
        text.parse().map_err(|_| {
            let name = self.field.unwrap_or_default();
            self.malformed(format!(
                "`{name}` is {}, more than 64 bits hold",
                short(text)
            ))
        })
    }

    fn check_type(&self, body: &ReplyFields) -> Result<(), Malformed> {
        match body.kind {
            None => Err(self.malformed("`type` is missing".to_owned())),
            Some(_) if body.kind().is_some_and(|kind| kind == self.kind) => Ok(()),
            Some(kind) => Err(self.malformed(format!("`type` is {}", short(kind.get())))),
        }
    }

    fn unlike(&self, text: &str) -> Malformed {
        let name = self.field.unwrap_or_default();
        self.malformed(format!("`{name}` is {}", short(text)))
    }

    fn unreadable(&self, error: &serde_json::Error) -> Malformed {
        let name = self.field.unwrap_or_default();
        self.malformed(format!("`{name}` cannot be read: {error}"))
    }

    fn malformed(&self, found: String) -> Malformed {
        Malformed {
            expected: self.phrase.to_owned(),
            found,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;

    const LIST: Form = Form {
        kind: "read_ok",
        field: Some("messages"),
        phrase: "a `read_ok` with `messages`, a list",
    };

    fn body(text: &str) -> Body {
        Body::from_json(Bytes::copy_from_slice(text.as_bytes()))
    }

    fn raw(text: &str) -> Box<RawValue> {
        RawValue::from_string(text.to_owned()).unwrap()
    }

    #[test]
    fn a_list_nested_beyond_reason_is_malformed_and_overflows_no_stack() {
        let deep = format!("[{}{}]", "[".repeat(100_000), "]".repeat(100_000));
        let error = LIST
            .list(&raw(&deep), &mut Elements::default())
            .unwrap_err();
        assert!(
            error
                .found
                .starts_with("`messages` cannot be read: nested more"),
            "{error}"
        );
    }

    #[test]
    fn of_a_repeated_field_the_last_one_counts() {
        let body = body(r#"{"messages":[1],"type":"error","type":"read_ok","messages":[2]}"#);
        assert_eq!(LIST.field(&ReplyFields::of(&body)).unwrap().get(), "[2]");
    }

    #[test]
    fn a_reply_is_read_whatever_its_author_wrote_beside_what_counts() {
        let text =
            body(r#"{"t\u0079pe":"a\u005fok","x":[{}],"in_reply_to":7,"y":1,"msg_id":null,"z":2}"#);
        let fields = ReplyFields::of(&text);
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
        for odd in [r#"{"in_reply_to":"7"}"#, r#"{"in_reply_to":7.0}"#, "{}"] {
            assert_eq!(ReplyFields::of(&body(odd)).in_reply_to(), None);
        }
        assert_eq!(ReplyFields::of(&body(r#"{"type":7}"#)).kind(), None);
    }

    #[test]
    fn an_escaped_field_name_is_the_field() {
        let body = body(r#"{"t\u0079pe":"re\u0061d_ok","messa\u0067es":[]}"#);
        assert_eq!(LIST.field(&ReplyFields::of(&body)).unwrap().get(), "[]");
    }
}
